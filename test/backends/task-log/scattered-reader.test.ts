import { expect, test } from "bun:test";
import { PartitionReader } from "../../../src/backends/task-log/partition-reader.ts";
import { ScatteredReader } from "../../../src/backends/task-log/scattered-reader.ts";
import { BatchedLog } from "../../support/batched-log.ts";

const MIB = 1024 * 1024;
const ZEROS = new Uint8Array(100_000);

const range = (length: number, step = 1): number[] => Array.from({ length }, (_, index) => index * step);
const readerOf = (topic: BatchedLog): PartitionReader =>
  new PartitionReader({ name: "t", topic }, 0, { mayEndEarly: true });

function logOf(records: number, perBatch: number, bytesAt: (offset: number) => number): BatchedLog {
  const log = new BatchedLog();
  while (log.logEnd < records)
    log.write(range(perBatch).map((index) => ({ value: ZEROS.subarray(0, bytesAt(log.logEnd + index)) })));
  return log;
}

/** Reads as the owner of `<topic>.later` does, and expects each offset once, in order. */
async function readAll(log: BatchedLog, offsets: readonly number[]): Promise<void> {
  const reader = new ScatteredReader(readerOf(log));
  for (const unread = [...offsets]; unread.length > 0;) {
    const { records, missing } = await reader.read(unread.slice(0, 500), 2 * MIB);
    const expected = unread.splice(0, Math.max(1, records.length + missing.length));
    expect(records.map(({ offset }) => offset)).toEqual(expected.filter((offset) => !log.deleted.has(offset)));
    expect(missing).toEqual(expected.filter((offset) => log.deleted.has(offset)));
    expect(records.slice(0, -1).reduce((sum, { value }) => sum + value!.length, 0)).toBeLessThan(2 * MIB);
  }
}

test.each([
  { step: 1, perBatch: 200, bytes: 500, trips: 6 },
  { step: 5, perBatch: 1, bytes: 500, trips: 6 },
  { step: 5, perBatch: 5, bytes: 500, trips: 6 },
  { step: 20, perBatch: 1, bytes: 500, trips: 20 },
  { step: 20, perBatch: 200, bytes: 500, trips: 20 },
  { step: 1, perBatch: 5, bytes: 100_000, trips: 110 },
  { step: 5, perBatch: 1, bytes: 100_000, trips: 55 },
  { step: 5, perBatch: 5, bytes: 100_000, trips: 150 },
])(
  "1,000 records of $bytes bytes, $step apart in batches of $perBatch, take $trips round trips and 4 MiB at once at most",
  async ({ step, perBatch, bytes, trips }) => {
    const log = logOf(1_000 * step, perBatch, () => bytes);
    await readAll(log, range(1_000, step));
    expect(log.trips.inARow).toBeLessThanOrEqual(trips);
    expect(log.mostBytesInFlight).toBeLessThanOrEqual(4 * MIB);
    expect(log.bytesRead).toBeLessThan(2 * log.logEnd * bytes);
  },
);

test("small records end batches of large ones: the whole responses count as bytes in flight", async () => {
  const log = logOf(5_000, 5, (offset) => (offset % 5 === 4 ? 100 : 100_000));
  await readAll(
    log,
    range(500, 10).map((offset) => offset + 4),
  );
  expect(log.mostBytesInFlight).toBeLessThanOrEqual(4 * MIB);
});

test("records grow from 100 bytes to 100 kB: a wave gets at most 64 of them", async () => {
  const log = logOf(10_000, 1, (offset) => (offset < 5_000 ? 100 : 100_000));
  await readAll(log, range(1_000, 10));
  expect(log.mostBytesInFlight).toBeLessThan(65 * 100_000);
});

test.each([1, 2, 3, 7, 30])(
  "in batches of %d, sizes and gaps vary, and records were deleted: each offset comes once",
  async (perBatch) => {
    const draw = (what: string, offset: number): number => Bun.hash.xxHash32(`${what} ${offset}`, perBatch);
    const log = logOf(3_000, perBatch, (offset) => 10 ** (draw("size", offset) % 6));
    for (const offset of range(3_000)) if (draw("deleted", offset >> 2) % 3 === 0) log.deleted.add(offset);
    await readAll(
      log,
      range(3_000).filter((offset) => draw("wanted", offset) % (1 + (offset >> 8)) === 0),
    );
  },
);

test("an offset lies beyond the log's end: it does not count as deleted", async () => {
  const { records, missing } = await new ScatteredReader(readerOf(logOf(10, 1, () => 1))).read([9, 10, 50]);
  expect([records.length, missing]).toEqual([1, []]);
});

test("a read fails: the next wave has only one", async () => {
  const log = readerOf(logOf(2_000, 1, () => 1));
  let failures: number | null = null;
  const reader = new ScatteredReader({
    read: (...read) => (failures === null ? log.read(...read) : Promise.reject(new Error(`time-out ${++failures}`))),
  });
  await reader.read(range(100, 20));
  for (const reads of [64, 1]) {
    failures = 0;
    expect(await reader.read(range(100, 20)).catch(String)).toBe("Error: time-out 1");
    expect(failures).toBe(reads);
  }
});
