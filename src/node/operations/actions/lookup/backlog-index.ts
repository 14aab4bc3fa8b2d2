/**
 * Finds task ids among the uncommitted records of a topic, for a cancel by id and for `vouch task`. Kafka has no index
 * by id, so this reads each record once and keeps a 4-byte hash of its id. Later searches read only the new records,
 * and those near a matching hash. So only the first search of a long backlog is slow.
 */
import { backgroundReader, type NamedLog } from "../../../../backends/task-log/partition-reader.ts";
import type { GroupOffset, TaskRecord } from "../../../../backends/task-log/task-log.ts";
import { mapConcurrently } from "../../../../util/map-concurrently.ts";

/** In records. */
const SHORT_SCAN_MAX = 128;

export interface FoundRecord {
  /** The task id in the form in which the journal stores it. */
  readonly id: string;
  readonly partition: number;
  readonly record: TaskRecord;
}

/** The hashes of the task ids of the records in the offsets [from, to). */
interface Block {
  readonly from: number;
  readonly to: number;
  readonly hashes: Uint32Array;
}

/** Returns null for a record that is no task. */
type IdOf = (record: TaskRecord, partition: number) => string | null;

export type PartitionRange = Pick<GroupOffset, "partition" | "committed" | "logEnd">;

/** Returns the partition's uncommitted offsets. The retention may already have deleted the first of them. */
export function uncommittedRange({ committed, logEnd }: PartitionRange): readonly [from: number, to: number] {
  return [Math.min(committed ?? 0, logEnd), logEnd];
}

/** Yields the uncommitted records of these partitions, one read at a time. */
export async function* readUncommitted(
  log: NamedLog,
  ranges: readonly PartitionRange[],
  signal: AbortSignal,
): AsyncGenerator<Omit<FoundRecord, "id">[]> {
  for (const range of ranges)
    for await (const { records } of backgroundReader(log, range.partition).readRange(...uncommittedRange(range))) {
      signal.throwIfAborted();
      yield records.map((record) => ({ partition: range.partition, record }));
    }
}

export class BacklogIndex {
  readonly #log: NamedLog;
  readonly #idOf: IdOf;
  /** By partition. The blocks are in the order of their offsets, and each begins where the one before it ends. */
  readonly #blocks = new Map<number, Block[]>();
  #searching: Promise<unknown> = Promise.resolve();

  constructor(log: NamedLog, idOf: IdOf) {
    this.#log = log;
    this.#idOf = idOf;
  }

  /**
   * Searches run one after another. If `signal` is aborted, what was indexed so far is kept for the next search. `ids`
   * are in the form in which the journal stores them, and `offsets` has each partition's commit and end.
   */
  find(ids: ReadonlySet<string>, offsets: readonly PartitionRange[], signal: AbortSignal): Promise<FoundRecord[]> {
    const found = this.#searching.then(() => this.#search(ids, offsets, signal));
    this.#searching = found.catch(() => undefined);
    return found;
  }

  /**
   * A busy `<topic>.later` has a few new records in each of up to 61 partitions, so those are read at the same time. Long
   * scans take turns, because together they would block the event loop.
   */
  async #search(
    ids: ReadonlySet<string>,
    offsets: readonly PartitionRange[],
    signal: AbortSignal,
  ): Promise<FoundRecord[]> {
    const wanted = new Set(ids.values().map(hashOf));
    let longScan = Promise.resolve<FoundRecord[]>([]);
    const found = await mapConcurrently(offsets, (each) => {
      const search = (): Promise<FoundRecord[]> => Array.fromAsync(this.#searchPartition(each, ids, wanted, signal));
      const [start, end] = uncommittedRange(each);
      const unread = end - Math.max(start, this.#blocks.get(each.partition)?.at(-1)?.to ?? 0);
      return unread <= SHORT_SCAN_MAX ? search() : (longScan = longScan.then(search));
    });
    return found.flat();
  }

  /** `wanted` has the hashes of `ids`. */
  async *#searchPartition(
    range: PartitionRange,
    ids: ReadonlySet<string>,
    wanted: ReadonlySet<number>,
    signal: AbortSignal,
  ): AsyncGenerator<FoundRecord> {
    const { partition } = range;
    const [start, end] = uncommittedRange(range);
    const known = (this.#blocks.get(partition) ?? []).filter(({ to }) => to > start);
    // A later search can come with an older commit, so offsets before the known blocks may have to be read too.
    const blocks = [
      ...(await Array.fromAsync(this.#read(partition, [start, known[0]?.from ?? start], signal))),
      ...known,
    ];
    this.#blocks.set(partition, blocks);
    for await (const block of this.#read(partition, [blocks.at(-1)?.to ?? start, end], signal)) blocks.push(block);
    for (const { from, to } of blocks.flatMap((block) => rangeWithMatches(wanted, block) ?? []))
      for await (const { records } of backgroundReader(this.#log, partition).readRange(Math.max(from, start), to)) {
        signal.throwIfAborted();
        for (const record of records) {
          const id = this.#idOf(record, partition);
          if (id !== null && ids.has(id)) yield { id, partition, record };
        }
      }
  }

  async *#read(partition: number, range: readonly [number, number], signal: AbortSignal): AsyncGenerator<Block> {
    let [from] = range;
    for await (const { records, next } of backgroundReader(this.#log, partition).readRange(...range)) {
      yield {
        from,
        to: next,
        hashes: Uint32Array.from(records, (record) => hashOf(this.#idOf(record, partition) ?? "")),
      };
      from = next;
      signal.throwIfAborted();
    }
  }
}

/**
 * Returns a range of offsets that has all records of the block with a wanted hash, or null if there is none. Offsets
 * can have gaps, so the first match is counted from the block's start, and the last one from its end.
 */
function rangeWithMatches(wanted: ReadonlySet<number>, { from, to, hashes }: Block): Omit<Block, "hashes"> | null {
  const isWanted = (hash: number): boolean => wanted.has(hash);
  const first = hashes.findIndex(isWanted);
  return first < 0 ? null : { from: from + first, to: to - (hashes.length - 1 - hashes.findLastIndex(isWanted)) };
}

function hashOf(id: string): number {
  return Bun.hash.xxHash32(id) >>> 1;
}
