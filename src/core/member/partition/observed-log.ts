/**
 * What this node has seen of a partition's log: its bounds, and where its log epoch (Kafka's leader epoch) rises.
 * Epochs never fall along a log, so they show when a broker has lost records and other ones took their offsets
 * (`../stopped-partitions.ts`).
 */

export class ObservedLog {
  start: number;
  end: number;
  /** The end that Kafka listed at the assignment. The end in a fetch response can lag after a broker election. */
  readonly listedEnd: number;
  /** Log epoch of the last delivered record; -1 before the first. */
  lastEpoch = -1;
  /** Log epoch of the newest record that this node or a former owner has read; -1 if unknown. */
  epoch = -1;
  /** The first delivered offset of each log epoch, ascending. */
  readonly #rises: { readonly offset: number; readonly epoch: number }[] = [];

  constructor(start: number, end: number) {
    this.start = start;
    this.end = this.listedEnd = end;
  }

  extendTo(end: number): void {
    if (end > this.end) this.end = end;
  }

  setEpoch(epoch: number): void {
    this.epoch = epoch;
  }

  delivered(epoch: number): void {
    this.lastEpoch = Math.max(this.lastEpoch, epoch);
    this.epoch = Math.max(this.epoch, epoch);
  }

  /** Notes that a batch of this log epoch begins at `offset`. Forgets the epochs that lie wholly below `committed`. */
  record(offset: number, epoch: number, committed: number): void {
    const rises = this.#rises;
    if (epoch <= (rises.at(-1)?.epoch ?? -1)) return;
    while (rises.length > 1 && rises[1]!.offset <= committed) rises.shift();
    rises.push({ offset, epoch });
  }

  /** Returns the offset of the first delivered record with a log epoch above this one; Infinity if there is none. */
  firstAfter(epoch: number): number {
    return this.#rises.find((rise) => rise.epoch > epoch)?.offset ?? Infinity;
  }
}
