/** Owners of one `<topic>.later` in memory, which go on only when a test lets them. So a seed decides everything. */
import type { UnresolvedTasksRecord } from "../../../src/backends/coordinator/coordinator.ts";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import type { JournalEntry } from "../../../src/core/protocol/rows.ts";
import { RetryingWaits } from "../../../src/node/delay/retrying-waits.ts";
import { FailedWaits } from "../../../src/node/delay/failed-waits.ts";
import { LaterTopic, type LaterTopicOptions } from "../../../src/node/delay/later-topic.ts";
import type { SnapshotPointer } from "../../../src/node/delay/snapshot-format.ts";
import { NO_PROGRESS } from "../../../src/node/unresolved/reconciler.ts";
import { UnresolvedTaskIndex } from "../../../src/node/unresolved/unresolved-task-index.ts";
import { estimateRecordBytes } from "../../../src/backends/task-log/split.ts";
import { type OutgoingRecord, type TaskRecord, toHeaderList } from "../../../src/backends/task-log/task-log.ts";
import { VouchError } from "../../../src/util/errors.ts";
import { offsetsOf, ONE_ROW } from "../../core/support.ts";

const toBytes = (field: OutgoingRecord["key"]) => (typeof field === "string" ? Buffer.from(field) : (field ?? null));
const keyOf = ({ key }: TaskRecord) => Buffer.from(key!).toString();
const RECORDS_PER_READ = 20;

export const hashOf = (id: string): [number, number] => [Bun.hash.crc32(id), Bun.hash.xxHash32(id)];

/** Partition 0, the due records, the journal and the stored progress. */
export class World {
  records: TaskRecord[] = [];
  logStart = 0;
  logEnd = 0;
  leaderEpoch = 0;
  topicId = "first";
  recordBytesMax = Infinity;
  readonly moved: OutgoingRecord[] = [];
  readonly journal: JournalEntry[] = [];
  stored: UnresolvedTasksRecord = NO_PROGRESS;
  dedupEpoch = 0;
  nowMs = Date.UTC(2030, 0);
  #written = 0;

  get pointer() {
    return this.stored.snapshot as SnapshotPointer | undefined;
  }

  get snapshotRecords() {
    return this.records.filter(({ headers }) => "vouch-snapshot" in headers);
  }

