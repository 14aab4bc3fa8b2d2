/**
 * Writes snapshots of the index (`snapshot-format.ts`) for the owner of partition 0 of `<topic>.later`, whenever the next
 * owner would have much to read after the last one, or the last one has expired.
 *
 * A million entries take about 150 records. `LaterTopic` calls `step` after it has moved the due tasks, and each step
 * writes a few of them. So due tasks go first, also under a quota, and nothing here runs beside the reader.
 *
 * Invariant: a snapshot is published only when each of its records has been read back. That proves that it went into the
 * log that it describes, and not into one that was cut or replaced meanwhile. A former owner that wakes up from a freeze
 * can therefore publish only something that is old, but true.
 */
import type { NamedLog } from "../../backends/task-log/partition-reader.ts";
import type { TaskProducer, TaskRecord, WritePacer } from "../../backends/task-log/task-log.ts";
import { describeError, mayBeOneRecord, VouchError } from "../../util/errors.ts";
import type { RuntimeLog } from "../../util/log.ts";
import type { UnresolvedTaskIndex } from "../unresolved/unresolved-task-index.ts";
import {
  buildPart,
  buildSnapshotRecord,
  computeDigest,
  isSnapshotPointer,
  nameInSnapshot,
  type SnapshotPointer,
  type SnapshotRecordContent,
} from "./snapshot-format.ts";
import { isSnapshotStored } from "./snapshot-loader.ts";

export interface SnapshotLimits {
  /** A snapshot is due when the records after the last one weigh this many bytes, and `bytesPerEntry` for each entry. */
  readonly bytesMin: number;
  readonly bytesPerEntry: number;
  /** A record weighs its value, and this. To index a record takes as long as to fetch so many bytes. */
  readonly bytesPerRecord: number;
  /** After a snapshot the writer rests this long, and so long again for each `REST_BYTES` of it. */
  readonly restMs: number;
  /** Before compression. */
  readonly partBytesMax: number;
}

/**
 * A new owner reads at most one record for every 32 entries, or 1,400. A node can take over many topics at once, so the
 * minimum is low. An entry takes about 18 bytes, and the rest limits the snapshots of a busy topic to about 2 MB a second.
 */
export const SNAPSHOT_LIMITS: SnapshotLimits = {
  bytesMin: 4 * 1024 * 1024,
  bytesPerEntry: 96,
  bytesPerRecord: 3 * 1024,
  restMs: 2_000,
  partBytesMax: 240 * 1024, // two fit into one request
};
const REST_BYTES = 4 * 1024 * 1024;
const PART_BYTES_MIN = 512;
/** By default, a step then writes about as much as a move of due tasks. */
const PARTS_PER_STEP = 8;
/** Offsets and times compress well. Of their parts a step takes more, but not so many that it blocks the event loop. */
const SMALL_PARTS_PER_STEP = 32;
/** How often the owner looks whether its snapshot has expired, and how long it rests after a failure. */
const LOOK_EVERY_MS = 60_000;
/** Each step follows a read up to the log's end, so a record that these steps do not find was lost. */
const READ_BACK_STEPS_MAX = 5;

export interface SnapshotWriterOptions extends NamedLog {
  readonly group: string;
  readonly label: string;
  readonly index: Pick<UnresolvedTaskIndex, "record" | "table" | "snapshot" | "hasCompared" | "requestRound">;
  /** Returns copies of the columns of all tables. */
  readonly copyColumns: () => ArrayBuffer[];
  readonly producer: Pick<TaskProducer, "send">;
  readonly pacer: WritePacer | undefined;
  readonly limits: SnapshotLimits | undefined;
  readonly log: RuntimeLog;
}

/** A snapshot that is being written. */
interface Draft extends Pick<SnapshotPointer, "id" | "keySet"> {
  readonly group: string;
  written: number;
  /** Of its parts so far. */
  bytes: number;
  /** The names of its records that are not read back yet. */
  readonly unread: Set<string>;
  /** Of the last one that was read back. */
  lastOffset: number;
}

/** A byte of the columns. */
interface Cursor {
  readonly column: number;
  readonly at: number;
}

export class SnapshotWriter {
  readonly #options: SnapshotWriterOptions;
  readonly #limits: SnapshotLimits;
  /** The offsets of moved records whose tombstones are written, but not read back yet. */
  readonly #unreadDeletions = new Set<number>();
  #running: { readonly draft: Draft; readonly steps: AsyncGenerator<void, void> } | null = null;
  /** About how much the next owner would have to read. Infinity if the snapshot has expired. */
  #unsavedBytes = 0;
  /** It shrinks if the topic refuses records of this size. */
  #partBytesMax: number;
  /** By `performance.now`. */
  #lookAtMs = performance.now() + LOOK_EVERY_MS;
  #restUntilMs = 0;

  constructor(options: SnapshotWriterOptions) {
    this.#options = options;
    this.#limits = options.limits ?? SNAPSHOT_LIMITS;
    this.#partBytesMax = this.#limits.partBytesMax;
  }

  /** Whether a snapshot is being written. */
  get isBusy(): boolean {
    return this.#running !== null;
  }

  get #dueBytes(): number {
    return Math.max(this.#limits.bytesMin, this.#limits.bytesPerEntry * this.#options.index.table.size);
  }

  /** Call this with the last record of each move, before its tombstone is written. */
  expectDeletion(offset: number): void {
    this.#unreadDeletions.add(offset);
  }

