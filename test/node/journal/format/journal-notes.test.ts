import { expect, test } from "bun:test";
import { noteAt, packNotes } from "../../../../src/node/journal/format/journal-notes.ts";
import { decodeJournal, encodeJournal } from "../../../../src/node/journal/format/journal-record.ts";

const HEAD = { group: "vouch", dedupEpoch: 0, node: "n1", atMs: 1, hashing: "xxh64-2:0", named: 0 };
const bytes = new Uint8Array(0);
const words = new Uint32Array(0);
const EMPTY = { ends: bytes, attempts: bytes, runMs: words, agoMs: words, hashes: words, payloads: words };
const ROWS = {
  ...EMPTY,
  topic: "mails",
  partition: 0,
  offsets: { base: 0, count: 2_000, deltas: words },
  ids: [],
  firsts: new Float64Array(0),
};

const noteOf = (offset: number, error: string) => ({ calls: [[offset, 1, 1, "failed", error] as const] });

test("rows without notes have no such column", () => {
  expect(Buffer.from(encodeJournal(HEAD, [ROWS])[0]!).includes("notes")).toBe(false);
});

test("notes that find no room are left out, and the rows stay one record", () => {
  const all = Array.from({ length: 2_000 }, (_, offset) => noteOf(offset, "语".repeat(200)));
  const rows = { ...ROWS, notes: packNotes(new Map(all.entries())) };
  const records = encodeJournal(HEAD, [rows, rows]);
  expect(records.map(({ length }) => length <= 700_000)).toEqual([true]);
  const { notes } = decodeJournal(records[0]!)!.rows[0]!;
  expect([noteAt(notes, 12), noteAt(notes, 1_999)]).toMatchObject([all[12], undefined]);
});

test("a record that is full of notes keeps the mark of each task that may have run twice", () => {
  const all = Array.from({ length: 2_000 }, (_, offset) => noteOf(offset, "语".repeat(200)));
  const reranAfterUnknown = Uint32Array.from(all.keys());
  const [record] = encodeJournal(HEAD, [{ ...ROWS, reranAfterUnknown, notes: packNotes(new Map(all.entries())) }]);
  const [rows] = decodeJournal(record!)!.rows;
  expect([noteAt(rows!.notes, 1_999), rows!.reranAfterUnknown]).toEqual([undefined, reranAfterUnknown]);
});

test("a record that is full of notes keeps the operators' names and reasons", () => {
  const all = Array.from({ length: 2_000 }, (_, offset) => noteOf(offset, "语".repeat(200)));
  const own = [{ abortedBy: "ann", abortedWhy: "stuck" }, { trigger: { by: "bob", at: "2027-01-31T03:00:00Z" } }];
  const rows = [all, own].map((notes) => ({ ...ROWS, notes: packNotes(new Map<number, object>(notes.entries())) }));
  const [full, last] = decodeJournal(encodeJournal(HEAD, rows)[0]!)!.rows;
  expect([noteAt(full!.notes, 1_999), noteAt(last!.notes, 0), noteAt(last!.notes, 1)]).toMatchObject([
    undefined,
    ...own,
  ]);
});

test("the rows whose follow-ups find no room say that they may lack them", () => {
  const all = Array.from({ length: 2_000 }, (_, offset) => ({ sent: [["mails", "语".repeat(200) + offset] as const] }));
  const [rows] = decodeJournal(encodeJournal(HEAD, [{ ...ROWS, notes: packNotes(new Map(all.entries())) }])[0]!)!.rows;
  expect([0, 1_999].map((row) => noteAt(rows!.notes, row)?.mayLackSent)).toEqual([undefined, true]);
});

test("a mark adds no byte to the rows of other tasks", () => {
  const [plain] = encodeJournal(HEAD, [ROWS]);
  const [marked] = encodeJournal(HEAD, [{ ...ROWS, reranAfterUnknown: Uint32Array.of(7) }]);
  expect(Buffer.from(plain!).includes("reranAfterUnknown")).toBe(false);
  expect(marked!.length - plain!.length).toBeLessThan(32);
});

test("an error text that looks like a note is not read as one", () => {
  expect(noteAt(packNotes(new Map([[1, noteOf(1, '\n{"rows":[[2,2]]}\n')]])), 2)).toBeUndefined();
});

test.each(['"calls":[[1', '"calls":7}', '"rows":[1]}', '"calls":[[9e15,1,1,"",""]]}', '"sent":[["mails",1]]}'])(
  "a damaged note is left out: %s",
  (rest) => {
    expect(noteAt(Buffer.from(`{"rows":[[1,1]],${rest}\n`), 1)).toBeUndefined();
  },
);
