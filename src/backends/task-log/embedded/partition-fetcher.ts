/**
 * Reads the partitions of an `EmbeddedConsumer` round-robin, and delivers their batches to `onBatch`. The ranges
 * [fetchedFrom, nextPosition) of successive batches have no gap and no overlap.
 */

import { takeLogEndUpdate, PartitionPositions, type ReadPosition } from "../partition-positions.ts";
import type {
  Assignment,
  ConsumerHandlers,
  ConsumerOptions,
  KnownLog,
  PartitionPosition,
  PartitionProblem,
} from "../task-log.ts";
import type { FetchedRecords, RecordStore } from "./record-store.ts";
import { yieldToEventLoop } from "../../../util/waiting.ts";

export class PartitionFetcher {
  readonly positions = new PartitionPositions();
  readonly #options: ConsumerOptions;
  readonly #handlers: ConsumerHandlers;
  #seenVersion = -1; // the store's version at the last look; -1 forces a new look

  constructor(options: ConsumerOptions, handlers: ConsumerHandlers) {
    this.#options = options;
    this.#handlers = handlers;
  }

  begin(assignment: Assignment, positions: readonly PartitionPosition[]): void {
    this.positions.replace(assignment, positions);
    this.recheck();
  }

  /** Makes the next `round` read the partitions even if the file has not changed. */
  recheck(): void {
    this.#seenVersion = -1;
  }

  /** Delivers at most one batch of each partition. Returns true if it has delivered any records. */
  async round(store: RecordStore, interrupted: () => boolean): Promise<boolean> {
    const version = await store.version();
    if (version === this.#seenVersion) return false;
    this.#seenVersion = version;
    let delivered = false;
    for (const read of this.positions.all()) {
      if (interrupted()) break;
      if (read.paused) {
        await this.#reportLogEnd(store, read);
        continue;
      }
      const { topic, partition, position } = read;
      const room = this.#handlers.roomOf?.(topic, partition) ?? Infinity;
      const found = await store.fetch(topic, partition, position, Math.min(room, this.#options.maxBytesPerPartition));
      // The partition may have been paused or moved while the database was busy.
      if (!this.positions.stillWants(read, position) || interrupted()) {
        this.recheck();
        continue;
      }
      if (!this.#deliver(read, found)) continue;
      delivered = true;
      this.recheck();
      await yieldToEventLoop();
    }
    return delivered;
  }

  async #reportLogEnd(store: RecordStore, read: ReadPosition): Promise<void> {
    const { logEnd = 0 } = (await store.ends(read.topic, read.partition)) ?? {};
    if (this.positions.get(read.topic, read.partition) !== read) return;
    const emptyBatch = takeLogEndUpdate(read, logEnd, this.positions.generation);
    if (emptyBatch !== null) this.#handlers.onBatch(emptyBatch);
  }

  #deliver(read: ReadPosition, found: FetchedRecords | null): boolean {
    const { topic, partition, position: fetchedFrom } = read;
    if (found === null) return this.#report(read, "missing-topic");
    const { logStart, logEnd, epochs, records, bytes } = found;
    if (fetchedFrom > logEnd || hasLost(found, read.known)) return this.#report(read, "truncated");
    if (fetchedFrom < logStart) return this.#report(read, "out-of-range", logStart);
    const last = records.at(-1);
    if (last === undefined) return false;
    const nextPosition = last.offset + 1;
    const leaderEpoch = epochs.findLast(({ first_offset }) => first_offset <= fetchedFrom)?.epoch ?? 0;
    read.position = nextPosition;
    const range = { fetchedFrom, nextPosition, leaderEpoch, logEnd, records, bytes };
    this.#handlers.onBatch({ topic, partition, generation: this.positions.generation, ...range });
    return true;
  }

  #report(read: ReadPosition, problem: PartitionProblem, logStart?: number): false {
    read.paused = true;
    this.#handlers.onProblem(read.topic, read.partition, problem, "", logStart);
    return false;
  }
}

/** True if the log no longer has all records that were read. After a loss, new records have a later log epoch. */
function hasLost({ epochs, logEnd }: FetchedRecords, { readTo, logEpoch }: KnownLog): boolean {
  // Early 0.1.0 knew no log epochs, and committed 0 for every record.
  const later = logEpoch <= 0 ? undefined : epochs.find(({ epoch }) => epoch > logEpoch);
  return readTo > (later?.first_offset ?? logEnd);
}
