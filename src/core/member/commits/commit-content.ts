/**
 * Builds what a commit's metadata says about the offsets above its position (R15a): which tasks are final, which are
 * reserved and so may run until the next commit, and how often tasks were tried. After a crash all others count as new.
 *
 *     100  executing                            reserved
 *     101  executed, and its row is written     final
 *     102  executed, its row is not written     reserved: only the journal's row makes it final (J2)
 *     103  has failed cleanly, and backs off    one attempt; not reserved, because it has had no effect
 *     104  granted, and next to start           reserved
 *     105  held (fetched, not claimed yet)      nothing
 *
 * Each commit replaces the one before it. So it must also repeat what a former owner's commit said about records that
 * this node has not fetched yet, unless the node knows by now how those tasks ended (rule C2).
 *
 * Invariant: every task at or above the position that may have had an effect is reserved or marked as final.
 *
 * `commits.ts` calls this for each commit, and `reports.ts` for a partition report. `partition/metadata.ts` encodes it.
 */
import type { PartitionId } from "../../protocol/identity.ts";
import { LastRunEnd, GrantPhase } from "../../protocol/messages.ts";
import { covers, NO_RANGES, RangeBuilder, rangesFrom, type Ranges } from "../../collections/ranges.ts";
import { isDonePhase, isFinalPhase } from "../../replica/partition-table.ts";
import {
  bitsEnd,
  RESERVED_RANGES_MAX,
  BITMAP_OFFSETS_MAX,
  setBit,
  type CommitMetadata,
} from "../partition/metadata.ts";
import type { MemberState } from "../state/state.ts";
import { isFinal, LocalTaskState, Flag } from "../partition/task-life.ts";
import type { PartitionState } from "../partition/partition-state.ts";

type CommitContent = Pick<CommitMetadata, "finals" | "mayRun" | "attempts" | "dueTimes" | "hasUnlistedSideRecords">;

interface Draft {
  readonly position: number;
  /** A bitmap in bytes: bit i means that the task at `position + i` is final. */
  readonly finals: number[];
  /** The reserved offsets. */
  readonly mayRun: RangeBuilder;
  /** `[offset, attempts, …]`, ascending. */
  readonly attempts: number[];
}

/** `next`: the unstarted tasks that the scheduler reserves. All `Ranges` are `[begin, end, begin, end, …]`. */
export function buildCommitContent(
  state: MemberState,
  partition: PartitionState,
  position: number,
  next: Ranges = NO_RANGES,
): CommitContent {
  const end = Math.min(partition.fetchPosition, position + BITMAP_OFFSETS_MAX);
  const finals: number[] = [];
  const mayRun = new RangeBuilder(RESERVED_RANGES_MAX);
  const attempts: number[] = [];
  const unlisted: number[] = []; // tasks that may have a record in a side topic, and are not in `attempts`
  // Whether the next reserved offset extends the last range, across offsets without an unfinished task.
  let joins = false;
  const formerEnd = partition.assignment.reservedEnd;
  let at = Math.max(position, partition.base);
  // The tasks from `freshFrom` on were never claimed or tried, so the scan stops there. `Flag.recorded` means that the
  // task is final and needs no further journal row. A side topic is `.dead`, `.parked` or `.later`.
  for (const freshFrom = Math.min(end, partition.freshFrom); at < freshFrom; at++) {
    const slot = partition.slot(at);
    const taskState = partition.states[slot]!;
    if (taskState === LocalTaskState.absent) continue;
    const flags = partition.flags[slot]!;
    // A node that gets its own executed task back writes its row again. Meanwhile the task must stay final.
    if (
      (flags & Flag.recorded) !== 0 ||
      (at < formerEnd && taskState === LocalTaskState.executed && partition.assignment.wasFinal(at))
    ) {
      setBit(finals, at - position);
      continue;
    }
    const tried = partition.attempts[slot]!;
    // Until the journal has the row of a finished task, the commit says that the task may have run (J2). That is not
    // needed for a task that has only moved to a side topic: its record there waits until a commit marks this one final
    // (J6).
    const isMoving = taskState === LocalTaskState.writing || (taskState === LocalTaskState.delayed && tried === 0);
    const mayHaveRun = (isFinal(taskState) && !isMoving) || (flags & Flag.mayHaveRun) !== 0;
    const isReserved = mayHaveRun || covers(next, at);
    // The next owner must learn which tasks may have a record in a side topic, so they are listed in `attempts` (J6). A
    // task that still waits for its time need not be: the next owner sees its header `run-at`.
    const mayHaveSideRecord = partition.needsSideRecordId(at);
    const needsItsId = mayHaveSideRecord && (isReserved || !partition.waits.startsAt.has(at));
    if (tried > 0 || isMoving || needsItsId) attempts.push(at, tried);
    else if (mayHaveSideRecord) unlisted.push(at);
    if (isReserved) mayRun.add(at, at + 1, joins);
    joins = isReserved;
  }
  // All tasks from here on are new.
  const fresh = rangesFrom(next, at);
  for (let i = 0; i < fresh.length; i += 2) mayRun.add(fresh[i]!, fresh[i + 1]!, joins && fresh[i] === at);
  // After lost offsets, tasks can have run that lie too far above the position for the bitmap. Reserve them (rule C2).
  for (at = end; at < Math.min(partition.fetchPosition, partition.freshFrom); at++) {
    const taskState = partition.stateOf(at);
    if (isFinal(taskState) || (taskState !== LocalTaskState.absent && partition.has(at, Flag.mayHaveRun)))
      mayRun.add(at, at + 1, false);
  }
  carryOverLastCommit(state, partition, { position, finals, mayRun, attempts });
  // Tasks that wait for their key or for a slot move to `<topic>.later` without a commit that lists them (R28, R35).
  const mayMove = partition.keys?.isLimited === true || partition.commits.announcesMoves;
  // Merged ranges can reserve an unlisted task, and then it may start on this commit.
  const reservesUnlisted = unlisted.some((offset) => covers(mayRun.ranges, offset));
  const hasUnlistedSideRecords = mayMove || reservesUnlisted || partition.mayHaveUnlistedSideRecord(position);
  // For tasks that wait in this partition because of `order: "key"`.
  const dueTimes = partition.waits.dueTimesOfUnfinished();
  return { finals: new Uint8Array(finals), mayRun: mayRun.ranges, attempts, dueTimes, hasUnlistedSideRecords };
}

