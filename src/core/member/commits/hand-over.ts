/**
 * Decides when a draining node leaves the consumer group, and when it joins again to commit the tasks that ended while
 * it was away (R22).
 *
 * A node that shuts down starts nothing, but a handler may run on for minutes. If the node stayed in the group, all its
 * partitions would stand still that long. So it leaves early. Suppose that the handler of offset 7 still runs:
 *
 * 1. The node makes a last commit, which reserves 7, and leaves. The new owner goes on with 8, and waits for 7.
 * 2. 7 ends, and the node reports that to the leader. Usually the new owner commits it, and the watermark passes it.
 * 3. But if all nodes drain, nobody does, and 7 would be in doubt after the restart. So if no owner has waited for a
 *    task of that partition for 5 s, the node joins again, reads the records, commits, and leaves for good.
 *
 * The node cannot ask whether another node works on a partition. It sees that from the leader's questions about its
 * tasks, and from the watermark, the offset below which the leader knows all tasks to be committed.
 *
 * A commit *reserves* the offsets that may run, so that they are in doubt after a crash. The *table* is this node's
 * copy of the leader's grant table, and `revoked` has the tasks of partitions that the node no longer owns. In `group`,
 * "away" means that the node has left and may come back, `readsToCommit` that it fetches only for its last commit,
 * `barrier` that a rebalance is under way, and `othersMayWork` that another node may take its partitions.
 *
 * Invariant: a node that has come back starts no task. No guarantee rests on these times: if they run out, the last
 * commit still reserves the tasks, which are then in doubt. `Member` calls `advance` in each pass.
 */
import type { PartitionId } from "../../protocol/identity.ts";
import { LastRunEnd, type PeerMessage } from "../../protocol/messages.ts";
import { isFinalPhase } from "../../replica/partition-table.ts";
import { answerQuestion } from "../answers.ts";
import { resumePartition } from "../back-pressure.ts";
import { isPoisonInTable, wasAbortedHere } from "./aborted-runs.ts";
import type { Commits } from "./commits.ts";
import type { MemberState } from "../state/state.ts";
import { takeOutcomesFromTable } from "./table-outcomes.ts";
import { isFinal, LocalTaskState } from "../partition/task-life.ts";
import { parksAfterRun } from "../partition/writes.ts";

/**
 * The leader sends "regroup" if another node can take over. Without that message, all nodes may be draining, and the
 * node stays this long: most handlers end within this time, and one last commit covers them.
 */
const LEAVE_AFTER_MS = 1_500;
/**
 * How long the node waits for writes to side topics, for a sign of a new owner, and for the records that its own commit
 * needs.
 */
const WAIT_MS = 5_000;
/**
 * After an outage of Kafka, the group can be back before the leader. This long after the node's new lease, the others
 * have reported their outcomes, and the last commit finds them in the table.
 */
const TABLE_FILLS_MS = 1_500;
/** To come back takes a rebalance. With a shorter `drainTimeoutMs`, the node stays in the group while handlers run. */
const DRAIN_TIMEOUT_MS_MIN = 6_000;

/** The tasks of one partition that were under way when this node lost it, by a rebalance or by leaving the group. */
interface LeftBehind {
  /** These run, or have ended and no commit is known to say so. */
  readonly offsets: Set<number>;
  /** When this node left, or when the partition's new owner last waited for it. */
  quietSince: number;
}

export class HandOver {
  readonly #state: MemberState;
  readonly #commits: Commits;
  readonly #send: (message: PeerMessage) => void;
  readonly #leftBehind = new Map<PartitionId, LeftBehind>();
  /** The number of the assignment for which `#leftBehind` was filled; -1 before the first. */
  #ownership = -1;
  #leaveAt = Infinity;
  /** A node that reads for its last commit stops waiting for the records at this time. */
  #readUntil = Infinity;
  /** When this node was last seen without a lease in its drain. */
  #leaselessAt = -Infinity;
  /** Since when only writes to side topics have kept the node in the group. */
  #idleSince = Infinity;
  /** Until then, a draining leader stays in the group for the other nodes. */
  #standInUntil = Infinity;

  constructor(state: MemberState, commits: Commits, send: (message: PeerMessage) => void) {
    this.#state = state;
    this.#commits = commits;
    this.#send = send;
  }

  /** The leader wants a task back. So the partition has an owner that does not drain, and that will commit. */
  noteRevoke(partitionId: PartitionId): void {
    const left = this.#leftBehind.get(partitionId);
    if (left !== undefined) left.quietSince = this.#state.ctx.now;
  }

  /**
   * The leader has announced a rebalance, and some node does not drain. That one can take this node's partitions at
   * once.
   */
  regroup(): void {
    if (this.#state.draining) this.#leaveWithin(0);
  }

  #leaveWithin(ms: number): void {
    const { now, settings } = this.#state.ctx;
    if (settings.drainTimeoutMs >= DRAIN_TIMEOUT_MS_MIN) this.#leaveAt = Math.min(this.#leaveAt, now + ms);
  }

