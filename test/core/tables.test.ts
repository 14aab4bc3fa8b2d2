/** The grant table, its index and its deltas, each compared with a simple model. */
import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { DeltaBuilder, deltaBytesMax } from "../../src/core/leader/replication/delta-builder.ts";
import { toPartitionId, topicIndexOf } from "../../src/core/protocol/identity.ts";
import { HashIndex } from "../../src/core/leader/grants/hash-index.ts";
import {
  DELAYED_FLAG,
  DIRTY_FLAG,
  FREE_FLAG,
  FRESH_FLAG,
  HAS_ID_FLAG,
  GrantPhase,
  type EntryBatch,
} from "../../src/core/protocol/messages.ts";
import { offsetAt, OffsetList, sliceOffsets, packAnyOrder } from "../../src/core/protocol/offsets.ts";
import { GrantTable } from "../../src/core/replica/grant-table.ts";
import type { PartitionTable } from "../../src/core/replica/partition-table.ts";
import { listOf } from "./support.ts";
import { putEntry } from "../support/entries.ts";

const KEPT = 0x07 | DIRTY_FLAG | FREE_FLAG | HAS_ID_FLAG;
const HOLDERS = ["", "a/1", "b/1", "b/2"];

const flags = [DIRTY_FLAG, FREE_FLAG, HAS_ID_FLAG, FRESH_FLAG].map((flag) => fc.constantFrom(0, flag));
const phaseByte = fc.tuple(fc.nat(7), ...flags).map((parts) => parts.reduce((byte, part) => byte | part));
const word = fc.nat(3).map((n) => n * 0x5555_5555); // few values, so that hashes are often equal
const row = fc.record({
  holder: fc.constantFrom(...HOLDERS),
  epoch: fc.integer({ min: 1, max: 3 }),
  grantNumber: fc.integer({ min: 1, max: 9 }),
  phaseByte,
  unknownRuns: fc.nat(255),
  attempts: fc.nat(255),
  hi: word,
  lo: word,
});

type Row = typeof row extends fc.Arbitrary<infer T> ? T : never;

class Model {
  readonly rows = new Map<number, Row>();
  from = -1;
  watermark = 0;

  advance(watermark: number): void {
    if (watermark <= this.watermark) return;
    this.watermark = watermark;
    for (const offset of this.rows.keys()) if (offset < watermark) this.rows.delete(offset);
  }

  restartAt(from: number): void {
    if (from < this.watermark) {
      this.rows.clear();
      this.watermark = from;
    }
    this.advance(from);
    this.from = from;
  }

  get ledger(): number {
    return [...this.rows.values()].filter(({ phaseByte: byte }) => (byte & 7) === GrantPhase.executed).length;
  }
}

function expectSame(partition: PartitionTable, model: Model, around: number): void {
  expect([partition.from, partition.watermark, partition.entries, partition.ledger]).toEqual([
    model.from,
    model.watermark,
    model.rows.size,
    model.ledger,
  ]);
  for (let offset = Math.max(0, model.watermark - 3); offset < around; offset++) {
    const known = model.rows.get(offset);
    expect([offset, partition.has(offset)]).toEqual([offset, known !== undefined]);
    if (known === undefined) {
      expect(partition.read(offset)).toBeNull();
      continue;
    }
    const { phaseByte: byte, hi, lo, ...rest } = known;
    expect(partition.read(offset)).toEqual({
      ...rest,
      offset,
      hashHi: hi >>> 0,
      hashLo: lo >>> 0,
      phase: (byte & 7) as GrantPhase,
      dirty: (byte & DIRTY_FLAG) !== 0 && (byte & 7) !== GrantPhase.dead && (byte & 7) !== GrantPhase.executed,
    });
    expect(partition.wasExecutedInDoubt(offset)).toBe((byte & DIRTY_FLAG) !== 0 && (byte & 7) === GrantPhase.executed);
    expect(partition.isDelayed(offset)).toBe((byte & DELAYED_FLAG) !== 0 && (byte & 7) === GrantPhase.dead);
    expect(partition.isFree(offset)).toBe((byte & FREE_FLAG) !== 0);
    expect(partition.hasId(offset)).toBe((byte & HAS_ID_FLAG) !== 0);
  }
}

const DONE: readonly GrantPhase[] = [GrantPhase.executed, GrantPhase.alreadyDone, GrantPhase.recorded];

type Change = "write" | "advance" | "restart";

function stepOf(weight: number, what: Change, at: fc.Arbitrary<number>) {
  return { weight, arbitrary: fc.record({ do: fc.constant(what), at, row }) };
}

