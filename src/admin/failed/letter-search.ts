/**
 * Chooses what `FailureIndex` reads to find dead letters. A dead-letter topic only grows, and most of its records are of
 * tasks that were resolved long ago. So there are three steps, each for the dead letters that are still lacking:
 *
 * 1. The batches that the entries name. That usually finds all.
 * 2. For a few entries that name none, as those of older releases: the records around the time of each failure. That can
 *    miss, because a dead letter usually has the time of the task's original record.
 * 3. The whole topic, from its end.
 *
 * Invariant: only the last step gives a dead letter up, unless `trustsExpiry` is set.
 */
import { readFailedAtMs } from "../../records/failure-call.ts";
import { CLOCKS_DIFFER_MS } from "../../runtime/journal/journal-times.ts";
import { backgroundReader, type NamedLog, rangesBackwards } from "../../task-log/partition-reader.ts";
import { ScatteredReader } from "../../task-log/scattered-reader.ts";
import type { LogEnds, TaskRecord } from "../../task-log/task-log.ts";
import { bisectByTime, SAMPLE_BYTES } from "./bisect-by-time.ts";
import type { FailureTable } from "./failure-table.ts";
import type { LetterPositions } from "./letter-positions.ts";

export interface LetterSearchOptions {
  readonly table: FailureTable;
  /** The entries that lack a dead letter, by their `key`. `take` deletes from it. */
  readonly lacking: Map<number, number>;
  readonly positions: LetterPositions;
  /** 0 if there is no such topic. */
  readonly partitionsOf: (name: string) => Promise<number>;
  /** A dead letter is not searched if it seems to have expired: see `#dropExpired`. */
  readonly trustsExpiry: boolean;
  readonly take: (packedPosition: number, deadLetter: TaskRecord) => void;
  readonly isDone: () => boolean;
}

interface OpenedLog {
  readonly log: NamedLog;
  readonly ends: readonly LogEnds[];
  readonly take: (partition: number, deadLetter: TaskRecord) => void;
}

/** A bisection pays only if a partition has at least this many records for each lacking dead letter. */
const RECORDS_PER_BISECTION = 1_000;
/** How far it reads on each side of a bisection's result. */
const NEAR_RECORDS = 32;

export class LetterSearch {
  readonly #options: LetterSearchOptions;
  readonly #errors: unknown[] = [];

  constructor(options: LetterSearchOptions) {
    this.#options = options;
  }

  /** `logs`: the likeliest first. Returns the errors of those that could not be read. */
  async run(logs: readonly NamedLog[]): Promise<unknown[]> {
    const { isDone, trustsExpiry } = this.#options;
    const opened = new Set<OpenedLog>();
    for (const log of logs) {
      if (isDone()) break;
      try {
        const each = await this.#open(log);
        await this.#readNamedBatches(each);
        opened.add(each);
      } catch (error) {
        this.#errors.push(error);
      }
    }
    if (trustsExpiry && this.#errors.length === 0)
      await this.#dropExpired([...opened]).catch((error: unknown) => this.#errors.push(error));
    for (const each of opened)
      try {
        if (!isDone()) await this.#readAroundFailures(each);
        if (!isDone()) await this.#readBackwards(each);
      } catch (error) {
        this.#errors.push(error);
      }
    return this.#errors;
  }

  async #open(log: NamedLog): Promise<OpenedLog> {
    const { partitionsOf, positions, take } = this.#options;
    const partitions = await partitionsOf(log.name);
    const ends = await Promise.all(Array.from({ length: partitions }, (_, partition) => log.topic.ends(partition)));
    const packers = ends.map(({ topicId }, partition) => positions.packerOf(log, partition, topicId));
    return { log, ends, take: (partition, deadLetter) => take(packers[partition]!(deadLetter.offset), deadLetter) };
  }

