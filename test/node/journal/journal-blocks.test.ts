import { expect, test } from "bun:test";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { packAnyOrder } from "../../../src/core/protocol/offsets.ts";
import { outcomeBit, BLOCKS_MAX, JournalBlocks } from "../../../src/node/journal/journal-blocks.ts";
import type { DecodedRecord } from "../../../src/node/journal/format/journal-record.ts";
import { randomWords } from "../../native-ish/support.ts";

const RECORDS = 64 * BLOCKS_MAX * 3;

interface Row {
  readonly journal: number;
  readonly partition: number;
  readonly offset: number;
  readonly end: JournalOutcome;
  readonly endedMs: number;
}

test("no block with a wanted row is skipped, and few others are read", () => {
  const words = randomWords(7);
  const below = (limit: number): number => words() % limit;
  const blocks = new JournalBlocks();
  const rows: Row[] = [];
  for (let journal = 0; journal < RECORDS; journal++) {
    const partition = below(100) === 0 ? 1 : 0;
    const atMs = 1_000 * journal + below(5_000);
    // After half of the records, offsets begin at 0 again, as if the topic was deleted and created again.
    const base = (journal % (RECORDS / 2)) * 10;
    const row = { journal, partition, offset: base + below(50), endedMs: atMs - below(20_000) };
    const end = below(5_000) === 0 ? JournalOutcome.dead : JournalOutcome.executed;
    rows.push({ ...row, end });
    blocks.add(journal, recordOf({ ...row, end }, atMs));
  }

  for (let i = 0; i < 2_000; i++) {
    const row = rows[below(RECORDS)]!;
    const place = { topic: "payments", partition: row.partition, offset: row.offset };
    const found = blocks.blocksWith(place);
    expect(found.some(({ from, to }) => from <= row.journal && row.journal < to)).toBe(true);
    expect(found.length).toBeLessThan(6);
  }
  expect(blocks.blocksWith({ topic: "payments", partition: 2, offset: 0 })).toEqual([]);

  const within = { topic: "payments", sinceMs: 5_000_000, untilMs: 30_000_000, ends: outcomeBit(JournalOutcome.dead) };
  const wanted = rows.filter(
    ({ end, endedMs }) => end === JournalOutcome.dead && endedMs >= 5_000_000 && endedMs <= 30_000_000,
  );
  expect(wanted.length).toBeGreaterThan(0);
  const parts = blocks.partsWithin(within, RECORDS);
  expect(wanted.filter(({ journal }) => !parts.some(({ from, to }) => from <= journal && journal < to))).toEqual([]);
  expect(blocks.partsWithin({ ...within, topic: "pay" }, RECORDS)).toEqual([]);
  const read = parts.reduce((sum, { from, to }) => sum + to - from, 0);
  expect(read).toBeLessThan(RECORDS / 10);
});

function recordOf({ partition, offset, end, endedMs }: Row, atMs: number): DecodedRecord {
  const rows = {
    topic: "payments",
    partition,
    offsets: packAnyOrder(Float64Array.of(offset + 3, offset)),
    ends: end === JournalOutcome.executed ? new Uint8Array(0) : Uint8Array.of(JournalOutcome.executed, end),
    agoMs: Uint32Array.of(0, atMs - endedMs),
    attempts: new Uint8Array(0),
    runMs: new Uint32Array(0),
    hashes: new Uint32Array(0),
    payloads: new Uint32Array(0),
    ids: [],
    firsts: new Float64Array(0),
  };
  return {
    group: "vouch",
    dedupEpoch: 0,
    node: "n1",
    atMs,
    hashing: "",
    named: 0,
    rows: [rows],
    closing: null,
    list: null,
  };
}
