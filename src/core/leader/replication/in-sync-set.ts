/**
 * The leader's view of the in-sync set: the nodes that must acknowledge each grant before it is sent (R3). It is like
 * Kafka's ISR, but for the grant table. The coordinator stores the set, and the leader changes it by compare-and-set on
 * `version`, one change at a time. `set-changes.ts` decides on the changes.
 */
import { assert } from "../../assert.ts";
import type { InSyncState } from "../../protocol/events.ts";
import { nodeIdOf, type Incarnation } from "../../protocol/identity.ts";

export class InSyncSet {
  members: readonly Incarnation[] = [];
  version = 0;
  /** The set that was sent to the coordinator and is not confirmed yet. */
  pending: readonly Incarnation[] | null = null;
  /** Former members that may still run tasks (`evicted.ts`). */
  evicted: readonly Incarnation[] = [];
  #pendingEvicted: readonly Incarnation[] = [];
  /** The set as the previous leader left it. */
  last: readonly Incarnation[] = [];
  lastEvicted: readonly Incarnation[] = [];

  /** Takes the coordinator's record, as a new leader finds it. */
  loadRecord({ incarnations, evicted = [], version }: InSyncState): void {
    this.pending = null;
    this.last = incarnations;
    this.lastEvicted = evicted;
    this.evicted = evicted;
    this.version = version;
  }

  beginWrite(next: readonly Incarnation[], evicted: readonly Incarnation[]): void {
    assert(this.pending === null, "one change of the in-sync set is in flight at a time (R3)");
    this.pending = next;
    this.#pendingEvicted = evicted;
  }

  /** The coordinator has stored the pending set, and its record has this version now. */
  written(version: number): { readonly joined: readonly Incarnation[]; readonly left: readonly Incarnation[] } {
    const before = this.members;
    const next = this.pending ?? before;
    this.members = next;
    if (this.pending !== null) this.evicted = this.#pendingEvicted;
    this.version = version;
    this.pending = null;
    return {
      joined: next.filter((incarnation) => !before.includes(incarnation)),
      left: before.filter((incarnation) => !next.includes(incarnation)),
    };
  }

  /** After a write with an unknown outcome: a set that is neither old nor new means that another node leads. */
  resolve(read: InSyncState): "new" | "old" | "foreign" {
    if (this.pending !== null && sameSet(read.incarnations, this.pending)) return "new";
    if (!sameSet(read.incarnations, this.members)) return "foreign";
    this.pending = null;
    this.version = read.version;
    return "old";
  }

  /** The members that the coordinator lists, whether or not it stores the pending change. */
  certainlyStored(): readonly Incarnation[] {
    return this.members.filter((incarnation) => this.pending?.includes(incarnation) ?? true);
  }

  /** While a change of the set is under way, the old and the new set must both acknowledge. */
  required(): readonly Incarnation[] {
    return this.pending === null ? this.members : [...new Set([...this.members, ...this.pending])];
  }
}

export function sameSet(a: readonly Incarnation[], b: readonly Incarnation[]): boolean {
  return a.length === b.length && a.every((incarnation) => b.includes(incarnation));
}

/** Adds `joiner`, and removes any earlier incarnation of the same node. */
export function withMember(set: Incarnation[], joiner: Incarnation): Incarnation[] {
  if (set.includes(joiner)) return set;
  return [...set.filter((incarnation) => nodeIdOf(incarnation) !== nodeIdOf(joiner)), joiner];
}
