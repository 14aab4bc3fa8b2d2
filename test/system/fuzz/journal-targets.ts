/** Fuzz targets for the records of the journal. Another program can write anything into its topic. */
import assert from "node:assert/strict";
import { gunzipSync, gzipSync } from "node:zlib";
import { Day } from "../../../src/node/journal/throughput/day.ts";
import { NewerFormatError } from "../../../src/util/errors.ts";
import * as journal from "../../../src/node/journal/format/journal-record.ts";
import { packRecords, unpackRecords } from "../../../src/node/journal/format/journal-snapshot.ts";
import type { DaySum } from "../../../src/node/journal/format/journal-throughput.ts";
import { mutateBytes } from "./mutate.ts";
import { mutateMsgpack, type Target } from "./target.ts";

/** Readers go through the rows one by one. */
const ROWS_MAX = 2 ** 20;
const HEAD = { group: "vouch", dedupEpoch: 0, node: "n1", atMs: 1_766_500_000_000, hashing: "xxh64-2:0", named: 7 };
const NO_BYTES = new Uint8Array(0);
const NO_WORDS = new Uint32Array(0);
const PLAIN: journal.NamedRows = {
  topic: "orders",
  partition: 1,
  offsets: { base: 40, count: 2, deltas: NO_WORDS },
  ends: NO_BYTES,
  attempts: NO_BYTES,
  runMs: NO_WORDS,
  agoMs: NO_WORDS,
  hashes: NO_WORDS,
  payloads: NO_WORDS,
  ids: [],
  firsts: new Float64Array(0),
};
const FULL: journal.NamedRows = {
  ...PLAIN,
  offsets: { base: 40, count: 2, deltas: Uint32Array.of(3, 0) },
  ends: Uint8Array.of(0, 2),
  attempts: Uint8Array.of(1, 2),
  runMs: Uint32Array.of(5, 6),
  hashes: Uint32Array.of(1, 2, 3, 4),
  payloads: Uint32Array.of(5, 6, 7, 8),
  ids: ["order-7", "order-8"],
  firsts: Float64Array.of(0, 1, 2, 3, 4),
  decision: { id: "d1", action: "rerun", by: "ops", answers: [1, 30], since: 9 },
};
const CHECKPOINT: journal.Checkpoint = {
  from: 5,
  hashes: Uint32Array.of(1, 2, 3, 4),
  rows: Uint32Array.of(3, 9),
  details: { topics: [["orders", 2]], hangs: [6], fromMs: 7, bytes: 900 },
  topicId: "x",
  to: 8,
  toMs: 9,
  contents: { ends: 2, firstMs: 7, lastMs: 9, offsets: [["orders:0", 10, 12]] },
  earlier: [1, 3],
};

const DAY: DaySum = {
  sinceMs: 1,
  firstStep: 4,
  topics: [["orders", [1, 7, 2]]],
  processes: [["n1", 1, 1]],
  uncounted: [["n2", 3, 4]],
  gaps: [[5, 6]],
};

function assertUsable({ rows, tally, day }: journal.DecodedRecord): void {
  if (tally !== undefined || day !== undefined) {
    const summed = Day.of(day ?? DAY, 0);
    if (tally !== undefined) summed.addTally("n1", tally, 0);
    assert(summed.report("orders", 0).ended.every((count) => count >= 0));
  }
  assert(rows.reduce((sum, { offsets }) => sum + offsets.count, 0) <= ROWS_MAX, "too many rows");
  for (const { offsets, ends, attempts, runMs, agoMs, hashes, payloads, ids } of rows) {
    const lengths = [offsets.deltas, ends, attempts, runMs, agoMs].map(({ length }) => length);
    assert([...lengths, hashes.length / 2, payloads.length / 2].every((each) => each === 0 || each === offsets.count));
    assert(ids.every((id) => typeof id === "string"));
  }
}

export const journalRecords: Target = {
  samples: () => [
    ...journal.encodeJournal(HEAD, [PLAIN]),
    ...journal.encodeJournal({ ...HEAD, newestList: 3, window: { from: 1, readOffset: 2, readMs: 3 } }, [FULL, PLAIN]),
    journal.encodeCheckpoint(HEAD, CHECKPOINT),
    journal.encodeSpecial(HEAD, { closing: { incarnation: "n1/1", others: ["n2/2"] } }),
    journal.encodeSpecial(HEAD, { tally: { startedMs: 1, toMs: 9, batches: [[1, 5, [["orders", 7, 2]]]] } }),
    journal.encodeSpecial(HEAD, { day: DAY }),
    journal.encodeSpecial(HEAD, { pause: { topic: "orders", action: "pause", by: "ops", why: "", at: 5, number: 1 } }),
    journal.encodeSpecial(HEAD, { snapshot: { id: "s", number: 0, records: packRecords([]) } }),
    journal.encodeSpecial(HEAD, { snapshot: { id: "s", to: 9, parts: [[0, 12]] } }),
  ],
  mutate: mutateMsgpack,
  run(input) {
    try {
      const found = journal.readJournalRecord(input);
      if (found !== null) assertUsable(found);
      return found !== null;
    } catch (error) {
      if (!(error instanceof NewerFormatError)) throw error;
      return false;
    }
  },
};

export const journalSnapshots: Target = {
  samples: () => [
    packRecords([
      [3, journal.encodeOldRecord(HEAD, [FULL])],
      [4, journal.encodeOldRecord(HEAD, [PLAIN])],
    ]),
  ],
  mutate: (sample, random, other) =>
    random.chance(0.2) ? mutateBytes(sample, random) : gzipSync(mutateMsgpack(gunzipSync(sample), random, other)),
  run(input) {
    const records = unpackRecords(input);
    for (const [offset, value] of records ?? []) {
      assert(Number.isSafeInteger(offset));
      journalRecords.run(value);
    }
    return records !== null;
  },
};
