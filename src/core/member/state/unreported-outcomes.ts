/**
 * What a node must still report to its leader about tasks: how they ended (R13), on which tasks in doubt it works
 * (R23g), and which tasks have got a `Retry-After` (R23d).
 *
 * Between the end of a task and its commit, only this node knows the outcome. If the partition moved now, the new owner
 * would get the record again. So the outcome goes into the leader's grant table. There are three queues, in this order:
 *
 * 1. Work updates: "the check or the handler of this task in doubt begins". They are sent at once, so that the leader
 *    can count the death if the task kills the process.
 * 2. Batches that are ready to go. A new leader gets all outcomes above the watermark this way again, with their
 *    hashes.
 * 3. The tasks that have ended since the last report. If 10 to 19 were executed and 20 is dead, these become two
 *    batches, one for each phase of the grant table.
 *
 * Invariant: `complete` is true only if this leader has been sent all that `queueAll` found. Until then, the leader
 * must not conclude from a missing outcome that a task has not run here.
 *
 * The outcome of a dead or parked task is *withheld* until the journal has its row (J2). Suppose that task 20 were
 * reported at once, and this node died before it wrote the row. The next owner would commit 20 with a row that says
 * only "it failed elsewhere". The list of unresolved tasks is made from rows that name a dead letter, so no operator
 * would ever see the task.
 *
 * `MemberState` calls `ended`, and `reports.ts` decides when to `take` the batches.
 *
 * A task *in doubt* may have run before, and the user's *check* says whether it was done. The *watermark* is the offset
 * below which the leader knows all tasks to be committed. A *claim* is the node's request to run more tasks. The phase
 * `recorded` means that a commit marks the task as final. A `delayed` task waits in `<topic>.later`.
 */

import { PositionMap } from "../../collections/position-map.ts";
import { NO_WORDS } from "../../protocol/empty-columns.ts";
import type { PartitionId } from "../../protocol/identity.ts";
import { GrantPhase, type OutcomeBatch, type RetryAfter } from "../../protocol/messages.ts";
import type { FrameBudget } from "../../protocol/message-size.ts";
import { offsetAt, OffsetList, type Offsets, sliceOffsets, packAnyOrder } from "../../protocol/offsets.ts";
import { isDeadOrParked } from "../../protocol/outcomes.ts";
import type { JournalRows } from "../../protocol/rows.ts";
import { allowsLateSuccessReport, reportBytesMax } from "../../protocol/settings.ts";
import type { Doubt } from "../partition/doubt.ts";
import { LocalTaskState } from "../partition/task-life.ts";
import type { PartitionState } from "../partition/partition-state.ts";
import type { SharedState } from "../shared-state.ts";

type ReportedPhase = Pick<OutcomeBatch, "phase" | "delayed"> & { readonly isWorkUpdate?: true };
type HashOf = (offset: number) => readonly [number, number];

const RECORDED: ReportedPhase = { phase: GrantPhase.recorded };

/** Must have the order of the final states in `LocalTaskState`: `ended` computes the index from the state. */
const FINAL_PHASES: readonly (ReportedPhase & { readonly state: LocalTaskState })[] = [
  { state: LocalTaskState.executed, phase: GrantPhase.executed },
  { state: LocalTaskState.alreadyDone, phase: GrantPhase.alreadyDone },
  { state: LocalTaskState.dead, phase: GrantPhase.dead },
  { state: LocalTaskState.parked, phase: GrantPhase.parked },
  { state: LocalTaskState.unclear, phase: GrantPhase.unclear },
  { state: LocalTaskState.recorded, phase: GrantPhase.recorded },
  { state: LocalTaskState.delayed, phase: GrantPhase.dead, delayed: true },
];

/** A new leader is also sent the handlers that run here. */
const REPORTED = FINAL_PHASES.concat(
  [LocalTaskState.executing, LocalTaskState.hanging].map((state) => ({ state, phase: GrantPhase.executing })),
);

