import { expect, test } from "bun:test";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { RecordDecoder } from "../../../src/runtime/journal/record-decoder.ts";
import { encodeJournal } from "../../../src/wire/journal-record.ts";
import { ONE_ROW } from "../../core/support.ts";

const HEAD = { group: "vouch", dedupEpoch: 0, node: "n1", atMs: 1, hashing: "", named: 0 };
const ROW = { ...ONE_ROW, topic: "orders", partition: 0, hashes: Uint32Array.of(1, 2), payloads: Uint32Array.of(0, 0) };

function closesOf(prefix) {
  const decision = { id: "d", action: "dismiss", by: "onFailed", answers: [0, 0], since: 0 };
  const ends = Uint8Array.of(JournalOutcome.decided);
  const rows = Array.from({ length: 100 }, (_, i) => ({ ...ROW, ends, decision, ids: [`${prefix}-${i}`] }));
  return encodeJournal(HEAD, rows)[0];
}

test("a record with many decisions that is read again is decoded once", () => {
  const decoder = new RecordDecoder();
  const first = decoder.decode({ offset: 7, value: closesOf("pay") });
  expect(first.rows).toHaveLength(100);
  expect(decoder.decode({ offset: 7, value: closesOf("pay") })).toBe(first);
});

test("J10: another record at the same offset, and of the same length, is decoded anew", () => {
  const decoder = new RecordDecoder();
  decoder.decode({ offset: 7, value: closesOf("pay") });
  expect(decoder.decode({ offset: 7, value: closesOf("fee") }).rows[0].ids).toEqual(["fee-0"]);
});

test("a kept record holds none of the response in which it came", () => {
  const value = closesOf("pay");
  const response = new Uint8Array(10 * value.length);
  response.set(value);
  const { rows } = new RecordDecoder().decode({ offset: 7, value: response.subarray(0, value.length) });
  expect(rows[0].ends.buffer.byteLength).toBe(value.length);
});

test("a record of executed tasks is not kept", () => {
  const decoder = new RecordDecoder();
  const [value] = encodeJournal(HEAD, Array(100).fill({ ...ROW, ids: ["pay-1"] }));
  const first = decoder.decode({ offset: 7, value });
  expect(first.rows).toHaveLength(100);
  expect(decoder.decode({ offset: 7, value })).not.toBe(first);
});
