/**
 * Chooses what `FailureIndex` reads to find dead letters. A dead-letter topic only grows, and most of its records are of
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
  /** Reads the entries of the lacking dead letters. */
  readonly listWanted: () => Promise<readonly Omit<WantedLetter, "distanceMax">[]>;
}

/** Seeking pays only if a partition has at least this many records for each lacking dead letter. */
const RECORDS_PER_SEEK = 1_000;

export class LetterSearch {
  readonly #options: LetterSearchOptions;
  readonly #errors: unknown[] = [];

  constructor(options: LetterSearchOptions) {
    this.#options = options;
  }

  /** `logs`: the likeliest first. Returns the errors of those that could not be read. */
  async run(logs: readonly NamedLog[]): Promise<unknown[]> {
    const { isDone, trustsExpiry } = this.#options;
    const opened = new Set<LetterLog>();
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
        if (!isDone()) await this.#seek(each);
        if (!isDone()) await this.#readBackwards(each);
      } catch (error) {
        this.#errors.push(error);
      }
    return this.#errors;
  }

  async #open(log: NamedLog): Promise<LetterLog> {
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
    const { table, lacking } = this.#options;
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
      if (partitions.length > 0 && partitions.every(isOlder)) lacking.delete(key[row]!);
    }
  }

  async #seek(letters: LetterLog): Promise<void> {
    const { lacking, listWanted } = this.#options;
    const longest = Math.max(0, ...letters.ends.map(({ logStart, logEnd }) => logEnd - logStart));
    if (Math.max(1, lacking.size) * RECORDS_PER_SEEK > longest) return;
    const wanted = await listWanted();
    // If all of them miss, they have together read less than the last step will.
    const distanceMax = longest / (4 * wanted.length);
    for (const each of wanted) if (!each.isFound()) await seekLetter(letters, { ...each, distanceMax });
  }

  /** The partitions take turns, so that the records come roughly the newest first. */
  async #readBackwards({ log, ends, take }: LetterLog): Promise<void> {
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

/** Both maps are by `key`, and lose an entry when its dead letter is found. */
export async function listWantedLetters(
  lacking: ReadonlyMap<number, number>,
  firstParks: ReadonlyMap<number, FirstPark>,
  readEntries: (offsets: readonly number[]) => AsyncIterable<UnresolvedEntry>,
): ReturnType<LetterSearchOptions["listWanted"]> {
  const keys = new Map(lacking.entries().map(([key, entry]) => [entry, key]));
  const parks = new Map(firstParks.values().map((park) => [park.entry, park]));
  const entries = await Array.fromAsync(readEntries([...new Set([...keys.keys(), ...parks.keys()])]));
  return entries.flatMap((entry) => {
    const [key, park, atMs] = [keys.get(entry.record.offset), parks.get(entry.record.offset), readSinceMs(entry)];
    return [
      ...(key === undefined ? [] : [{ position: entry.origin, atMs, isFound: () => !lacking.has(key) }]),
      ...(park === undefined ? [] : [{ position: park.position, atMs, isFound: () => !firstParks.has(park.key) }]),
    ];
  });
}

/** The partition's first dead letter was written at this time or later. Infinity if it has none. */
async function readOldestMs({ log, ends }: LetterLog, partition: number): Promise<number> {
  const { logStart = 0, logEnd = 0 } = ends[partition] ?? {};
  if (logStart >= logEnd) return Infinity;
  const [letter] = (await backgroundReader(log, partition).read(logStart, 1)).records;
  return letter === undefined ? -Infinity : readFailedAtMs(letter);
}
