import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { BloomError, BloomFilter } from "../../native-ish/bloom.ts";

const geometry = { blocks: 300, k: 7, seed: 1, generationsMax: 3, capacity: 1_000, openGenerationId: 5 };

function pairsOf(keys: readonly number[]): Uint32Array {
  return Uint32Array.from(keys.flatMap((key) => [Math.imul(key, 0x9e3779b1) >>> 0, Math.imul(key, 0x85ebca6b) >>> 0]));
}

function transfer(from: BloomFilter, to: BloomFilter, countMax: number): number {
  const { id, insertions } = from.generations.at(-1)!;
  let batches = 0;
  for (let first = 0; ; batches++) {
    const batch = from.blocksFrom(id, first, countMax)!;
    if (batch.indexes.length === 0) return batches;
    expect(batch.indexes.length).toBeLessThanOrEqual(countMax);
    first = batch.next;
    to.mergeBlocks(id, batch, insertions);
  }
}

test("the receiver has the keys of both filters", async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat()), fc.array(fc.nat()), fc.integer({ min: 1, max: 50 }), (theirs, ours, countMax) => {
      const from = new BloomFilter(geometry);
      const to = new BloomFilter({ ...geometry, openGenerationId: 4 });
      from.addMany(pairsOf(theirs));
      to.addMany(pairsOf(ours));
      transfer(from, to, countMax);
      const seen = new Uint8Array(theirs.length + ours.length);
      expect(to.hasMany(pairsOf([...theirs, ...ours]), seen)).toBe(0);
      if (theirs.length > 0) expect(to.wordsOf(5)).toEqual(from.wordsOf(5));
    }),
    { numRuns: 100 },
  );
});

test("empty blocks are not sent, and the receiver knows how full its filter is", () => {
  const from = new BloomFilter({ ...geometry, blocks: 100_000 });
  const to = new BloomFilter({ ...geometry, blocks: 100_000 });
  from.addMany(pairsOf([...Array(400).keys()]));
  expect(transfer(from, to, 10)).toBeLessThanOrEqual(40);
  expect(to.generations.at(-1)!.insertions).toBeGreaterThanOrEqual(400);
  expect(to.outlook().fill).toBe(from.outlook().fill);
});

test("batches that do not fit the filter change nothing", () => {
  const filter = new BloomFilter(geometry);
  const words = new Uint32Array(32).fill(7);
  const refuse = (indexes: number[]) => () => filter.mergeBlocks(5, { indexes: Uint32Array.from(indexes), words }, 1);
  expect(refuse([0])).toThrow(BloomError);
  expect(refuse([0, 300])).toThrow(BloomError);
  expect(filter.outlook().fill).toBe(0);
});

test("a generation that was dropped is not sent, and is ignored when it arrives late", () => {
  const filter = new BloomFilter(geometry);
  filter.testAndAdd(1, 1);
  const batch = filter.blocksFrom(5, 0, 10)!;
  for (const id of [6, 7, 8]) filter.rotate(id);
  expect(filter.blocksFrom(5, 0, 10)).toBeUndefined();
  filter.mergeBlocks(5, batch, 1);
  expect(filter.generations.map(({ id }) => id)).toEqual([6, 7, 8]);
});
