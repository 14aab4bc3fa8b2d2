/**
 * After a rebalance, tasks of a partition may still run on its former owner. They count towards their key's limit of
 * concurrency on the new owner (R28). These are the tasks that the last commit reserves, until the leader gives them to
 * this node or they end. `limit-condition.ts` has one of these for each partition, and polls it.
 */
import { NO_KEY } from "../../../protocol/events.ts";
import { LastRunEnd } from "../../../protocol/messages.ts";
import { quarantineMs } from "../../../protocol/settings.ts";
import type { SharedState } from "../../shared-state.ts";
import { LocalTaskState, Flag } from "../../partition/task-life.ts";
import type { PartitionState } from "../../partition/partition-state.ts";

/** A partition that cannot be read must not stop the others for ever. */
export const READ_WAIT_MS = 30_000;

/**
 * Whether all tasks that may still run on a former owner were delivered, or the partition is stopped. `mayRun` lists
 * the ranges that the last commit reserves as [begin, end, begin, end, …].
 */
export function hasReadReserved({ assignment, fetchPosition, log, stopped }: PartitionState): boolean {
  const reservedEnd = Math.min(assignment.lastCommit?.mayRun.at(-1) ?? 0, log.end);
  return stopped !== "" || (assignment.hasLeaderInfo && fetchPosition >= reservedEnd);
}

/**
 * The partitions whose former runs count together, because a key can have tasks in each: one partition of
 * `<topic>.later`, and those of the user's topic whose tasks return through it.
 */
type Partners = () => readonly FormerRuns[];

export class FormerRuns {
  readonly #state: SharedState;
  readonly partition: PartitionState;
  readonly #partners: Partners;
  readonly #readBy: number;
  /** The offsets of the tasks, by key. */
  readonly #tasks = new Map<number, Set<number>>();
  #isRead = false;
  /** False until the tasks that the last commit reserves are delivered. */
  isKnown = false;
  /**
   * Until then, a task can run although the grant table has no holder for it: after the loss of all nodes (R15d). That
   * lasts one quarantine, the time after which a silent node has certainly stopped.
   */
  #suspectUntil = 0;
  /**
   * The ids of the adopted tasks in the partners: tasks in doubt that the leader has given to this node. Each poll
   * collects them at most once.
   */
  #adopted: Set<string | null> | null = null;

  constructor(state: SharedState, partition: PartitionState, partners: Partners) {
    this.#state = state;
    this.partition = partition;
    this.#partners = partners;
    this.#readBy = state.ctx.now + READ_WAIT_MS;
  }

  /**
   * Whether all tasks that a former owner may have started are final. Until the first commit, the leader can add more.
   */
  get areOver(): boolean {
    const { committable, fetchPosition, assignment } = this.partition;
    // `anchored`: this node's first commit is acknowledged. `committable`: the lowest unfinished offset.
    return this.#isRead && assignment.anchored && committable >= Math.min(fetchPosition, assignment.reservedEnd);
  }

  countFor(key: number): number {
    return this.#tasks.get(key)?.size ?? 0;
  }

  /** Returns whether some key may have room now that had none. */
  poll(): boolean {
    const { now, settings } = this.#state.ctx;
    const wasRead = this.#isRead;
    const wasKnown = this.isKnown;
    this.#adopted = null;
    this.#isRead = hasReadReserved(this.partition);
    this.isKnown ||= this.#isRead || now >= this.#readBy;
    let hasRoom = this.isKnown !== wasKnown;
    for (const [key, offsets] of this.#tasks) {
      for (const offset of offsets) if (!this.#mayRun(offset)) hasRoom = offsets.delete(offset);
      if (offsets.size === 0) this.#tasks.delete(key);
    }
    if ((this.#isRead && !wasRead) || this.isKnown !== wasKnown) {
      this.#suspectUntil = now + quarantineMs(settings);
      this.#collect();
    }
    return hasRoom;
  }

  #collect(): void {
    const partition = this.partition;
    const end = Math.min(partition.fetchPosition, partition.assignment.reservedEnd);
    for (let offset = partition.committable; offset < end; offset++) {
      const key = this.#mayRun(offset) ? partition.keys!.keyAt(offset) : NO_KEY;
      if (key !== NO_KEY) this.#tasks.getOrInsert(key, new Set()).add(offset);
    }
  }

  /**
   * Whether the task may still run on a former owner. The leader gives it to this node only when that one has stopped.
   */
  #mayRun(offset: number): boolean {
    const partition = this.partition;
    const state = partition.stateOf(offset);
    // In these states (unclaimed, claimed, in doubt), the leader has not given the task to this node yet.
    if (state !== LocalTaskState.held && state !== LocalTaskState.asked && state !== LocalTaskState.doubtful)
      return false;
    // For a task that has not started here, this flag means that a former owner may have started it.
    if (!partition.has(offset, Flag.mayHaveRun)) return false;
    const { ctx } = this.#state;
    const table = this.#state.table.partition(partition.partitionId);
    if (table.isHeldByAnother(offset, ctx.incarnation)) return true;
    if (ctx.now >= this.#suspectUntil || partition.stopped !== "") return false;
    if (state !== LocalTaskState.doubtful) return true;
    // A task in doubt counts only if the grant table shows that it may have run (dirty, or lost: without an entry), and
    // that run was not on this node (`openRun`). Any other doubt may have been told to wait (`waited`) for a record
    // with its task id, and that record may wait for the key. To count the doubt would block both.
    const isSuspect = table.isDirty(offset) || table.isLost(offset);
    const { openRun, waited } = partition.doubts.get(offset)!;
    return isSuspect && openRun === LastRunEnd.none && !(waited && this.#isAdopted(partition.idOf(offset)));
  }

  /**
   * Whether this node has adopted a record with this task id. The leader allows that only when no other one can run
   * (J5).
   */
  #isAdopted(id: string | null): boolean {
    if (id === null) return false;
    if (this.#adopted === null) {
      this.#adopted = new Set();
      for (const { partition } of this.#partners())
        for (const { offset } of partition.doubts.values())
          if (partition.stateOf(offset) === LocalTaskState.adopted) this.#adopted.add(partition.idOf(offset));
    }
    return this.#adopted.has(id);
  }
}
