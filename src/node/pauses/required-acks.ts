/**
 * Works out which nodes must acknowledge one pause or cancel marker before it is confirmed (R25): all that could still
 * start a task without knowing of it.
 */
import type { Incarnation } from "../../core/protocol/identity.ts";

/** Clocks drift by less than 1 %. */
const LEASE_FACTOR = 1.02;

/** Use one instance for each pause or marker, because it remembers when it first saw a node leave. */
export class RequiredAcks {
  readonly #leaseMs: number;
  /** When each node was first seen to have left; Infinity while it is present. */
  readonly #leftAt = new Map<Incarnation, number>();

  constructor(leaseMs: number) {
    this.#leaseMs = leaseMs;
  }

  /**
   * Returns the nodes whose acknowledgement is still needed. `present`: the nodes that are registered or in the in-sync
   * set. A node that has left can start tasks until its lease is over, so it is needed for that long. `evicted`: the
   * nodes that the leader has removed from that set, and that may still run a task.
   */
  requiredNodes(now: number, present: ReadonlySet<Incarnation>, evicted: readonly Incarnation[]): Incarnation[] {
    for (const node of evicted) if (!this.#leftAt.has(node)) this.#leftAt.set(node, now);
    for (const node of present) this.#leftAt.set(node, Infinity);
    for (const [node, at] of this.#leftAt) if (at === Infinity && !present.has(node)) this.#leftAt.set(node, now);
    return [...this.#leftAt].flatMap(([node, at]) => (now < at + LEASE_FACTOR * this.#leaseMs ? [node] : []));
  }
}
