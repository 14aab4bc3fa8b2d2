/**
 * Remembers where the journal ended when each record was first delivered to this node. If the task later moves to a
 * side topic, that offset becomes its header `vouch-checked` (J13): the leader granted the record after the delivery,
 * so it had considered all older rows.
 *
 * The journal's end at the time of the move would be wrong. A frozen node can write the requeued record long after the
 * grant, and another node may have run the task in between.
 *
 * `vouch-checked` says that no row of the journal below that offset forbids a run. When the task comes back, the leader
 * looks for a completed run only from there on.
 */
import type { PartitionId } from "../../core/protocol/identity.ts";

interface DeliveredRange {
  /** `journalEnd` applies to the records below this offset that no earlier range covers. */
  below: number;
  readonly journalEnd: number;
}

export class JournalEndsAtDelivery {
  readonly #ranges = new Map<PartitionId, DeliveredRange[]>();

  /** `journalEnd`: -1 if it is not known yet. */
  delivered(partitionId: PartitionId, below: number, journalEnd: number): void {
    const ranges = this.#ranges.getOrInsertComputed(partitionId, () => []);
    const last = ranges.at(-1);
    if (last !== undefined && below <= last.below) return;
    if (last?.journalEnd === journalEnd) last.below = below;
    else ranges.push({ below, journalEnd });
  }

  /** The records below this offset are done. */
  release(partitionId: PartitionId, below: number): void {
    const ranges = this.#ranges.get(partitionId) ?? [];
    const kept = ranges.findIndex((range) => range.below > below);
    ranges.splice(0, kept < 0 ? ranges.length : kept);
  }

  /** Returns -1 if it is not known. */
  journalEndOf(partitionId: PartitionId, offset: number): number {
    return this.#ranges.get(partitionId)?.find(({ below }) => offset < below)?.journalEnd ?? -1;
  }
}
