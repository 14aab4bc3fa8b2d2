/**
 * The index of one topic's unresolved tasks: those that wait in `<topic>.later`, and the dead and parked ones that have
 * been neither rerun nor closed. Each has an entry, which is a record in partition 0 of the compacted `<topic>.later`
 * (see `entry-records.ts`). The index lives on the node that owns that partition, and is rebuilt by reading it.
 * A failed task counts once, a conflict once per payload, and a dead letter without a row not at all.
 *
 * Besides listing these tasks, the index keeps deduplication cheap (J13). A task can wait far longer than the dedup
 * window remembers its id. So its requeued record has the header `vouch-checked`, a journal offset: before the task
 * runs, the leader considers all its rows from that offset on. To keep that search short, the index compares its
 * entries with each new row of the journal, in passes that are called rounds.
 *
 * Example: a retry waits with `vouch-checked` 100, and rounds have compared it with the journal up to offset 900.
 * - If no row concerns the task, it moves to a due partition (any but 0) with `vouch-checked` 900.
 * - If the row at 400 says that the task was executed, the entry is rewritten to be due at once, with `vouch-checked`
 *   400. The leader then finds that row, and drops the task as a duplicate.
 *
 * Invariant: a record gets a later `vouch-checked` only if it was compared with all rows before that offset. So the
 * index may lag or stand still. That makes searches longer, but no task runs twice because of it.
 *
 * `LaterTopic` feeds it the partition (`begin`, `take`, `forget`, `afterRead`). `UnresolvedTaskReconciler` runs the
 * rounds (`beginRound`, `collectUpdates`, `flush`, `endRound`) and stores the progress in the coordinator.
 */
import type { UnresolvedTasksRecord } from "../../backends/coordinator/coordinator.ts";
import type { PartitionId } from "../../core/protocol/identity.ts";
import type { JournalEntry, JournalRows } from "../../core/protocol/rows.ts";
import { mayBeOneRecord, VouchError } from "../../util/errors.ts";
import { computeFingerprint } from "../../backends/task-log/partition-follower.ts";
import { PartitionReader } from "../../backends/task-log/partition-reader.ts";
import { checkedHeader, parseCheckedHeader } from "../../tasks/records/checked-header.ts";
import { buildTombstone, WAITING_PARTITION } from "../../tasks/records/later.ts";
import type { CellScope } from "../../tasks/records/redrive.ts";
import {
  toHeaderList,
  type LogEnds,
  type DirectTopic,
  type OutgoingRecord,
  type TaskProducer,
  type TaskRecord,
} from "../../backends/task-log/task-log.ts";
import { DeadLetterRows } from "./dead-letter-rows.ts";
import { EntryMatches } from "./entry-matches.ts";
import {
  readEntries,
  parseEntry,
  buildDeadLetterEntry,
  computeFlags,
  markCancelled,
  type UnresolvedEntry,
  replaceHeaders,
  rewriteEntry,
} from "./entry-records.ts";
import { type EntryKind, EntryTable, hashEntryKey, KEEPS_CHECKED, SETTLED } from "./entry-table.ts";
import { comparedJournalOffset } from "./verified-journal-offset.ts";

export interface UnresolvedTaskIndexOptions extends CellScope {
  /** The name of `<topic>.later`. `topic` reads it. */
  readonly name: string;
  readonly topic: Pick<DirectTopic, "read" | "ends">;
  readonly producer: Pick<TaskProducer, "send">;
  /** Returns a task id in the form in which the journal stores it: unchanged, or as a digest. */
  readonly storedId: (taskId: string) => string;
  readonly hashOf: (storedId: string) => readonly [number, number];
  /** Formats a record's position as topic:partition:offset. */
  readonly formatPosition: (partitionId: PartitionId, offset: number) => string;
  /** Loads the progress that the last owner has stored. Returns null while the coordinator is unreachable. */
  readonly load: () => Promise<UnresolvedTasksRecord | null>;
  /** Makes the next round begin soon, as when the partition has been read to its end. */
  readonly requestRound: () => void;
}

/**
 * One pass over the journal. It compares the rows from journal offset `from` on with the entries below offset `end` of
 * partition 0. `table` is the table at its start: if the index has been rebuilt since, the round is void.
 */
export interface Round {
  readonly from: number;
  readonly end: number;
  readonly table: EntryTable;
}

/** The entries of all dead and parked tasks, or those with these hashes of stored task ids. */
export type WantedEntries = "failures" | readonly (readonly [hi: number, lo: number])[];

