/**
 * Builds what a commit says about the offsets above its position: which tasks are final, which may run until the next
 * commit, and how often tasks were tried (R15a). After a crash all other offsets count as new.
 */
import type { PartitionId } from "../../protocol/identity.ts";
import { OpenRun, Phase } from "../../protocol/messages.ts";
import { movesBacklogs } from "../../protocol/settings.ts";
import { covers, NO_RANGES, RangeBuilder, rangesFrom, type Ranges } from "../../collections/ranges.ts";
import { isDonePhase, isFinalPhase } from "../../replica/partition-table.ts";
import {
  bitAt,
  bitsEnd,
  MAY_RUN_RANGES_MAX,
  OFFSETS_TOLD_MAX,
  setBit,
  type CommitMetadata,
} from "../partition/metadata.ts";
import type { MemberState } from "../state/state.ts";
import { isFinal, State, Flag } from "../partition/task-life.ts";
import type { PartitionWindow } from "../partition/window.ts";

type CommitContent = Pick<CommitMetadata, "finals" | "mayRun" | "attempts" | "dueTimes" | "hasUntoldCopies">;

interface Draft {
  readonly position: number;
  readonly finals: number[];
  readonly mayRun: RangeBuilder;
  readonly attempts: number[];
}

/** `next`: the unstarted tasks that the scheduler reserves. */
export function contentAbove(
  state: MemberState,
  window: PartitionWindow,
  position: number,
  next: Ranges = NO_RANGES,
): CommitContent {
  const end = Math.min(window.fetchPosition, position + OFFSETS_TOLD_MAX);
  const finals: number[] = [];
  const mayRun = new RangeBuilder(MAY_RUN_RANGES_MAX);
  const attempts: number[] = [];
  const unlisted: number[] = []; // tasks that may have a letter, and are not in `attempts`
  let joins = false; // whether the next named offset extends the last range
  let at = Math.max(position, window.base);
  for (const freshFrom = Math.min(end, window.freshFrom); at < freshFrom; at++) {
    const slot = window.slot(at);
    const standing = window.states[slot]!;
    if (standing === State.absent) continue;
    const flags = window.flags[slot]!;
    if ((flags & Flag.recorded) !== 0) {
      setBit(finals, at - position);
      continue;
    }
    const tried = window.attempts[slot]!;
    // Until the journal has the row of a finished task, the commit says that the task may have run (J2). A task that
    // has only moved has not: its copy waits until a commit calls it final (J6).
    const isMoving = standing === State.writing || (standing === State.delayed && tried === 0);
    const mayHaveRun = (isFinal(standing) && !isMoving) || (flags & Flag.mayHaveRun) !== 0;
    const isReserved = mayHaveRun || covers(next, at);
    // J6. Of a task that still waits for its time, the next owner knows by its header that it may have a letter.
    const mayHaveLetter = window.needsLetterId(at);
    const needsItsId = mayHaveLetter && (isReserved || !window.waits.startsAt.has(at));
    if (tried > 0 || isMoving || needsItsId) attempts.push(at, tried);
    else if (mayHaveLetter) unlisted.push(at);
    if (isReserved) mayRun.add(at, at + 1, joins);
    joins = isReserved;
  }
  // All tasks from here on are new.
  const fresh = rangesFrom(next, at);
  for (let i = 0; i < fresh.length; i += 2) mayRun.add(fresh[i]!, fresh[i + 1]!, joins && fresh[i] === at);
  // Rule C2: after lost offsets, tasks can have run that lie too far above the position to be marked as final.
  for (at = end; at < Math.min(window.fetchPosition, window.freshFrom); at++) {
    const standing = window.stateOf(at);
    if (isFinal(standing) || (standing !== State.absent && window.has(at, Flag.mayHaveRun)))
      mayRun.add(at, at + 1, false);
  }
  keepRead(state, window, { position, finals, mayRun, attempts });
  // A key's backlog moves without a commit that tells of it (R28).
  const mayMove = movesBacklogs(state.ctx.topic(window.partitionId));
  // Merged ranges can name such a task, and then it may start on this commit.
  const namesUnlisted = unlisted.some((offset) => covers(mayRun.ranges, offset));
  const hasUntoldCopies = mayMove || namesUnlisted || window.mayHaveUnlistedLetter(position);
  const dueTimes = window.waits.dueAfter(state.ctx.cellMs);
  return { finals: new Uint8Array(finals), mayRun: mayRun.ranges, attempts, dueTimes, hasUntoldCopies };
}

/** Repeats what the former owner's commit says about records that this node has not fetched yet (rule C2). */
function keepRead(state: MemberState, window: PartitionWindow, { position, finals, mayRun, attempts }: Draft): void {
  const { fetchPosition, partitionId } = window;
  const { read } = window.assignment;
  if (read === null) return;
  const end = Math.min(read.position + bitsEnd(read.finals), position + OFFSETS_TOLD_MAX);
  for (let at = Math.max(fetchPosition, position); at < end; at++) {
    if (bitAt(read.finals, at - read.position)) setBit(finals, at - position);
  }
  const tried = new Map<number, number>();
  for (let i = 0; i < read.attempts.length; i += 2) {
    if (read.attempts[i]! >= fetchPosition) tried.set(read.attempts[i]!, read.attempts[i + 1]!);
  }
  const unread = rangesFrom(read.mayRun, fetchPosition);
  const limit = position + OFFSETS_TOLD_MAX;
  for (let i = 0; i < unread.length; i += 2) {
    const [begin, rangeEnd] = [unread[i]!, unread[i + 1]!];
    for (let at = begin; at < Math.min(rangeEnd, limit); at++) {
      const ended = endOf(state, partitionId, at, tried.has(at) || window.mayHaveUnlistedLetter(at));
      if (ended === null) mayRun.add(at, at + 1, false);
      else if (ended === "final") setBit(finals, at - position);
      else tried.set(at, ended || (tried.get(at) ?? 0)); // J6: it may still have a letter
    }
    if (rangeEnd > limit) mayRun.add(Math.max(begin, limit), rangeEnd, false);
  }
  for (const [offset, count] of [...tried].sort(([a], [b]) => a - b)) attempts.push(offset, count);
}

/** Returns the attempts of a task that has had no effect. Null if it may still run, or may have run. */
function endOf(
  state: MemberState,
  partitionId: PartitionId,
  offset: number,
  mayHaveLetter: boolean,
): "final" | number | null {
  const task = state.revoked.get(partitionId, offset);
  // A commit may call a task with an id final only when the journal has its row (J2). Here that is not certain.
  if (task !== undefined && isFinal(task.state)) return task.id === null && !mayHaveLetter ? "final" : null;
  // Only an admitted member with a lease has an up-to-date copy of the table: no grant counts before it has it (R3).
  const isCurrent = state.admitted && state.lease.valid(state.ctx.now);
  const table = isCurrent ? state.table.partitions.get(partitionId) : undefined;
  if (table !== undefined && offset < table.watermark) return "final";
  const entry = table?.read(offset) ?? null;
  if (entry === null) return null;
  if (isFinalPhase(entry.phase)) {
    // Dead and parked tasks always need their rows, because a person can send their letters back (J6).
    const wasDone = isDonePhase(entry.phase);
    const needsNoRow = entry.phase === Phase.recorded || (wasDone && !table!.hasId(offset) && !mayHaveLetter);
    return needsNoRow ? "final" : null;
  }
  if (entry.dirty) return null;
  if (entry.holder === "") return entry.attempts;
  const isHere = entry.holder === state.ctx.incarnation && task?.state === State.held && task.openRun === OpenRun.none;
  return isHere ? task.attempts : null;
}