const step = fc.oneof(
  stepOf(8, "write", fc.nat(40)),
  stepOf(1, "write", fc.integer({ min: 900, max: 2_500 })),
  stepOf(3, "advance", fc.nat(20)),
  stepOf(1, "restart", fc.integer({ min: -20, max: 30 })),
);

describe("PartitionTable", () => {
  test("writes, advances and restarts like a map of offsets", async () => {
    await fc.assert(
      fc.property(fc.nat(2 ** 40), fc.array(step, { maxLength: 60 }), (base, steps) => {
        const table = new GrantTable();
        const partition = table.partition(0);
        const model = new Model();
        partition.restartAt(base);
        model.restartAt(base);
        for (const { do: what, at, row: r } of steps) {
          const offset = Math.max(0, model.watermark + at);
          if (what === "write") {
            putEntry(partition, offset, r);
            model.rows.set(offset, r);
          } else if (what === "advance") {
            partition.advanceWatermark(offset);
            model.advance(offset);
          } else {
            partition.restartAt(offset);
            model.restartAt(offset);
          }
        }
        expectSame(partition, model, Math.max(model.watermark + 60, ...model.rows.keys()) + 2);
      }),
      { numRuns: 150 },
    );
  });

  test("a merge keeps the done or else the newest row of each task, in whatever order and however often the rows come", async () => {
    const rows = fc.array(fc.record({ offset: fc.nat(5), row }), { maxLength: 12 });
    await fc.assert(
      fc.property(fc.array(rows, { minLength: 1, maxLength: 4 }), fc.nat(), (members, seed) => {
        const tables = members.map((list) => {
          const table = new GrantTable();
          table.partition(0).restartAt(0);
          for (const { offset, row: r } of list) putEntry(table.partition(0), offset, r);
          return table;
        });
        const merged = new GrantTable();
        merged.partition(0).restartAt(0);
        const order = [...tables, ...tables].sort(
          (a, b) => ((tables.indexOf(a) * seed) % 3) - ((tables.indexOf(b) * seed) % 3),
        );
        for (const table of order) {
          const told = table.exportRows(0);
          if (told !== null) merged.merge(told);
        }
        for (let offset = 0; offset < 6; offset++) {
          const all = tables.flatMap((table) => table.partition(0).read(offset) ?? []);
          const found = merged.partition(0).read(offset);
          if (all.length === 0) {
            expect(found).toBeNull();
            continue;
          }
          const done = all.filter(({ phase }) => DONE.includes(phase));
          const candidates = done.length > 0 ? done : all;
          const rank = ({ epoch, grantNumber }: { epoch: number; grantNumber: number }) => epoch * 100 + grantNumber;
          expect(rank(found!)).toBe(Math.max(...candidates.map(rank)));
          expect(DONE.includes(found!.phase)).toBe(done.length > 0);
          expect(candidates).toContainEqual(found!);
        }
      }),
      { numRuns: 150 },
    );
  });
});

describe("a table that is being synchronised", () => {
  const changed = (phase: number, firstGrantNumber: number): EntryBatch => ({
    partitionId: 0,
    offsets: packAnyOrder([7]),
    holder: "a/1",
    firstGrantNumber,
    phases: Uint8Array.of(phase),
    unknownRuns: new Uint8Array(0),
    attempts: new Uint8Array(0),
    hashes: new Uint32Array(0),
  });
  const counts = { unknownRuns: 0, attempts: 0 };
  const named = { holder: "a/1", epoch: 3, grantNumber: 5, phaseByte: GrantPhase.executing, ...counts, hi: 1, lo: 2 };

  test("ignores a change of an entry whose row has not come yet", () => {
    const table = new GrantTable();
    table.partition(0).restartAt(0);
    table.apply(changed(GrantPhase.executing, 5), 3);
    expect(table.partition(0).read(7)).toBeNull();
  });

  test("gets the hash of an entry from its row, also when a change came first", () => {
    const leader = new GrantTable();
    const member = new GrantTable();
    for (const table of [leader, member]) table.partition(0).restartAt(0);
    putEntry(member.partition(0), 7, { ...named, grantNumber: 4, hi: 0, lo: 0 });
    member.apply(changed(GrantPhase.executing, 5), 3);
    putEntry(leader.partition(0), 7, named);
    member.merge(leader.exportRows(0)!);
    expect(member.partition(0).read(7)).toEqual(leader.partition(0).read(7));
  });
});