  write(...outgoing: readonly OutgoingRecord[]): void {
    if (outgoing.some((record) => estimateRecordBytes(record) > this.recordBytesMax))
      throw new VouchError("refused", "MESSAGE_TOO_LARGE");
    for (const record of outgoing) {
      if (record.partition !== 0) {
        this.moved.push(record);
        continue;
      }
      const headers = Object.fromEntries(toHeaderList(record.headers).map(([name, field]) => [name, toBytes(field)!]));
      const content = { key: toBytes(record.key), value: toBytes(record.value), headers };
      this.records.push({ ...content, offset: this.logEnd++, timestampMs: ++this.#written });
    }
  }

  /** As Kafka's cleaner does with the segments below this offset. */
  compact(below = this.logEnd): void {
    const cleaned = this.records.filter(({ offset }) => offset < below);
    const newest = new Map(cleaned.map((record) => [keyOf(record), record]));
    this.records = this.records.filter((record) => record.offset >= below || newest.get(keyOf(record)) === record);
  }

  expireTombstones(below = this.logEnd): void {
    this.compact(below);
    this.records = this.records.filter(({ offset, value }) => offset >= below || value !== null);
  }

  /** A leader that lacks the records from this offset on takes over. */
  cut(logEnd: number): void {
    this.records = this.records.filter(({ offset }) => offset < logEnd);
    this.logEnd = logEnd;
    this.leaderEpoch++;
  }

  deleteBelow(logStart: number): void {
    this.records = this.records.filter(({ offset }) => offset >= logStart);
    this.logStart = logStart;
  }

  /** As `UnresolvedTaskReconciler.stored` treats it. */
  raiseDedupEpoch(): void {
    this.dedupEpoch++;
    this.stored = { ...this.stored, checkedBelow: 0, checkedTo: 0, listedTo: 0 };
  }

  addRow(taskId: string, outcome: JournalOutcome = JournalOutcome.executed): void {
    const offset = this.journal.length;
    const named = { hashes: Uint32Array.from(hashOf(taskId)), payloads: Uint32Array.of(0, 0), ids: [taskId] };
    const rows = { ...ONE_ROW, ...named, offsets: offsetsOf(offset), ends: Uint8Array.of(outcome) };
    this.journal.push({ offset, atMs: this.nowMs, rows: [rows] });
  }

  read(position: number) {
    const { logStart, logEnd, leaderEpoch } = this;
    const rest = this.records.filter(({ offset }) => offset >= position);
    const next = rest[RECORDS_PER_READ]?.offset ?? Math.max(position, logEnd);
    return { records: rest.slice(0, RECORDS_PER_READ), next, logStart, logEnd, leaderEpoch };
  }
}

export interface OwnerOptions extends Partial<LaterTopicOptions> {
  readonly stored?: UnresolvedTasksRecord;
  readonly hashOf?: typeof hashOf;
  /** Called before each read of partition 0. */
  readonly onRead?: (position: number) => void;
  readonly pacer?: { waitMs: number; bytesMax: number };
}

/** It only reads: nothing moves, and no snapshot is due. */
export const READS_ONLY: OwnerOptions = {
  isTopicPaused: () => true,
  snapshotLimits: { bytesMin: Infinity, bytesPerEntry: 0, bytesPerRecord: 512, restMs: 0, partBytesMax: 1 },
};

export class SteppedOwner implements AsyncDisposable {
  readonly index: UnresolvedTaskIndex;
  readonly mover: LaterTopic;
  readonly logged: string[] = [];
  wholeReads = 0;
  payloadsRead = 0;
  readonly #world: World;
  #stopped = Promise.withResolvers<void>();
  #goOn = Promise.withResolvers<void>();

  /** It stops before its first poll of the partition. */
  constructor(world: World, options: OwnerOptions = {}) {
    this.#world = world;
    const { stored = world.stored, pacer } = options;
    const empty = { records: [], next: 0, logStart: 0, logEnd: 0 };
    const topic = {
      append: async () => 0,
      ends: async (partition = 0) =>
        partition === 0 ? { logStart: world.logStart, logEnd: world.logEnd, topicId: world.topicId } : empty,
      read: async (position: number, waitMs: number, _?: number, partition = 0) => {
        if (partition !== 0) return empty;
        if (waitMs > 0) await this.#stop();
        options.onRead?.(position);
        const part = world.read(position);
        this.payloadsRead += part.records.filter(({ value }) => value !== null).length;
        return part;
      },
      close: async () => {
        this.#goOn.promise.catch(() => undefined);
        this.#goOn.reject(new VouchError("closed", "closed"));
      },
    };
    const send = async (records: readonly OutgoingRecord[]) => world.write(...records);
    const producer = {
      send: (_: string, records: readonly OutgoingRecord[]) => send(records),
      pacer: () => pacer && Object.assign(pacer, { send }),
      close: async () => undefined,
    };
    const where = { name: "orders.later", group: "vouch", topic, producer };
    this.index = new UnresolvedTaskIndex({
      ...where,
      dedupEpoch: world.dedupEpoch,
      storedId: (id) => id,
      hashOf: options.hashOf ?? hashOf,
      formatPosition: (_, offset) => `orders:0:${offset}`,
      load: async () => stored,
      requestRound: () => undefined,
    });
    this.mover = new LaterTopic({
      ...where,
      duePartitions: 1,
      nowMs: () => world.nowMs,
      unresolved: this.index,
      failed: new FailedWaits({ retryDelaysMs: [1] }),
      retrying: new RetryingWaits({ retryDelaysMs: [1] }),
      hashKey: (key) => Bun.hash.xxHash32(key ?? ""),
      snapshotLimits: { bytesMin: 4_096, bytesPerEntry: 0, bytesPerRecord: 512, restMs: 0, partBytesMax: 256 },
      onWholeRead: () => this.wholeReads++,
      log: (_, message) => void this.logged.push(message),
      ...options,
    });
    this.mover.own({
      generation: 1,
      topicId: world.topicId,
      committed: null,
      commit: async () => ({ outcome: "committed" }),
    });
  }

  /** Lets the owner poll the partition, and do all that follows up to its next poll. */
  async step(steps = 1): Promise<void> {
    for (let left = steps; left > 0; left--) {
      await this.#stopped.promise;
      const goOn = this.#goOn;
      [this.#stopped, this.#goOn] = [Promise.withResolvers(), Promise.withResolvers()];
      goOn.resolve();
    }
    await this.#stopped.promise;
  }

  async catchUp(): Promise<this> {
    do await this.step();
    while (!this.index.isRead || this.index.record.end !== this.#world.logEnd);
    return this;
  }

  /** As `UnresolvedTaskReconciler` does it. */
  async runRound(): Promise<void> {
    const { journal } = this.#world;
    const round = this.index.beginRound(journal.length);
    if (round === null) return;
    for (const row of journal.slice(round.from)) this.index.collectUpdates(row, row.rows[0]!);
    await this.index.flush(round);
    this.index.endRound(round, { logStart: 0, logEnd: journal.length });
  }

  saveProgress(): void {
    if (this.index.isRead) this.#world.stored = JSON.parse(JSON.stringify(this.index.record));
  }

  /** Works until a snapshot that is due is published. */
  async settle(): Promise<this> {
    await this.catchUp();
    await this.runRound();
    await this.catchUp();
    await this.runRound();
    await this.step();
    this.saveProgress();
    return this;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.mover.close();
  }

  #stop(): Promise<void> {
    this.#stopped.resolve();
    return this.#goOn.promise;
  }
}
