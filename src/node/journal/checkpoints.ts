/**
 * Checkpoints make a node's start fast. A starting node must learn the task ids in the journal. If most journal records
 * have only a few rows, reading them all would take minutes. So the nodes also write checkpoints into the journal: each
 * is one record with the hashes of the task ids of all records since the last checkpoint. A starting node reads the
 * checkpoints instead of these records. (The wire format calls a checkpoint a `list`.)
 *
 * Example: the records at the offsets 0 to 32,767 have one task each. Every node collects their ids while it reads
 * them. The node that wrote record 32,767 then writes a checkpoint for that range, at offset 32,770, say. Later records
 * point to the newest checkpoint, and each checkpoint lists the earlier ones. A starting node finds them from the
 * journal's last record, loads this one, and goes on at offset 32,768.
 *
 * Invariant: a checkpoint is only a shortcut. It has every task id of its range, and the records stay in the journal.
 * If it is missing, or does not fit this topic or this way of hashing, the node reads the records instead.
 *
 * `Journal` calls `find` at its start, `next` and `take` while it catches up, and `add` for each record that it reads.
 * A snapshot (`journal-snapshot.ts`) is something else: it preserves rows that the retention is about to delete.
 */
import { type JournalEntry, type ListedIds, type ListedTopic, countTaskIds } from "../../core/protocol/rows.ts";
import { JournalOutcome } from "../../core/protocol/outcomes.ts";
import { classOfKind, DECISION_KINDS, RowKind, rowKindAt } from "../../core/protocol/row-kinds.ts";
import { TIMES_MAX } from "../../core/journal/id-memory.ts";
import { isAboutHang } from "../../core/journal/hanging-handlers.ts";
import type { LogEnds } from "../../backends/task-log/task-log.ts";
import type { NamedRows } from "./format/journal-columns.ts";
import type { DecodedRecord, Checkpoint, CheckpointDetails } from "./format/journal-record.ts";
import { outcomeBit } from "./journal-blocks.ts";
import type { RowTranslator } from "./journal-rows.ts";

/** A checkpoint is due after this many task ids, or after this many records. */
const IDS_PER_CHECKPOINT = 32_768;
const RECORDS_PER_CHECKPOINT = 65_536;
/** If the records have more task ids than this on average, they need no checkpoint: reading them is quick enough. */
const FEW_IDS = 20;
/** A checkpoint has up to 13 bytes per task id, and must fit into one journal record. */
const IDS_MAX = 50_000;
const CHECKPOINTS_MAX = 1_000;
/**
 * A starting node reads the records about hanging handlers one by one. With more of them, a checkpoint saves no time.
 */
const HANGS_MAX = 1_000;
/** The assumed size of a small record, for checkpoints that do not store the size of their range. */
const RECORD_BYTES = 330;

export type NewCheckpoint = Omit<Checkpoint, "contents">;
export type UsableCheckpoint = Checkpoint & { readonly details: CheckpointDetails };

/** Collects the task ids for the next checkpoint from the records that this node reads. */
class IdCollector {
  #from = 0;
  #count = 0;
  #hashes = new Uint32Array(0);
  /** For each task id: 8 times its record's distance from `#from`, plus its `RowKind` in the lowest three bits. */
  #rows = new Uint32Array(0);
  /** For each task id: the number of its topic in `#topics`. */
  #topicOf = new Uint16Array(0);
  #topics = new Map<string, number>();
  /** The offsets of the records with rows about hanging handlers. */
  #hangs: number[] = [];
  #fromMs: number | null = null;
  #bytes = 0;

  /** Forgets the collected task ids. The next checkpoint begins at this offset. */
  beginAt(offset: number): void {
    this.#from = offset;
    this.#count = this.#bytes = 0;
    this.#topics = new Map();
    this.#hangs = [];
    this.#fromMs = null;
  }