/** Where the entries of some tasks are in partition 0, as far as the index has read it. */
export interface EntryLocations {
  /** If they were found by hash, some can be of other tasks. */
  readonly offsets: readonly number[];
  /** The last record that the index has read; null if there was none. */
  readonly lastRead: { readonly offset: number; readonly fingerprint: string } | null;
  /** Changes when the partition is read from its start again. */
  readonly version: number;
}

/** Limits the list of refused rewrites, which is stored in the coordinator. */
const REFUSED_MAX = 1_000;
/**
 * So many changes need a flush in the middle of a round. Each flush also reads the neighbours of its entries, so few
 * large ones are cheaper. But it holds them in memory, and a delayed task's entry has its payload.
 */
const PENDING_MAX = { all: 2_000, delayed: 200 };
/** Whoever reads one entry fetches its whole batch. So many take about 170 kB. */
const ENTRIES_PER_WRITE = 500;

/** Counts for all indexes, because a node that gets a partition back may have a new one. */
let lastVersion = 0;

/** Differs if a table would have other hashes for the same entries. */
export function describeHashing(
  options: Pick<UnresolvedTaskIndexOptions, "dedupEpoch" | "hashOf" | "storedId">,
): number[] {
  return [options.dedupEpoch, ...options.hashOf(options.storedId("snapshot"))];
}

export function findEntries(table: EntryTable, wanted: WantedEntries): number[] {
  return wanted === "failures"
    ? table.list("dead", 0, Infinity).concat(table.list("parked", 0, Infinity))
    : wanted.flatMap(([hi, lo]) => table.find(hi, lo));
}

export class UnresolvedTaskIndex {
  /** The pointer to a snapshot, which is stored with the progress. `node/delay` checks and replaces it. */
  snapshot: unknown;
  readonly requestRound: () => void;
  readonly #options: UnresolvedTaskIndexOptions;
  #table = new EntryTable();
  /** The progress that is stored in the coordinator, with the changes since. Null until `begin` has loaded it. */
  #stored: UnresolvedTasksRecord | null = null;
  /**
   * Set if the partition may have lost records: `waiting` delayed tasks used to lie below the offset `end`. When the
   * partition has been read up to there again, the missing ones are counted as lost.
   */
  #expected: Pick<UnresolvedTasksRecord, "end" | "waiting"> | null = null;
  /** The next offset to read in partition 0. */
  #position = 0;
  #isRead = false;
  #version = 0;
  /** It is kept only until `afterRead`, because it holds its whole response in memory. */
  #lastTaken: TaskRecord | null = null;
  #lastRead: EntryLocations["lastRead"] = null;
  /**
   * The lowest `vouch-checked` of the entries that were read since the last round began; Infinity if there is none. The
   * next round must go back to this journal offset.
   */
  #newFrom = Infinity;
  #awaitsRound = false;
  /** The rows that may change entries at the next `flush`. */
  readonly #matches: EntryMatches;
  /** The rows of dead and parked tasks for which the next `flush` writes entries. */
  readonly #deadLetterRows: DeadLetterRows;
  /** The keys of the entries of dead and parked tasks that this node has written, but not read back yet. */
  readonly #unread = new Set<string>();

  constructor(options: UnresolvedTaskIndexOptions) {
    this.#options = options;
    this.requestRound = options.requestRound;
    this.#matches = new EntryMatches(options);
    this.#deadLetterRows = new DeadLetterRows(options.formatPosition);
  }

  /** False until the partition has been read to its end once. Until then the index is incomplete. */
  get isRead(): boolean {
    return this.#isRead;
  }

  /**
   * False if the first read has found entries without `vouch-checked`, and no round has compared them with the journal
   * yet. Until then no task may move to a due partition.
   */
  get mayMove(): boolean {
    return !this.#awaitsRound;
  }

  /** True if entries of dead or parked tasks were written, but not read back yet. */
  get hasUnread(): boolean {
    return this.#unread.size > 0;
  }

  /** How many delayed tasks were lost because their records were deleted, and when the last loss was noticed. */
  get gone(): UnresolvedTasksRecord["gone"] {
    return this.#stored?.gone;
  }

