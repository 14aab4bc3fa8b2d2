/** All nodes drain at about the same time (R22). */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { firstInGate } from "../../support/first-in-gate.ts";
import { underLoad } from "./failover.ts";
import { oneNode } from "./one-node.ts";
import { DEFAULTS } from "./swarm.ts";

beforeAll(loadKeyHash);

test.each([
  ["with a lease, its node commits that it had no effect", true],
  ["without a lease, its node cannot know of other runs, so it stays in doubt", false],
])("a task fails while all nodes stop: %s", (_, hasCoordinator) => {
  const plain = { hasSchedules: false, isOrdered: false, perKey: null, cellLimits: [], attempts: 5 };
  const machines = { nodes: 3, minInSync: 2, oneHost: false, hasDataDir: false };
  const cell = oneNode({ ...plain, ...machines, partitions: 3, timing: DEFAULTS });
  const { behaviour } = cell.handlers;
  const failure = { beforeMs: 5_000, outcome: "failure", throwsExplicitError: true } as const;
  cell.handlers.behaviour = {
    checkPlan: (taskId) => behaviour.checkPlan(taskId),
    runPlan: (run) => ({ ...behaviour.runPlan(run, false), ...(run.number <= 3 && failure) }),
  };
  cell.within(() => {
    for (const name of cell.names) cell.start(name);
    cell.advance(10_000);
    for (const partition of cell.owner.keys()) cell.produce(partition, null, 1);
    expect(cell.until(() => cell.runs.length === 3, 10_000)).toBe(true);
    if (!hasCoordinator) cell.fault("coordinator-quorum", "", "");
    cell.coordinator.isAvailable = hasCoordinator;
    for (const name of cell.names) {
      cell.fault("drain", name, "full stop");
      cell.drain(name);
    }
    cell.advance(17_000);
    cell.coordinator.isAvailable = true;
    expect(cell.until(() => !cell.names.some((name) => cell.isAlive(name)), 60_000)).toBe(true);
    for (const name of cell.names) cell.start(name);
    expect(cell.until(() => cell.runs.every(({ taskId }) => cell.effects(taskId) === 1), 120_000)).toBe(true);
  });
  expect(cell.history.events.some(({ type }) => type === "check-start")).toBe(!hasCoordinator);
});

// On a busy machine, signals that are sent within 30 ms are handled further apart.
firstInGate([
  [30, "leader"],
  [80, "leader"],
  [150, "member"],
  [150, "leader"],
] as const)("with handlers of 200 ms, all stop within 4 s if the signal is %d ms late at a %s", (lateMs, role) => {
  underLoad({ handlerMs: 200 }, (loaded) => {
    const { cell, [role]: late } = loaded;
    for (const name of [...cell.names.filter((each) => each !== late), late]) {
      if (name === late) cell.advance(lateMs);
      cell.fault("drain", name, "full stop");
      cell.drain(name);
    }
    expect(cell.until(() => !cell.names.some((name) => cell.isAlive(name)), 4_000)).toBe(true);
    for (const name of cell.names) cell.start(name);
    loaded.finish();
    expect([cell.runs.length, loaded.events("check-start")]).toEqual([loaded.sentAt.size, []]);
  });
});
