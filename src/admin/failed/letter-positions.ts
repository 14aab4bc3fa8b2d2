/** Packs the position of a dead letter, in any topic, into one number, and reads dead letters by such numbers. */
import { backgroundReader, type NamedLog } from "../../task-log/partition-reader.ts";
import type { TaskRecord } from "../../task-log/task-log.ts";

const PARTITIONS_MAX = 65_536;

export class LetterPositions {
  /** A packed position is the offset times `PARTITIONS_MAX`, plus an index into this. */
  readonly #partitions: { readonly log: NamedLog; readonly partition: number }[] = [];

  /** Returns the function that packs the offsets of one partition. */
  packerOf(log: NamedLog, partition: number): (offset: number) => number {
    const known = this.#partitions.findIndex((each) => each.partition === partition && each.log.name === log.name);
    const index = known >= 0 ? known : this.#partitions.push({ log, partition }) - 1;
    return (offset) => offset * PARTITIONS_MAX + index;
  }

  /** Yields each item with the record at its position, or null if that is gone, in any order. */
  async *read<Item extends { readonly packedPosition: number }>(
    items: readonly Item[],
  ): AsyncGenerator<readonly [Item, TaskRecord | null]> {
    const rising = items.toSorted((a, b) => a.packedPosition - b.packedPosition);
    const byPartition = Map.groupBy(rising, ({ packedPosition }) => this.#partitions[packedPosition % PARTITIONS_MAX]!);
    for (const [{ log, partition }, some] of byPartition) {
      const offsets = some.map(({ packedPosition }) => Math.floor(packedPosition / PARTITIONS_MAX));
      let i = 0;
      for await (const found of backgroundReader(log, partition).readOffsets(offsets))
        for (const [, record] of found) yield [some[i++]!, record];
    }
  }

  /** Returns a function that tells whether the retention has deleted the record at a position. -1 is no position. */
  async fetchExpiry(): Promise<(packedPosition: number) => boolean> {
    const ends = await Promise.allSettled(this.#partitions.map(({ log, partition }) => log.topic.ends(partition)));
    const starts = ends.map((each) => (each.status === "fulfilled" ? each.value.logStart : 0));
    return (packed) => packed >= 0 && packed / PARTITIONS_MAX < starts[packed % PARTITIONS_MAX]!;
  }
}
