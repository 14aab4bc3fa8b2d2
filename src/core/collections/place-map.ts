import type { PartitionId } from "../protocol/identity.ts";

/** A map by partition and offset. It is faster than a map whose keys are strings. */
export class PlaceMap<V> {
  readonly #partitions = new Map<PartitionId, Map<number, V>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(pid: PartitionId, offset: number): V | undefined {
    return this.#partitions.get(pid)?.get(offset);
  }

  set(pid: PartitionId, offset: number, value: V): void {
    let values = this.#partitions.get(pid);
    if (values === undefined) this.#partitions.set(pid, (values = new Map()));
    this.#size -= values.size;
    values.set(offset, value);
    this.#size += values.size;
  }

  delete(pid: PartitionId, offset: number): void {
    if (this.#partitions.get(pid)?.delete(offset) === true) this.#size--;
  }

  deleteBelow(pid: PartitionId, end: number): void {
    for (const offset of this.#partitions.get(pid)?.keys() ?? []) if (offset < end) this.delete(pid, offset);
  }

  clear(): void {
    this.#partitions.clear();
    this.#size = 0;
  }
}