describe("HashIndex", () => {
  const FIRST = 2 ** 33 - 100; // offsets that need more than 32 bits

  test("finds the topic's other entries with the same hash, and no deleted ones", async () => {
    const partitionIds = [0, 1, toPartitionId(1, 0)];
    const entry = fc.record({ partitionId: fc.constantFrom(...partitionIds), at: fc.nat(20), row });
    await fc.assert(
      fc.property(fc.array(entry, { maxLength: 80 }), fc.nat(15), fc.boolean(), (entries, watermark, rebuild) => {
        const table = new GrantTable();
        const index = new HashIndex(table);
        const model = new Map<string, { partitionId: number; offset: number; hi: number; lo: number }>();
        for (const partitionId of partitionIds) table.partition(partitionId).restartAt(FIRST);
        for (const { partitionId, at, row: r } of entries) {
          const offset = FIRST + at;
          putEntry(table.partition(partitionId), offset, { ...r, phaseByte: r.phaseByte | HAS_ID_FLAG });
          if (r.hi !== 0 || r.lo !== 0) index.add(partitionId, { offset, count: 1 });
          model.set(`${partitionId}:${offset}`, { partitionId, offset, hi: r.hi, lo: r.lo });
        }
        table.partition(1).advanceWatermark(FIRST + watermark);
        if (rebuild) index.rebuild();
        const live = [...model.values()].filter(
          ({ partitionId, offset }) => partitionId !== 1 || offset >= FIRST + watermark,
        );
        const questions = entries.flatMap(({ partitionId, at, row: { hi, lo } }) =>
          [at, 99].map((place) => ({ partitionId, offset: FIRST + place, hi, lo })),
        );
        for (const asked of questions.filter(({ hi, lo }) => hi !== 0 || lo !== 0)) {
          const same = live.filter(
            ({ hi, lo, partitionId, offset }) =>
              hi === asked.hi &&
              lo === asked.lo &&
              topicIndexOf(partitionId) === topicIndexOf(asked.partitionId) &&
              !(partitionId === asked.partitionId && offset === asked.offset),
          );
          const found = [...index.others(asked.hi, asked.lo, asked.partitionId, asked.offset)];
          const key = ({ partitionId, offset }: { partitionId: number; offset: number }) => `${partitionId}:${offset}`;
          expect([...new Set(found.map(key))].toSorted()).toEqual(same.map(key).toSorted());
          expect(index.hasOther(asked.hi, asked.lo, asked.partitionId, asked.offset)).toBe(same.length > 0);
        }
        expect([...index.others(7, 7, 0, 0)]).toEqual([]);
      }),
      { numRuns: 100 },
    );
  });

  test("grows with the table and stays exact", () => {
    const table = new GrantTable();
    const index = new HashIndex(table);
    const partition = table.partition(0);
    partition.restartAt(0);
    for (let offset = 0; offset < 12_000; offset++) {
      const lo = offset >> 1;
      putEntry(partition, offset, { grantNumber: 1 + offset, phaseByte: GrantPhase.granted | HAS_ID_FLAG, hi: 7, lo });
      index.add(0, { offset, count: 1 });
    }
    for (let offset = 0; offset < 12_000; offset += 97)
      expect([...index.others(7, offset >> 1, 0, offset)]).toEqual([{ partitionId: 0, offset: offset ^ 1 }]);
  });
});