  /** Leaves out the entries that were resolved meanwhile. A row is valid only until the next `await`. */
  *#lackingRows(): Generator<number> {
    const { table, lacking } = this.#options;
    for (const entry of lacking.values()) {
      const row = table.rowOf(entry);
      if (row >= 0) yield row;
    }
  }

  async #readNamedBatches({ log, ends, take }: OpenedLog): Promise<void> {
    const { batchPartition, batchOffset, batchCount } = this.#options.table.columns;
    // For each partition, the lengths of the batches by their first offsets.
    const batches = ends.map(() => new Map<number, number>());
    for (const row of this.#lackingRows())
      if (batchCount[row]! > 0) batches[batchPartition[row]!]?.set(batchOffset[row]!, batchCount[row]!);
    for (const [partition, { logStart, logEnd }] of ends.entries()) {
      const offsets: number[] = [];
      let next = logStart;
      for (const [first, count] of [...batches[partition]!].sort(([a], [b]) => a - b))
        for (next = Math.max(next, first); next < Math.min(first + count, logEnd); next++) offsets.push(next);
      const reader = new ScatteredReader(backgroundReader(log, partition));
      for await (const record of reader.readAll(offsets)) take(partition, record);
    }
  }

  /**
   * Gives up the dead letters whose batch lies before its partition's start. The offset alone proves nothing, because a
   * copy of the topic has other offsets. So the oldest record that is left must also be younger than the failure.
   */
  async #dropExpired(logs: readonly OpenedLog[]): Promise<void> {
    const { table, lacking } = this.#options;
    const isBeforeStart = (row: number): boolean => {
      const { batchPartition, batchOffset, batchCount } = table.columns;
      const startIn = ({ ends }: OpenedLog): number => ends[batchPartition[row]!]?.logStart ?? 0;
      return batchCount[row]! > 0 && logs.some((log) => batchOffset[row]! < startIn(log));
    };
    const suspects = () => this.#lackingRows().filter(isBeforeStart);
    for (const partition of new Set(suspects().map((row) => table.columns.batchPartition[row]!))) {
      const oldestMs = Math.min(...(await Promise.all(logs.map((log) => readOldestMs(log, partition)))));
      const { key, atMs, batchPartition } = table.columns;
      for (const row of suspects())
        if (batchPartition[row] === partition && atMs[row]! + CLOCKS_DIFFER_MS < oldestMs) lacking.delete(key[row]!);
    }
  }

  async #readAroundFailures({ log, ends, take }: OpenedLog): Promise<void> {
    const { table, lacking } = this.#options;
    const longest = Math.max(...ends.map(({ logStart, logEnd }) => logEnd - logStart));
    if (lacking.size * RECORDS_PER_BISECTION > longest) return;
    for (const [key, entry] of lacking)
      for (let partition = 0; partition < ends.length && lacking.has(key); partition++) {
        const atMs = table.columns.atMs[table.rowOf(entry)];
        if (atMs === undefined) break;
        const { offset, logStart, logEnd } = await bisectByTime(log, partition, atMs);
        const from = Math.max(logStart, offset - NEAR_RECORDS);
        const to = Math.min(logEnd, offset + NEAR_RECORDS);
        for await (const { records } of backgroundReader(log, partition).readRange(from, to))
          for (const record of records) take(partition, record);
      }
  }

  /** The partitions take turns, so that the records come roughly the newest first. */
  async #readBackwards({ log, ends, take }: OpenedLog): Promise<void> {
    const firstLength = 16 + Math.ceil(this.#options.lacking.size / ends.length);
    const turns = ends
      .flatMap((each, partition) =>
        Array.from(rangesBackwards(each, firstLength), (range, round) => ({ ...range, partition, round })),
      )
      .sort((a, b) => a.round - b.round);
    for (const { partition, from, to } of turns)
      for await (const { records } of backgroundReader(log, partition).readRange(from, to)) {
        for (const record of records) take(partition, record);
        if (this.#options.isDone()) return;
      }
  }
}

/** The partition's first dead letter was written at this time or later. Infinity if it has none. */
async function readOldestMs({ log, ends }: OpenedLog, partition: number): Promise<number> {
  const { logStart = 0, logEnd = 0 } = ends[partition] ?? {};
  if (logStart >= logEnd) return Infinity;
  const [letter] = (await backgroundReader(log, partition).read(logStart, SAMPLE_BYTES)).records;
  return letter === undefined ? -Infinity : readFailedAtMs(letter);
}
