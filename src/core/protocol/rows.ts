/**
 * The journal as the core sees it. The journal is a Kafka topic with one partition that records how each task ended, in
 * one row per task. One Kafka record of the journal (`JournalEntry`) has many rows, grouped by the partition of their
 * tasks (`JournalRows`). So a "journal offset" identifies a record, not a single row.
 */
import type { Incarnation, PartitionId, PayloadHash } from "./identity.ts";
import { type Offsets, offsetAt, packAnyOrder } from "./offsets.ts";
import type { Decision } from "./decisions.ts";
import { JournalOutcome, type DedupClass } from "./outcomes.ts";
import { packRuns, findRunsOfRow } from "./runs.ts";

/**
 * Rows of the journal about finished tasks of one partition, with one array per column. Either all of these rows have a
 * task id, or none has.
 */
export interface JournalRows {
  readonly partitionId: PartitionId;
  readonly offsets: Offsets; // in the order in which the tasks ended
  readonly ends: Uint8Array; // a `JournalOutcome` per task; empty: every handler returned
  readonly attempts: Uint8Array; // empty: one attempt each
  readonly runMs: Uint32Array; // how long the last attempt ran; empty: less than 1 ms each
  readonly agoMs: Uint32Array; // how long before the record was written each task ended; empty: less than 100 ms
  readonly hashes: Uint32Array; // 2 per task; empty without task ids
  readonly payloads: Uint32Array; // 2 per task: the hash of its payload; zeros when it is not known
  /** null: the task has no id of its own. The runtime then writes the id that a dead letter of the task has (J6). */
  readonly ids: readonly (string | null)[];
  /** For each duplicate and each conflict, in order: the executed record that came first. */
  readonly firsts: Float64Array;
  /** The counts of runs and checks, `RUNS_WORDS` numbers for each task that did not succeed at once (`runs.ts`). */
  readonly runs?: Uint32Array | undefined;
  /** 1 for each row about a hanging handler that an operator has aborted (R23h). */
  readonly aborted?: Uint8Array | undefined;
  /**
   * The indexes of the rows whose tasks may have run twice (R20). It is a column, and no note, because a full record
   * leaves notes out, and an audit must find each such task.
   */
  readonly reranAfterUnknown?: Uint32Array | undefined;
  /**
   * Only for the row of an operator's decision, which is alone here, and for the rows of tasks that a cancel marker (a
   * cancel that is stored in the coordinator) has ended.
   */
  readonly decision?: Decision | undefined;
  /** Only in rows that were read from the journal. The core does not look at them: see `noteAt`. */
  readonly notes?: Uint8Array | undefined;
}

/** The executed record with the same task id as a duplicate or a conflict. */
export interface FirstRun extends PayloadHash {
  readonly partition: number;
  readonly offset: number;
  readonly atMs: number; // wall clock, in milliseconds since 1970; 0 when it is not known
}

/** A `FirstRun` takes this many numbers in a column `firsts`. */
export const FIRST_RUN_WORDS = 5;

export function pushFirstRun(firsts: number[], { partition, offset, atMs, payloadHi, payloadLo }: FirstRun): void {
  firsts.push(partition, offset, atMs, payloadHi, payloadLo);
}

/** Returns null if `index` lies beyond the end. */
export function readFirstRun(firsts: Float64Array, index: number): FirstRun | null {
  const at = FIRST_RUN_WORDS * index;
  if (firsts.length < at + FIRST_RUN_WORDS) return null;
  return {
    partition: firsts[at]!,
    offset: firsts[at + 1]!,
    atMs: firsts[at + 2]!,
    payloadHi: firsts[at + 3]!,
    payloadLo: firsts[at + 4]!,
  };
}

/** Whether a row with this outcome has an entry in the column `firsts`. */
export function hasFirstRun(end: number): boolean {
  return end === JournalOutcome.duplicate || end === JournalOutcome.conflict;
}

export function findFirstRunOfRow({ ends, firsts }: Pick<JournalRows, "ends" | "firsts">, i: number): FirstRun | null {
  if (!hasFirstRun(ends[i] ?? 0)) return null;
  let index = 0;
  for (let before = 0; before < i; before++) if (hasFirstRun(ends[before]!)) index++;
  return readFirstRun(firsts, index);
}

