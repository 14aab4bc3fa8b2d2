import { expect, test } from "bun:test";
import { AHEAD_MAX, CallLookAhead } from "../../../../src/node/operations/on-failed/call-look-ahead.ts";

const at = (offset, partitionId = 0) => ({ partitionId, offset });
const range = (from, to) => Array.from({ length: to - from }, (_, i) => from + i);
const offsetsOf = (calls) => calls.map(({ offset }) => offset);

/** The calls from 400 to 499 have had no answer. */
function afterMisses(fetchedTo = Infinity) {
  const lookAhead = new CallLookAhead(({ offset }) => offset < fetchedTo);
  for (const offset of range(400, 500)) lookAhead.missed(at(offset));
  return lookAhead;
}

test("when half of the answers are used, one search is due, and it takes no call twice", () => {
  const lookAhead = afterMisses();
  expect(offsetsOf(lookAhead.take())).toEqual(range(500, 700));
  expect(range(500, 601).filter((offset) => lookAhead.answered(at(offset)))).toEqual([600]);
  expect(offsetsOf(lookAhead.take())).toEqual(range(700, 803));
});

test("further calls make no second search due while the first has not begun", () => {
  const lookAhead = afterMisses();
  lookAhead.take();
  expect(range(500, 700).filter((offset) => lookAhead.answered(at(offset)))).toEqual([600]);
});

test("at the end of the fetched calls, no search is due", () => {
  const lookAhead = afterMisses(650);
  expect(offsetsOf(lookAhead.take())).toEqual(range(500, 650));
  expect(range(500, 650).filter((offset) => lookAhead.answered(at(offset)))).toEqual([]);
});

test("after a call whose answer has expired, the search takes only a few of its neighbours again", () => {
  const lookAhead = afterMisses();
  lookAhead.take();
  lookAhead.missed(at(500));
  expect(offsetsOf(lookAhead.take())).toEqual([501, 502]);
});

test("a flood shares the limit among the partitions that have had calls since the last search", () => {
  const lookAhead = afterMisses();
  lookAhead.take();
  for (const offset of range(0, 5_000)) for (const partitionId of [1, 2]) lookAhead.missed(at(offset, partitionId));
  const byPartition = Map.groupBy(lookAhead.take(), ({ partitionId }) => partitionId);
  expect([...byPartition].map(([partitionId, calls]) => [partitionId, calls.length])).toEqual([
    [1, AHEAD_MAX / 2],
    [2, AHEAD_MAX / 2],
  ]);
});
