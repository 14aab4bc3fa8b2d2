/**
 * The condition of a key's gate for `order: "key"` (R26): a task passes when no other task of its key is under way.
 *
 * In one partition that is simple: the lowest offset gets the key, and holds it until it is final. But a rerun lies in
 * a partition of `<topic>.later`, and must run between two tasks of the user's topic. Such partitions are **rivals**.
 * If offset 7 of the topic holds the key when a rerun arrives, the rerun waits for 7, and offset 9 for the rerun.
 *
 * After a rebalance, a task may still run on the former owner. So a task also waits until the rivals are read as far as
 * their last commits reserve, and for a rival's task that the leader has not given to this node yet.
 */
import { isLater, toPartitionId, topicIndexOf } from "../../../protocol/identity.ts";
import { NO_OFFSET } from "../../partition/key-queues.ts";
import { isUnfinished, Flag, LocalTaskState } from "../../partition/task-life.ts";
import type { PartitionState } from "../../partition/partition-state.ts";
import type { SharedState } from "../../shared-state.ts";
import { hasReadReserved, READ_WAIT_MS } from "./former-runs.ts";
import type { KeyGate, Place } from "./key-gate.ts";

/**
 * What a task waits for: an earlier task of its key ("predecessor"), the commit of one that ended without success
 * ("commit"), a task of its key in a rival partition ("rival"), or records that must be read or finished first
 * ("unread").
 */
export type OrderWait = "predecessor" | "commit" | "rival" | "unread";

export class OrderCondition {
  readonly #state: SharedState;
  readonly #known = new WeakSet<PartitionState>();
  /** The partitions whose reserved tasks are not all delivered, and until when their rivals wait for that. */
  readonly #unread = new Map<PartitionState, number>();

  constructor(state: SharedState) {
    this.#state = state;
  }

  /** Whether `refresh` has anything to look at. */
  get isSettling(): boolean {
    return this.#unread.size > 0;
  }

  assigned(partitions: readonly PartitionState[]): void {
    for (const partition of partitions) {
      if (!this.#known.has(partition)) this.#unread.set(partition, this.#state.ctx.now + READ_WAIT_MS);
      this.#known.add(partition);
    }
  }

  /** Returns whether a gate may have opened without a change of its key. */
  refresh(): boolean {
    const { ctx, partitions } = this.#state;
    const before = this.#unread.size;
    for (const [partition, until] of this.#unread)
      if (partitions.get(partition.partitionId) !== partition || hasReadReserved(partition) || ctx.now >= until)
        this.#unread.delete(partition);
    return this.#unread.size < before;
  }

  whyWaits(gate: KeyGate, partition: PartitionState, offset: number): OrderWait | null {
    // A task that is not "behind" holds its key already, for example between two attempts.
    if (!partition.keys!.isBehind(offset)) return null;
    const { holders, first, uncommitted } = gate.queueIn(partition)!;
    // `holders` counts the tasks that hold the key, and `first` is the front of the key's queue.
    if (holders > 0 || first !== offset) return "predecessor";
    // Until a commit marks them as final, tasks that ended without success could run again after a crash of all nodes.
    if (uncommitted > 0) return "commit";
    if (this.findRival(gate, partition) !== null) return "rival";
    if (this.#unread.size > 0)
      for (const other of this.#unread.keys()) if (areRivals(partition, other)) return "unread";
    return this.#awaitsOrigin(partition, offset) ? "unread" : null;
  }

  /** The task in another partition for which the key's first task in `partition` waits. */
  findRival(gate: KeyGate, partition: PartitionState): Place | null {
    for (const other of gate.partitions) {
      const offset = areRivals(partition, other) ? this.#occupant(gate, other) : NO_OFFSET;
      if (offset !== NO_OFFSET) return { partition: other, offset };
    }
    return null;
  }

  /**
   * The task that holds the key in this partition, or may still run on a former owner. Returns `NO_OFFSET` if there is
   * none.
   */
  #occupant(gate: KeyGate, partition: PartitionState): number {
    const queue = gate.queueIn(partition);
    if (queue === undefined || (partition.stopped !== "" && partition.running === 0)) return NO_OFFSET;
    if (queue.holders > 0) return queue.lastAdmitted;
    const { first } = queue;
    if (first === NO_OFFSET || !partition.has(first, Flag.mayHaveRun)) return NO_OFFSET;
    // The leader gives a task only when its former holder has stopped. This one was given if it is adopted (in doubt,
    // and this node's to check), or if this node has returned it while it waited for its key (`gaveWay`).
    const wasGiven =
      partition.stateOf(first) === LocalTaskState.adopted || partition.doubts.get(first)?.gaveWay === true;
    return wasGiven || this.#awaitsOrigin(partition, first) ? NO_OFFSET : first;
  }

  /**
   * Whether this is a requeued record in `<topic>.later` whose original record is unfinished. It runs nowhere before
   * that is finished (J13), and with the key, it would block that original.
   */
  #awaitsOrigin({ requeued, partitionId }: PartitionState, offset: number): boolean {
    const origin = requeued.dueRecords.size === 0 ? undefined : requeued.dueRecords.get(offset)?.origin;
    if (origin === undefined) return false;
    const [partitionNumber, at] = origin;
    const partition = this.#state.partitions.get(toPartitionId(topicIndexOf(partitionId), partitionNumber));
    if (partition === undefined || at >= partition.log.end) return false;
    if (at >= partition.fetchPosition) return at >= partition.assignment.reservedEnd;
    return isUnfinished(partition.stateOf(at));
  }
}

/** Two partitions of the user's topic are no rivals: a key that lies in both has two separate orders. */
function areRivals(a: PartitionState, b: PartitionState): boolean {
  return a !== b && (isLater(a.partitionId) || isLater(b.partitionId));
}
