/** A test file's name says what it needs. Only the file's own text is searched, not that of its helpers. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { FAST, FAST_PATHS, filesWith, GATE, type Lane, TEST_FILES } from "./parts.ts";

function filesOf(stages: readonly (readonly Lane[])[]): string[] {
  return stages.flat(2).flatMap(({ files = [] }) => files);
}

function matching(files: readonly string[], pattern: RegExp): string[] {
  return files.filter((file) => file !== "test/parts.test.ts" && pattern.test(readFileSync(file, "utf8")));
}

test("each test file has a known suffix: it is long, or in exactly one part of the gate", () => {
  expect([...filesOf(GATE), ...filesWith("long")].sort()).toEqual([...TEST_FILES]);
});

test("a file that starts a server is named *.servers.test.ts or *.long.test.ts", () => {
  const others = [...filesWith(""), ...filesWith("isolated"), ...filesWith("processes")];
  const startsServer = /\b(sharedServers|start\w*(Servers|Kafka|ZooKeeper|Ensemble|Postgres)\w*)\(/;
  expect(matching(others, startsServer)).toEqual([]);
});

test("a file of the gate that replaces global state does not share its globals", () => {
  const replacesGlobals = /useFakeTimers|setSystemTime|spyOn|otel-sdk|process\.env\[.*\] = /;
  expect(matching([...filesWith(""), ...filesWith("servers")], replacesGlobals)).toEqual([]);
});

test("a file that runs the simulation, which replaces clocks and timers, has a suffix", () => {
  const plain = filesWith("").filter((file) => file.startsWith("test/simulation/"));
  expect(plain).toEqual(["test/simulation/mutations/list.test.ts"]); // only reads the sources
});

test("test:fast has each file of test/core, and a file for each of its paths", () => {
  const fast = filesOf(FAST);
  expect(TEST_FILES.filter((file) => file.startsWith("test/core/") && !fast.includes(file))).toEqual([]);
  expect(FAST_PATHS.filter((path) => !fast.some((file) => file.startsWith(path)))).toEqual([]);
});
