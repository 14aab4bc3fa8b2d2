/**
 * A task that waits for a back-off, a paused topic or a circuit breaker gives its grant back to the leader (R11).
 * Otherwise every other record with its task id would have to wait too. The task keeps its attempts, its due time and
 * its doubt, and is claimed again when it can start. `Member` calls this at each visit of a partition.
 *
 * A grant is the leader's permission to run a task. An *adopted* task may have run before (it is a *doubt*), and its
 * grant lets this node ask the user's check. A *held* task has no grant. The *probe* is the one task that an open
 * circuit breaker lets start.
 */
import type { AnswerItem } from "../../protocol/messages.ts";
import { buildAnswer, mayGiveBack } from "../answers.ts";
import { LocalTaskState, UNKNOWN_TASK } from "../partition/task-life.ts";
import type { PartitionState } from "../partition/partition-state.ts";
import type { MemberState } from "../state/state.ts";

/**
 * A shorter wait is not worth another claim. It is also the interval at which a partition is searched for such tasks.
 */
const WAIT_MS_MIN = 1_000;
/** So many answers fit into a frame. */
const ITEMS_MAX = 1_024;

/** Returns the refusals to send to the leader, or null if there are none. */
export function releaseIdleGrants(state: MemberState, partition: PartitionState): AnswerItem[] | null {
  const { now } = state.ctx;
  const { partitionId, lanes, claims, waits } = partition;
  const isPaused = state.slots.paused.has(partitionId);
  // With limits per key, a task keeps its grant behind the topic's breaker: without it, it could not become the probe
  // (R28).
  const awaitsProbe = state.slots.of(partitionId).health.breaker.isOpen && partition.keys?.isLimited !== true;
  // `lanes.timed` has the tasks that wait for their time.
  const mayWait =
    (isPaused || awaitsProbe || lanes.timed.size > 0) &&
    partition.granted + partition.countOf(LocalTaskState.adopted) > 0;
  const isDue = mayWait && now >= claims.giveBackAt && state.mayStart();
  claims.setGiveBackAt(
    !mayWait ? Infinity : Math.min(now < claims.giveBackAt ? claims.giveBackAt : Infinity, now + WAIT_MS_MIN),
  );
  if (!isDue) return null;
  // The task that the breaker lets start next (the probe) keeps its grant. A new grant takes two round trips, in which
  // other partitions would pass it each time (R21).
  const nextProbe = awaitsProbe && !isPaused ? state.scheduler.nextUntriedIn(partition) : undefined;
  const items: AnswerItem[] = [];
  // No task from `freshFrom` on has a grant. One that a commit has reserved (`mayStart`) can pass the breaker soon.
  for (let offset = partition.committable; offset < partition.freshFrom && items.length < ITEMS_MAX; offset++) {
    if (offset === nextProbe || !mayGiveBack(partition, offset)) continue;
    const dueAt = waits.startsAt.get(offset) ?? 0;
    const backsOff = dueAt > now + WAIT_MS_MIN && waits.wasTried(offset) && !waits.awaitsEarlyCheck(offset);
    if (
      !backsOff &&
      !isPaused &&
      !(awaitsProbe && lanes.isUntried(offset) && !partition.reservedOffsets.mayStart(offset))
    )
      continue;
    const item = { partitionId, offset, grantNumber: partition.grantNumberOf(offset), revoke: true };
    items.push(buildAnswer(item, "refused", { ...UNKNOWN_TASK, attempts: partition.attemptsOf(offset) }, false));
    // Both `set` and `hold` make the task held, but `hold` also has it claimed again in the order of the offsets.
    if (partition.doubts.has(offset)) state.doubt(partition, offset);
    else if (backsOff) partition.set(offset, LocalTaskState.held);
    else partition.hold(offset);
    partition.doubts.get(offset)?.askAgain(backsOff ? dueAt : Infinity);
    claims.gaveBack(offset, backsOff);
  }
  return items.length === 0 ? null : items;
}