/** Repeats what the former owner's commit says about records that this node has not fetched yet (rule C2). */
function carryOverLastCommit(
  state: MemberState,
  partition: PartitionState,
  { position, finals, mayRun, attempts }: Draft,
): void {
  const { fetchPosition, partitionId } = partition;
  const { lastCommit } = partition.assignment;
  if (lastCommit === null) return;
  const end = Math.min(lastCommit.position + bitsEnd(lastCommit.finals), position + BITMAP_OFFSETS_MAX);
  for (let at = Math.max(fetchPosition, position); at < end; at++) {
    if (partition.assignment.wasFinal(at)) setBit(finals, at - position);
  }
  const tried = new Map<number, number>();
  for (let i = 0; i < lastCommit.attempts.length; i += 2) {
    if (lastCommit.attempts[i]! >= fetchPosition) tried.set(lastCommit.attempts[i]!, lastCommit.attempts[i + 1]!);
  }
  const unread = rangesFrom(lastCommit.mayRun, fetchPosition);
  const limit = position + BITMAP_OFFSETS_MAX;
  for (let i = 0; i < unread.length; i += 2) {
    const begin = unread[i]!;
    const rangeEnd = unread[i + 1]!;
    for (let at = begin; at < Math.min(rangeEnd, limit); at++) {
      const ended = findUnfetchedOutcome(
        state,
        partitionId,
        at,
        tried.has(at) || partition.mayHaveUnlistedSideRecord(at),
      );
      if (ended === null) mayRun.add(at, at + 1, false);
      else if (ended === "final") setBit(finals, at - position);
      // Listed even with 0: it may have a record in a side topic (J6).
      else tried.set(at, ended || (tried.get(at) ?? 0));
    }
    if (rangeEnd > limit) mayRun.add(Math.max(begin, limit), rangeEnd, false);
  }
  for (const [offset, count] of [...tried].sort(([a], [b]) => a - b)) attempts.push(offset, count);
}

/**
 * What this node knows about a reserved task that it has not fetched, from an earlier assignment or from the grant
 * table. Returns "final" if a commit may mark it as final, or its number of attempts if it has had no effect and is not
 * running. Returns null if it must stay reserved.
 */
function findUnfetchedOutcome(
  state: MemberState,
  partitionId: PartitionId,
  offset: number,
  mayHaveSideRecord: boolean,
): "final" | number | null {
  // `revoked` has the tasks that ran here before a rebalance took their partition away.
  const task = state.revoked.get(partitionId, offset);
  // A commit may call a task with an id final only when the journal has its row (J2). Here that is not certain.
  // A withheld task has a dead letter, and no row yet.
  if (task !== undefined && isFinal(task.state))
    return task.id === null && !mayHaveSideRecord && !state.unreported.isWithheld(partitionId, offset) ? "final" : null;
  // The grant table is the leader's record of who runs what. Only a member of the in-sync set with a lease has an
  // up-to-date copy: no grant counts before that member has it (R3). All tasks below its watermark are committed.
  const isCurrent = state.admitted && state.lease.valid(state.ctx.now);
  const table = isCurrent ? state.table.partitions.get(partitionId) : undefined;
  if (table !== undefined && offset < table.watermark) return "final";
  const entry = table?.read(offset) ?? null;
  if (entry === null) return null;
  if (isFinalPhase(entry.phase)) {
    // Dead and parked tasks always need their rows, because an operator can redrive their dead letters (J6).
    const wasDone = isDonePhase(entry.phase);
    const needsNoRow = entry.phase === GrantPhase.recorded || (wasDone && !table!.hasId(offset) && !mayHaveSideRecord);
    return needsNoRow ? "final" : null;
  }
  // `dirty`: the task may have run. `holder`: the process that has its grant, or "" for none. `openRun`: how a run on
  // this node ended, if it may have had an effect.
  if (entry.dirty) return null;
  if (entry.holder === "") return entry.attempts;
  const isHere =
    entry.holder === state.ctx.incarnation && task?.state === LocalTaskState.held && task.openRun === LastRunEnd.none;
  return isHere ? task.attempts : null;
}
