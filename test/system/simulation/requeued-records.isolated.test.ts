/**
 * A task without an id of its own is identified by the position of its original record. Its requeued record must not
 * run as well as the original (J6).
 */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { parseMetadata } from "../../../src/core/member/partition/metadata.ts";
import { oneNode } from "./one-node.ts";

beforeAll(loadKeyHash);

test("a delayed task runs once if all nodes die before a commit marks its original record as final", () => {
  const cell = oneNode();
  cell.within(() => {
    cell.start("a");
    cell.produce(0, null, 1);
    expect(cell.until(() => cell.committed[0] === 1, 20_000)).toBe(true);
    cell.kafka.brokers.journalTrouble.failed = 1; // without its row, no commit marks the original record as final (J2)
    const taskId = cell.taskIdOf(0, cell.produce(0, null, 1, { delayMs: 500 }));
    cell.advance(3_000);
    expect(cell.history.events.some((event) => event.type === "set-aside" && event.taskId === taskId)).toBe(true);
    cell.kill("a");
    cell.kafka.brokers.journalTrouble.failed = 0;
    cell.start("a");
    expect(cell.until(() => cell.committed[0] === 2, 120_000)).toBe(true);
    cell.advance(5_000);
    expect(cell.effects(taskId)).toBe(1);
  });
});

test("the requeued record of a delayed task does not wait for a slow task before its original record", () => {
  const cell = oneNode();
  const { behaviour } = cell.handlers;
  cell.handlers.behaviour = {
    checkPlan: (taskId) => behaviour.checkPlan(taskId),
    runPlan: (run) => ({ ...behaviour.runPlan(run, false), beforeMs: run.offset === 0 ? 5_000 : 1 }),
  };
  cell.within(() => {
    cell.start("a");
    cell.produce(0, null, 1);
    expect(cell.until(() => cell.runs.length === 1, 20_000)).toBe(true);
    const taskId = cell.taskIdOf(0, cell.produce(0, null, 1, { delayMs: 500 }));
    expect(cell.until(() => cell.effects(taskId) === 1, 20_000)).toBe(true);
    expect(cell.runs[0]!.outcome).toBe("running");
    expect(cell.runs[1]!.hasWaited).toBe(true);
  });
});

test("a task of a key's backlog runs once if all nodes die before any commit records that it was requeued", () => {
  const cell = oneNode({
    perKey: { concurrency: 1 },
    keys: 1,
    spanMax: 12,
    isOrdered: false,
    cellLimits: [],
    hasSchedules: false,
  });
  const { behaviour } = cell.handlers;
  // The other tasks fill the read-ahead behind the slow ones.
  cell.handlers.behaviour = {
    checkPlan: (taskId) => behaviour.checkPlan(taskId),
    runPlan: (run) => ({ ...behaviour.runPlan(run, false), beforeMs: run.offset < 2 ? 4_000 : 1 }),
  };
  const key = { key: "tenant" };
  cell.within(() => {
    cell.start("a");
    cell.produce(0, null, 1, key);
    cell.produce(0, null, 1, key);
    expect(cell.until(() => cell.runs.length === 2, 20_000)).toBe(true);
    cell.advance(1_000);
    const offsets = Array.from({ length: 12 }, () => cell.produce(0, null, 1, key));
    expect(cell.until(() => cell.history.events.some(({ type }) => type === "set-aside"), 5_000, 0.05)).toBe(true);
    cell.kill("a");
    cell.start("a");
    cell.advance(45_000);
    expect(offsets.map((offset) => cell.effects(cell.taskIdOf(0, offset)))).toEqual(offsets.map(() => 1));
  });
});

test("without limits, a commit announces the backlog of a failing key, whose tasks run once although all nodes die", () => {
  const plain = { perKey: null, isOrdered: false, cellLimits: [], hasSchedules: false };
  const cell = oneNode({ ...plain, keys: 1, spanMax: 12, attempts: 1, hasCheck: false });
  const { behaviour } = cell.handlers;
  // The first 20 tasks throttle the key. The others fill the read-ahead behind two slow ones.
  cell.handlers.behaviour = {
    checkPlan: (taskId) => behaviour.checkPlan(taskId),
    runPlan: (run) => ({
      ...behaviour.runPlan(run, false),
      beforeMs: run.offset === 20 || run.offset === 21 ? 4_000 : 1,
      outcome: run.offset < 20 ? "failure" : "success",
      throwsExplicitError: true,
    }),
  };
  const send = (count: number): number[] => Array.from({ length: count }, () => cell.produce(0, null, 1, { key: "k" }));
  const hasMoved = (): boolean =>
    cell.history.events.some((each) => each.type === "set-aside" && each.kind === "later");
  const hasMarker = (): boolean => parseMetadata(cell.metadata[0]!, 20)!.hasUnlistedSideRecords === true;
  cell.within(() => {
    cell.start("a");
    send(20);
    expect(cell.until(() => cell.committed[0] === 20, 30_000)).toBe(true);
    send(2);
    expect(cell.until(() => cell.runs.length === 22, 20_000)).toBe(true);
    cell.advance(500);
    expect(hasMarker()).toBe(false);
    const offsets = send(12);
    expect(cell.until(hasMoved, 3_000, 0.05)).toBe(true);
    expect(hasMarker()).toBe(true);
    cell.kill("a");
    cell.start("a");
    cell.advance(45_000);
    expect(offsets.map((offset) => cell.effects(cell.taskIdOf(0, offset)))).toEqual(offsets.map(() => 1));
  });
});