/** Returns the rows with these indexes, which must rise. */
export function selectRows(rows: JournalRows, indexes: readonly number[]): JournalRows {
  const pick = (column: ArrayLike<number>): number[] => (column.length === 0 ? [] : indexes.map((i) => column[i]!));
  const pairs = (column: Uint32Array): Uint32Array =>
    Uint32Array.from(column.length === 0 ? [] : indexes.flatMap((i) => [column[2 * i]!, column[2 * i + 1]!]));
  const firsts: number[] = [];
  const picked = new Set(indexes);
  let before = 0;
  for (const [i, end] of rows.ends.entries()) {
    const first = hasFirstRun(end) ? readFirstRun(rows.firsts, before++) : null;
    if (first !== null && picked.has(i)) pushFirstRun(firsts, first);
  }
  const runs = indexes.flatMap((i, index) => {
    const own = findRunsOfRow(rows.runs, i);
    return own === undefined ? [] : [index, ...packRuns(own)];
  });
  const reran = indexes.flatMap((i, index) => (rows.reranAfterUnknown?.includes(i) ? index : []));
  return {
    partitionId: rows.partitionId,
    offsets: packAnyOrder(Float64Array.from(indexes, (i) => offsetAt(rows.offsets, i))),
    ends: Uint8Array.from(pick(rows.ends)),
    attempts: Uint8Array.from(pick(rows.attempts)),
    runMs: Uint32Array.from(pick(rows.runMs)),
    agoMs: Uint32Array.from(pick(rows.agoMs)),
    hashes: pairs(rows.hashes),
    payloads: pairs(rows.payloads),
    ids: indexes.map((i) => rows.ids[i] ?? ""),
    firsts: Float64Array.from(firsts),
    ...(runs.length > 0 && { runs: Uint32Array.from(runs) }),
    ...(rows.aborted && { aborted: Uint8Array.from(pick(rows.aborted)) }),
    ...(reran.length > 0 && { reranAfterUnknown: Uint32Array.from(reran) }),
    ...(rows.decision && { decision: rows.decision }),
  };
}

/** Part of each commit: all committed tasks with an id have their rows in the journal before the offset `end` (J4). */
export interface RowsEnd {
  readonly end: number;
  /** When the record before `end` was written. If that record has another time now, the journal lost rows (J10). */
  readonly atMs: number;
}

export const NO_ROWS: RowsEnd = { end: 0, atMs: 0 };

/** One record of the journal, as a node reads it. `atMs`: the wall clock when it was written. */
export interface JournalEntry {
  readonly offset: number;
  readonly atMs: number;
  /** The rows with a task id. */
  readonly rows: readonly JournalRows[];
  /** Of the other rows, the core reads only how and when their tasks ended. Missing if there are none. */
  readonly plainRows?: readonly Pick<JournalRows, "partitionId" | "offsets" | "ends" | "agoMs">[];
  /** The node that wrote the record. Set only if the record names a handler that hangs. */
  readonly writer?: Incarnation;
  /** The journal lost this record, and a node wrote it again. This is the offset that the record had before. */
  readonly formerOffset?: number;
}

/** The task ids of many journal records. A starting node gets these instead of the records. */
export interface ListedIds {
  /** The first and the last of these records. */
  readonly from: Pick<JournalEntry, "offset" | "atMs">;
  readonly to: Pick<JournalEntry, "offset" | "atMs">;
  readonly topics: readonly ListedTopic[];
  /** The records which report that a handler hangs, or that a hanging handler has ended. */
  readonly hangs: readonly JournalEntry[];
}

export interface ListedTopic {
  readonly topic: number;
  readonly hashes: Uint32Array; // 2 per task id; never empty
  /** One number per task id: 4 × (the record's offset − the offset of `from`) + the `DedupClass` of the row. */
  readonly rows: Uint32Array;
  /** The `RowKind` of each row. If this is missing or empty, each kind equals the class. */
  readonly kinds?: Uint8Array | undefined;
}

/** The result of a search of the journal by hash. `offset` is that of the journal record. */
export interface SearchedRows {
  readonly rows: readonly {
    readonly hi: number; // the two halves of the task id's hash
    readonly lo: number;
    readonly offset: number;
    readonly outcomeClass: DedupClass;
  }[];
  readonly logStart: number; // where the journal began after the search: older records are deleted
}

/** How many of these rows have a task id. */
export function countTaskIds(rows: readonly Pick<JournalRows, "hashes">[]): number {
  return rows.reduce((count, { hashes }) => count + hashes.length / 2, 0);
}
