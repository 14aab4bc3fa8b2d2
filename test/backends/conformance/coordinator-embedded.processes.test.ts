import { Database } from "bun:sqlite";
import { afterEach, expect, setSystemTime, test } from "bun:test";
import { join } from "node:path";
import { openEmbeddedCoordinator } from "../../../src/backends/coordinator/embedded/embedded-coordinator.ts";
import { temporaryFolder, waitUntil } from "../../support/servers/processes.ts";
import { coordinatorConformance, LONG_SESSION_MS } from "./coordinator.ts";
import { ChildNode, TestNode, WAIT_MS, codeOf } from "./coordinator-nodes.ts";
import { embeddedService, SESSION_MS } from "./coordinator-services.ts";
import type { EmbeddedSpec } from "./coordinator-spec.ts";

function specIn(directory: string, sessionMs = LONG_SESSION_MS, cell = "c"): EmbeddedSpec {
  return { kind: "embedded", directory, cell, sessionMs };
}

function fileOf(spec: EmbeddedSpec): string {
  return join(spec.directory, `coordinator-${spec.cell}.sqlite`);
}

coordinatorConformance("embedded", async () => embeddedService(await temporaryFolder("vouch-coordinator")));

afterEach(() => {
  setSystemTime();
});

test("a jump of the wall clock by a day ends no session", async () => {
  await using folder = await temporaryFolder("vouch-coordinator");
  const spec = specIn(folder.path, SESSION_MS);
  await using a = await TestNode.start(spec, "a");
  await using child = await ChildNode.start(spec, "b");
  expect(await child.compete(0)).toEqual({ outcome: "won", epoch: 1 });
  setSystemTime(new Date(Date.now() + 86_400_000));
  await Bun.sleep(2 * SESSION_MS);
  expect(await a.coordinator.compete(0)).toEqual({ outcome: "lost" });
  expect(a.sessionStates()).toEqual(["connected"]);
  expect((await child.standing()).states).toEqual(["connected"]);
});

test("a session from before a restart of the machine is over, even if its expiry time is in the future", async () => {
  await using folder = await temporaryFolder("vouch-coordinator");
  const spec = specIn(folder.path);
  await using child = await ChildNode.start(spec, "a");
  await child.compete(0);
  await child.kill();
  const database = new Database(fileOf(spec), { readwrite: true });
  database.run("UPDATE sessions SET expires_ms = 1e15, clock = 'an earlier start'");
  database.close();
  await using again = await TestNode.start(spec, "a");
  expect(again.warnings()).toEqual([]);
  expect(await again.coordinator.compete(0)).toEqual({ outcome: "won", epoch: 2 });
});

test("a database file of another version and an unusable folder are reported as errors of the data directory", async () => {
  await using folder = await temporaryFolder("vouch-coordinator");
  const spec = specIn(folder.path);
  const database = new Database(fileOf(spec), { readwrite: true, create: true });
  database.run("PRAGMA user_version = 99");
  database.close();
  await using node = new TestNode(spec, "a");
  expect(await codeOf(() => node.start())).toBe("data-dir");
  await using other = new TestNode({ ...spec, directory: join(fileOf(spec), "below-a-file") }, "a");
  expect(await codeOf(() => other.start())).toBe("data-dir");
  expect(() => openEmbeddedCoordinator({ ...spec, sessionMs: 5 })).toThrow("session: expected");
});

test("if the result of an election cannot be written, a warning says why", async () => {
  await using folder = await temporaryFolder("vouch-coordinator");
  const spec = specIn(folder.path, SESSION_MS); // a write waits for a sixth of this time
  await using node = await TestNode.start(spec, "a");
  const blocker = new Database(fileOf(spec), { readwrite: true });
  blocker.run("PRAGMA busy_timeout = 2000");
  blocker.run("BEGIN IMMEDIATE");
  try {
    expect(await node.coordinator.compete(0)).toEqual({ outcome: "unknown" });
  } finally {
    blocker.close();
  }
  expect(node.warnings().join()).toMatch(/could not write: .*another process is writing/);
});

test("waiting for the lock of the database file does not block the event loop", async () => {
  await using folder = await temporaryFolder("vouch-coordinator");
  const spec = specIn(folder.path);
  await using node = await TestNode.start(spec, "a");
  const blocker = new Database(fileOf(spec), { readwrite: true });
  blocker.run("BEGIN IMMEDIATE");
  let turns = 0;
  const timer = setInterval(() => {
    turns += 1;
    if (turns === 10) blocker.close(); // this timer runs only if the waiting election does not block the event loop
  }, 1);
  try {
    expect(await node.coordinator.compete(0)).toEqual({ outcome: "won", epoch: 1 });
  } finally {
    clearInterval(timer);
    blocker.close();
  }
  expect(turns).toBeGreaterThanOrEqual(10);
  await waitUntil("the leader", () => node.leader()?.epoch === 1, WAIT_MS);
});
