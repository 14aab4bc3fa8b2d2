import { expect, test } from "bun:test";
import { LATER_FROM, toPartitionId } from "../../../src/core/protocol/identity.ts";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import type { JournalRows } from "../../../src/core/protocol/rows.ts";
import { TailReadPacer } from "../../../src/node/journal/tail-read-pacer.ts";
import { endsWithin } from "../../../src/util/waiting.ts";
import { partialFake } from "../../support/typed.ts";

const rows = (more: object = {}): JournalRows[] => [
  partialFake<JournalRows>({ partitionId: 0, offsets: { count: 1 }, ends: new Uint8Array(0), ids: ["a"], ...more }),
];
const read = (pace: TailReadPacer, some: JournalRows[]): void =>
  pace.recordRead([{ offset: 9, atMs: 0, rows: some }], 10);

function calmPace(): TailReadPacer {
  const pace = new TailReadPacer();
  for (let i = 0; i < 10; i++) read(pace, rows());
  return pace;
}

/** Timers fire in the order of their times, also on a busy machine. */
const isShort = (pause: Promise<void>): Promise<boolean> => endsWithin(pause, 30);

test.concurrent.each([
  ["nothing", []],
  ["a failure", rows({ ends: [JournalOutcome.dead] })],
  ["a decision", rows({ decision: {} })],
  ["many rows", rows({ offsets: { count: 3_000 } })],
])("after a read that gives %s, the pause is short again", async (_, some) => {
  const pace = calmPace();
  read(pace, some);
  expect(await isShort(pace.pause(1))).toBe(true);
});

test("J10: a long pause ends when a commit needs an unread record", async () => {
  const pace = calmPace();
  const pause = pace.pause(1);
  pace.recordWritten(rows(), 11);
  pace.recordWritten(rows({ partitionId: 1 }), 12);
  expect(await isShort(pause)).toBe(false);
  pace.recordWritten(rows(), 13);
  expect([await isShort(pause), await isShort(pace.pause(1))]).toEqual([true, true]);
});

test("catching up ends a long pause, and waits for the next read", async () => {
  const pace = calmPace();
  const pause = pace.pause(1);
  expect(await isShort(pause)).toBe(false);
  const caughtUp = pace.catchUp();
  expect([await isShort(pause), pace.isAwaited]).toEqual([true, true]);
  read(pace, []);
  expect([await isShort(caughtUp), pace.isAwaited]).toEqual([true, false]);
});

test("the wait for a decision ends with its row, also if that was read just before", async () => {
  const pace = calmPace();
  const waiting = pace.decisionAfter(9, 60_000);
  read(pace, rows());
  expect(await isShort(waiting)).toBe(false);
  read(pace, rows({ decision: {} }));
  await waiting;
  await pace.decisionAfter(9, 60_000);
  expect(await isShort(pace.decisionAfter(10, 100))).toBe(false);
});

test("other rows between those of a reschedule cause no pause, and the row of its requeued record ends the wait", async () => {
  const pace = calmPace();
  read(pace, rows({ decision: {} }));
  const waiting = pace.decisionAfter(10, 60_000);
  read(pace, rows());
  expect(await isShort(pace.pause(2))).toBe(true);
  read(pace, rows({ ends: [JournalOutcome.postponed] }));
  await waiting;
});

test("a rerun's success ends the wait, although its row carries no decision", async () => {
  const pace = calmPace();
  read(pace, rows({ decision: {} }));
  const waiting = pace.decisionAfter(10, 60_000);
  read(pace, rows({ partitionId: toPartitionId(0, LATER_FROM + 1) }));
  await waiting;
});

test("a decision that this node writes ends the pause", async () => {
  const pace = calmPace();
  const pause = pace.pause(2);
  pace.expectRows();
  expect([await endsWithin(pause, 1), await endsWithin(pace.pause(2), 1)]).toEqual([true, true]);
});

test("a decision that the journal has lost does not end the wait for the next", async () => {
  const pace = calmPace();
  read(pace, rows({ decision: {} }));
  pace.recordEnd(4);
  expect(await isShort(pace.decisionAfter(4, 100))).toBe(false);
});

test.each([
  ["onFailed", false],
  ["an operator", true],
])("after a dismissal by %s, the next read begins at once: %p", async (by, isAtOnce) => {
  const pace = calmPace();
  read(pace, rows({ decision: { action: "dismiss", by } }));
  expect(await endsWithin(pace.pause(2), 1)).toBe(isAtOnce);
});
