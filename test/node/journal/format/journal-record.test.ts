import { encode } from "@msgpack/msgpack";
import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { JournalOutcome } from "../../../../src/core/protocol/outcomes.ts";
import { FIRST_RUN_WORDS } from "../../../../src/core/protocol/rows.ts";
import { boundedTaskId } from "../../../../src/tasks/records/task-id.ts";
import type { NamedRows } from "../../../../src/node/journal/format/journal-columns.ts";
import {
  decodeJournal,
  readJournalRecord,
  encodeCheckpoint,
  encodeJournal,
  type JournalHead,
} from "../../../../src/node/journal/format/journal-record.ts";

const head: JournalHead = {
  group: "vouch",
  dedupEpoch: 1,
  node: "n1",
  atMs: 1_766_500_000_000,
  hashing: "xxh64-2:0",
  named: 7,
};

const u32 = fc.integer({ min: 0, max: 0xffff_ffff });
const offset = fc.integer({ min: 0, max: 2 ** 53 - 1 });
const taskId = fc.string({ maxLength: 300, unit: "binary" }).map(boundedTaskId);

function list<T>(count: number, each: fc.Arbitrary<T>): fc.Arbitrary<T[]> {
  return fc.array(each, { minLength: count, maxLength: count });
}

/** A column has a value for each row, or no values at all. */
function column<T>(count: number, each: fc.Arbitrary<number>, from: (values: number[]) => T): fc.Arbitrary<T> {
  return fc.oneof(list(count, each), list(0, each)).map(from);
}

const words = (values: number[]): Uint32Array => Uint32Array.from(values);
const bytes = (values: number[]): Uint8Array => Uint8Array.from(values);

function rowsOf(count: number, isReserved: boolean): fc.Arbitrary<NamedRows> {
  const ids = isReserved ? count : 0;
  return fc.record({
    topic: fc.stringMatching(/^[a-z.]{1,20}$/),
    partition: fc.integer({ min: 0, max: 65_535 }),
    offsets: fc.record({ base: offset, count: fc.constant(count), deltas: column(count, u32, words) }),
    ends: column(count, fc.constantFrom(...Object.values(JournalOutcome)), bytes),
    attempts: column(count, fc.integer({ min: 0, max: 255 }), bytes),
    runMs: column(count, u32, words),
    agoMs: column(count, u32, words),
    hashes: list(2 * ids, u32).map(words),
    payloads: list(2 * ids, u32).map(words),
    ids: list(ids, taskId),
    firsts: fc
      .integer({ min: 0, max: 3 })
      .chain((firsts) => list(FIRST_RUN_WORDS * firsts, offset).map((values) => Float64Array.from(values))),
  });
}

const anyRows = fc
  .tuple(fc.integer({ min: 1, max: 30 }), fc.boolean())
  .chain(([count, isReserved]) => rowsOf(count, isReserved));

/** Copies each column, because `expect` ignores the getters of a class. */
function plain(rows: NamedRows): NamedRows {
  const { topic, partition, offsets, ends, attempts, runMs, agoMs, hashes, payloads, ids, firsts } = rows;
  return { topic, partition, offsets, ends, attempts, runMs, agoMs, hashes, payloads, ids, firsts };
}

describe("records of the journal", () => {
  test("what is encoded is decoded again, even from any index in a larger buffer, which can then be reused", async () => {
    await fc.assert(
      fc.property(fc.array(anyRows, { minLength: 1, maxLength: 4 }), fc.nat(7), (rows, shift) => {
        const records = encodeJournal(head, rows);
        expect(records).toHaveLength(1);
        const length = records[0]!.length + shift;
        for (const buffer of [new Uint8Array(length), Buffer.alloc(length)]) {
          buffer.set(records[0]!, shift);
          const { rows: found, ...own } = decodeJournal(buffer.subarray(shift))!;
          expect(readJournalRecord(buffer.subarray(shift))!.rows.map(plain)).toEqual(rows);
          buffer.fill(0xff);
          expect([own, found.map(plain)]).toEqual([{ ...head, closing: null, list: null }, rows]);
        }
      }),
      { numRuns: 300 },
    );
  });

  test("many rows become several records, each below a broker's limit of 1 MB, complete and in order", () => {
    const count = 2_048; // a node writes at most this many rows in one block
    const ids = Array.from({ length: count }, (_, i) => boundedTaskId("x".repeat(250) + String(i).padStart(6, "0")));
    const full: Omit<NamedRows, "partition"> = {
      topic: "t".repeat(249),
      offsets: { base: 1, count, deltas: new Uint32Array(count) },
      ends: new Uint8Array(count).fill(JournalOutcome.duplicate),
      attempts: new Uint8Array(count).fill(2),
      runMs: new Uint32Array(count).fill(3),
      agoMs: new Uint32Array(count).fill(4),
      hashes: new Uint32Array(2 * count).fill(5),
      payloads: new Uint32Array(2 * count).fill(6),
      ids,
      firsts: new Float64Array(FIRST_RUN_WORDS * count).fill(7),
    };
    const short = { ...full, ids: ids.map((_, i) => String(i)) };
    const rows = Array.from({ length: 40 }, (_, partition) => ({ ...(partition < 20 ? full : short), partition }));
    const records = encodeJournal(head, rows);
    expect(Math.max(...records.map(({ length }) => length))).toBeLessThan(1_000_000);
    expect(records.length).toBeLessThan(40);
    expect(records.flatMap((record) => decodeJournal(record)!.rows.map(plain))).toEqual(rows);
    expect(encodeJournal(head, [])).toEqual([]);
  });
});

