import { expect, test } from "bun:test";
import { existsSync, rmSync } from "node:fs";
import type { AnyCase, CaseResult } from "./case.ts";
import { countTasks, mostOvertaken } from "./counts.ts";
import { lastError, positionsIn } from "./log-lines.ts";
import { runCase } from "./run.ts";
import { table } from "./table.ts";
import type { World } from "./world.ts";

function caseThat(run: (world: World, size: { tasks: number }) => Promise<void>): AnyCase {
  return { name: "example", title: "an example", full: { tasks: 100 }, small: { tasks: 1 }, run };
}

async function result(one: AnyCase, changes = {}, timed = true): Promise<CaseResult> {
  const servers = (): never => {
    throw new Error("this case needs no servers");
  };
  const found = await runCase(one, { small: true, timed, changes, servers, say: () => undefined });
  if (found.folder !== "") {
    expect(existsSync(found.folder)).toBe(true);
    rmSync(found.folder, { recursive: true });
  }
  return found;
}

test("a case whose figures are as expected passes and leaves no files", async () => {
  const found = await result(
    caseThat(async (world, { tasks }) => {
      world.did(`${tasks} tasks`);
      world.expectEqual("lost", 0, 0);
      world.expectAtMost("parked", 99, 99);
    }),
    { tasks: 7 },
  );
  expect(found).toMatchObject({ passed: true, done: "7 tasks", folder: "" });
});

test("a case with one wrong figure fails, keeps its files, and the table points at the figure", async () => {
  const found = await result(
    caseThat(async (world) => {
      world.expectEqual("lost", 0, 0);
      world.expectAtMost("parked", 59_914, 99);
    }),
  );
  expect(found.passed).toBe(false);
  const text = table([found]);
  expect(text).toMatch(/example .*lost +0 +0 +\d+\.\d +FAIL/);
  expect(text).toMatch(/parked +at most 99 +59,914 {2}<- wrong/);
  expect(text).toContain(found.folder);
});

test("a figure of speed fails a case only if the run is timed", async () => {
  const slow = caseThat(async (world) => world.speed.expectAtMost("seconds", 9, 1));
  expect((await result(slow, {}, true)).passed).toBe(false);
  expect((await result(slow, {}, false)).passed).toBe(true);
});

test("a case that throws fails, and so does a case that expects nothing", async () => {
  const thrown = await result(caseThat(() => Promise.reject(new Error("n2 ended by itself"))));
  expect(thrown.passed).toBe(false);
  expect(table([thrown])).toContain("example ended early: n2 ended by itself");
  expect((await result(caseThat(async () => undefined))).passed).toBe(false);
});

test("each task is counted by what became of it", () => {
  const counts = countTasks({
    produced: ["done", "twice", "parked", "dropped", "lost", "lost after its start"],
    starts: new Map([
      ["done", 1],
      ["twice", 2],
      ["lost after its start", 1],
    ]),
    effects: new Map([
      ["done", 1],
      ["twice", 2],
    ]),
    parked: new Map([["parked", "unknown"]]),
    dead: new Map(),
    loggedAsDropped: new Set(["dropped", "done"]),
  });
  expect(counts).toEqual({
    produced: 6,
    executed: 2,
    twice: 1,
    lost: 2,
    dropped: 1,
    parked: 1,
    dead: 0,
    reasons: "unknown 1",
    neverStarted: 3,
  });
});

test("the last error in a node's log is found, as the reason why the node ended", () => {
  const line = (level: string, message: string): string => JSON.stringify({ level, message });
  const lines = [line("error", "first"), "vouch watchdog: killing process 7", line("warn", "last"), ""];
  expect(lastError(lines)).toBe("vouch watchdog: killing process 7");
  expect(lastError([line("error", "delta: too large"), "vouch: this process ends"])).toBe("delta: too large");
  expect(lastError(["Segmentation fault"])).toBe("Segmentation fault");
});

test("ranges of offsets in a log line are read as one position per task", () => {
  expect(positionsIn("emails:0:15-17 20")).toEqual(["emails:0:15", "emails:0:16", "emails:0:17", "emails:0:20"]);
  expect(positionsIn("a-1:3:7")).toEqual(["a-1:3:7"]);
  expect(positionsIn("undefined")).toEqual([]);
});

test("a task that waits while younger ones run is overtaken by each of them", () => {
  expect(mostOvertaken([0, 6, 12, 18])).toBe(0);
  expect(mostOvertaken([6, 12, 0, 24, 18])).toBe(2);
});