const OUTCOMES_PER_BATCH_MAX = 4_096;
/**
 * Outcomes count as few while a partition has this many running or reserved tasks for each of them. A reserved task is
 * one that the last commit lists as "may run".
 */
const UNFINISHED_PER_UNREPORTED = 8;
const OUTCOME_BYTES = 12;
const ascending = (a: number, b: number): number => a - b;

export class UnreportedOutcomes {
  readonly #state: SharedState;
  /** Tasks that ended since the last report: one list of offsets per phase, in the order of `FINAL_PHASES`. */
  readonly #finished = new Map<PartitionId, (OffsetList | null)[]>();
  finishedCount = 0;
  #areAllExecuted = true;
  /** Whether they can wait for the next claim: if this node dies before it has reported them, a check finds each. */
  mayPiggyback = true;
  /** Until then, the leader or another task may wait for the outcomes and commits of this node. */
  urgentUntil = -Infinity;
  #queue: OutcomeBatch[] = [];
  complete = false; // this leader has been sent all outcomes above the watermark
  /**
   * Updates about tasks that may have run before, by offset. "executing": the check or the handler begins. "granted":
   * it has ended without a decision.
   */
  readonly #workUpdates = new Map<PartitionId, Map<number, GrantPhase>>();
  /** Batches of such updates that did not fit into the last report. */
  #workUpdatesLeft: OutcomeBatch[] = [];
  /** The final states of the dead and parked tasks whose rows the journal has not acknowledged. */
  readonly #withheld = new PositionMap<LocalTaskState>();
  /** `at`: when the wait ends. */
  readonly #retryAfters: (Omit<RetryAfter, "ms"> & { readonly at: number })[] = [];

  constructor(state: SharedState) {
    this.#state = state;
  }

  get hasWorkUpdates(): boolean {
    return this.#workUpdates.size > 0;
  }

  get hasWorkUpdatesLeft(): boolean {
    return this.#workUpdatesLeft.length > 0;
  }

  get hasRetryAfters(): boolean {
    return this.#retryAfters.length > 0;
  }

  /** Whether batches wait for room in a report, or a new leader still lacks outcomes. */
  get isBehind(): boolean {
    return this.#queue.length > 0 || !this.complete;
  }

  /**
   * Whether each partition has few unreported outcomes beside the tasks that a crash would put in doubt anyway (R13).
   */
  get areFew(): boolean {
    for (const [partitionId, lists] of this.#finished) {
      const count = lists.reduce((sum, list) => sum + (list?.count ?? 0), 0);
      const partition = this.#state.partitions.get(partitionId);
      if (partition === undefined || count * UNFINISHED_PER_UNREPORTED > this.#countUnfinished(partition)) return false;
    }
    return true;
  }

  /**
   * The running and reserved tasks. Partitions with a backlog use up their reservations in turn, so each of them counts
   * what a commit reserves for the whole topic.
   */
  #countUnfinished({ partitionId, running, reservedOffsets, lanes, keys }: PartitionState): number {
    const topic = this.#state.slots.of(partitionId);
    const backlog = keys === null ? Math.min(lanes.untried, topic.finishingIn(topic.completionRate.horizonMs)) : 0;
    return running + Math.max(reservedOffsets.reserved, backlog);
  }

  /** Whether all that waits for a report are successes, and these cannot wait for the next claim. */
  get hasOnlyPromptSuccesses(): boolean {
    return (
      !this.mayPiggyback && this.#areAllExecuted && !this.isBehind && !this.hasWorkUpdates && !this.hasWorkUpdatesLeft
    );
  }

  get isEmpty(): boolean {
    return this.#queue.length === 0 && this.finishedCount === 0;
  }

  leaderLost(): void {
    this.complete = false;
    this.#workUpdates.clear();
  }

  forgetWorkUpdates(): void {
    this.#workUpdates.clear();
  }

