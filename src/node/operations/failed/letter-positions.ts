/** Packs the position of a dead letter, in any topic, into one number, and reads dead letters by such numbers. */
import { backgroundReader, type NamedLog } from "../../../backends/task-log/partition-reader.ts";
import type { TaskRecord } from "../../../backends/task-log/task-log.ts";

const PARTITIONS_MAX = 65_536;
/** The first reads of so many partitions go out together. Each response stays in memory until its turn. */
const PARTITIONS_AT_ONCE = 8;
/** Looking for expired dead letters costs a request for each partition, so not every update of the index does it. */
const EXPIRY_CHECK_MS = 30_000;

interface Partition {
  readonly log: NamedLog;
  readonly partition: number;
  readonly topicId: string | undefined;
  /** Infinity once the topic is known to be deleted and created again. */
  logStart: number;
}

export class LetterPositions {
  /** A packed position is the offset times `PARTITIONS_MAX`, plus an index into this. */
  readonly #partitions: Partition[] = [];
  #expiryCheckDueMs = performance.now() + EXPIRY_CHECK_MS;

  get isExpiryCheckDue(): boolean {
    return performance.now() >= this.#expiryCheckDueMs;
  }

  /** Returns the function that packs the offsets of one partition. */
  packerOf(log: NamedLog, partition: number, topicId: string | undefined): (offset: number) => number {
    this.#expireReplaced(log, topicId);
    const known = this.#partitions.findIndex(
      (each) => each.partition === partition && each.log.name === log.name && each.logStart < Infinity,
    );
    const index = known >= 0 ? known : this.#partitions.push({ log, partition, topicId, logStart: 0 }) - 1;
    return (offset) => offset * PARTITIONS_MAX + index;
  }

  /** Yields each item with the record at its position, or null if that is gone, in any order. */
  async *read<Item extends { readonly packedPosition: number }>(
    items: readonly Item[],
  ): AsyncGenerator<readonly [Item, TaskRecord | null]> {
    const rising = items.toSorted((a, b) => a.packedPosition - b.packedPosition);
    const byPartition = Map.groupBy(rising, ({ packedPosition }) => this.#partitions[packedPosition % PARTITIONS_MAX]!);
    for (const waiting = [...byPartition]; waiting.length > 0;) {
      const begun = waiting.splice(0, PARTITIONS_AT_ONCE).map(async ([{ log, partition }, some]) => {
        const offsets = some.map(({ packedPosition }) => Math.floor(packedPosition / PARTITIONS_MAX));
        const reads = backgroundReader(log, partition).readOffsets(offsets);
        return { some, reads, first: await reads.next() };
      });
      for (const { some, reads, first } of await Promise.all(begun))
        for (let read = first, i = 0; read.done !== true; read = await reads.next())
          for (const [, record] of read.value) yield [some[i++]!, record];
    }
  }

  /** Returns a function that tells whether the record at a position is deleted. -1 is no position. */
  async fetchExpiry(): Promise<(packedPosition: number) => boolean> {
    const refresh = async (each: Partition): Promise<void> => {
      const { logStart, topicId } = await each.log.topic.ends(each.partition);
      if (each.logStart < Infinity) each.logStart = logStart;
      this.#expireReplaced(each.log, topicId);
    };
    await Promise.allSettled(this.#partitions.filter(({ logStart }) => logStart < Infinity).map(refresh));
    this.#expiryCheckDueMs = performance.now() + EXPIRY_CHECK_MS;
    return (packed) => packed >= 0 && packed / PARTITIONS_MAX < this.#partitions[packed % PARTITIONS_MAX]!.logStart;
  }

  /** Expires all partitions of an earlier topic with this name, also those that the new one lacks. */
  #expireReplaced({ name }: NamedLog, currentId: string | undefined): void {
    for (const each of this.#partitions) {
      const isOther = each.topicId !== undefined && currentId !== undefined && each.topicId !== currentId;
      if (each.log.name !== name || !isOther || each.logStart === Infinity) continue;
      each.logStart = Infinity;
      this.#expiryCheckDueMs = 0;
    }
  }
}
