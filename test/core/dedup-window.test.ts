/** The dedup window counts task ids, not rows, and each topic has its own (J12). */
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { toPartitionId } from "../../src/core/protocol/identity.ts";
import { JournalOutcome, DedupClass } from "../../src/core/protocol/outcomes.ts";
import { IdMemory } from "../../src/core/journal/id-memory.ts";
import type { JournalEntry } from "../../src/core/protocol/rows.ts";
import { ONE_ROW } from "./support.ts";

function hashOf(topic: number, id: number): [number, number] {
  return [Math.imul(id + 1, 0x9e3779b1) >>> 0, Math.imul(id + 1 + 2 ** 24 * topic, 0x85ebca6b) >>> 0];
}

function range(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, i) => from + i);
}

class Cell {
  readonly ids: IdMemory;
  readonly entries: JournalEntry[] = [];

  constructor(remember: number) {
    const capacityPerGeneration = Math.ceil((1.25 * remember) / 4);
    this.ids = new IdMemory({ remember, generations: 5, capacityPerGeneration, falsePositiveRate: 1e-3, seed: 7 });
  }

  /** Writes records of up to 100 rows. Each is written one second after the last. */
  ended(
    topic: number,
    ids: readonly number[],
    end: JournalOutcome = JournalOutcome.executed,
    offset = this.ids.readTo,
  ): void {
    for (let i = 0; i < ids.length; i += 100, offset++) {
      const some = ids.slice(i, i + 100);
      const hashes = Uint32Array.from(some.flatMap((id) => hashOf(topic, id)));
      const rows = {
        ...ONE_ROW,
        partitionId: toPartitionId(topic, 0),
        hashes,
        ends: new Uint8Array(some.length).fill(end),
      };
      this.entries.push({ offset, atMs: 1_000 * offset, rows: [rows] });
      this.ids.read(this.entries.slice(-1), offset + 1);
    }
  }

  /** The ids that the index lacks, or that the leader would grant unseen. */
  lacks(topic: number, ids: readonly number[]): number[] {
    const seen = new Uint8Array(ids.length);
    this.ids.testAndAddClaimed(Uint32Array.from(ids.flatMap((id) => hashOf(topic, id))), seen, topic);
    return ids.filter((id, i) => seen[i] === 0 || this.ids.find(...hashOf(topic, id), topic).length === 0);
  }
}

test("groups of one row, as decisions have them, keep their topics and classes between other groups", () => {
  const { ids } = new Cell(10_000);
  const { dead, executed, happened, notHappened } = JournalOutcome;
  const group = (topic, some, ...ends) => ({
    ...ONE_ROW,
    partitionId: toPartitionId(topic, 0),
    hashes: Uint32Array.from(some.flatMap((id) => hashOf(topic, id))),
    ends: Uint8Array.from(ends),
  });
  const rows = [
    group(0, [1], dead),
    group(0, [2], happened),
    group(1, [3], notHappened),
    group(1, [4]),
    group(1, [], executed),
    group(1, [5, 6], dead, executed),
    group(0, [7], notHappened),
  ];
  ids.read([{ offset: 0, atMs: 0, rows }], 1);
  const classesOf = (topic, id) => ids.find(...hashOf(topic, id), topic).map(({ outcomeClass }) => outcomeClass);
  const { failed, unknown, executed: done } = DedupClass;
  expect([1, 2, 7].flatMap((id) => classesOf(0, id))).toEqual([failed, done, unknown]);
  expect([3, 4, 5, 6].flatMap((id) => classesOf(1, id))).toEqual([unknown, done, failed, done]);
});

test("13,000 clicks do not push out one payment, and the clicks get all the rest of the budget", () => {
  const cell = new Cell(10_000);
  cell.ended(0, [7]);
  cell.ended(1, range(0, 13_000));
  expect(cell.lacks(0, [7])).toEqual([]);
  expect(cell.lacks(1, range(3_001, 13_000))).toEqual([]);
  expect(cell.lacks(1, [0])).toEqual([0]);
  expect(cell.ids.windows).toEqual([
    { topic: 0, ids: 1, share: 9_999, offset: 0, atMs: 0 },
    { topic: 1, ids: 10_500, share: 9_999, offset: 26, atMs: 26_000 },
  ]);
});