  /** Returns true if this record makes a checkpoint due, which happens only once per checkpoint. */
  add(offset: number, { rows, atMs }: DecodedRecord, bytes: number): boolean {
    // Begin again if the checkpoint that was due is still missing: its node died, or the journal took no records.
    if (this.#count + countTaskIds(rows) > IDS_MAX || offset - this.#from >= 2 * RECORDS_PER_CHECKPOINT)
      this.beginAt(offset);
    const wasDue = this.#isDue(offset);
    for (const some of rows) if (some.hashes.length > 0) this.#take(offset, some);
    // `ends` has the `JournalOutcome` of each row, and is empty if all tasks were executed.
    if (rows.some(({ ends }) => ends.some(isAboutHang))) this.#hangs.push(offset);
    this.#fromMs ??= atMs;
    this.#bytes += bytes;
    const to = offset + 1;
    if (wasDue || !this.#isDue(to)) return false;
    if (this.#count <= FEW_IDS * (to - this.#from) && this.#hangs.length <= HANGS_MAX) return true;
    this.beginAt(to);
    return false;
  }

  #isDue(to: number): boolean {
    return this.#count >= IDS_PER_CHECKPOINT || to - this.#from >= RECORDS_PER_CHECKPOINT;
  }

  #take(offset: number, { topic, hashes, ends }: NamedRows): void {
    if (this.#rows.length === 0) {
      this.#hashes = new Uint32Array(2 * IDS_MAX);
      this.#rows = new Uint32Array(IDS_MAX);
      this.#topicOf = new Uint16Array(IDS_MAX);
    }
    const first = this.#count;
    this.#count += hashes.length / 2;
    this.#topicOf.fill(this.#topics.getOrInsert(topic, this.#topics.size), first, this.#count);
    if (this.#count > IDS_MAX) return; // so large a record needs no checkpoint
    const distanceBits = 8 * (offset - this.#from);
    this.#hashes.set(hashes, 2 * first);
    this.#rows.fill(distanceBits + RowKind.executed, first, this.#count);
    for (let i = 0; i < ends.length; i++) this.#rows[first + i] = distanceBits + rowKindAt(ends, i);
  }

  /** Returns the collected ids, grouped by topic. */
  listed(): Pick<UsableCheckpoint, "from" | "hashes" | "rows" | "details"> {
    const topicOf = this.#topicOf.subarray(0, this.#count);
    const order = [...topicOf.keys()].sort((a, b) => topicOf[a]! - topicOf[b]!);
    const counts = new Uint32Array(this.#topics.size);
    for (const topic of topicOf) counts[topic]!++;
    const topics = [...this.#topics].map(([name, topic]) => [name, counts[topic]!] as const);
    const rows = Uint32Array.from(order, (at) => this.#rows[at]!);
    const hasDecisions = rows.some((row) => row % 8 > RowKind.executed);
    const kinds = Uint8Array.from(hasDecisions ? rows : [], (row) => row % 8);
    return {
      from: this.#from,
      hashes: new Uint32Array(2 * order.length).map((_, i) => this.#hashes[2 * order[i >> 1]! + (i & 1)]!),
      rows: rows.map((row) => 4 * (row >>> 3) + classOfKind(row % 8)),
      details: { topics, hangs: this.#hangs, fromMs: this.#fromMs ?? 0, bytes: this.#bytes, kinds },
    };
  }
}

/**
 * 0.1.0 has written checkpoints without `details`. These can be derived if all rows are of one topic, and none is
 * about a hanging handler. Otherwise the checkpoint cannot be used, and this returns null. Nor can one be used that has
 * decisions without their `kinds`: in the index, these rows could evict a row in doubt.
 */
function withDetails(checkpoint: Checkpoint): UsableCheckpoint | null {
  const { details, contents, rows, from, to, toMs } = checkpoint;
  const hasDecisions = DECISION_KINDS.keys().some((outcome) => (contents.ends & outcomeBit(outcome)) !== 0);
  if (hasDecisions && details?.kinds === undefined) return null;
  if (details !== undefined) return { ...checkpoint, details };
  const names = new Set(contents.offsets.map(([partition]) => partition.slice(0, partition.lastIndexOf(":"))));
  if (
    names.size !== 1 ||
    (contents.ends & (outcomeBit(JournalOutcome.hanging) | outcomeBit(JournalOutcome.hangEnded))) !== 0
  )
    return null;
  const topics = [...names].map((name) => [name, rows.length] as const);
  const fromMs = Math.min(toMs, contents.firstMs);
  return { ...checkpoint, details: { topics, hangs: [], fromMs, bytes: RECORD_BYTES * (to - from) } };
}

export interface CheckpointsOptions {
  readonly node: string;
  /** Identifies how this node hashes task ids. Hashes that were made in another way are of no use to it. */
  readonly hashing: string;
  readonly rows: RowTranslator;
  /** Returns null if this cell has no record at this offset. */
  readonly recordAt: (offset: number) => Promise<DecodedRecord | null>;
}

export class Checkpoints {
  readonly #options: CheckpointsOptions;
  readonly #collector = new IdCollector();
  /** The offsets of the checkpoints in the journal, the oldest first. */
  #knownOffsets: readonly number[] = [];
  /** The offsets of the checkpoints that this node still has to read. */
  #unreadOffsets: readonly number[] = [];
  #next: UsableCheckpoint | null = null;
  /**
   * No checkpoint is used beyond this offset. The node reads the newest records themselves, because it compares their
   * times with those in the commits to notice a loss (J10).
   */
  #end = 0;
  /** This node writes checkpoints only for records from this offset on, which came after its start. */
  #newFrom = Infinity;
  /**
   * A checkpoint counts only in the topic in which it was written. In a mirrored journal, records can have other
   * offsets.
   */
  #topicId = "";

  constructor(options: CheckpointsOptions) {
    this.#options = options;
  }

  /** The offset of the newest checkpoint in the journal, if one is known. */
  get newest(): number | undefined {
    return this.#knownOffsets.at(-1);
  }

  isAt(offset: number): boolean {
    return this.#knownOffsets.includes(offset);
  }

  /** Finds the checkpoints that this node can read. `begin`: the offset where it begins to read the journal. */
  async find(begin: number, { logEnd, topicId = "" }: LogEnds): Promise<void> {
    this.#collector.beginAt(begin);
    this.#next = null;
    this.#newFrom = logEnd;
    this.#topicId = topicId;
    this.#end = logEnd - TIMES_MAX;
    if (this.#end <= 0) return;
    const last = await this.#options.recordAt(logEnd - 1);
    const newest = last?.list == null ? last?.newestList : logEnd - 1;
    if (newest === undefined) return;
    const checkpoint = await this.#checkpointAt(newest);
    if (checkpoint !== null) this.#knownOffsets = this.#unreadOffsets = [...checkpoint.earlier, newest];
  }

  /** Call this when the journal lost its records from this offset on. */
  lostFrom(offset: number): void {
    this.#knownOffsets = this.#knownOffsets.filter((checkpoint) => checkpoint < offset);
    this.#unreadOffsets = [];
    this.#next = null;
    this.#newFrom = offset === 0 ? Infinity : offset;
    this.#collector.beginAt(offset);
  }

  /** Call this for each record of the cell, in order. Returns a checkpoint if this node must write one now. */
  add(offset: number, record: DecodedRecord, bytes: number): NewCheckpoint | null {
    const { list, node, hashing, rows, atMs } = record;
    if (list !== null && offset > (this.newest ?? -1)) {
      const earlier = this.#knownOffsets.length > 0 ? this.#knownOffsets : list.earlier;
      this.#knownOffsets = [...earlier.slice(-CHECKPOINTS_MAX), offset];
    }
    if (list !== null || (hashing !== this.#options.hashing && countTaskIds(rows) > 0)) {
      this.#collector.beginAt(offset + 1);
      return null;
    }
    // All nodes collect the same ids. The node that wrote the last record also writes the checkpoint.
    const isDue = this.#collector.add(offset, record, bytes);
    if (!isDue || node !== this.#options.node || offset < this.#newFrom) return null;
    return {
      ...this.#collector.listed(),
      to: offset + 1,
      toMs: atMs,
      topicId: this.#topicId,
      earlier: this.#knownOffsets,
    };
  }

  /** Returns the next usable checkpoint whose range begins at `position` or later, or null if there is none. */
  async next(position: number): Promise<UsableCheckpoint | null> {
    while (this.#next === null || this.#next.from < position) {
      const [offset, ...others] = this.#unreadOffsets.filter((at) => at > position);
      if (offset === undefined) return (this.#next = null);
      const found = await this.#checkpointAt(offset);
      const checkpoint = found === null ? null : withDetails(found);
      const isUsable = checkpoint !== null && checkpoint.from >= position && checkpoint.to <= this.#end;
      // Older brokers have no topic ids, so compare a time, too.
      const fits = isUsable && (await this.#options.recordAt(checkpoint.to - 1))?.atMs === checkpoint.toMs;
      this.#next = fits ? checkpoint : null;
      this.#unreadOffsets = others;
    }
    return this.#next;
  }

  /** Returns the checkpoint's task ids for the core. The caller then skips the records in its range. */
  async take({ from, to, toMs, hashes, rows, details }: UsableCheckpoint): Promise<ListedIds> {
    const { recordAt, rows: translator } = this.#options;
    const hangs: JournalEntry[] = [];
    for (const offset of details.hangs) {
      const record = await recordAt(offset);
      if (record !== null) hangs.push(translator.toEntry(offset, record));
    }
    const topics: ListedTopic[] = [];
    let end = 0;
    for (const [name, count] of details.topics) {
      const topic = translator.topicOf(name);
      const begin = end;
      end += count;
      if (topic !== null && count > 0)
        topics.push({
          topic,
          hashes: hashes.subarray(2 * begin, 2 * end),
          rows: rows.subarray(begin, end),
          kinds: details.kinds?.subarray(begin, end),
        });
    }
    this.#next = null;
    this.#collector.beginAt(to);
    return { from: { offset: from, atMs: details.fromMs }, to: { offset: to - 1, atMs: toMs }, topics, hangs };
  }

  async #checkpointAt(offset: number): Promise<Checkpoint | null> {
    const record = await this.#options.recordAt(offset);
    const checkpoint = record?.hashing === this.#options.hashing ? record.list : null;
    return checkpoint?.topicId === this.#topicId && checkpoint.to <= offset ? checkpoint : null;
  }
}