  advance(): void {
    const { ctx, draining, group, lease } = this.#state;
    if (!draining) return;
    if (!lease.valid(ctx.now)) this.#leaselessAt = ctx.now;
    this.#leaveWithin(LEAVE_AFTER_MS);
    if (group.standing === "in" && group.ownership !== this.#ownership) this.#assigned();
    this.#standInUntil = Math.min(this.#standInUntil, ctx.now + this.#waitMs);
    if (group.commitsForOthers && ctx.now < this.#standInUntil) this.#standIn();
    else if (group.standing === "away") this.#comeBackIfNeeded();
    else if (group.isMember && this.#mayLeave()) {
      // The node has not read what it got at the rebalances since its drain began, and it may be the last to commit.
      if (!group.readsToCommit && this.#state.handlersToEnd === 0 && this.#lacksRecords) this.#readAgain();
      else this.#leave();
    }
  }

  /**
   * When all nodes drain, the leader stands in for the new owner that the others expect. Suppose that its signal comes
   * last, so that it has told them to hand over. If it left too, they would wait 5 s, and then join an empty group, which
   * Kafka delays by up to 6 s. So it stays, reads their records, and commits the outcomes that they report.
   */
  #standIn(): void {
    const { group } = this.#state;
    if (group.standing === "away") return this.#comeBack();
    if (group.standing !== "in" || group.barrier) return;
    if (this.#lacksRecords) this.#readAgain();
    takeOutcomesFromTable(this.#state);
  }

  /** A partition that was assigned just before the drain has no tasks, so no visit would resume it. */
  #readAgain(): void {
    this.#state.group.readAgain();
    for (const partition of this.#state.partitions.values()) resumePartition(this.#state, partition);
  }

  /**
   * What this node has reported is in the table, so the last commit of each new owner has it. But a task that still
   * runs here, or whose outcome waits for its row, may be reported after its new owner, which drains too, has gone.
   */
  #assigned(): void {
    this.#ownership = this.#state.group.ownership;
    this.#leftBehind.clear();
    this.#noteTasksLeftBehind();
  }

  /** The wait for a new owner and the one for records must fit into `drainTimeoutMs` together. */
  get #waitMs(): number {
    return Math.min(WAIT_MS, this.#state.ctx.settings.drainTimeoutMs / 3);
  }

  #mayLeave(): boolean {
    const { ctx, group, handlersToEnd } = this.#state;
    if (group.readsToCommit && !this.#hasRead()) return false;
    if (this.#commits.busy) return false;
    return handlersToEnd === 0 ? this.#hasWritten() : group.othersMayWork && ctx.now >= this.#leaveAt;
  }

  /**
   * Whether the writes to side topics are over, or have had their time. A commit can pass a task only after its write.
   * A write that has not begun is left to the next owner, unless it parks a task whose error only this node has (R23b).
   */
  #hasWritten(): boolean {
    const { ctx, group, partitions } = this.#state;
    if (group.readsToCommit) return true;
    const parks = partitions.values().some(({ writes }) => writes.values().some(parksAfterRun));
    if (!parks && !partitions.values().some(({ writes }) => writes.isUnderWay)) return true;
    this.#idleSince = Math.min(this.#idleSince, ctx.now);
    const waitMs = Math.min(this.#waitMs, group.othersMayWork && !parks ? LEAVE_AFTER_MS : Infinity);
    return ctx.now >= this.#idleSince + waitMs;
  }

  /**
   * Whether the node has the records and the table that its last commit needs, or has waited long enough. A commit can
   * pass only fetched records. Without them, it still says which tasks are final.
   */
  #hasRead(): boolean {
    const { ctx, group } = this.#state;
    if (group.standing !== "in" || group.barrier) return false;
    if (this.#readUntil === Infinity) this.#readUntil = ctx.now + this.#waitMs;
    return ctx.now >= this.#readUntil || (!this.#lacksRecords && ctx.now >= this.#leaselessAt + TABLE_FILLS_MS);
  }

  /** Whether a former owner's commit speaks of records that are not fetched yet. Stopped partitions do not count. */
  get #lacksRecords(): boolean {
    for (const { stopped, fetchPosition, assignment, log } of this.#state.partitions.values())
      if (stopped === "" && fetchPosition < Math.min(assignment.reservedEnd, log.end)) return true;
    return false;
  }

  #leave(): void {
    const state = this.#state;
    const { ctx, group, handlersToEnd } = state;
    takeOutcomesFromTable(state);
    // The last commit has these.
    for (const partitionId of state.partitions.keys()) this.#leftBehind.delete(partitionId);
    for (const left of this.#leftBehind.values()) left.quietSince = ctx.now;
    if (handlersToEnd > 0) this.#noteTasksLeftBehind();
    if (handlersToEnd > 0 && !group.readsToCommit)
      ctx.log(
        "info",
        `leaving the consumer group, so that other nodes go on; handlers that still run: ${handlersToEnd}`,
      );
    group.setMayComeBack(handlersToEnd > 0 || this.#leftBehind.size > 0);
    group.leave();
    ctx.emit({ type: "leave-group" });
  }

  #noteTasksLeftBehind(): void {
    const { ctx, partitions, revoked, unreported } = this.#state;
    const offsetsLeftIn = (partitionId: PartitionId): Set<number> =>
      this.#leftBehind.getOrInsert(partitionId, { offsets: new Set(), quietSince: ctx.now }).offsets;
    for (const partition of partitions.values())
      for (let at = partition.committable; at < partition.fetchPosition; at++)
        if (isUnderWay(partition.stateOf(at))) offsetsLeftIn(partition.partitionId).add(at);
    for (const [partitionId, tasks] of revoked.partitions)
      for (const [offset, task] of tasks)
        if (
          isUnderWay(task.state) ||
          unreported.isWithheld(partitionId, offset) ||
          this.#owesAbort(partitionId, offset)
        )
          offsetsLeftIn(partitionId).add(offset);
  }

  /**
   * Whether the task was aborted here, and no owner is sure to commit that. The nodes that are in the group when this one
   * has come back still have their last commits to make, so for them the count in the table is enough.
   */
  #owesAbort(partitionId: PartitionId, offset: number): boolean {
    const state = this.#state;
    if (!wasAbortedHere(state, partitionId, offset) || state.partitions.has(partitionId)) return false;
    return !state.group.readsToCommit || !isPoisonInTable(state, partitionId, offset);
  }

  /** While the node is away: comes back if a task has ended here and no other node will commit it. */
  #comeBackIfNeeded(): void {
    const state = this.#state;
    const { ctx, group, lease } = state;
    let quietSince = Infinity;
    for (const [partitionId, left] of this.#leftBehind)
      for (const offset of left.offsets) {
        const taskState = state.revoked.get(partitionId, offset)?.state ?? LocalTaskState.absent;
        // A drain does not wait for the end of a handler that hangs.
        if (isUnderWay(taskState) && !state.hangs.isAborted(partitionId, offset)) continue;
        if (this.#needsCommit(partitionId, offset)) quietSince = Math.min(quietSince, left.quietSince);
        else left.offsets.delete(offset);
      }
    // A node whose lease ended long ago stays out of the group: it could not run the tasks that it would get (R16).
    if (quietSince === Infinity || ctx.now - lease.lastUntil >= ctx.settings.isolateAfterMs) {
      if (state.handlersToEnd === 0 && !state.writesAnything()) group.setMayComeBack(false);
    } else if (!group.othersMayWork || ctx.now >= quietSince + this.#waitMs) this.#comeBack();
  }

  /**
   * A task whose outcome is unknown needs no commit: the last one says that it may have run. But it does not say that an
   * operator has aborted the run, so the check or `onUnknown` would decide after a restart (R23h).
   */
  #needsCommit(partitionId: PartitionId, offset: number): boolean {
    const { ctx, revoked, table } = this.#state;
    const task = revoked.get(partitionId, offset);
    const known = table.partitions.get(partitionId);
    if (task === undefined || offset < (known?.watermark ?? 0)) return false;
    if (isFinal(task.state)) return true;
    if (wasAbortedHere(this.#state, partitionId, offset))
      return known === undefined || !isFinalPhase(known.phaseOf(offset));
    // If no run here can have had an effect, the attempt has failed cleanly, and a commit can say so.
    return task.openRun === LastRunEnd.none && known?.isHeldByAnother(offset, ctx.incarnation) !== true;
  }

  #comeBack(): void {
    const { ctx, epoch, group } = this.#state;
    this.#giveFailedBack();
    this.#readUntil = Infinity;
    group.comeBack(epoch);
    ctx.log("info", "no other node has committed the tasks that ended here: joining the consumer group to commit them");
    ctx.emit({ type: "join-group" });
  }

  /**
   * Gives back the grants of tasks whose attempts have failed here. Another draining node may get the partition, and
   * only the grant table can show it that these attempts had no effect, or were aborted.
   */
  #giveFailedBack(): void {
    const state = this.#state;
    for (const [partitionId, { offsets }] of this.#leftBehind) {
      for (const offset of offsets) {
        const task = state.revoked.get(partitionId, offset);
        if (task?.state !== LocalTaskState.held) continue;
        const items = [answerQuestion(state, { partitionId, offset, grantNumber: task.grantNumber, revoke: true })];
        // The number 0 marks an answer for which the leader has not asked.
        this.#send({ kind: "answer", epoch: state.epoch, number: 0, items });
      }
    }
  }
}

/** Whether the task's handler runs, or its record is being written to a side topic. */
function isUnderWay(state: number): boolean {
  return state === LocalTaskState.executing || state === LocalTaskState.writing;
}
