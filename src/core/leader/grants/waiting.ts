import type { Incarnation, PartitionId } from "../../protocol/identity.ts";
import { PlaceMap } from "../../collections/place-map.ts";

const ENTRIES_MAX = 65_536;

export class Waiting {
  readonly #nodes = new PlaceMap<Map<Incarnation, Set<PartitionId>>>();
  #nudges = new Map<Incarnation, Set<PartitionId>>();

  get size(): number {
    return this.#nodes.size;
  }

  nodesAt(pid: PartitionId, offset: number): readonly Incarnation[] {
    return [...(this.#nodes.get(pid, offset)?.keys() ?? [])];
  }

  /** `askerPid` is the partition of the task that waits. */
  waitFor(pid: PartitionId, offset: number, asker: Incarnation, askerPid: PartitionId): void {
    let byNode = this.#nodes.get(pid, offset);
    if (byNode === undefined) {
      if (this.#nodes.size >= ENTRIES_MAX) this.#nodes.clear(); // the nodes ask again anyway
      byNode = new Map();
      this.#nodes.set(pid, offset, byNode);
    }
    const pids = byNode.get(asker);
    if (pids === undefined) byNode.set(asker, new Set([askerPid]));
    else pids.add(askerPid);
  }

  wake(pid: PartitionId, offset: number): void {
    const byNode = this.#nodes.get(pid, offset);
    if (byNode === undefined) return;
    this.#nodes.delete(pid, offset);
    for (const [node, pids] of byNode) this.nudge(node, pids);
  }

  nudge(node: Incarnation, pids: Iterable<PartitionId>): void {
    const known = this.#nudges.get(node) ?? new Set<PartitionId>();
    for (const pid of pids) known.add(pid);
    this.#nudges.set(node, known);
  }

  takeNudges(): ReadonlyMap<Incarnation, ReadonlySet<PartitionId>> {
    const nudges = this.#nudges;
    if (nudges.size > 0) this.#nudges = new Map();
    return nudges;
  }
}
