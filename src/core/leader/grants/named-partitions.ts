/**
 * R15c: the leader gives no task of a partition before the coordinator has recorded that partition. So a recorded
 * partition without a commit is not new: its commit was lost.
 */
import type { PartitionId } from "../../protocol/identity.ts";
import type { Pending, PendingVerdicts } from "../leader-state.ts";

const HELD_MAX = 1_024;

export class Recorded {
  readonly #known = new Set<PartitionId>();
  readonly #due = new Set<PartitionId>();
  /**
   * The coordinator's data says that all nodes have drained. Only release 5c06555 writes that. The leader gives no
   * task until it has overwritten this data.
   */
  #saysDrained = false;
  #writing: readonly PartitionId[] = [];
  #held: PendingVerdicts[] = [];

  read(pids: Iterable<PartitionId>, saysDrained: boolean): void {
    this.#saysDrained = saysDrained;
    for (const pid of pids) this.#known.add(pid);
  }

  has(pid: PartitionId): boolean {
    return this.#known.has(pid);
  }

  names(pid: PartitionId): boolean {
    return this.#known.has(pid) || this.#due.has(pid);
  }

  committed(pid: PartitionId): void {
    if (!this.#known.has(pid)) this.#due.add(pid);
  }

  get isDue(): boolean {
    return this.#due.size > 0 || this.#saysDrained;
  }

  writes(): void {
    this.#writing = [...this.#due];
  }

  written(): readonly PendingVerdicts[] {
    for (const pid of this.#writing) {
      this.#known.add(pid);
      this.#due.delete(pid);
    }
    this.#writing = [];
    this.#saysDrained = false;
    const held = this.#held;
    this.#held = held.filter(({ pid }) => !this.#known.has(pid));
    return held.filter(({ pid }) => this.#known.has(pid));
  }

  /** Keeps the verdicts and returns true if they must wait until the coordinator has recorded their partition. */
  holds(what: Pending, isHere: (what: PendingVerdicts) => boolean): boolean {
    if (what.kind !== "verdicts" || what.stamps.length === 0) return false;
    if (this.#known.has(what.pid) && !this.#saysDrained) return false;
    if (this.#held.length >= HELD_MAX) this.#held = this.#held.filter(isHere);
    this.#held.push(what);
    return true;
  }
}
