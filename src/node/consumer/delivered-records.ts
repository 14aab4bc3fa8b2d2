/**
 * The fetched records of one partition that the core may still need, kept for `Consumption`. This class follows each
 * seek of the core, and accepts the same batches as the core does. So both always have the same records (R14).
 */
import type { TaskRecord } from "../../backends/task-log/task-log.ts";

interface Batch {
  readonly fetchedFrom: number;
  readonly nextPosition: number;
  readonly records: readonly TaskRecord[]; // ignore records from `nextPosition` on: a seek dropped them
  readonly bytes: number;
  /** A record is a view into its fetch response, and keeps all of that in memory. This gives them their own bytes. */
  copyOutOfResponse: (() => void) | null;
  /** True once `copyOutOld` has seen this batch. */
  isOld: boolean;
}

export class DeliveredRecords {
  /** The core's number for this period in which the node owns the partition. */
  readonly ownership: number;
  bytes = 0;
  /** Ascending, without gaps. */
  #batches: Batch[] = [];
  #position: number;
  /** The batch of the last `get`, which usually has the next wanted record too. */
  #current: Batch | undefined;

  constructor(ownership: number, position: number) {
    this.ownership = ownership;
    this.#position = position;
  }

  /** The fetch position: the offset at which the next batch must begin. */
  get position(): number {
    return this.#position;
  }

  get batchCount(): number {
    return this.#batches.length;
  }

  /** Returns false if the batch does not begin at the fetch position, because it was fetched before the last seek. */
  add(
    fetchedFrom: number,
    nextPosition: number,
    records: readonly TaskRecord[],
    bytes: number,
    copyOutOfResponse: (() => void) | null = null,
  ): boolean {
    if (fetchedFrom !== this.#position) return false;
    this.#position = nextPosition;
    if (records.length === 0) return true;
    this.bytes += bytes;
    this.#batches.push({ fetchedFrom, nextPosition, records, bytes, copyOutOfResponse, isOld: false });
    return true;
  }

  /**
   * Copies long-waiting batches out of their fetch responses, so that these can be freed. The first call only marks a
   * batch, and the second copies it. Most records are finished in between, so copying them would be wasted.
   */
  copyOutOld(): void {
    for (const batch of this.#batches) {
      if (batch.isOld) {
        batch.copyOutOfResponse?.();
        batch.copyOutOfResponse = null;
      }
      batch.isOld = true;
    }
  }

  /** Records from `position` on will be delivered again. */
  seek(position: number): void {
    this.#position = position;
    this.#current = undefined;
    while (this.#batches.length > 0 && this.#batches.at(-1)!.fetchedFrom >= position)
      this.bytes -= this.#batches.pop()!.bytes;
    const last = this.#batches.at(-1);
    if (last === undefined || last.nextPosition <= position) return;
    this.#batches[this.#batches.length - 1] = { ...last, nextPosition: position };
  }

  /** Forgets and returns the batches whose records all lie below this offset. */
  release(below: number): readonly Pick<Batch, "records">[] {
    this.#current = undefined;
    let gone = 0;
    while (gone < this.#batches.length && this.#batches[gone]!.nextPosition <= below)
      this.bytes -= this.#batches[gone++]!.bytes;
    return gone > 0 ? this.#batches.splice(0, gone) : [];
  }

  get(offset: number): TaskRecord | null {
    let batch = this.#current;
    if (batch === undefined || offset < batch.fetchedFrom || offset >= batch.nextPosition)
      batch = this.#current = findLastUpTo(this.#batches, offset, fetchedFromOf);
    if (batch === undefined || offset >= batch.nextPosition) return null;
    const { records } = batch;
    // Most batches have no gaps between offsets. Then the index can be computed.
    const guess = records[offset - records[0]!.offset];
    const found = guess?.offset === offset ? guess : findLastUpTo(records, offset, offsetOf);
    return found?.offset === offset ? found : null;
  }
}

const fetchedFromOf = ({ fetchedFrom }: Batch): number => fetchedFrom;
const offsetOf = ({ offset }: TaskRecord): number => offset;

/** Returns the last of the ascending `items` whose key is at most `wanted`. */
function findLastUpTo<Item>(items: readonly Item[], wanted: number, keyOf: (item: Item) => number): Item | undefined {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (keyOf(items[middle]!) <= wanted) low = middle + 1;
    else high = middle;
  }
  return items[low - 1];
}