  /** Call this with each record of the partition. `deleted`: the offset that a tombstone names, or -1. */
  take(record: TaskRecord, deleted: number): void {
    if (deleted >= 0) this.#unreadDeletions.delete(deleted);
    const draft = this.#running?.draft;
    const { value } = record;
    const name = draft === undefined || value !== null ? "" : nameInSnapshot(record, draft.id);
    if (name === "") this.#unsavedBytes += this.#limits.bytesPerRecord + (value?.length ?? 0);
    else if (draft!.unread.delete(name)) draft!.lastOffset = record.offset;
  }

  /**
   * Call this only if the log has just been read to its end, and each record that has moved has its tombstone. The
   * tables lack such a record, and a snapshot must not lack one that still waits. A failure is logged, not thrown.
   */
  async step(): Promise<void> {
    const { name, pacer, log } = this.#options;
    if (performance.now() < this.#restUntilMs || (pacer?.waitMs ?? 0) > 0) return;
    try {
      if (this.#running === null && (await this.#isDue())) this.#begin();
      if ((await this.#running?.steps.next())?.done === true) this.#running = null;
    } catch (error) {
      if (error instanceof VouchError && error.code === "closed") throw error;
      if (this.#running !== null) this.#unsavedBytes = Infinity;
      this.#running = null;
      this.#restUntilMs = performance.now() + LOOK_EVERY_MS;
      log("warn", `the snapshot of ${name} cannot be renewed, so its next owner may have more to read`, {
        error: describeError(error),
      });
    }
  }

  async #isDue(): Promise<boolean> {
    const { snapshot } = this.#options.index;
    if (performance.now() >= this.#lookAtMs && isSnapshotPointer(snapshot)) {
      this.#lookAtMs = performance.now() + LOOK_EVERY_MS;
      if (!(await isSnapshotStored(this.#options, snapshot))) this.#unsavedBytes = Infinity;
    }
    return this.#unsavedBytes >= this.#dueBytes;
  }

  #begin(): void {
    const { group, index } = this.#options;
    const keySet = isSnapshotPointer(index.snapshot) && index.snapshot.keySet === 0 ? 1 : 0;
    const draft: Draft = {
      group,
      id: crypto.randomUUID(),
      keySet,
      written: 0,
      bytes: 0,
      unread: new Set(),
      lastOffset: -1,
    };
    this.#running = { draft, steps: this.#write(draft) };
  }

  /** Each `yield` ends a step. */
  async *#write(draft: Draft): AsyncGenerator<void, void> {
    const { index, label, copyColumns } = this.#options;
    const beginAt = yield* this.#append(draft, [{ name: "begin" }]);
    const { first, end: from } = index.record;
    const columns = copyColumns();
    const lengths = columns.map(({ byteLength }) => byteLength);
    const digest = computeDigest(columns, from);
    this.#unsavedBytes = 0;
    index.requestRound(); // it compares the entries while their parts are written
    for (let next: Cursor = { column: 0, at: 0 }; next.column < columns.length;)
      next = yield* this.#appendParts(draft, columns, next);
    for (const column of columns) column.transfer(0); // frees it at once
    // Each cancel fetches the last record that the owner has read. So in a quiet topic, that should be a small one.
    const endAt = yield* this.#append(draft, [{ name: "end" }]);
    // Until then, the next owner could not use it, and is better off with the one before.
    while (!index.hasCompared(from)) yield;
    const { id, keySet } = draft;
    index.snapshot = { id, keySet, label, first, beginAt, from, endAt, lengths, digest } satisfies SnapshotPointer;
    this.#restUntilMs = performance.now() + this.#limits.restMs * (1 + draft.bytes / REST_BYTES);
  }

  /** Writes the parts of one step, and returns where the next step begins. */
  async *#appendParts(draft: Draft, columns: readonly ArrayBuffer[], from: Cursor): AsyncGenerator<void, Cursor> {
    const bytesMax = Math.min(PARTS_PER_STEP * this.#partBytesMax, this.#options.pacer?.bytesMax ?? Infinity);
    const partBytes = Math.floor(Math.min(this.#partBytesMax, bytesMax));
    const parts: SnapshotRecordContent[] = [];
    let { column, at } = from;
    let bytes = 0;
    while (column < columns.length && bytes + partBytes <= bytesMax && parts.length < SMALL_PARTS_PER_STEP) {
      const { byteLength } = columns[column]!;
      const to = Math.min(at + partBytes, byteLength);
      if (to > at) {
        const part = buildPart(columns, column, at, to);
        parts.push(part);
        bytes += part.bytes!.length;
      }
      [column, at] = to < byteLength ? [column, to] : [column + 1, 0];
    }
    try {
      if (parts.length > 0) yield* this.#append(draft, parts);
      draft.bytes += bytes;
      return { column, at };
    } catch (error) {
      if (!mayBeOneRecord(error) || partBytes <= PART_BYTES_MIN) throw error;
      this.#partBytesMax = Math.ceil(partBytes / 2);
      draft.unread.clear();
      yield;
      return from;
    }
  }

  /**
   * Returns the last record's offset, when all have been read back. By then all earlier tombstones must have been read too.
   * Otherwise the log has lost them, and has waiting records that the tables lack.
   */
  async *#append(draft: Draft, contents: readonly SnapshotRecordContent[]): AsyncGenerator<void, number> {
    const { name, producer, pacer } = this.#options;
    const earlier = new Set(this.#unreadDeletions);
    const records = contents.map((content) => buildSnapshotRecord(draft, draft.written++, content));
    for (const content of contents) draft.unread.add(content.name);
    await (pacer?.send(records) ?? producer.send(name, records));
    for (let steps = 0; steps < READ_BACK_STEPS_MAX; steps++) {
      yield;
      if (draft.unread.size === 0 && earlier.isDisjointFrom(this.#unreadDeletions)) return draft.lastOffset;
    }
    throw new VouchError("unavailable", `${name} has lost records that this node wrote`);
  }
}
