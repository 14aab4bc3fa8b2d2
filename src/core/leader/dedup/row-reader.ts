/**
 * Finds the rows of one task id in one journal record, for `dedup-lookup.ts`.
 *
 * A record that is not cached must be fetched, and the core cannot block. So `find` emits "read-rows" and returns null.
 * When the record arrives, the node is nudged and asks again.
 */
import { isDecisionRow } from "../../protocol/decisions.ts";
import { DedupClass, dedupClassAt, JournalOutcome } from "../../protocol/outcomes.ts";
import { findFirstRunOfRow, type FirstRun, type JournalEntry, type JournalRows } from "../../protocol/rows.ts";
import {
  partitionOf,
  topicIndexOf,
  type PartitionId,
  type RecordPosition,
  type Hash,
  type PayloadHash,
} from "../../protocol/identity.ts";
import { offsetAt } from "../../protocol/offsets.ts";
import { RecentMap } from "../../collections/recent-map.ts";
import type { TaskRow } from "./task-rows.ts";
import { JournalRecordCache } from "./journal-record-cache.ts";
import type { SharedState } from "../shared-state.ts";
import { RowFinder } from "../../journal/row-finder.ts";

type Needs = Pick<SharedState, "ctx" | "waiting">;

const ASK_AGAIN_MS = 2_000;
/** A journal record can have 700 kB, so at most this many are read at the same time. */
const READS_MAX = 16;
/** With this many reads under way, the cache grows: duplicates that come in another order need each record often. */
const MANY_READS = 4;
/** When a read ends, the leader looks up at most this many task ids. It looks up the others when nodes ask again. */
const ANSWERS_PER_READ_MAX = 64;
const ANSWERS_MAX = 65_536;
/** A made-up partition id, under which `leader.waiting` lists the nodes that wait for a journal record. */
const JOURNAL: PartitionId = -1;

export interface AskedId {
  readonly partitionId: PartitionId;
  readonly hash: Hash;
  readonly id: string;
  /** An operator has decided to run this parked record, so its row and older ones no longer count (J8). */
  readonly decided?: RecordPosition | null;
  /** The answer lists each row of the task. */
  readonly listsRows?: true;
}

/** A row that a decision overrules (J8). */
export interface OverruledRow extends RecordPosition {
  readonly outcomeClass: DedupClass;
}

/** The task was executed (by that record), it may have had an effect ("unknown"), or it had none ("nothing"). */
export type Known = { readonly executed: FirstRun } | "unknown" | "nothing";

/** What one journal record contains about one task id. */
export interface InRecord {
  /** The strongest result of all its rows. */
  readonly all: Known;
  /**
   * An operator's decision overrules the parked record's row and older rows (J8). This is like `all`, but counts only
   * the newer rows. null: the parked record's row is in another journal record, or it is unknown which rows are newer.
   */
  readonly sinceDecided: Known | null;
  /** Only with a decision: the task's rows up to the parked record's, or all if that one is not here. */
  readonly untilDecided: readonly OverruledRow[];
  /** With `listsRows` all rows of the task, else those of decisions. */
  readonly rows?: readonly TaskRow[];
}

/** The journal no longer has the record, so the task must be taken as in doubt. */
export const LOST: InRecord = { all: "unknown", sinceDecided: null, untilDecided: [] };

/** A record of the journal that is being read again, and the ids that will be looked up in it. */
interface Reading {
  askedAt: number;
  readonly ids: Map<string, AskedId>;
}

export class RowReader {
  readonly cache = new JournalRecordCache();
  readonly #leader: Needs;
  readonly #readings = new Map<number, Reading>();
  /** What was found in records that were read again. `cache` may drop such a record before the node asks again. */
  readonly #answers = new RecentMap<string, InRecord>(ANSWERS_MAX);

  constructor(leader: Needs) {
    this.#leader = leader;
  }

  forget(): void {
    this.cache.clear();
    this.#answers.clear();
  }

  /** Returns null if the record must be read first. */
  find(offset: number, asked: AskedId, asker: string): InRecord | null {
    const entry = this.cache.at(offset);
    const found = entry === undefined ? this.#answers.get(answerKey(offset, asked)) : findIn(entry, asked);
    if (found === undefined) this.#read(offset, asked, asker);
    return found ?? null;
  }

