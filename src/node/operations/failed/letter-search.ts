/**
 * Finds the dead letters of entries, for `FailureIndex`. A dead-letter topic only grows, and most of its records are of
 * tasks that were resolved long ago. So there are three steps, each for the dead letters that are still lacking:
 *
 * 1. The batches whose positions the entries have. That usually finds all.
 * 2. For a few entries without that position, as those of older releases: the likely places (`seek-letter.ts`).
 * 3. The whole topic, from its end.
 *
 * Invariant: only the last step gives a dead letter up, unless `trustsExpiry` is set.
 */
import { readFailedAtMs } from "../../../tasks/records/failure-call.ts";
import { CLOCKS_DIFFER_MS } from "../../journal/journal-times.ts";
import { readSinceMs, type UnresolvedEntry } from "../../unresolved/entry-records.ts";
import { backgroundReader, type NamedLog, rangesBackwards } from "../../../backends/task-log/partition-reader.ts";
import { ScatteredReader } from "../../../backends/task-log/scattered-reader.ts";
import type { TaskRecord } from "../../../backends/task-log/task-log.ts";
import type { FirstPark } from "./first-parks.ts";
import type { FailureTable } from "./failure-table.ts";
import type { LetterPositions } from "./letter-positions.ts";
import { type LetterLog, seekLetter, type WantedLetter } from "./seek-letter.ts";
import { BATCH_FAILED } from "../../../tasks/errors/outcome-errors.ts";
import { DeadLetterHeader } from "../../../tasks/records/dead-letter.ts";
import { readHeaderText } from "../../../tasks/records/headers.ts";
import { deadLetterKeys, type KeyRules } from "./dead-letter-keys.ts";
import { toErrorPattern } from "./error-pattern.ts";

export interface LetterSearchOptions extends KeyRules {
  readonly table: FailureTable;
  readonly positions: LetterPositions;
  /** 0 if there is no such topic. */
  readonly partitionsOf: (name: string) => Promise<number>;
  /** A dead letter is not searched if it seems to have expired: see `#dropExpired`. */
  readonly trustsExpiry: boolean;
  readonly readEntries: (offsets: readonly number[]) => AsyncIterable<UnresolvedEntry>;
  /** Gets each entry whose dead letter is found. `pattern` is its error with placeholders. */
  readonly assign: (entry: number, packedPosition: number, pattern: string, taskId: string) => void;
}

/** Seeking pays only if a partition has at least this many records for each lacking dead letter. */
const RECORDS_PER_SEEK = 1_000;

export class LetterSearch {
  /** Those whose dead letters are still lacking, by their `key`. The search fills in what it finds. */
  readonly firstParks = new Map<number, FirstPark>();
  readonly #options: LetterSearchOptions;
  /** The entries that still lack a dead letter, by `key` and by `idKey`. */
  readonly #byKey = new Map<number, number>();
  readonly #byId = new Map<number, number>();

  constructor(options: LetterSearchOptions) {
    this.#options = options;
  }

  get isDone(): boolean {
    return this.#byKey.size + this.firstParks.size === 0;
  }

  /** Asks for the dead letter of a row of the table. */
  add(row: number, firstPark: FirstPark | undefined): void {
    const { table } = this.#options;
    this.#byKey.set(table.columns.key[row]!, table.offsetAt(row));
    if (table.columns.idKey[row]! !== 0) this.#byId.set(table.columns.idKey[row]!, table.offsetAt(row));
    if (firstPark !== undefined) this.firstParks.set(firstPark.key, firstPark);
  }

