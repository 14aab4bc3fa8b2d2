import { expect, test } from "bun:test";
import { type NamedLog, PartitionReader, rangesBackwards } from "../../../src/backends/task-log/partition-reader.ts";
import type { TaskRecord } from "../../../src/backends/task-log/task-log.ts";

/**
 * Offsets 3 to 11, two with each read. In its first `laggingReads`, the leader reports the position as the log's end.
 */
function logWith(offsets: readonly number[], laggingReads = 0): NamedLog {
  const ends = { logStart: 3, logEnd: 12 };
  const read = async (position: number) => {
    if (laggingReads-- > 0) return { ...ends, logEnd: position, records: [], next: position };
    if (position < ends.logStart || position >= ends.logEnd) return { ...ends, records: [], next: position };
    const next = Math.min(position + 2, ends.logEnd);
    const found = offsets.filter((offset) => offset >= position && offset < next);
    return { ...ends, next, records: found.map((offset) => ({ offset }) as TaskRecord) };
  };
  return { name: "orders", topic: { read, ends: async () => ends } };
}

async function offsetsBetween(reader: PartitionReader, from: number, to: number): Promise<number[]> {
  return (await Array.fromAsync(reader.readRange(from, to))).flatMap(({ records }) =>
    records.map(({ offset }) => offset),
  );
}

test("a range skips what retention and compaction deleted, and stops before its end", async () => {
  expect(await offsetsBetween(new PartitionReader(logWith([3, 9, 10])), 0, 10)).toEqual([3, 9]);
});

test("each asked offset comes with its record, or with null if that was deleted", async () => {
  const found = await Array.fromAsync(new PartitionReader(logWith([3, 9, 10])).readOffsets([1, 3, 6, 9, 9, 10]));
  expect(found.flat().map(([, record]) => record?.offset ?? null)).toEqual([null, 3, null, 9, 9, 10]);
});

test("a read wants the records up to the end of its range, or up to the last asked offset", async () => {
  const ends = { logStart: 0, logEnd: 10_000 };
  const reads = [];
  const read = async (position, _maxWaitMs, _bytesMax, _partition, wanted) => {
    reads.push([position, wanted]);
    const records = Array.from({ length: Math.min(wanted, 150) }, (_, i) => ({ offset: position + i }));
    return { ...ends, records, next: position + records.length };
  };
  const reader = new PartitionReader({ name: "orders", topic: { read, ends: async () => ends } });
  await offsetsBetween(reader, 7, 10);
  const offsets = [5, 100, 300, 310, 5_000];
  const found = await Array.fromAsync(reader.readOffsets(offsets));
  expect(found.flat().map(([, record]) => record.offset)).toEqual(offsets);
  expect(reads.map(String)).toEqual(["7,3", "5,4996", "300,4701", "5000,1"]);
});

test.each([false, true])("a lagging leader hides no record (mayEndEarly: %p)", async (mayEndEarly) => {
  const reader = (laggingReads: number) => new PartitionReader(logWith([3, 9], laggingReads), 2, { mayEndEarly });
  expect(await offsetsBetween(reader(3), 3, 12)).toEqual([3, 9]);
  await expect(offsetsBetween(reader(Infinity), 3, 12)).rejects.toThrow("2 of orders gave no record at offset 3");
});

test("a log that is shorter than the range is an error, unless the range may end early", async () => {
  await expect(offsetsBetween(new PartitionReader(logWith([9])), 3, 20)).rejects.toThrow("at offset 12");
  const reader = new PartitionReader(logWith([9]), 0, { mayEndEarly: true });
  expect(await offsetsBetween(reader, 3, 20)).toEqual([9]);
  expect((await Array.fromAsync(reader.readOffsets([9, 15]))).flat().map(([offset]) => offset)).toEqual([9]);
});

test("a new leader whose high watermark lags for a second is waited for", async () => {
  const lagging = logWith([3], Infinity);
  const ready = logWith([3]);
  let nowMs = 0;
  const read = (position: number, maxWaitMs: number) =>
    ((nowMs += 1 + maxWaitMs) < 1_000 ? lagging : ready).topic.read(position, maxWaitMs);
  const reader = new PartitionReader({ ...ready, topic: { ...ready.topic, read } });
  expect(await offsetsBetween(reader, 3, 12)).toEqual([3]);
});

test("the ranges of a backward search double, and cover the log once", () => {
  expect([...rangesBackwards({ logStart: 5, logEnd: 100 }, 16)]).toEqual([
    { from: 84, to: 100 },
    { from: 52, to: 84 },
    { from: 5, to: 52 },
  ]);
  expect([...rangesBackwards({ logStart: 84, logEnd: 100 }, 16)]).toEqual([{ from: 84, to: 100 }]);
  expect([...rangesBackwards({ logStart: 100, logEnd: 100 }, 16)]).toEqual([]);
});
