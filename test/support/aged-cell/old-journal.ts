/**
 * Writes the journal of an aged cell with the product's own encoder and checkpoints. A record has two tasks, as in a
 * cell with little load. A backlog that real nodes work off would make large records, which are far cheaper to read.
 */
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { LATER_FROM } from "../../../src/core/protocol/identity.ts";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { BatchHasher } from "../../../src/node/hashing/batch-hasher.ts";
import { Checkpoints, type NewCheckpoint } from "../../../src/node/journal/checkpoints.ts";
import { JournalBlocks } from "../../../src/node/journal/journal-blocks.ts";
import { RowTranslator } from "../../../src/node/journal/journal-rows.ts";
import { HASHED_SUFFIX } from "../../../src/node/journal/journal-topic.ts";
import { storedBytesOf } from "../../../src/node/journal/journal-window.ts";
import { PartitionNames } from "../../../src/node/topics/partition-names.ts";
import { hashedTaskId } from "../../../src/tasks/records/task-id.ts";
import type { DirectTopic } from "../../../src/backends/task-log/task-log.ts";
import type { NamedRows } from "../../../src/node/journal/format/journal-columns.ts";
import {
  type DecodedRecord,
  decodeJournal,
  encodeCheckpoint,
  encodeJournal,
  type JournalHead,
} from "../../../src/node/journal/format/journal-record.ts";
import { hashedTopics } from "../named-topics.ts";
import {
  closeOf,
  countLetters,
  endedAtMs,
  executedTask,
  letter,
  type OldTask,
  type Past,
  TASKS_PER_RECORD,
} from "./past.ts";

/** What all records of a cell share. */
export type CellHead = Pick<JournalHead, "group" | "dedupEpoch" | "node" | "hashing" | "revision">;

/** A node sends each record alone. That would take too long here, so a read of one record fetches up to so many. */
const RECORDS_PER_APPEND = 128;
/** So many records are written while a checkpoint is on its way. No checkpoint covers them. */
const RECORDS_BEFORE_CHECKPOINT = 2;
const NO_BYTES = new Uint8Array(0);
const NO_WORDS = new Uint32Array(0);
const DEFAULT_COLUMNS = { ends: NO_BYTES, attempts: NO_BYTES, agoMs: NO_WORDS, firsts: new Float64Array(0) };

/**
 * Appends the rows of the executed tasks and of the dead letters. Returns the offset of each letter's row.
 * @param remember the nodes' `--remember`
 */
export async function writeOldJournal(
  topic: DirectTopic,
  head: CellHead,
  past: Past,
  remember: number,
): Promise<number[]> {
  const writer = await JournalWriter.open(topic, head, past.topics, remember);
  const letterRows: number[] = [];
  for (let n = 0; n < past.executed || letterRows.length < countLetters(past); n += TASKS_PER_RECORD) {
    const atMs = endedAtMs(past, n);
    while (letterRows.length < countLetters(past) && letter(past, letterRows.length).before <= n) {
      const dead = letter(past, letterRows.length);
      letterRows.push(writer.add(atMs, writer.rowsOf([dead], JournalOutcome.dead)));
      if (dead.isOpen) continue;
      // The record of a decision lies in a due partition of `<topic>.later`.
      const close = { partition: LATER_FROM + 1, decision: closeOf(dead, letterRows.at(-1)! + 1) };
      for (const end of [JournalOutcome.decided, JournalOutcome.notHappened])
        writer.add(atMs, { ...writer.rowsOf([dead], end), ...close });
    }
    const tasks: OldTask[] = [];
    for (let i = n; i < Math.min(past.executed, n + TASKS_PER_RECORD); i++) tasks.push(executedTask(past, i));
    if (tasks.length > 0) writer.add(atMs, writer.rowsOf(tasks));
    if (writer.isFull) await writer.send();
  }
  await writer.send();
  await writer.sent;
  return letterRows;
}

class JournalWriter {
  sent: Promise<unknown> = Promise.resolve();
  readonly #topic: DirectTopic;
  readonly #cell: CellHead;
  readonly #topics: readonly string[];
  readonly #hasher: BatchHasher;
  readonly #remember: number;
  readonly #checkpoints: Checkpoints;
  readonly #blocks = new JournalBlocks();
  /** The records that are not sent yet, by append. A checkpoint is large, so it gets its own. */
  #appends: Uint8Array[][] = [[]];
  /** Of the next record. */
  #offset = 0;
  #idCount = 0;
  #lastMs: number | null = null;
  #dueCheckpoint: NewCheckpoint | null = null;

