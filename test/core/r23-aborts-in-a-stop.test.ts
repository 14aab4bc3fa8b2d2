/** R23h: a run is aborted while all nodes drain. `test/system/simulation/stop-with-long-tasks` has whole nodes. */
import { expect, test } from "bun:test";
import { parseMetadata } from "../../src/core/member/partition/metadata.ts";
import { hangs, hangsNoMore, stage } from "../system/scenarios/stage.ts";
import type { Cell } from "../support/cell.ts";
import { granted } from "./one-member.ts";

const NAMES = ["other", "owner", "leader"];

/** Each node runs two tasks that do not end by themselves. */
function withLongTasks(effectSettleMs = 2_000): Cell {
  const cell = stage({ partitions: 3, hasCheck: false, onUnknown: "execute", topic: { effectSettleMs } });
  for (let partition = 0; partition < 3; partition++) cell.move(partition, NAMES[partition]!);
  cell.advance(1_000);
  hangs(cell);
  for (let partition = 0; partition < 3; partition++) cell.produceMany(partition, 2);
  cell.until("all run", () => cell.runs.length === 6);
  hangsNoMore(cell);
  return cell;
}

function abortOn(cell: Cell, name: string): void {
  for (const run of cell.runs) if (run.node === name) cell.end(run, "aborted");
}

function expectParkedAfterRestart(cell: Cell): void {
  cell.until("all have stopped", () => NAMES.every((name) => !cell.node(name).alive));
  for (const name of NAMES) expect(cell.node(name).stoppedReason).toStartWith("drained");
  for (const name of NAMES) cell.start(name);
  cell.drain();
  expect([cell.runs.length, cell.sideTopicWrites.map(({ reason }) => reason)]).toEqual([6, Array(6).fill("poison")]);
}

for (const order of [NAMES, NAMES.toReversed()])
  test.each([
    [0, 0, 0],
    [0, 1_500, 2],
    [0, 5_000, 0],
    [0, 5_000, 1_000],
    [0, 5_000, 20_000],
    [300, 0, 0],
    [3_000, 0, 0],
    [3_000, 5_000, 5_000],
  ])(
    `${order.join(", ")} drain %d ms apart; %d ms later, aborts come %d ms apart: all are parked`,
    (gapMs, waitMs, abortGapMs) => {
      const cell = withLongTasks();
      for (const name of order) {
        cell.drainNode(name);
        cell.advance(gapMs);
      }
      cell.advance(waitMs);
      for (const name of order) {
        abortOn(cell, name);
        cell.advance(abortGapMs);
      }
      expectParkedAfterRestart(cell);
    },
  );

test("runs are aborted after their partitions have moved, and all nodes drain at once: all are parked", () => {
  const cell = withLongTasks();
  for (let partition = 0; partition < 3; partition++) cell.move(partition, NAMES[(partition + 1) % 3]!);
  cell.advance(1_000);
  for (const name of NAMES) abortOn(cell, name);
  for (const name of NAMES) cell.drainNode(name);
  expectParkedAfterRestart(cell);
});

test("an abort is committed while its effects settle, and other nodes' handlers hold up the stop", () => {
  const cell = withLongTasks(60_000);
  for (const name of NAMES) cell.drainNode(name);
  cell.advance(10_000);
  abortOn(cell, "owner");
  cell.advance(1_000); // after 2 s, the leader takes the task back anyway (R31)
  const counts = cell.metadata.map((text) => parseMetadata(text, 0)!.unknownRuns?.get(0) ?? 0);
  expect(counts).toEqual([0, 3, 0]);
});

test("in a rolling deploy the new owners park the tasks, and the draining node does not join again", () => {
  const cell = withLongTasks();
  cell.drainNode("owner");
  cell.advance(10_000);
  abortOn(cell, "owner");
  cell.until("it has stopped", () => !cell.node("owner").alive, 4_000);
  expect(cell.node("owner").logs.join()).not.toContain("joining the consumer group to commit");
  expect(cell.sideTopicWrites).toMatchObject([{ reason: "poison" }, { reason: "poison" }]);
});

test.each([
  ["threwForGood", "execute", 255],
  ["returnedError", "drop", 255],
  ["returnedError", "execute", 255],
  ["returnedError", "park", undefined],
  ["threw", "drop", undefined],
] as const)("R23b: a run ends as %s in a drain, under %p: the last commit's count is %p", (end, onUnknown, count) => {
  const member = granted(1, { topic: { hasCheck: false, onUnknown } });
  member.commitAll();
  member.step({ type: "drain" });
  member.end(0, end);
  member.barrier();
  expect([member.started, member.lastCommit.unknownRuns?.get(0)]).toEqual([[0], count]);
});
