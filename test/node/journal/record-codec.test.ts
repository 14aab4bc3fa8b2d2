import { expect, test } from "bun:test";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { RecordCodec } from "../../../src/node/journal/record-codec.ts";
import { packNotes } from "../../../src/node/journal/format/journal-notes.ts";
import { encodeJournal, readJournalRecord } from "../../../src/node/journal/format/journal-record.ts";
import { ONE_ROW } from "../../core/support.ts";

const HEAD = { group: "vouch", dedupEpoch: 0, node: "n1", atMs: 1, hashing: "", named: 0 };
const ROW = { ...ONE_ROW, topic: "orders", partition: 0, hashes: Uint32Array.of(1, 2), payloads: Uint32Array.of(0, 0) };

function closesOf(prefix, length = 100) {
  const decision = { id: "d", action: "dismiss", by: "onFailed", answers: [0, 0], since: 0 };
  const ends = Uint8Array.of(JournalOutcome.decided);
  const rows = Array.from({ length }, (_, i) => ({ ...ROW, ends, decision, ids: [`${prefix}-${i}`] }));
  return encodeJournal(HEAD, rows)[0];
}

test("a record with many decisions that is read again is decoded once", () => {
  const codec = new RecordCodec();
  const first = codec.decode(closesOf("pay"));
  expect(first.rows).toHaveLength(100);
  expect(codec.decode(closesOf("pay"))).toBe(first);
});

test("J10: another record of the same length is decoded anew", () => {
  const codec = new RecordCodec();
  codec.decode(closesOf("pay"));
  expect(codec.decode(closesOf("fee")).rows[0].ids).toEqual(["fee-0"]);
});

test("a kept record holds none of the response in which it came", () => {
  const value = closesOf("pay");
  const response = new Uint8Array(10 * value.length);
  response.set(value);
  const { rows } = new RecordCodec().decode(response.subarray(0, value.length));
  expect(rows[0].ends.buffer.byteLength).toBe(value.length);
});

test("a record with one decision is not kept", () => {
  const codec = new RecordCodec();
  expect(codec.decode(closesOf("pay", 1))).not.toBe(codec.decode(closesOf("pay", 1)));
});

test("a record of executed tasks is not kept", () => {
  const codec = new RecordCodec();
  const [value] = encodeJournal(HEAD, Array(100).fill({ ...ROW, ids: ["pay-1"] }));
  const first = codec.decode(value);
  expect(first.rows).toHaveLength(100);
  expect(codec.decode(value)).not.toBe(first);
});

test("the writer of decisions gets what any other node decodes, without decoding it", () => {
  const decision = { id: "d", action: "dismiss", by: "onFailed", why: "größer", answers: [3, 2 ** 40], since: 5 };
  const ends = Uint8Array.of(JournalOutcome.dismissed);
  const close = { ...ROW, ends, decision, hashes: Uint32Array.of(2 ** 32 - 1, 0x01020304), ids: ["zahlung-ä"] };
  const closes = Array(10).fill(close);
  const deaths = (count) => ({
    ...ROW,
    offsets: { base: 7, count, deltas: Uint32Array.from({ length: count }, (_, i) => 2 * i) },
    ends: new Uint8Array(count).fill(JournalOutcome.dead),
    hashes: Uint32Array.from({ length: 2 * count + 2 }, (_, i) => i).subarray(2),
    payloads: new Uint32Array(2 * count),
    ids: Array.from({ length: count }, (_, i) => `pay-${i}`.padEnd(200, "x")),
    notes: packNotes(new Map(Array.from({ length: count }, (_, i) => [i, { abortedBy: "y".repeat(200) }]))),
  });
  const head = { ...HEAD, revision: 3, newestList: 2, window: { from: 1, readOffset: 2, readMs: 3 } };
  const codec = new RecordCodec();
  // Two records, whose notes are cut.
  const values = codec.encode(head, [...closes, deaths(2_048), deaths(2_048), ...closes, deaths(1)]);
  expect(values).toHaveLength(2);
  const withIds = (record) => ({ ...record, rows: record.rows.map((rows) => ({ ...rows, ids: rows.ids })) });
  for (const value of values) {
    const kept = codec.decode(value.slice());
    expect(withIds(kept)).toEqual(withIds(readJournalRecord(value)));
    expect(kept.rows.find((rows) => rows.decision).ends).toBe(ends);
  }
  expect(codec.decode(values[0]).rows[0].hashes).toEqual(close.hashes);
});