  static async open(
    topic: DirectTopic,
    cell: CellHead,
    topics: readonly string[],
    remember: number,
  ): Promise<JournalWriter> {
    const hashed = topics.map((name) => ({ name, generation: 1, taskId: () => null }));
    const seed = Number(cell.hashing.split(":")[1]);
    const hasher = new BatchHasher(await loadKeyHash(seed), cell.dedupEpoch, hashed);
    const writer = new JournalWriter(topic, cell, { topics, hasher, remember });
    const ends = await topic.ends();
    writer.#offset = ends.logEnd;
    await writer.#checkpoints.find(ends.logEnd, ends);
    writer.#blocks.beginAt(ends.logEnd, ends);
    return writer;
  }

  private constructor(
    topic: DirectTopic,
    cell: CellHead,
    { topics, hasher, remember }: { topics: readonly string[]; hasher: BatchHasher; remember: number },
  ) {
    this.#topic = topic;
    this.#cell = cell;
    this.#topics = topics;
    this.#hasher = hasher;
    this.#remember = remember;
    const names = new PartitionNames(hashedTopics(...topics));
    const rows = new RowTranslator({ head: cell, names, hasher, idAt: () => "" });
    this.#checkpoints = new Checkpoints({ ...cell, rows, recordAt: () => Promise.resolve(null) });
  }

  get isFull(): boolean {
    return this.#appends.at(-1)!.length >= RECORDS_PER_APPEND;
  }

  /** The tasks are neighbours in one topic. Without `end`, they were executed. Their payloads have no hash. */
  rowsOf(tasks: readonly OldTask[], end?: JournalOutcome): NamedRows {
    const [{ topic, offset }] = tasks as [OldTask];
    const ids = tasks.map(({ id }) => (this.#cell.hashing.endsWith(HASHED_SUFFIX) ? hashedTaskId(id) : id));
    const hashes = new Uint32Array(2 * ids.length);
    for (const [i, id] of ids.entries()) hashes.set(this.#hasher.taskIdPair(this.#topics.indexOf(topic), id), 2 * i);
    return {
      ...DEFAULT_COLUMNS,
      ...(end !== undefined && { ends: new Uint8Array(ids.length).fill(end) }),
      topic,
      partition: 0,
      offsets: { base: offset, count: ids.length, deltas: NO_WORDS },
      runMs: new Uint32Array(ids.length).fill(20),
      hashes,
      payloads: new Uint32Array(hashes.length),
      ids,
    };
  }

  /** Returns the record's offset. */
  add(atMs: number, rows: NamedRows): number {
    const offset = this.#offset;
    const head = this.#headAt(atMs);
    this.#push(encodeJournal(head, [rows])[0]!, { ...head, rows: [rows], closing: null, list: null });
    this.#idCount += rows.ids.length;
    const due = this.#dueCheckpoint;
    if (due !== null && this.#offset >= due.to + RECORDS_BEFORE_CHECKPOINT) {
      const contents = this.#blocks.summarizeRange(due.from, due.to);
      const value = encodeCheckpoint(this.#headAt(atMs), { ...due, contents });
      this.#dueCheckpoint = null;
      this.#appends.push([]);
      this.#push(value, decodeJournal(value)!);
      this.#appends.push([]);
    }
    return offset;
  }

  /** Resolves when the records before these are stored, so that the next ones can be encoded meanwhile. */
  async send(): Promise<void> {
    for (const values of this.#appends) {
      await this.sent;
      if (values.length > 0) this.sent = this.#topic.append(values);
    }
    this.#appends = [[]];
  }

  #push(value: Uint8Array, record: DecodedRecord): void {
    this.#blocks.add(this.#offset, record);
    const due = this.#checkpoints.add(this.#offset, record, storedBytesOf({ value }));
    this.#dueCheckpoint ??= due;
    this.#appends.at(-1)!.push(value);
    this.#lastMs = record.atMs;
    this.#offset++;
  }

  /** The dedup window is said to begin so many records back as the cell remembers ids. That is early enough. */
  #headAt(atMs: number): JournalHead {
    const { newest } = this.#checkpoints;
    const from = Math.max(0, this.#offset - this.#remember);
    return {
      ...this.#cell,
      atMs,
      named: this.#idCount,
      ...(newest !== undefined && { newestList: newest }),
      ...(this.#lastMs !== null && { window: { from, readOffset: this.#offset - 1, readMs: this.#lastMs } }),
    };
  }
}
