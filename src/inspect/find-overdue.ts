/**
 * Sorts a topic's unfinished tasks on this node into those that wait as the user has planned, and those that are
 * **overdue**: they could run now, as far as the definition and the record say. `StandstillMonitor` times the latter.
 *
 * Only the planned waits are listed here. Any other wait is overdue, so a cause that nobody has thought of still shows.
 *
 * Example, with `order: "key"`: offset 7 snoozes, 8 has the same key, and 9 has another key and no slot. Then 7 is
 * planned, 8 is behind another task, and 9 is overdue. A task that is behind counts as overdue only if no wait in the
 * topic explains it.
 */
import type { Member } from "../core/member/member.ts";
import type { PartitionState } from "../core/member/partition/partition-state.ts";
import { isFinal, LocalTaskState } from "../core/member/partition/task-life.ts";
import { whyLaneWaits } from "../core/member/scheduler/reasons.ts";
import type { MemberState } from "../core/member/state/state.ts";
import { type PartitionId, topicIndexOf } from "../core/protocol/identity.ts";
import { WaitingDuplicates } from "./waiting-duplicates.ts";
import { describeWait } from "./task-waits.ts";

export interface OverdueTask {
  readonly partitionId: PartitionId;
  readonly offset: number;
  /** Continues "waits for …". */
  readonly waitsFor: string;
}

export interface OverdueTasks {
  /** The first of each partition that has any. */
  readonly overdue: readonly OverdueTask[];
  /** There are unfinished tasks, and none of them is overdue or waits for a retry. */
  readonly waitsAsPlanned: boolean;
  /** When a handler last ran, or a check while checks give answers. */
  readonly workedAt: number;
}

/** "limited": a limit of the whole topic holds back this task, and so all after it. */
type WaitKind = "planned" | "limited" | "back-off" | "behind" | "overdue";

const BEHIND_IN_KEY: ReadonlySet<string | null> = new Set(["predecessor", "rival", "concurrency", "backlog", "round"]);

/** It can look at every fetched task of the topic, so do not call it for a busy one. */
export function findOverdue({ state, sweep }: Member, topic: number, now: number): OverdueTasks {
  const partitions = [...sweep.partitions].filter(
    (each) => topicIndexOf(each.partitionId) === topic && state.partitions.get(each.partitionId) === each,
  );
  const duplicates = new WaitingDuplicates(state.table, topic);
  const found = partitions.map((partition) => ({
    partition,
    first: firstOfEachKind(state, partition, duplicates, now),
  }));
  const has = (kind: WaitKind): boolean => found.some(({ first }) => first[kind] !== undefined);
  const isExplained = has("planned") || has("limited") || has("back-off");
  const overdue = found.flatMap(({ partition, first }): OverdueTask[] => {
    const offset = first.overdue ?? (isExplained ? undefined : first.behind);
    if (offset === undefined) return [];
    return [{ partitionId: partition.partitionId, offset, waitsFor: reasonText(state, partition, offset, now) }];
  });
  const { running, checking, startedAt, health } = state.slots.topics[topic]!;
  const checkedAt = checking > 0 ? now : startedAt;
  return {
    overdue,
    waitsAsPlanned: isExplained && overdue.length === 0 && !has("back-off"),
    workedAt: running > 0 ? now : health.checksAreSilent ? -Infinity : checkedAt,
  };
}

/** Returns offsets. The search ends at the first task that is overdue or limited. */
function firstOfEachKind(
  state: MemberState,
  partition: PartitionState,
  duplicates: WaitingDuplicates,
  now: number,
): { [kind in WaitKind]?: number } {
  const first: { [kind in WaitKind]?: number } = {};
  if (state.slots.paused.has(partition.partitionId)) return first;
  const { committable, fetchPosition, fetching, log } = partition;
  for (let offset = committable; offset < fetchPosition; offset++) {
    const current = partition.stateOf(offset);
    if (current === LocalTaskState.absent || isFinal(current)) continue;
    const kind = duplicates.has(partition, offset)
      ? "planned"
      : (ownWait(state, partition, offset, now) ?? queueWait(state, partition, offset, now));
    first[kind] ??= offset;
    if (kind === "overdue" || kind === "limited") return first;
  }
  if (log.end > fetchPosition) first[fetching.isHalted ? "behind" : "overdue"] ??= fetchPosition;
  return first;
}

/** Returns null if the task itself is ready, and waits for its key or a slot. */
function ownWait({ ctx }: MemberState, partition: PartitionState, offset: number, now: number): WaitKind | null {
  const { waits, doubts, claims, partitionId } = partition;
  const current = partition.stateOf(offset);
  if (current === LocalTaskState.executing) return "planned";
  const doubt = doubts.get(offset);
  if (doubt !== undefined && doubt.checksUnanswered > 0) return "overdue";
  const startsAt = waits.startsAt.get(offset) ?? 0;
  if (startsAt > now) {
    const hasFailed = partition.attemptsOf(offset) > 0 || waits.uncountedRetries.has(offset);
    return hasFailed && waits.snoozes.get(offset) !== startsAt ? "back-off" : "planned";
  }
  // These wait for the pause between two checks, or for `effectSettleMs`.
  if ((partition.lanes.timed.get(offset) ?? 0) > now) return "back-off";
  const write = partition.writes.get(offset);
  if (write !== undefined) return (write.from ?? 0) > now ? "back-off" : "overdue";
  if (current !== LocalTaskState.doubtful || claims.givenBack.has(offset)) return null;
  if (partition.keys?.isQueued(offset) === true) return null;
  return now < doubt!.since + ctx.topic(partitionId).effectSettleMs ? "back-off" : "overdue";
}

function queueWait(state: MemberState, partition: PartitionState, offset: number, now: number): WaitKind {
  if (partition.keys?.isQueued(offset) === true) {
    const gates = state.scheduler.keyGates(partition.partitionId);
    const gate = gates.findGate(partition, offset);
    const why = gate === undefined ? null : gates.whyWaits(gate, partition, offset);
    if (why === "rate") return "planned";
    if (partition.keys.isBehind(offset) && gate?.queueIn(partition)?.holders !== 0) return "behind";
    if (why !== null) return BEHIND_IN_KEY.has(why) ? "behind" : "overdue";
  }
  switch (whyLaneWaits(state, partition, partition.waits.laneFor(offset), now)) {
    case "cell-rate":
      return "limited";
    case "cell-slots":
      return state.slots.of(partition.partitionId).share!.isWithheld ? "overdue" : "limited";
    case "key":
    case "read-ahead":
      return "behind";
    default:
      return "overdue";
  }
}

function reasonText(state: MemberState, partition: PartitionState, offset: number, now: number): string {
  if (offset < partition.fetchPosition) return describeWait(state, partition, offset, now).waitsFor;
  const { stopped, fetching, partitionId } = partition;
  let obstacle = stopped || fetching.unreadable;
  if (fetching.lacksMemory) obstacle ||= "no memory for records is free (--record-bytes-max)";
  if (fetching.paused) obstacle ||= "the tasks before it are not committed";
  const fetch = `its node to fetch offset ${offset} of ${state.ctx.partitionName(partitionId)}`;
  return obstacle === "" ? fetch : `${fetch}: ${obstacle}`;
}