describe("records that another program wrote", () => {
  const record = {
    vouch: 1,
    group: "vouch",
    dedupEpoch: 1,
    node: "n1",
    at: 5,
    hashing: "h",
    named: 0,
    tasks: [] as unknown[],
  };
  const task = { topic: "t", partition: 0, first: 3, count: 2 };

  test("a record without the field vouch, of a later version or with other types is not decoded", () => {
    expect(decodeJournal(encode(record))).toMatchObject({ group: "vouch", rows: [] });
    const texts = [new Uint8Array(0), Buffer.from("hello"), Buffer.from('{"vouch":1}')];
    const values = [null, 1, [], "vouch", new Date(0), {}, { ...record, vouch: 2 }, { ...record, group: 7 }];
    const others = [
      { ...record, tasks: {} },
      { ...record, tasks: [null] },
      { ...record, at: "today" },
    ];
    for (const bytes of [...texts, ...[...values, ...others].map((value) => encode(value))])
      expect(decodeJournal(bytes)).toBeNull();
  });

  test("a column of another length is refused, and an unknown field is ignored", () => {
    const found = (more: object) => decodeJournal(encode({ ...record, tasks: [{ ...task, ...more }] }));
    expect(found({ hashes: new Uint8Array(16), more: 1 })?.rows).toHaveLength(1);
    const wrong = [
      { ends: new Uint8Array(3) },
      { runMs: new Uint8Array(7) },
      { hashes: new Uint8Array(8) },
      { payloads: new Uint8Array(8) },
      { firsts: new Uint8Array(12) },
      { count: -1 },
      { count: 1.5 },
      { count: 2 ** 40 },
      { first: Number.NaN },
    ];
    for (const more of wrong) expect([more, found(more)]).toEqual([more, null]);
  });

  test("a checkpoint is decoded again, and one with wrong fields is ignored", () => {
    const list = {
      from: 5,
      hashes: Uint32Array.of(1, 2, 3, 4),
      rows: Uint32Array.of(3, 9),
      details: { topics: [["orders", 2] as const], hangs: [6], fromMs: 7, bytes: 900 },
      topicId: "x",
      to: 8,
      toMs: 9,
      contents: { ends: 2, firstMs: 7, lastMs: 9, offsets: [["orders:0", 10, 12] as const] },
      earlier: [1, 3],
    };
    expect(decodeJournal(encodeCheckpoint(head, list))?.list).toEqual(list);
    const packed = { topicId: "", from: 0, to: 1, toMs: 1, ends: 0, firstMs: 0, lastMs: 0, offsets: [], earlier: [] };
    const found = (more: object) => decodeJournal(encode({ ...record, list: { ...packed, ...more } }))?.list;
    expect(found({})?.to).toBe(1);
    for (const more of [
      { offsets: [1] },
      { offsets: [null] },
      { offsets: [{}] },
      { earlier: 1 },
      { rows: new Uint8Array(4) },
      { rows: new Uint8Array(41), hashes: new Uint8Array(82) },
    ])
      expect([more, found(more)]).toEqual([more, null]);
  });

  test("no damage makes the decoder throw", async () => {
    const damage = fc.array(fc.tuple(fc.nat(), fc.integer({ min: 0, max: 255 })), { minLength: 1, maxLength: 6 });
    await fc.assert(
      fc.property(anyRows, damage, fc.nat(), (rows, changes, cut) => {
        const [whole] = encodeJournal(head, [rows]) as [Uint8Array];
        expect(decodeJournal(whole.subarray(0, cut % whole.length))).toBeNull();
        for (const [at, value] of changes) whole[at % whole.length] = value;
        decodeJournal(whole)?.rows.map(({ ids }) => ids);
      }),
      { numRuns: 1_000 },
    );
    await fc.assert(fc.property(fc.uint8Array({ maxLength: 300 }), (value) => void decodeJournal(value)));
  });
});
