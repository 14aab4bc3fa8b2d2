/**
 * Sorts a topic's unfinished tasks on this node into those that wait as the user has planned, and those that are
 * **overdue**: they could run now, as far as the definition and the record say. `StandstillMonitor` times the latter.
 *
 * Example, with `order: "key"`: offset 7 snoozes, 8 has the same key, and 9 has another key and no slot. Then 7 is
 * planned, 8 is behind another task, and 9 is overdue. A task that is behind counts as overdue only if no wait in the
 * topic explains it.
 */
import type { Member } from "../../core/member/member.ts";
import type { PartitionState } from "../../core/member/partition/partition-state.ts";
import { topicIndexOf, type RecordPosition } from "../../core/protocol/identity.ts";
import { describeWait } from "./task-waits.ts";
import { waitKind, type WaitKind } from "./wait-reasons.ts";
import { WaitFinder } from "./why-waits.ts";

export interface OverdueTask extends RecordPosition {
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

/** It can look at every fetched task of the topic, so do not call it for a busy one. */
export function findOverdue({ state, sweep }: Member, topic: number, now: number): OverdueTasks {
  const partitions = [...sweep.partitions].filter(
    (each) => topicIndexOf(each.partitionId) === topic && state.partitions.get(each.partitionId) === each,
  );
  const finder = new WaitFinder(state, now);
  const found = partitions.map((partition) => ({ partition, first: firstOfEachKind(finder, partition) }));
  const has = (kind: WaitKind): boolean => found.some(({ first }) => first[kind] !== undefined);
  const isExplained = has("planned") || has("limited") || has("back-off");
  const overdue = found.flatMap(({ partition, first }): OverdueTask[] => {
    const offset = first.overdue ?? (isExplained ? undefined : first.behind);
    if (offset === undefined) return [];
    return [{ partitionId: partition.partitionId, offset, waitsFor: reasonText(finder, partition, offset) }];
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
function firstOfEachKind(finder: WaitFinder, partition: PartitionState): { [kind in WaitKind]?: number } {
  const first: { [kind in WaitKind]?: number } = {};
  if (finder.state.slots.paused.has(partition.partitionId)) return first;
  const { committable, fetchPosition, fetching, log } = partition;
  for (let offset = committable; offset < fetchPosition; offset++) {
    const { reason, until = Infinity } = finder.ofTask(partition, offset) ?? {};
    if (reason === undefined || reason === "commit") continue;
    const kind = until < finder.now && reason !== "duplicate" ? "overdue" : waitKind(reason);
    first[kind] ??= offset;
    if (kind === "overdue" || kind === "limited") return first;
  }
  if (log.end > fetchPosition) first[fetching.isHalted ? "behind" : "overdue"] ??= fetchPosition;
  return first;
}

function reasonText(finder: WaitFinder, partition: PartitionState, offset: number): string {
  if (offset < partition.fetchPosition) return describeWait(finder, partition, offset).waitsFor;
  const { stopped, fetching, partitionId } = partition;
  let obstacle = stopped || fetching.unreadable;
  if (fetching.lacksMemory) obstacle ||= "no memory for records is free (--record-bytes-max)";
  if (fetching.paused) obstacle ||= "the tasks before it are not committed";
  const fetch = `its node to fetch offset ${offset} of ${finder.state.ctx.partitionName(partitionId)}`;
  return obstacle === "" ? fetch : `${fetch}: ${obstacle}`;
}