  /** The progress to store in the coordinator for the next owner. Valid only if `isRead`. */
  get record(): UnresolvedTasksRecord {
    const first = Math.min(this.#table.firstOffset, this.#position);
    return { ...this.#stored!, end: this.#position, first, waiting: this.count("later"), snapshot: this.snapshot };
  }

  get table(): Pick<EntryTable, "size" | "at" | "list" | "deletedBy" | "withKeys" | "save" | "load"> {
    return this.#table;
  }

  get hashing(): readonly number[] {
    return describeHashing(this.#options);
  }

  /**
   * Whether rounds have compared all entries below this offset. Only then may they come from a snapshot, which lacks the
   * `vouch-checked` from which an entry's first round must begin (J13).
   */
  hasCompared(from: number): boolean {
    return this.#stored!.checkedBelow >= from;
  }

  count(kind: EntryKind): number {
    return this.#table.count(kind);
  }

  /**
   * Lists the oldest tasks first. For the next page, pass the last `record.offset` plus 1 as `from`.
   *
   * It forgets a dead or parked task whose record is gone, as after another program's tombstone. Otherwise each snapshot
   * would pass that task on to the next. A delayed one is forgotten when it is due.
   */
  async list(kind: EntryKind, { from = 0, limit = 100 } = {}): Promise<UnresolvedEntry[]> {
    const table = this.#table;
    const offsets = table.list(kind, from, limit);
    const entries = await this.#read(offsets);
    const found = new Set(entries.map(({ record }) => record.offset));
    for (const offset of offsets) if (kind !== "later" && !found.has(offset)) table.remove(offset);
    return entries;
  }

  async find(taskId: string): Promise<UnresolvedEntry[]> {
    const { storedId, hashOf } = this.#options;
    const found = await this.#read(this.#table.find(...hashOf(storedId(taskId))));
    return found.filter((entry) => storedId(entry.taskId) === storedId(taskId));
  }

  locate(wanted: WantedEntries): EntryLocations {
    return { offsets: findEntries(this.#table, wanted), lastRead: this.#lastRead, version: this.#version };
  }

  /**
   * Call this before the partition or its snapshot is read. Returns false if the coordinator is unreachable: then call
   * it again later.
   */
  async begin({ logStart, logEnd, topicId = "" }: LogEnds): Promise<boolean> {
    const before = this.#isRead ? this.record : (this.#stored ?? (await this.#options.load()));
    if (before === null) return false;
    const isReplaced = topicId !== "" && (before.topicId ?? topicId) !== topicId;
    // Records were lost if the log's end has moved back, or its start has passed the first entry. Compaction also
    // deletes records, but moves neither end.
    const end = isReplaced ? 0 : Math.min(before.end, logEnd);
    if (end < before.end || logStart > before.first) this.#expected ??= { end, waiting: before.waiting };
    const checkedBelow = Math.min(before.checkedBelow, end);
    // A shorter log may lack entries of dead and parked tasks, so these are written again from the whole journal.
    const listedTo = end < before.end ? 0 : before.listedTo;
    this.#stored = { ...before, ...(topicId !== "" && { topicId }), end, checkedBelow, listedTo };
    // Only a read of the whole partition can count the lost tasks.
    this.snapshot = this.#expected === null ? before.snapshot : undefined;
    this.#table = new EntryTable();
    this.#version = ++lastVersion;
    this.#lastTaken = this.#lastRead = null;
    this.#unread.clear();
    this.#position = logStart;
    this.#isRead = false;
    this.#newFrom = Infinity;
    this.#awaitsRound = false;
    return true;
  }

  /**
   * Adds the next record of partition 0. Returns the offset of the entry with the same key that it replaces, or -1.
   * @param dueAtMs the result of `parseDueTime`, if the caller has it
   */
  take(record: TaskRecord, dueAtMs?: number | null): number {
    const { storedId, hashOf } = this.#options;
    this.#detectLostTasks(record.offset);
    this.#position = record.offset + 1;
    this.#lastTaken = record;
    const entry = parseEntry(record, this.#options, dueAtMs);
    if (entry === null) return -1;
    const { offset, key } = record;
    if (entry.kind !== "later" && this.#unread.size > 0) this.#unread.delete(keyText(key));
    if (offset >= this.#stored!.checkedBelow) {
      this.#newFrom = Math.min(this.#newFrom, entry.checkedTo ?? Infinity);
      this.#awaitsRound ||= entry.checkedTo === null && !this.#isRead;
    }
    const [hi, lo] = hashOf(storedId(entry.taskId));
    const keyHash = hashEntryKey(record);
    return this.#table.add({ offset, kind: entry.kind, flags: computeFlags(entry), hi, lo, keyHash });
  }

  /** Call this when the entry was deleted, or its task has moved to a due partition. */
  forget(offset: number): void {
    this.#table.remove(offset);
  }

  /** Call this after each read. Returns the offsets of the delayed tasks that the topic's retention has deleted. */
  afterRead(position: number, { logStart, logEnd }: LogEnds): readonly number[] {
    this.#position = position;
    if (this.#lastTaken !== null)
      this.#lastRead = { offset: this.#lastTaken.offset, fingerprint: computeFingerprint(this.#lastTaken) };
    this.#lastTaken = null;
    this.#detectLostTasks(position >= logEnd ? Infinity : position);
    const gone: number[] = [];
    for (let first = this.#table.firstOffset; first < logStart; first = this.#table.firstOffset) {
      if (this.#table.at(first)!.kind === "later") gone.push(first);
      this.#table.remove(first);
    }
    this.#recordLostTasks(gone.length);
    if (position >= logEnd && !this.#isRead) {
      this.#isRead = true;
      this.requestRound();
    }
    return gone;
  }

  #detectLostTasks(position: number): void {
    if (this.#expected === null || position < this.#expected.end) return;
    this.#recordLostTasks(this.#expected.waiting - this.count("later"));
    this.#expected = null;
  }

  #recordLostTasks(count: number): void {
    if (count <= 0) return;
    this.#stored = { ...this.#stored!, gone: { count: count + (this.gone?.count ?? 0), atMs: Math.floor(Date.now()) } };
  }

  /**
   * Returns `due`, the record that moves this waiting record to a due partition, with the latest `vouch-checked` that
   * the rounds have verified for it.
   */
  withVerifiedOffset(waiting: TaskRecord, due: OutgoingRecord): OutgoingRecord {
    const { dedupEpoch } = this.#options;
    const flags = this.#table.at(waiting.offset)?.flags ?? SETTLED;
    // The leader must still find the row that has changed the entry, or has announced its cancel.
    const keepsOwnOffset = (flags & (SETTLED | KEEPS_CHECKED)) !== 0;
    if (keepsOwnOffset) return due;
    const own = parseCheckedHeader(waiting.headers, dedupEpoch);
    const checkedTo = comparedJournalOffset(waiting.offset, own, this.#stored!);
    if (checkedTo === null || checkedTo === own) return due;
    return { ...due, headers: replaceHeaders(toHeaderList(due.headers), [checkedHeader(dedupEpoch, checkedTo)]) };
  }

  /** Returns null if no round is needed, because neither the journal nor partition 0 has anything new. */
  beginRound(journalEnd: number): Round | null {
    if (!this.#isRead) return null;
    const { checkedTo, checkedBelow, listedTo } = this.#stored!;
    const from = Math.min(checkedTo, listedTo, this.#newFrom);
    if (from === journalEnd && checkedBelow >= this.#position) return null;
    this.#newFrom = Infinity;
    this.#matches.clear();
    this.#deadLetterRows.beginRound(this.hasUnread);
    return { from, end: this.#position, table: this.#table };
  }

  /** Makes the next round repeat this round's work. */
  roundFailed({ from }: Round): void {
    this.#newFrom = Math.min(this.#newFrom, from);
  }

  /**
   * Collects what these rows of this topic mean for the index: new entries for dead and parked tasks, and updates of
   * existing entries. `row` is the journal record that has the rows. Returns whether it is time for a `flush`.
   */
  collectUpdates(row: JournalEntry, rows: JournalRows): boolean {
    if (row.offset >= this.#stored!.listedTo) this.#deadLetterRows.add(row, rows);
    this.#matches.add(row, rows, this.#table, this.#stored!);
    const all = this.#deadLetterRows.size + this.#matches.size;
    return all >= PENDING_MAX.all || this.#matches.delayed >= PENDING_MAX.delayed;
  }

  /**
   * Writes the collected changes to partition 0: tombstones, new entries and rewritten entries. They enter the index
   * when they are read back.
   */
  async flush(round: Round): Promise<void> {
    const { name, dedupEpoch } = this.#options;
    const matches = this.#matches.take();
    const rows = await this.#deadLetterRows.take((ids) => {
      const offsets = new Set(ids.flatMap((id) => this.#table.find(...this.#options.hashOf(id))));
      const open = [...offsets].filter((offset) => (this.#table.at(offset)!.flags & SETTLED) === 0);
      return this.#read(open.sort((a, b) => a - b));
    });
    const entries = rows.map((row) => buildDeadLetterEntry(row, this.#options));
    const tombstones: OutgoingRecord[] = [];
    const revisedOffsets: number[] = [];
    const revisions = new Map<number, OutgoingRecord>();
    for (const entry of await this.#read([...matches.keys()].sort((a, b) => a - b))) {
      const { key, offset } = entry.record;
      const change = this.#matches.findChange(entry, matches.get(offset)!);
      if (change === null || this.#isReplaced(entry)) continue;
      const { update, checkedTo, decision } = change;
      revisedOffsets.push(offset);
      // It goes before the new entries, because one of them may have its key, and must replace it.
      if (update === "marked") entries.unshift(markCancelled(entry, decision!, checkedHeader(dedupEpoch, checkedTo)));
      else if (entry.kind !== "later" || update === "cancelled" || update === "decided")
        tombstones.push(buildTombstone(key!, WAITING_PARTITION, offset));
      // A delayed task is rewritten, not deleted, even if its id was executed. Only the leader may drop it: it may be a
      // conflict (J9), or carry an operator's decision that overrules the row (J8).
      else revisions.set(offset, rewriteEntry(entry, update, checkedHeader(dedupEpoch, checkedTo)));
    }
    if (round.table !== this.#table) throw new VouchError("unavailable", `${name} is read again`);
    if (tombstones.length + entries.length > 0) await this.#write(tombstones, entries);
    if (revisions.size > 0) await this.#revise([...revisions]);
    for (const offset of revisedOffsets) round.table.flag(offset, SETTLED);
  }

  /**
   * True if a newer entry of this dead or parked task has been written. The old entry then gets no tombstone: that
   * would follow the new entry, which has the same key, and compaction would delete both.
   */
  #isReplaced({ kind, record }: UnresolvedEntry): boolean {
    return kind !== "later" && (this.#table.at(record.offset) === null || this.#unread.has(keyText(record.key)));
  }

  async #write(tombstones: readonly OutgoingRecord[], entries: readonly OutgoingRecord[]): Promise<void> {
    const { name, producer } = this.#options;
    for (const { key } of entries) this.#unread.add(keyText(key));
    try {
      // A new entry can have the key of a deleted one, and compaction keeps the last.
      await producer.send(name, [...tombstones, ...entries.slice(0, ENTRIES_PER_WRITE)]);
      for (let from = ENTRIES_PER_WRITE; from < entries.length; from += ENTRIES_PER_WRITE)
        await producer.send(name, entries.slice(from, from + ENTRIES_PER_WRITE));
    } catch (error) {
      for (const { key } of entries) this.#unread.delete(keyText(key)); // the next round writes them again
      throw error;
    }
  }

  /**
   * Rewrites the records of delayed tasks. Kafka can refuse one as too large. That one is listed in `refused` and keeps
   * its old `vouch-checked`, so the leader finds the row itself.
   */
  async #revise(revisions: readonly (readonly [offset: number, record: OutgoingRecord])[]): Promise<void> {
    const { name, producer } = this.#options;
    try {
      await producer.send(
        name,
        revisions.map(([, record]) => record),
      );
    } catch (error) {
      const refused = (this.#stored!.refused ?? []).filter((offset) => this.#table.at(offset) !== null);
      if (!mayBeOneRecord(error) || refused.length >= REFUSED_MAX) throw error;
      if (revisions.length > 1) for (const revision of revisions) await this.#revise([revision]);
      else this.#stored = { ...this.#stored!, refused: [...new Set(refused).add(revisions[0]![0])] };
    }
  }

  /**
   * Call this after the last `flush`. The round has read the journal up to `logEnd`. `logStart` is the journal's start
   * after that read.
   */
  endRound({ from, end, table }: Round, { logStart, logEnd }: LogEnds): void {
    if (table !== this.#table) return;
    const stored = this.#stored!;
    // If the journal's retention has deleted rows that this round should have read, the affected entries are added to
    // the range `unchecked`. They keep the `vouch-checked` that they have.
    const first = stored.checkedTo < logStart ? 0 : stored.checkedBelow;
    const [lowest, highest] = stored.unchecked ?? [0, 0, 0];
    const isOver = highest <= table.firstOffset;
    const lacksRows = from < logStart && first < end;
    const unchecked = lacksRows && { unchecked: [isOver ? first : Math.min(first, lowest), end, logStart] as const };
    this.#stored = { ...stored, ...unchecked, checkedBelow: end, checkedTo: logEnd, listedTo: logEnd };
    this.#awaitsRound = false;
  }

  /** `offsets` must rise. Leaves out records that were deleted. */
  #read(offsets: readonly number[]): Promise<UnresolvedEntry[]> {
    return Array.fromAsync(readEntries(new PartitionReader(this.#options, WAITING_PARTITION), offsets, this.#options));
  }
}

function keyText(key: OutgoingRecord["key"]): string {
  return Buffer.from(key ?? "").toString("latin1");
}