  /** Removes and returns the batches that fit into the next report. */
  take(room: FrameBudget): OutcomeBatch[] {
    for (const [partitionId, updates] of this.#workUpdates)
      for (const phase of [GrantPhase.executing, GrantPhase.granted]) {
        const offsets = [...updates.keys()].filter((offset) => updates.get(offset) === phase);
        this.#add(partitionId, { phase, isWorkUpdate: true }, offsets.sort(ascending));
      }
    this.#workUpdates.clear();
    const taken = [...room.take(this.#workUpdatesLeft), ...room.take(this.#queue)];
    if (this.#queue.length > 0) return taken;
    this.complete = true;
    for (const [partitionId, lists] of this.#finished)
      lists.forEach((list, kind) => list && this.#addPacked(partitionId, FINAL_PHASES[kind]!, list.sorted()));
    this.#forgetFinished();
    return [...taken, ...room.take(this.#queue)];
  }

  ended(partitionId: PartitionId, offset: number, state: LocalTaskState): void {
    let lists = this.#finished.get(partitionId);
    if (lists === undefined) {
      lists = FINAL_PHASES.map(() => null);
      this.#finished.set(partitionId, lists);
      this.mayPiggyback &&= allowsLateSuccessReport(this.#state.ctx.topic(partitionId));
    }
    (lists[state - LocalTaskState.executed] ??= new OffsetList()).add(offset);
    this.finishedCount++;
    if (state === LocalTaskState.executed) return;
    this.#areAllExecuted = false;
    this.hurry();
  }

  /** Like `ended`, for a dead or parked task: the leader learns of it after `rowsWritten`. */
  withhold(partitionId: PartitionId, offset: number, state: LocalTaskState): void {
    this.#withheld.set(partitionId, offset, state);
  }

  /** False also if the task has left that state: after a rebalance, it may have been granted to this node again. */
  isWithheld(partitionId: PartitionId, offset: number): boolean {
    const withheld = this.#withheld.get(partitionId, offset);
    if (withheld === undefined) return false;
    const { partitions, revoked } = this.#state;
    return (revoked.get(partitionId, offset)?.state ?? partitions.get(partitionId)?.stateOf(offset)) === withheld;
  }

  /** The journal has acknowledged these rows, so the outcomes that waited for them are reported. */
  rowsWritten(written: readonly JournalRows[]): void {
    if (this.#withheld.size === 0) return;
    for (const { partitionId, offsets, ends } of written)
      for (let i = 0; i < ends.length; i++) {
        if (!isDeadOrParked(ends[i]!)) continue;
        const offset = offsetAt(offsets, i);
        if (this.isWithheld(partitionId, offset))
          this.ended(partitionId, offset, this.#withheld.get(partitionId, offset)!);
        this.#withheld.delete(partitionId, offset);
      }
  }

  /** The tasks that have ended so far do not wait for the next claim. Those that end after their report do again. */
  stopPiggybacking(): void {
    if (this.finishedCount > 0) this.mayPiggyback = false;
  }

  /**
   * Somebody may wait for this node, so outcomes and commits are not piggybacked for a while. Whoever still waits asks
   * again within that time.
   */
  hurry(): void {
    const { now, settings } = this.#state.ctx;
    this.urgentUntil = now + 2 * settings.doubtIntervalMs;
  }

  /** `offsets` must ascend. */
  #add(partitionId: PartitionId, reported: ReportedPhase, offsets: readonly number[], hashOf?: HashOf): void {
    this.#addPacked(partitionId, reported, packAnyOrder(offsets), hashOf);
  }

  /** A batch takes at most a quarter of a report, so that it always fits into one report. */
  #addPacked(partitionId: PartitionId, reported: ReportedPhase, all: Offsets, hashOf?: HashOf): void {
    const { phase, delayed, isWorkUpdate } = reported;
    const fitting = Math.floor(reportBytesMax(this.#state.ctx.settings) / 4 / OUTCOME_BYTES);
    const most = Math.min(OUTCOMES_PER_BATCH_MAX, fitting);
    const batches = isWorkUpdate ? this.#workUpdatesLeft : this.#queue;
    for (let begin = 0; begin < all.count; begin += most) {
      const offsets = sliceOffsets(all, begin, Math.min(all.count, begin + most));
      const hashes = hashOf === undefined ? NO_WORDS : new Uint32Array(2 * offsets.count);
      if (hashOf !== undefined) for (let i = 0; i < offsets.count; i++) hashes.set(hashOf(offsetAt(offsets, i)), 2 * i);
      const batch = { partitionId, phase, offsets, hashes };
      batches.push(delayed === undefined ? batch : { ...batch, delayed });
    }
  }

  #forgetFinished(): void {
    this.#finished.clear();
    this.finishedCount = 0;
    this.mayPiggyback = this.#areAllExecuted = true;
  }

  /**
   * Reports that the check or the handler of a task in doubt begins, or has ended. Returns whether that is a change.
   */
  setAtWork(partitionId: PartitionId, doubt: Doubt, isAtWork: boolean): boolean {
    if (doubt.atWork === isAtWork) return false;
    doubt.setAtWork(isAtWork);
    this.reportWork(partitionId, doubt.offset, isAtWork ? GrantPhase.executing : GrantPhase.granted);
    return true;
  }

  reportWork(partitionId: PartitionId, offset: number, phase: GrantPhase): void {
    this.#workUpdates.getOrInsert(partitionId, new Map()).set(offset, phase);
  }

  /** The leader passes the wait on to the task's other records. A task without an id of its own has none. */
  addRetryAfter(partition: PartitionState, offset: number, at: number): void {
    if (!partition.hasId(offset)) return;
    const [hi, lo] = hashIn(partition)(offset);
    this.#retryAfters.push({ partitionId: partition.partitionId, hi, lo, at });
  }

  /** Removes and returns those that fit into the next report. */
  takeRetryAfters(room: FrameBudget): RetryAfter[] {
    const { now } = this.#state.ctx;
    return room.take(this.#retryAfters).map(({ at, ...task }) => ({ ...task, ms: Math.max(0, Math.ceil(at - now)) }));
  }

  /** Queues all outcomes again, with hashes, for a leader that has not got them (R5). */
  queueAll(): void {
    this.#queue = [];
    this.complete = false;
    this.#forgetFinished();
    for (const partition of this.#state.partitions.values()) {
      this.reportGaps(partition.partitionId, partition.assignment.reservedGaps);
      const offsets = Array.from({ length: partition.fetchPosition - partition.base }, (_, i) => partition.base + i);
      this.#addByState(partition.partitionId, offsets, (offset) => partition.stateOf(offset), hashIn(partition));
    }
    for (const [partitionId, tasks] of this.#state.revoked.partitions) {
      const hashOf: HashOf = (offset) => [tasks.get(offset)!.hashHi, tasks.get(offset)!.hashLo];
      this.#addByState(partitionId, [...tasks.keys()].sort(ascending), (offset) => tasks.get(offset)!.state, hashOf);
    }
  }

  #addByState(
    partitionId: PartitionId,
    offsets: readonly number[],
    stateOf: (offset: number) => number,
    hashOf: HashOf,
  ): void {
    const byState = Map.groupBy(offsets, (offset) => (this.isWithheld(partitionId, offset) ? null : stateOf(offset)));
    for (const each of REPORTED) this.#add(partitionId, each, byState.get(each.state) ?? [], hashOf);
  }

  /**
   * Reports the hashes of tasks that a former owner's commit marks as final. After a crash of all nodes, no
   * other node knows these hashes.
   */
  reportFinals(partition: PartitionState, offsets: readonly number[]): void {
    this.#add(partition.partitionId, RECORDED, offsets, hashIn(partition));
  }

  /**
   * The leader waits for a hash of each offset that a commit reserves. For an offset without a record, this node
   * reports a hash that no task has.
   */
  reportGaps(partitionId: PartitionId, gaps: readonly number[]): void {
    this.#add(partitionId, RECORDED, gaps, (offset) => [0, offset % 2 ** 32 || 1]);
  }
}

function hashIn(partition: PartitionState): HashOf {
  return (offset) => [partition.hashes[2 * partition.slot(offset)]!, partition.hashes[2 * partition.slot(offset) + 1]!];
}
