/**
 * Finds waiting records that have already been written to a due partition (any partition of `<topic>.later` but 0), but
 * have no tombstone: their owner died, or lost Kafka's response, between the two writes. `LaterTopic` does not move
 * these again. If it did, the task would get a second series of attempts, which could go on after the first series has
 * ended as a dead letter.
 *
 * The search reads only the end of each due partition. A record that it misses moves twice, and then the leader's
 * deduplication keeps the task from being executed twice (J13).
 */
import { type NamedLog, PartitionReader, rangesBackwards } from "../../backends/task-log/partition-reader.ts";
import { movedFromOffset } from "../../tasks/records/later.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";

const FIRST_STEP = 16;
/** Twice what one move writes, because the tombstones of finished tasks lie in the same partition. */
const OFFSETS_MAX = 1_000;
const BYTES_MAX = 4 * 1024 * 1024;

export class UnconfirmedMoves {
  readonly #log: NamedLog;
  readonly #group: string;
  /** Whether the record at this offset of partition 0 still waits. */
  readonly #waits: (offset: number) => boolean;
  #searched = new Set<number>();
  /**
   * The keys of the moved records, by the offset at which they waited. The key is compared too, because another record
   * can have that offset after the log has lost its end.
   */
  readonly #keys = new Map<number, Uint8Array>();

  constructor(log: NamedLog, group: string, waits: (offset: number) => boolean) {
    this.#log = log;
    this.#group = group;
    this.#waits = waits;
  }

  /** Call this when records may have moved unnoticed. */
  reset(): void {
    this.#searched = new Set();
    this.#keys.clear();
  }

  /** Reads each partition once after a reset. One that cannot be read holds up no task, and is read next time. */
  async search(partitions: Iterable<number>): Promise<void> {
    const searched = this.#searched;
    const unread = new Set(partitions).difference(searched);
    await Promise.allSettled([...unread].map((each) => this.#searchTail(each).then(() => searched.add(each))));
  }

  /** Whether the search has found this waiting record in a due partition. */
  has({ offset, key }: TaskRecord): boolean {
    const moved = this.#keys.get(offset);
    return moved !== undefined && key !== null && Buffer.compare(moved, key) === 0;
  }

  /**
   * Reads backwards in growing steps, until a step has only moves whose records no longer wait. Tombstones are written
   * in the order of the moves, so all earlier moves are confirmed too. A single such move would not prove that: a
   * record that was cancelled or rewritten does not wait any more either.
   */
  async #searchTail(partition: number): Promise<void> {
    const { logStart, logEnd } = await this.#log.topic.ends(partition);
    const reader = new PartitionReader(this.#log, partition);
    const lowest = Math.max(logStart, logEnd - OFFSETS_MAX);
    let bytes = 0;
    for (const { from, to } of rangesBackwards({ logStart: lowest, logEnd }, FIRST_STEP)) {
      let hasMoves = false;
      let hasWaiting = false;
      for await (const { records } of reader.readRange(from, to))
        for (const record of records) {
          // The offset in partition 0 at which the record waited; -1 if this cell has not moved it, as for a tombstone.
          const offset = movedFromOffset(record, this.#group);
          bytes += record.value?.length ?? 0;
          if (offset < 0 || record.key === null) continue;
          hasMoves = true;
          if (!this.#waits(offset)) continue;
          hasWaiting = true;
          this.#keys.set(offset, Uint8Array.from(record.key));
        }
      const isConfirmed = hasMoves && !hasWaiting;
      if (isConfirmed || bytes >= BYTES_MAX) return;
    }
  }
}
