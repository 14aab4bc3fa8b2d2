import { expect, test } from "bun:test";
import { lookUpEntries } from "../../../../../src/node/operations/actions/lookup/entry-lookup.ts";
import { buildTombstone } from "../../../../../src/tasks/records/later.ts";
import { computeFingerprint } from "../../../../../src/backends/task-log/partition-follower.ts";
import { PartitionReader } from "../../../../../src/backends/task-log/partition-reader.ts";
import { ScatteredReader } from "../../../../../src/backends/task-log/scattered-reader.ts";
import type { OutgoingRecord } from "../../../../../src/backends/task-log/task-log.ts";
import { BatchedLog } from "../../../../support/batched-log.ts";
import { waitingRecord } from "../../../../support/waiting-records.ts";

const cell = { group: "vouch", dedupEpoch: 0 };
const entry = (n: number, dueAtMs = 1_000): OutgoingRecord =>
  waitingRecord({ ...cell, topic: "orders", n, dueAtMs, valueBytes: 10 });
const tombstone = (offset: number, dueAtMs?: number): OutgoingRecord =>
  buildTombstone(Buffer.from(entry(1, dueAtMs).key!), 0, offset);
/** What the owner has read. It answers with the offsets 0 and 1, as if these two ids had the same hash. */
const READ = [entry(0), entry(1), entry(2)];

async function lookUpTask1(
  records: readonly OutgoingRecord[],
  afterFirstReads: readonly OutgoingRecord[] = [],
): Promise<unknown> {
  const lastRead = { offset: 2, fingerprint: computeFingerprint(new BatchedLog().write(READ)[2]!) };
  const topic = new BatchedLog();
  for (const record of records) topic.write([record]);
  const { signal } = new AbortController();
  const later = { name: "orders.later", topic };
  const scattered = new ScatteredReader(new PartitionReader(later));
  const logEnd = Bun.sleep(1).then(() => {
    for (const record of afterFirstReads) topic.write([record]);
    return topic.logEnd;
  });
  const isWanted = (id: string): boolean => id === "task-1";
  const found = await lookUpEntries(
    { offsets: [0, 1], lastRead },
    { later, cell, logEnd, scattered, isWanted, signal },
  );
  return found && { offsets: found.entries.map(({ record }) => record.offset), hasDeleted: found.hasDeleted };
}

test.each([
  ["nothing", [], [1], false],
  ["another task", [entry(3)], [1], false],
  ["the entry's tombstone", [tombstone(1)], [], true],
  ["a rewritten entry", [entry(1)], [3], false],
  ["a rewritten entry, and the old one's tombstone", [entry(1), tombstone(1)], [3], false],
  ["a second entry", [entry(1, 2_000)], [1, 3], false],
  ["a second entry with its tombstone", [entry(1, 2_000), tombstone(3, 2_000)], [1], true],
])("the owner has missed %s: the look-up finds what the log has now", async (_, tail, offsets, hasDeleted) => {
  expect(await lookUpTask1([...READ, ...tail])).toEqual({ offsets, hasDeleted });
  expect(await lookUpTask1(READ, tail)).toEqual({ offsets, hasDeleted });
});

test("the log has lost its end, or has other records there: the owner's answer does not count", async () => {
  expect(await lookUpTask1(READ.slice(0, 2))).toBeNull();
  expect(await lookUpTask1([entry(0), entry(5), entry(6), entry(1)])).toBeNull();
});
