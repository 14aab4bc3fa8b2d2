/**
 * Makes sure that a starting node can rebuild the whole dedup window from the journal (J12). `Journal` calls it.
 *
 * A quiet topic can have remembered task ids that are far older than those of a busy one. So the head of each journal
 * record says at which offset the window begins, and a starting node reads from there. Before Kafka's retention deletes
 * such old rows, the leader writes them into a snapshot (`journal-snapshot.ts`).
 *
 * Example: the journal keeps 1 GiB. When 512 MiB have been written since the last snapshot, the leader writes a new
 * one, of the remembered rows in all but the newest 256 MiB. A starting node then needs no record before its `to`
 * (`journal-start.ts`). If the retention still deletes remembered rows, `takeRetentionLoss` reports it for an alarm.
 *
 * The dedup window is each topic's newest task ids, by which the cell recognises duplicates. `ids` is the core's index
 * of them. It has all rows below the journal offset `readTo`, and can be rebuilt from `neededFrom` on.
 */
import { describeError, VouchError } from "../../util/errors.ts";
import type { RuntimeLog } from "../../util/log.ts";
import type { LogEnds, DirectTopic, TaskRecord } from "../../backends/task-log/task-log.ts";
import { type DecodedRecord, encodeSpecial, type JournalHead, type WindowStart } from "./format/journal-record.ts";
import type { SnapshotEnd, SnapshotPart } from "./format/journal-snapshot.ts";
import { garbage } from "../../util/garbage.ts";
import { type Age, JournalAges } from "./journal-ages.ts";
import type { ReplayStart } from "./replay-start.ts";
import type { RowTranslator } from "./journal-rows.ts";
import { type CellRecordReader, type RecordWithOffset, Snapshot, writeSnapshot } from "./journal-snapshot.ts";
import type { Remembered } from "../../core/journal/id-memory.ts";

/** A snapshot is due when the records since the last one fill this fraction of the retention. */
const DUE_FRACTION = 1 / 2;
/** A snapshot leaves out the newest records, which fill this fraction of the retention. */
const LEFT_OUT_FRACTION = 1 / 4;
/** The least time between two snapshots, and after one that failed. */
const PAUSE_MS = 1_000;
const AGAIN_MS = 10_000;
/** What Kafka adds to a record that is alone in its batch. */
const FRAME_BYTES = 70;
/** If the last record does not say where the window begins, a starting node looks at this many. */
const TAIL_RECORDS = 256;

export function storedBytesOf({ value }: Pick<TaskRecord, "value">): number {
  return FRAME_BYTES + (value?.length ?? 0);
}

/**
 * How much of the dedup window the retention has deleted. Only a node that had read the records can count their task
 * ids. Other nodes count records.
 */
export interface RetentionLoss {
  readonly count: number;
  readonly of: "task id" | "record";
}

export interface JournalWindowOptions {
  readonly name: string;
  readonly topic: DirectTopic;
  readonly records: CellRecordReader;
  readonly rows: RowTranslator;
  readonly head: () => JournalHead;
  readonly log: RuntimeLog;
}

