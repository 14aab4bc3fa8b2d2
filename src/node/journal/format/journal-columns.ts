/**
 * Packs and unpacks the rows of a journal record (`journal-record.ts`). Every node reads every row, so rows are stored by
 * column, in one map per batch of a partition. For example, offset 1200 of `payments` was executed, and 1201 is dead
 * after 20 attempts:
 *
 *   { topic: "payments", partition: 3, first: 1200, count: 2, ends: <01 05>, attempts: <01 14>, ids: …, hashes: … }
 *
 * A column in which all rows have the default is left out. Here that is `plus`, because the offsets are consecutive.
 *
 * Invariant: the keys are a stored and public format, and so are those of `Decision`.
 */
import { type Decision, parseDecision } from "../../../core/protocol/decisions.ts";
import type { JournalRows } from "../../../core/protocol/rows.ts";
import { RUNS_WORDS } from "../../../core/protocol/runs.ts";
import { isCount } from "../../../util/shapes.ts";
import { readByteColumn, readFirstsColumn, readSparseColumn, readWordColumn, writeColumn } from "./stored-value.ts";

const ID_END = "\0";

const utf8 = new TextEncoder();
const text = new TextDecoder("utf-8", { ignoreBOM: true });

/** `JournalRows` with the topic's name, because a topic's number can change. */
export type NamedRows = Omit<JournalRows, "partitionId" | "ids"> & {
  readonly topic: string;
  readonly partition: number;
  readonly ids: readonly string[];
  readonly notes?: Uint8Array | undefined;
  /** Only after a move to another Kafka cluster: tells these rows from older ones about the same offsets. */
  readonly topicGeneration?: number | undefined;
};

export interface PackedRows {
  readonly topic: string;
  readonly partition: number;
  readonly first: number;
  readonly count: number;
  readonly [column: string]: unknown;
  readonly ids: Uint8Array | undefined;
  notes: Uint8Array | undefined;
}

export function packRows(rows: NamedRows): PackedRows {
  const { topic, partition, offsets, ids, decision, notes } = rows;
  return {
    topic,
    partition,
    topicGeneration: rows.topicGeneration,
    first: offsets.base,
    count: offsets.count,
    plus: writeColumn(offsets.deltas),
    ends: writeColumn(rows.ends),
    attempts: writeColumn(rows.attempts),
    runMs: writeColumn(rows.runMs),
    agoMs: writeColumn(rows.agoMs),
    hashes: writeColumn(rows.hashes),
    payloads: writeColumn(rows.payloads),
    firsts: writeColumn(rows.firsts),
    runs: writeColumn(rows.runs),
    aborted: writeColumn(rows.aborted),
    reranAfterUnknown: writeColumn(rows.reranAfterUnknown),
    decision,
    notes,
    ids: ids.length === 0 ? undefined : utf8.encode(ids.join(ID_END)),
  };
}

/** Returns null if the map is damaged. */
export function unpackRows(packed: unknown): NamedRows | null {
  if (typeof packed !== "object" || packed === null) return null;
  const columns = packed as Readonly<Record<string, unknown>>;
  const { topic, partition, topicGeneration, first, count, ids } = columns;
  if (typeof topic !== "string" || !isCount(partition) || !isCount(first) || !isCount(count)) return null;
  const plus = readWordColumn(columns["plus"], count);
  const ends = readByteColumn(columns["ends"], count);
  const attempts = readByteColumn(columns["attempts"], count);
  const runMs = readWordColumn(columns["runMs"], count);
  const agoMs = readWordColumn(columns["agoMs"], count);
  const hashes = readWordColumn(columns["hashes"], 2 * count);
  const payloads = readWordColumn(columns["payloads"], 2 * count);
  const firsts = readFirstsColumn(columns["firsts"]);
  if (plus === null || ends === null || attempts === null || runMs === null || agoMs === null) return null;
  if (hashes === null || payloads === null || firsts === null) return null;
  const { decision, aborted, notes } = columns;
  const rows = {
    topic,
    partition,
    offsets: { base: first, count, deltas: plus },
    ends,
    attempts,
    runMs,
    agoMs,
    hashes,
    payloads,
    firsts,
    runs: readSparseColumn(columns["runs"], RUNS_WORDS),
    aborted: aborted instanceof Uint8Array ? aborted : undefined,
    reranAfterUnknown: readSparseColumn(columns["reranAfterUnknown"], 1),
    decision: decision === undefined ? undefined : (parseDecision(decision) ?? undefined),
    notes: notes instanceof Uint8Array ? notes : undefined,
    topicGeneration: isCount(topicGeneration) ? topicGeneration : undefined,
  };
  return new StoredRows(rows, () => (ids instanceof Uint8Array ? text.decode(ids).split(ID_END) : []));
}

/**
 * Splits the task ids only when they are used. A node that follows the journal needs only their hashes. The columns are
 * copied one by one, because a spread or `Object.assign` makes the decoding of small records three times as slow.
 */
export class LazyRows {
  readonly offsets: NamedRows["offsets"];
  readonly ends: Uint8Array;
  readonly attempts: Uint8Array;
  readonly runMs: Uint32Array;
  readonly agoMs: Uint32Array;
  readonly hashes: Uint32Array;
  readonly payloads: Uint32Array;
  readonly firsts: Float64Array;
  readonly runs: Uint32Array | undefined;
  readonly aborted: Uint8Array | undefined;
  readonly reranAfterUnknown: Uint32Array | undefined;
  readonly decision: Decision | undefined;
  readonly notes: Uint8Array | undefined;
  readonly #readIds: () => readonly string[];
  #ids: readonly string[] | null = null;

  constructor(rows: Omit<NamedRows, "ids">, readIds: () => readonly string[]) {
    this.offsets = rows.offsets;
    this.ends = rows.ends;
    this.attempts = rows.attempts;
    this.runMs = rows.runMs;
    this.agoMs = rows.agoMs;
    this.hashes = rows.hashes;
    this.payloads = rows.payloads;
    this.firsts = rows.firsts;
    this.runs = rows.runs;
    this.aborted = rows.aborted;
    this.reranAfterUnknown = rows.reranAfterUnknown;
    this.decision = rows.decision;
    this.notes = rows.notes;
    this.#readIds = readIds;
  }

  get ids(): readonly string[] {
    return (this.#ids ??= this.#readIds());
  }
}

class StoredRows extends LazyRows implements NamedRows {
  readonly topic: string;
  readonly partition: number;
  readonly topicGeneration: number | undefined;

  constructor(rows: Omit<NamedRows, "ids">, readIds: () => readonly string[]) {
    super(rows, readIds);
    this.topic = rows.topic;
    this.partition = rows.partition;
    this.topicGeneration = rows.topicGeneration;
  }
}
