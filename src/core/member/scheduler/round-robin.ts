import type { PartitionId } from "../../protocol/identity.ts";

/** Lets partitions take turns, so that a partition with a backlog does not starve the others. */
export class RoundRobin {
  /** Per partition: the number of its last turn. */
  readonly #last = new Map<PartitionId, number>();
  #count = 0;

  /** Returns the partitions that want a turn. The partition whose last turn is oldest comes first. */
  line<P extends { readonly partitionId: PartitionId }>(
    partitions: Iterable<P>,
    wantsTurn: (partition: P) => boolean,
  ): P[] {
    const line: P[] = [];
    for (const partition of partitions) if (wantsTurn(partition)) line.push(partition);
    return line.sort((a, b) => (this.#last.get(a.partitionId) ?? 0) - (this.#last.get(b.partitionId) ?? 0));
  }

  /** Returns the number of this turn. */
  took(partitionId: PartitionId): number {
    this.#last.set(partitionId, ++this.#count);
    return this.#count;
  }
}
