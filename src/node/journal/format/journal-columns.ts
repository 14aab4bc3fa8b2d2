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
import {
  isCount,
  readByteColumn,
  readFirstsColumn,
  readSparseColumn,
  readWordColumn,
  writeColumn,
} from "./stored-value.ts";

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
  const offsets = { base: first, count, deltas: plus };
  const decision = columns["decision"] === undefined ? undefined : (parseDecision(columns["decision"]) ?? undefined);
  const runs = readSparseColumn(columns["runs"], RUNS_WORDS);
  const aborted = columns["aborted"] instanceof Uint8Array ? columns["aborted"] : undefined;
  const notes = columns["notes"] instanceof Uint8Array ? columns["notes"] : undefined;
  const rows = {
    topic,
    partition,
    offsets,
    ends,
    attempts,
    runMs,
    agoMs,
    hashes,
    payloads,
    firsts,
    runs,
    aborted,
    reranAfterUnknown: readSparseColumn(columns["reranAfterUnknown"], 1),
    decision,
    notes,
    topicGeneration: isCount(topicGeneration) ? topicGeneration : undefined,
  };
  return new LazyRows(rows, ids instanceof Uint8Array ? ids : null);
}

/** Splits the task ids only when they are used. A node that follows the journal needs only their hashes. */
class LazyRows implements NamedRows {
  readonly topic: string;
  readonly partition: number;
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
  readonly topicGeneration: number | undefined;
  readonly #packedIds: Uint8Array | null;
  #ids: readonly string[] | null = null;

  constructor(rows: Omit<NamedRows, "ids">, packedIds: Uint8Array | null) {
    this.topic = rows.topic;
    this.partition = rows.partition;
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
    this.topicGeneration = rows.topicGeneration;
    this.#packedIds = packedIds;
  }

  get ids(): readonly string[] {
    this.#ids ??= this.#packedIds === null ? [] : text.decode(this.#packedIds).split(ID_END);
    return this.#ids;
  }
}