test("4,000 ids with many rows each count as 4,000, and keep their strongest class", () => {
  const cell = new Cell(10_000);
  cell.ended(0, range(0, 5_000));
  const retried = range(5_000, 9_000);
  for (const end of [
    JournalOutcome.postponed,
    JournalOutcome.postponedUnclear,
    JournalOutcome.postponed,
    JournalOutcome.executed,
  ])
    cell.ended(0, retried, end);
  for (let i = 0; i < 8; i++) cell.ended(0, retried, JournalOutcome.conflict);
  expect(cell.ids.count).toBe(9_000);
  expect(cell.lacks(0, range(0, 9_000))).toEqual([]);
  const words = cell.ids.find(...hashOf(0, 6_000)).map(({ outcomeClass }) => outcomeClass);
  expect(words.toSorted((a, b) => a - b)).toEqual([1, 1, 1, 1, 1, DedupClass.unknown, DedupClass.executed]);
});

test("a window finds each of the newest ids while it grows, and stays within 125 % of the budget", () => {
  const cell = new Cell(80_000);
  for (let from = 0; from < 200_000; from += 10_000) {
    cell.ended(0, range(from, from + 10_000));
    expect(cell.ids.count).toBeLessThanOrEqual(1.25 * 80_000);
  }
  expect(cell.ids.outlook.falsePositiveRate).toBeLessThan(1e-3);
  expect(cell.lacks(0, range(120_000, 200_000))).toEqual([]);
});

test("topics that are busy one after the other give back what is more than their share", () => {
  const cell = new Cell(8_000);
  for (let topic = 0; topic < 40; topic++) cell.ended(topic, range(0, 3_000));
  for (let topic = 0; topic < 40; topic++) expect(cell.lacks(topic, range(2_800, 3_000))).toEqual([]);
  expect(cell.ids.count).toBeLessThan(2 * 8_000);
});

test("J10: after the journal lost records, the index takes rows with lower offsets and forgets nothing", () => {
  const cell = new Cell(40);
  for (let id = 0; id < 40; id++) cell.ended(0, [id], JournalOutcome.executed, 1_000 + id);
  for (let id = 40; id < 45; id++) cell.ended(0, [id], JournalOutcome.executed, 1_035 - id);
  expect(cell.ids.count).toBe(45);
  expect(cell.ids.find(...hashOf(0, 44))).toEqual([{ offset: 991, outcomeClass: DedupClass.executed }]);
});

test("ids that are billions of records apart stay in one window", () => {
  const cell = new Cell(40);
  for (let id = 0; id < 30; id++) cell.ended(0, [id, 0], JournalOutcome.executed, id * 400_000_000);
  expect(range(1, 30).map((id) => cell.ids.find(...hashOf(0, id))[0]?.offset)).toEqual(
    range(1, 30).map((id) => id * 400_000_000),
  );
});

const anyWrites = fc.array(
  fc.record({
    topic: fc.nat(3),
    first: fc.nat(300),
    count: fc.integer({ min: 1, max: 60 }),
    end: fc.constantFrom(JournalOutcome.executed, JournalOutcome.parked, JournalOutcome.postponed),
  }),
  { maxLength: 80, size: "max" },
);

test("each topic keeps what it would keep if the largest topic always forgot its oldest id, also after a restart", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 4, max: 400 }), anyWrites, (remember, writes) => {
      const cell = new Cell(remember);
      const model = range(0, 4).map(() => new Set<number>());
      for (const { topic, first, count, end } of writes) {
        cell.ended(topic, range(first, first + count), end);
        for (const id of range(first, first + count)) {
          model[topic]!.delete(id);
          model[topic]!.add(id);
          if (model.reduce((sum, { size }) => sum + size, 0) <= remember) continue;
          const largest = model.reduce((most, ids) => (ids.size > most.size ? ids : most));
          largest.delete(largest.values().next().value!);
        }
      }
      const restarted = new Cell(remember);
      restarted.ids.read(cell.entries.slice(cell.ids.neededFrom), cell.ids.readTo);
      for (const node of [cell, restarted])
        for (const [topic, ids] of model.entries()) expect(node.lacks(topic, [...ids])).toEqual([]);
    }),
    { numRuns: 200 },
  );
});