  /** `logs`: the likeliest first. Returns the errors of those that could not be read. */
  async run(logs: readonly NamedLog[]): Promise<unknown[]> {
    const errors: unknown[] = [];
    const opened = new Set<LetterLog>();
    for (const log of logs) {
      if (this.isDone) break;
      try {
        const each = await this.#open(log);
        await this.#readNamedBatches(each);
        opened.add(each);
      } catch (error) {
        errors.push(error);
      }
    }
    if (this.#options.trustsExpiry && errors.length === 0)
      await this.#dropExpired([...opened]).catch((error: unknown) => errors.push(error));
    for (const each of opened)
      try {
        if (!this.isDone) await this.#seek(each);
        if (!this.isDone) await this.#readBackwards(each);
      } catch (error) {
        errors.push(error);
      }
    return errors;
  }

  async #open(log: NamedLog): Promise<LetterLog> {
    const { partitionsOf, positions } = this.#options;
    const partitions = await partitionsOf(log.name);
    const ends = await Promise.all(Array.from({ length: partitions }, (_, partition) => log.topic.ends(partition)));
    const packers = ends.map(({ topicId }, partition) => positions.packerOf(log, partition, topicId));
    return { log, ends, take: (partition, letter) => this.#take(packers[partition]!(letter.offset), letter) };
  }

  #take(packedPosition: number, deadLetter: TaskRecord): void {
    const { table, assign } = this.#options;
    const keys = deadLetterKeys(deadLetter, this.#options);
    if (keys === null) return;
    const first = this.firstParks.get(keys.key);
    if (first !== undefined) Object.assign(first, { packedPosition, pattern: patternOf(deadLetter, keys.taskId) });
    this.firstParks.delete(keys.key);
    const exact = this.#byKey.get(keys.key);
    const entry = exact ?? (this.#byId.size > 0 ? this.#byId.get(keys.idKey()) : undefined);
    this.#byKey.delete(keys.key);
    const row = entry === undefined ? -1 : table.rowOf(entry);
    if (row < 0) return;
    if (exact !== undefined) this.#byId.delete(table.columns.idKey[row]!);
    // An inexact match must not replace a newer dead letter.
    else if (table.columns.deadLetter[row]! > packedPosition) return;
    assign(entry!, packedPosition, patternOf(deadLetter, keys.taskId), keys.taskId);
  }

  /** Leaves out the entries that were resolved meanwhile. A row is valid only until the next `await`. */
  *#lackingRows(): Generator<number> {
    const { table } = this.#options;
    for (const entry of this.#byKey.values()) {
      const row = table.rowOf(entry);
      if (row >= 0) yield row;
    }
  }

  async #readNamedBatches({ log, ends, take }: LetterLog): Promise<void> {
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
   * If an entry names no batch, the retention must have passed its failure in every partition.
   */
  async #dropExpired(logs: readonly LetterLog[]): Promise<void> {
    const { table } = this.#options;
    const allEnds = logs.flatMap(({ ends }) => ends);
    const hasLostStarts = allEnds.every(({ logStart, logEnd }) => logStart > 0 || logEnd === 0);
    const everyPartition = [...new Set(logs.flatMap(({ ends }) => [...ends.keys()]))];
    const partitionsOf = (row: number): number[] => {
      const { batchPartition, batchOffset, batchCount } = table.columns;
      const partition = batchPartition[row]!;
      if (batchCount[row]! > 0)
        return logs.some(({ ends }) => batchOffset[row]! < (ends[partition]?.logStart ?? 0)) ? [partition] : [];
      return hasLostStarts ? everyPartition : [];
    };
    const oldestMs = new Map<number, number>();
    for (const partition of new Set(this.#lackingRows().flatMap(partitionsOf)))
      oldestMs.set(partition, Math.min(...(await Promise.all(logs.map((log) => readOldestMs(log, partition))))));
    const { key, atMs } = table.columns;
    for (const row of this.#lackingRows()) {
      const partitions = partitionsOf(row);
      const isOlder = (partition: number): boolean => atMs[row]! + CLOCKS_DIFFER_MS < oldestMs.get(partition)!;
      if (partitions.length > 0 && partitions.every(isOlder)) this.#byKey.delete(key[row]!);
    }
  }

  async #seek(letters: LetterLog): Promise<void> {
    const longest = Math.max(0, ...letters.ends.map(({ logStart, logEnd }) => logEnd - logStart));
    if (Math.max(1, this.#byKey.size) * RECORDS_PER_SEEK > longest) return;
    const keys = new Map(this.#byKey.entries().map(([key, entry]) => [entry, key]));
    const parks = new Map(this.firstParks.values().map((park) => [park.entry, park]));
    const wanted: Omit<WantedLetter, "distanceMax">[] = [];
    for await (const entry of this.#options.readEntries([...new Set([...keys.keys(), ...parks.keys()])])) {
      const [key, park, atMs] = [keys.get(entry.record.offset), parks.get(entry.record.offset), readSinceMs(entry)];
      if (key !== undefined) wanted.push({ position: entry.origin, atMs, isFound: () => !this.#byKey.has(key) });
      if (park) wanted.push({ position: park.position, atMs, isFound: () => !this.firstParks.has(park.key) });
    }
    // If all of them miss, they have together read less than the last step will.
    const distanceMax = longest / (4 * wanted.length);
    for (const each of wanted) if (!each.isFound()) await seekLetter(letters, { ...each, distanceMax });
  }

  /** The partitions take turns, so that the records come roughly the newest first. */
  async #readBackwards({ log, ends, take }: LetterLog): Promise<void> {
    const firstLength = 16 + Math.ceil(this.#byKey.size / ends.length);
    const turns = ends
      .flatMap((each, partition) =>
        Array.from(rangesBackwards(each, firstLength), (range, round) => ({ ...range, partition, round })),
      )
      .sort((a, b) => a.round - b.round);
    for (const { partition, from, to } of turns)
      for await (const { records } of backgroundReader(log, partition).readRange(from, to)) {
        for (const record of records) take(partition, record);
        if (this.isDone) return;
      }
  }
}

/** Under a batch's bare cause, such as "NothingHappened: busy", an operator would rerun tasks that had their effect. */
function patternOf({ headers }: TaskRecord, taskId: string): string {
  const error = readHeaderText(headers, DeadLetterHeader.error);
  const cause = readHeaderText(headers, DeadLetterHeader.cause);
  const pattern = toErrorPattern(cause || error, taskId);
  return cause !== "" && error.includes(BATCH_FAILED) ? `${BATCH_FAILED}: ${pattern}` : pattern;
}

/** The partition's first dead letter was written at this time or later. Infinity if it has none. */
async function readOldestMs({ log, ends }: LetterLog, partition: number): Promise<number> {
  const { logStart = 0, logEnd = 0 } = ends[partition] ?? {};
  if (logStart >= logEnd) return Infinity;
  const [letter] = (await backgroundReader(log, partition).read(logStart, 1)).records;
  return letter === undefined ? -Infinity : readFailedAtMs(letter);
}