describe("DeltaBuilder", () => {
  test("a replica that applies the deltas has what the leader wrote", async () => {
    const change = fc.record({
      partitionId: fc.nat(1),
      at: fc.nat(30),
      count: fc.integer({ min: 1, max: 70 }),
      row,
      raise: fc.nat(40),
    });
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 80 }), fc.nat(9), (changes, perDelta) => {
        const leader = new GrantTable();
        const replica = new GrantTable();
        const builder = new DeltaBuilder(perDelta % 2 === 0 ? 1_024 : undefined); // small frames cut the ranges
        let seq = 0;
        let grantNumber = 0;
        const take = (): void => {
          const delta = builder.take(3, ++seq);
          expect(delta).toMatchObject({ epoch: 3, seq });
          for (const { partitionId, from, watermark, readTo, logEpoch } of delta.watermarks) {
            if (replica.partition(partitionId).from !== from) replica.partition(partitionId).restartAt(from);
            replica.partition(partitionId).advanceWatermark(watermark);
            replica.partition(partitionId).recordReadTo(readTo, logEpoch);
          }
          for (const batch of delta.entries) replica.apply(batch, delta.epoch);
          if (perDelta % 2 === 0) expect(deltaBytesMax(delta)).toBeLessThanOrEqual(1_024);
          else expect(builder.empty).toBe(true);
          if (!builder.empty) take();
        };
        for (const table of [leader, replica])
          for (const partitionId of [0, 1]) table.partition(partitionId).restartAt(0);
        changes.forEach(({ partitionId, at, count, row: r, raise }, i) => {
          const partition = leader.partition(partitionId);
          if (raise < 5) {
            partition.advanceWatermark(partition.watermark + raise);
            partition.recordReadTo(partition.watermark, 3);
            builder.watermark(partitionId, partition);
          }
          const offset = partition.watermark + at;
          const known = partition.has(offset);
          const length = known ? partition.countRangeAt({ base: offset, count, deltas: new Uint32Array(0) }, 0) : count;
          const counts = raise % 4 === 0 ? r : { ...r, unknownRuns: 0, attempts: 0 };
          const hashes = Uint32Array.from({ length: known ? 0 : 2 * (at + count) }, (_, n) => r.hi + n);
          const before = partition.read(offset);
          const range = { ...counts, offset, count: length, hashes, firstHash: at };
          builder.change(partitionId, range, grantNumber + 1);
          for (let n = 0; n < length; n++) {
            const old = partition.read(offset + n)!;
            if (known)
              for (const key of ["holder", "phase", "dirty", "unknownRuns", "attempts"] as const)
                expect(old[key]).toBe(before![key]);
            const [hi, lo] = known ? [old.hashHi, old.hashLo] : hashes.subarray(2 * (at + n));
            putEntry(partition, offset + n, { ...counts, epoch: 3, grantNumber: ++grantNumber, hi: hi!, lo: lo! });
          }
          if (i % (perDelta + 1) === 0) take();
        });
        take();
        for (const partitionId of [0, 1]) {
          expect(replica.exportRows(partitionId)).toEqual(leader.exportRows(partitionId));
          const { watermark, knownLog } = leader.partition(partitionId);
          expect(replica.partition(partitionId)).toMatchObject({ watermark, knownLog });
        }
        expect(replica.ledger).toBe(leader.ledger);
      }),
      { numRuns: 150 },
    );
  });

  test("entries side by side go in one batch; members see which entries are new to the filter, but do not store that", () => {
    const builder = new DeltaBuilder();
    const fresh = { count: 1, holder: "a/1", phaseByte: FRESH_FLAG, unknownRuns: 0, attempts: 0, firstHash: 0 };
    for (let i = 0; i < 100; i++) builder.change(0, { ...fresh, offset: 10 + i, hashes: Uint32Array.of(1, i) }, 1 + i);
    const { entries } = builder.take(1, 1);
    expect(entries).toHaveLength(1);
    expect(listOf(entries[0]!.offsets)).toHaveLength(100);
    expect(entries[0]!.phases[0]! & FRESH_FLAG).toBe(FRESH_FLAG);
    const table = new GrantTable();
    table.partition(0).restartAt(0);
    table.apply(entries[0]!, 1);
    expect(table.partition(0).meta[10]! & 0x7f & ~KEPT).toBe(0);
  });
});

test("packed offsets are read as they were written", async () => {
  const ascending = fc.uniqueArray(fc.nat(5_000), { maxLength: 50 }).map((list) => list.toSorted((a, b) => a - b));
  await fc.assert(
    fc.property(ascending, fc.nat(2 ** 50), fc.nat(50), (list, base, begin) => {
      const numbers = list.map((offset) => base + offset);
      const from = Math.min(begin, list.length);
      const packed = packAnyOrder(numbers.slice(from));
      expect(Array.from({ length: packed.count }, (_, i) => offsetAt(packed, i))).toEqual(
        list.slice(from).map((offset) => base + offset),
      );
    }),
  );
});

test("a list of offsets in any order is packed in ascending order, and can be cut anywhere", async () => {
  const stretches = fc.array(fc.tuple(fc.nat(60), fc.nat(20)));
  await fc.assert(
    fc.property(stretches, fc.constantFrom(0, 2 ** 40), fc.nat(), (all, base, cut) => {
      const offsets = new Set(all.flatMap(([first, length]) => Array.from({ length }, (_, i) => base + first + i)));
      const list = new OffsetList();
      for (const offset of offsets) list.add(offset);
      const [packed, at] = [list.sorted(), cut % (list.count + 1)];
      const parts = [sliceOffsets(packed, 0, at), sliceOffsets(packed, at, list.count)];
      expect(parts.flatMap(listOf)).toEqual([...offsets].toSorted((a, b) => a - b));
    }),
  );
});
