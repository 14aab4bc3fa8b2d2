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
  #current: Batch | null = null;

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
    this.#current = null;
    while (this.#batches.length > 0 && this.#batches.at(-1)!.fetchedFrom >= position)
      this.bytes -= this.#batches.pop()!.bytes;
    const last = this.#batches.at(-1);
    if (last === undefined || last.nextPosition <= position) return;
    this.#batches[this.#batches.length - 1] = { ...last, nextPosition: position };
  }

  /** Forgets and returns the batches whose records all lie below this offset. */
  release(below: number): readonly Pick<Batch, "records">[] {
    this.#current = null;
    let gone = 0;
    while (gone < this.#batches.length && this.#batches[gone]!.nextPosition <= below)
      this.bytes -= this.#batches[gone++]!.bytes;
    return gone > 0 ? this.#batches.splice(0, gone) : [];
  }

  get(offset: number): TaskRecord | null {
    let batch = this.#current;
    if (batch === null || offset < batch.fetchedFrom || offset >= batch.nextPosition) {
      batch = this.#findBatch(offset);
      if (batch === null) return null;
      this.#current = batch;
    }
    return findRecord(batch.records, offset);
  }

  #findBatch(offset: number): Batch | null {
    const batches = this.#batches;
    let low = 0;
    let high = batches.length - 1;
    while (low <= high) {
      const middle = (low + high) >> 1;
      const batch = batches[middle]!;
      if (offset < batch.fetchedFrom) high = middle - 1;
      else if (offset >= batch.nextPosition) low = middle + 1;
      else return batch;
    }
    return null;
  }
}

function findRecord(records: readonly TaskRecord[], offset: number): TaskRecord | null {
  // Most batches have no gaps between offsets. Then the index can be computed.
  const guess = records[offset - (records[0]?.offset ?? offset)];
  if (guess?.offset === offset) return guess;
  let low = 0;
  let high = records.length - 1;
  while (low <= high) {
    const middle = (low + high) >> 1;
    const found = records[middle]!;
    if (found.offset === offset) return found;
    if (found.offset < offset) low = middle + 1;
    else high = middle - 1;
  }
  return null;
}
