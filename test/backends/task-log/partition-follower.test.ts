import { expect, test } from "bun:test";
import { PartitionFollower } from "../../../src/backends/task-log/partition-follower.ts";
import type { LogPart } from "../../../src/backends/task-log/task-log.ts";

/** Each character is the key of a record. */
function partOf(keys: string, from: number, leaderEpoch: number): LogPart {
  const blank = { value: null, timestampMs: 0, headers: {}, headerList: () => [] };
  const records = Array.from(keys, (key, offset) => ({ ...blank, offset, key: Buffer.from(key) })).slice(from);
  return { records, next: from + records.length, logStart: 0, logEnd: keys.length, leaderEpoch };
}

test.each([
  ["has all records: the follower reads on", "abc", true],
  ["has given an offset to another record: the follower stops", "axc", false],
  ["has a shorter log: the follower stops", "a", false],
])("a new leader %s", async (_, keys, readsOn) => {
  const follower = new PartitionFollower({ read: async (from) => partOf(keys, from, 1) }, 0);
  const taken: number[] = [];
  await follower.advance(partOf("ab", 0, 0), () => {});
  expect(await follower.advance(partOf(keys, 2, 1), ({ offset }) => taken.push(offset))).toBe(readsOn);
  expect(taken).toEqual(readsOn ? [2] : []);
});

test("a record that cannot be taken is the next one to read", async () => {
  const follower = new PartitionFollower({ read: async (from) => partOf("abc", from, 0) }, 0);
  const advanced = follower.advance(partOf("abc", 0, 0), ({ offset }) => {
    if (offset === 1) throw new Error("a newer format");
  });
  await expect(advanced).rejects.toThrow("a newer format");
  expect(follower.position).toBe(1);
});