export class JournalWindow {
  readonly ages = new JournalAges();
  /**
   * Where the dedup window begins, for the head of the records that this node writes. Until the node has read the
   * journal, it repeats the value that it found there. If it found none, it names the first record that it has read.
   */
  start: WindowStart | undefined;
  /** The journal's first offset at the last read. `Journal` updates it. */
  logStart = 0;
  readonly #options: JournalWindowOptions;
  #snapshot: Snapshot | null = null;
  /** The snapshot before `#snapshot`. It counts again if the journal loses the newer one (J10). */
  #formerSnapshot: Snapshot | null = null;
  #lossAtStart: RetentionLoss | null = null;
  /** The journal's start at the last `takeRetentionLoss`. */
  #polledTo = 0;
  #logEndAtStart = Infinity;
  /**
   * Snapshots before this offset are not adopted when they are read. If the journal was mirrored from another cluster,
   * their offsets may be those of the original.
   */
  #adoptsSnapshotsFrom = Infinity;
  #lastRead: RecordWithOffset | null = null;
  /** How often the journal has lost records. A snapshot that is being written is given up when this changes. */
  #losses = 0;
  #writesAtMs = 0;
  /** The offset of the last record of this node's newest snapshot; -1 if there is none. */
  #writtenAt = -1;
  #appending: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  constructor(options: JournalWindowOptions) {
    this.#options = options;
  }

  /** The journal's end when this node started; Infinity until `open` has ended. */
  get logEndAtStart(): number {
    return this.#logEndAtStart;
  }

  /**
   * Returns the offset from which on the node must read the journal. If the dedup window begins in the snapshot, at
   * `from`, it calls `load`, which returns up to which offset it has used the snapshot.
   */
  async open(
    { offset, ends }: ReplayStart,
    load: (snapshot: Snapshot, from: number) => Promise<number>,
  ): Promise<number> {
    this.ages.lostFrom(0); // a node that starts over adds the same records again
    const start = await this.#lastStart(ends, offset > 0);
    this.start = start;
    const from = start === undefined ? offset : await this.#find(start, ends);
    const snapshot = this.#snapshot;
    const loadedTo = snapshot !== null && from < snapshot.to ? await load(snapshot, from) : (snapshot?.to ?? 0);
    // If the retention has deleted every record, none says where the window began.
    const began = start?.from ?? (ends.logStart === ends.logEnd ? 0 : Infinity);
    const count =
      snapshot?.isWhole === false ? Math.max(1, snapshot.to) : ends.logStart - Math.max(began, snapshot?.to ?? 0);
    this.#lossAtStart = count > 0 ? { count, of: "record" } : null;
    this.logStart = this.#polledTo = ends.logStart;
    this.#logEndAtStart = ends.logEnd;
    this.#adoptsSnapshotsFrom = Math.min(this.#adoptsSnapshotsFrom, ends.logEnd);
    return Math.max(ends.logStart, loadedTo, Math.min(offset, from));
  }

  /**
   * Returns where the window begins, according to the newest record that says so. `skipsRecords`: the node would
   * otherwise not read the journal from offset 0, so it is worth looking further back.
   */
  async #lastStart({ logEnd }: LogEnds, skipsRecords: boolean): Promise<WindowStart | undefined> {
    const { records } = this.#options;
    let start = (await records.at(logEnd - 1))?.window;
    if (start !== undefined || !skipsRecords) return start;
    for await (const { record } of records.between(logEnd - TAIL_RECORDS, logEnd)) start = record.window ?? start;
    return start;
  }

  /**
   * Finds the snapshot, and returns where the window begins; -Infinity if `start` cannot be trusted, and all must be
   * read.
   */
  async #find(start: WindowStart, { logStart, logEnd }: LogEnds): Promise<number> {
    const { records } = this.#options;
    const { from, readOffset, readMs, snapshot } = start;
    const needsSnapshot = snapshot !== undefined || from < logStart;
    // In a mirrored journal, the records can have other offsets. So compare the time of one record.
    const fits = (await records.at(readOffset))?.atMs === readMs;
    if (fits && snapshot !== undefined) this.#snapshot = await Snapshot.at(records, snapshot);
    if (fits && (this.#snapshot !== null || !needsSnapshot)) {
      this.#adoptsSnapshotsFrom = readOffset;
      return from;
    }
    if (needsSnapshot) this.#snapshot = await Snapshot.search(records, logEnd);
    return -Infinity;
  }

  /** Call this for each record that this node reads, in order. `record`: null if it is not of this cell. */
  read(stored: TaskRecord, record: DecodedRecord | null): void {
    const { offset, timestampMs } = stored;
    garbage.fetched(1, 2 * storedBytesOf(stored)); // twice: as it came from the socket, and as one response
    // Snapshots do not count, or one that is too large for the retention would make the next one due at once.
    this.ages.add(offset, record?.snapshot === undefined ? storedBytesOf(stored) : 0, timestampMs);
    if (record === null) return;
    this.#lastRead = { offset, record };
    // Do not wait for `poll`. A starting node would have only the records' counts of ids, which can lag far behind.
    this.start ??= { from: offset, readOffset: offset, readMs: record.atMs };
    const end = record.snapshot;
    if (end === undefined || !("parts" in end) || offset < this.#adoptsSnapshotsFrom) return;
    if (end.to < (this.#snapshot?.to ?? 0) || offset === this.#snapshot?.at) return;
    this.#formerSnapshot = this.#snapshot;
    this.#snapshot = new Snapshot(this.#options.records, offset, end);
    this.ages.beginAt(end.to);
  }

  /** Call this when the journal has lost its records from `offset` on. */
  lostFrom(offset: number): void {
    this.#losses++;
    const isThere = (snapshot: Snapshot | null): boolean => snapshot !== null && snapshot.at < offset;
    this.#snapshot = [this.#snapshot, this.#formerSnapshot].find(isThere) ?? null;
    this.#formerSnapshot = this.#lastRead = null;
    this.#writtenAt = -1;
    this.#logEndAtStart = Math.min(this.#logEndAtStart, offset);
    this.#adoptsSnapshotsFrom = Math.min(this.#adoptsSnapshotsFrom, offset);
    this.ages.lostFrom(offset);
  }

  /** For a record that the retention has deleted. Returns null if no snapshot has rows of it. */
  async readDeletedRecord(offset: number): Promise<DecodedRecord | null> {
    return this.#snapshot !== null && offset < this.#snapshot.to ? this.#snapshot.recordAt(offset) : null;
  }

  /**
   * Returns the time from which on no row of a topic is lost, given the offset at which its dedup window begins:
   * -Infinity if the journal has deleted nothing, Infinity if no time is known. The window's own time is of no use for
   * this, because it can be an estimate.
   */
  async completeSinceMs(windowFrom: number): Promise<number> {
    const { records, topic } = this.#options;
    const { logStart, logEnd } = await topic.ends();
    const hasNoGap = this.#snapshot?.isWhole === true && this.#snapshot.to >= logStart;
    const oldest = windowFrom < logStart && hasNoGap ? await this.readDeletedRecord(windowFrom) : null;
    if (oldest !== null) return oldest.atMs;
    // A mirrored journal also begins at offset 0. But only the first writer has read no record, and so names no window.
    for await (const { record } of records.between(logStart, logEnd))
      return logStart === 0 && record.window === undefined ? -Infinity : record.atMs;
    return logStart === 0 ? -Infinity : Infinity;
  }

  /** Whether the core has all rows that the journal had when this node started. */
  isRead({ readTo }: Remembered): boolean {
    return readTo >= this.#logEndAtStart;
  }

  /** Returns null unless the journal has deleted remembered rows since the last call, and no snapshot has them. */
  takeRetentionLoss(ids: Remembered): RetentionLoss | null {
    const loss = this.#lossAtStart;
    this.#lossAtStart = null;
    if (loss !== null || !this.isRead(ids) || this.logStart === this.#polledTo) return loss;
    this.#polledTo = this.logStart;
    const snapshot = this.#snapshot;
    const from = snapshot !== null && snapshot.begin >= this.logStart ? snapshot.to : -Infinity;
    const count = from < this.logStart ? ids.countBetween(from, this.logStart) : 0;
    return count > 0 ? { count, of: "task id" } : null;
  }

  /**
   * Call this regularly. `retention`: how much the journal keeps; null if this node is not the one to write snapshots.
   */
  poll(ids: Remembered, retention: Age | null): void {
    if (!this.isRead(ids) || this.#lastRead === null) return;
    const snapshot = this.#snapshot;
    const { offset: readOffset, record } = this.#lastRead;
    // A snapshot in a mirrored journal (`shift`) is found only by a search. So keep the `start` that led this node to
    // that search, until a new snapshot has been written.
    const isShifted = snapshot !== null && snapshot.shift !== 0;
    const start = { from: ids.neededFrom, readOffset, readMs: record.atMs };
    if (!isShifted) this.start = snapshot === null ? start : { ...start, snapshot: snapshot.at };
    const nowMs = Date.now();
    if (retention === null || nowMs < this.#writesAtMs || this.#isStopped) return;
    // Wait until the core has all records that were read, and this node has read its own last snapshot back.
    if (ids.windows.length === 0 || ids.readTo <= readOffset || readOffset < this.#writtenAt) return;
    const { bytes, ms } = this.ages.ageAt(snapshot?.to ?? 0, nowMs);
    if (!isShifted && bytes <= DUE_FRACTION * retention.bytes && ms <= DUE_FRACTION * retention.ms) return;
    const young = this.ages.firstOffsetYoungerThan(
      { bytes: LEFT_OUT_FRACTION * retention.bytes, ms: LEFT_OUT_FRACTION * retention.ms },
      nowMs,
    );
    if (young > ids.readTo) this.ages.endAt(ids.readTo, nowMs);
    void this.#write(ids, Math.max(snapshot?.to ?? 0, Math.min(young, ids.readTo)));
  }

  /** Writes a snapshot. This node adopts it only when it reads it back, as all other nodes do. */
  async #write(ids: Remembered, to: number): Promise<void> {
    const { topic, rows, head, log, name } = this.#options;
    const { node, atMs, hashing } = head();
    const losses = this.#losses;
    const append = async (snapshot: SnapshotPart | SnapshotEnd): Promise<number> => {
      if (this.#isStopped || this.#losses !== losses) throw new VouchError("unavailable", "the journal lost records");
      const appended = topic.append([encodeSpecial(head(), { snapshot })]);
      this.#appending = appended.catch(() => undefined);
      return (await appended) - 1;
    };
    this.#writesAtMs = Infinity;
    try {
      const source = this.#recordsBefore(to, ids.neededFrom);
      this.#writtenAt = await writeSnapshot({ id: `${node} ${atMs}`, to, hashing, source, ids, rows, append });
      this.#writesAtMs = atMs + PAUSE_MS;
    } catch (error) {
      this.#writesAtMs = Date.now() + AGAIN_MS;
      if (this.#isStopped) return;
      log("warn", `the old task ids in the journal ${name} cannot be saved in a snapshot: ${describeError(error)}`, {});
    }
  }

  async *#recordsBefore(to: number, from: number): AsyncIterable<RecordWithOffset> {
    const snapshot = this.#snapshot;
    if (snapshot !== null && from < snapshot.to) for await (const records of snapshot.parts()) yield* records;
    yield* this.#options.records.between(Math.max(from, snapshot?.to ?? 0), to);
  }

  /** When it resolves, this node writes no more records of a snapshot. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#appending;
  }
}