  #read(offset: number, asked: AskedId, asker: string): void {
    const { ctx, waiting } = this.#leader;
    let reading = this.#readings.get(offset);
    if (reading === undefined) {
      if (this.#readings.size >= READS_MAX) this.#forgetOverdue();
      if (this.#readings.size >= READS_MAX) return; // the node asks again
      if (this.#readings.size >= MANY_READS) this.cache.enlarge(ctx.now);
      this.#readings.set(offset, (reading = { askedAt: -Infinity, ids: new Map() }));
    }
    if (reading.ids.size < ANSWERS_PER_READ_MAX) reading.ids.set(answerKey(offset, asked), asked);
    waiting.waitFor(JOURNAL, offset, asker, asked.partitionId);
    if (ctx.now < reading.askedAt + ASK_AGAIN_MS) return;
    reading.askedAt = ctx.now;
    ctx.emit({ type: "read-rows", offset });
  }

  /** Forgets reads that got no answer in time, because perhaps no node waits for them any more. */
  #forgetOverdue(): void {
    for (const [offset, { askedAt }] of this.#readings)
      if (this.#leader.ctx.now >= askedAt + ASK_AGAIN_MS) this.#readings.delete(offset);
  }

  /** The result of "read-rows" for the offset `asked`. If `entries` lacks that record, the journal has lost it. */
  recordFetched(asked: number, entries: readonly JournalEntry[]): void {
    this.cache.addOlder(entries);
    const found = entries.find(({ offset }) => offset === asked);
    const entry = found === undefined ? null : (this.cache.at(asked) ?? new RowFinder(found));
    for (const [key, id] of this.#readings.get(asked)?.ids ?? []) {
      const answer = entry === null ? LOST : findIn(entry, id);
      this.#answers.set(key, answer);
      // The task is in doubt now, so the caller will ask `listRows` next.
      if (answer === LOST) this.#answers.set(answerKey(asked, { ...id, decided: null, listsRows: true }), LOST);
    }
    this.#readings.delete(asked);
    this.#leader.waiting.wake(JOURNAL, asked);
  }
}

function answerKey(offset: number, { partitionId, id, decided, listsRows }: AskedId): string {
  return `${offset}:${topicIndexOf(partitionId)}:${decided?.partitionId}:${decided?.offset}:${listsRows}:${id}`;
}

/** If no row has the hash, the indexed record was lost, and another one has its offset now (J10). */
function findIn(record: RowFinder, { partitionId, hash, id, decided, listsRows }: AskedId): InRecord {
  const found = record.find(hash.hi, hash.lo);
  if (found.length === 0) return LOST;
  const { entry } = record;
  // The journal had lost this record and a node wrote it again, so its offset is higher than those of newer ones.
  const isRewritten = entry.formerOffset !== undefined;
  let all: Known = "nothing";
  let sinceDecided: Known | null = null;
  const untilDecided: OverruledRow[] = [];
  const listed: TaskRow[] = [];
  for (const { rows, i } of found) {
    if (topicIndexOf(rows.partitionId) !== topicIndexOf(partitionId) || rows.ids[i] !== id) continue;
    if (typeof all === "object" && decided == null) return { all, sinceDecided, untilDecided };
    const outcomeClass = dedupClassAt(rows.ends, i);
    const position = { partitionId: rows.partitionId, offset: offsetAt(rows.offsets, i) };
    const outcome = rows.ends[i] ?? JournalOutcome.executed;
    const isAborted = rows.aborted?.[i] === 1;
    const { payloadHi, payloadLo } = payloadOf(rows, i);
    if (listsRows || isDecisionRow(outcome))
      listed.push({
        partitionId: position.partitionId,
        offset: position.offset,
        journalOffset: entry.offset,
        outcome,
        decision: rows.decision,
        isAborted,
        payloadHi,
        payloadLo,
      });
    if (listsRows || (isDecisionRow(outcome) && outcome !== JournalOutcome.happened)) continue;
    const isDecided = position.partitionId === decided?.partitionId && position.offset === decided.offset;
    if (decided != null && sinceDecided === null) untilDecided.push({ ...position, outcomeClass });
    if (isDecided && outcomeClass !== DedupClass.executed && !isRewritten) sinceDecided ??= "nothing";
    if (isDecided && outcomeClass === DedupClass.unknown) continue;
    if (outcomeClass === DedupClass.failed) continue;
    const result: Known =
      outcomeClass === DedupClass.executed ? { executed: toFirstRun(entry.atMs, rows, i) } : "unknown";
    all = stronger(all, result);
    if (sinceDecided !== null) sinceDecided = stronger(sinceDecided, result);
  }
  return { all, sinceDecided, untilDecided, rows: listed };
}

export function strongest(records: readonly InRecord[], least: Known): Known {
  let known = least;
  for (const { all } of records) known = stronger(known, all);
  return known;
}

/** J3: executed counts before unknown, and unknown before nothing. */
function stronger(a: Known, b: Known): Known {
  return typeof a === "object" || b === "nothing" ? a : b;
}

/** The executed record that row `i` is about. For a duplicate, that is the record that came first. */
function toFirstRun(atMs: number, rows: JournalRows, i: number): FirstRun {
  const stored = findFirstRunOfRow(rows, i);
  if (stored !== null) return stored;
  return {
    partition: partitionOf(rows.partitionId),
    offset: offsetAt(rows.offsets, i),
    atMs: atMs - (rows.agoMs[i] ?? 0),
    ...payloadOf(rows, i),
  };
}

function payloadOf({ payloads }: JournalRows, i: number): PayloadHash {
  return { payloadHi: payloads[2 * i] ?? 0, payloadLo: payloads[2 * i + 1] ?? 0 };
}
