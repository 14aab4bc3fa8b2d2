/**
 * Remembers which nodes got the verdict "wait", and for which entry of the grant table. When that entry changes, the
 * leader sends them a nudge, and they ask again at once. This only saves time: nodes also ask again on a timer, so a
 * lost nudge does no harm. Negative partition ids are used for waits on the journal.
 */
import type { Incarnation, PartitionId } from "../protocol/identity.ts";
import { PositionMap } from "../collections/position-map.ts";

const ENTRIES_MAX = 65_536;

export class Waiting {
  readonly #nodes = new PositionMap<Map<Incarnation, Set<PartitionId>>>();
  #nudges = new Map<Incarnation, Set<PartitionId>>();

  get size(): number {
    return this.#nodes.size;
  }

  nodesAt(partitionId: PartitionId, offset: number): readonly Incarnation[] {
    return [...(this.#nodes.get(partitionId, offset)?.keys() ?? [])];
  }

  /** `asker` waits for the entry at `partitionId` and `offset`. `askerPartitionId` is the partition of its own task. */
  waitFor(partitionId: PartitionId, offset: number, asker: Incarnation, askerPartitionId: PartitionId): void {
    let byNode = this.#nodes.get(partitionId, offset);
    if (byNode === undefined) {
      if (this.#nodes.size >= ENTRIES_MAX) this.#nodes.clear(); // the nodes ask again anyway
      byNode = new Map();
      this.#nodes.set(partitionId, offset, byNode);
    }
    byNode.getOrInsertComputed(asker, () => new Set()).add(askerPartitionId);
  }

  wake(partitionId: PartitionId, offset: number): void {
    const byNode = this.#nodes.get(partitionId, offset);
    if (byNode === undefined) return;
    this.#nodes.delete(partitionId, offset);
    for (const [node, partitionIds] of byNode) this.nudge(node, partitionIds);
  }

  wakeBelow(partitionId: PartitionId, end: number): void {
    for (const offset of this.#nodes.offsetsIn(partitionId)) if (offset < end) this.wake(partitionId, offset);
  }

  nudge(node: Incarnation, partitionIds: Iterable<PartitionId>): void {
    const known = this.#nudges.getOrInsertComputed(node, () => new Set());
    for (const partitionId of partitionIds) known.add(partitionId);
  }

  takeNudges(): ReadonlyMap<Incarnation, ReadonlySet<PartitionId>> {
    const nudges = this.#nudges;
    if (nudges.size > 0) this.#nudges = new Map();
    return nudges;
  }
}
