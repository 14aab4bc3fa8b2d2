/**
 * Says what a task or a topic waits for, in the words of `wait-reasons.ts`. `vouch task`, `vouch status`, the lists and
 * the overview show that.
 */
import { topicIndexOf } from "../../core/protocol/identity.ts";
import type { SideTopicKind } from "../../core/protocol/outcomes.ts";
import type { MemberState } from "../../core/member/state/state.ts";
import { LocalTaskState } from "../../core/member/partition/task-life.ts";
import type { PartitionState } from "../../core/member/partition/partition-state.ts";
import { movesAfterCheck } from "../../core/member/retries/retry-policy.ts";
import type { TopicWait } from "../../admin/api/core-status.ts";
import type { Wait, WaitCode } from "../../admin/api/task-view.ts";
import { WAIT_TEXTS } from "./wait-reasons.ts";
import { countWaiting, findOldestQueued, type LaneWait, WaitFinder } from "./why-waits.ts";
import { stoppedText } from "../../admin/text/task-end-text.ts";

/** Returns what one task of a partition that this node owns waits for. */
export function describeWait(finder: WaitFinder, partition: PartitionState, offset: number): Wait {
  const found = finder.ofTask(partition, offset);
  if (found === null) return wait("");
  const { reason, until = Infinity } = found;
  const marker = reason === "duplicate" ? undefined : partition.waits.cancelMarkers.byOffset.get(offset);
  const stop = marker?.isConfirmed === true ? `; ${stoppedText(marker)}` : "";
  const laneWait = { reason, partition, lane: partition.waits.laneFor(offset) };
  return {
    waitsFor:
      reasonText(finder, laneWait, offset) +
      stop +
      (movesAfterCheck(partition, offset) ? "; after its check, a retry moves to .later" : ""),
    waitCode: codeOf(finder.state, laneWait, offset),
    withinMs: until === Infinity ? null : Math.max(0, until - finder.now),
    ...((reason === "verdict" || reason === "leader-answer") && { awaitsLeader: true }),
  };
}

/** Returns what the records that this node has not fetched yet are waiting for. */
export function describeUnfetchedWait(finder: WaitFinder, partition: PartitionState): string {
  const reason = finder.ofLane(partition, "untried");
  if (reason !== "stopped" && reason !== "paused") return "the tasks before it in its partition";
  return reasonText(finder, { reason, partition, lane: "untried" });
}

/** One entry for each topic of which this node owns partitions. */
export function topicWaits(state: MemberState, now: number): TopicWait[] {
  const finder = new WaitFinder(state, now);
  const byTopic = Map.groupBy(state.partitions.values(), ({ partitionId }) => topicIndexOf(partitionId));
  return [...byTopic].map(([topic, partitions]) => {
    const waiting = partitions.reduce((sum, partition) => sum + countWaiting(partition), 0);
    const next = finder.ofTopic(partitions);
    const timed = waiting > 0 ? "a back-off or a run-at" : "";
    const waitsFor = next === null ? timed : reasonText(finder, next);
    const waitCode = next === null ? "other" : codeOf(state, atOldestKey(finder, next));
    return { topic, running: state.slots.topics[topic]!.running, waiting, waitsFor, waitCode };
  });
}

/** The reason of a task that this node still has, although its partition has moved to another node. */
export function describeRevokedWait(current: number, kind: SideTopicKind | null): Wait {
  if (current === LocalTaskState.executing) return wait("its handler to end; the partition has moved");
  if (current === LocalTaskState.writing)
    return wait(`the log to acknowledge it as ${kind ?? "parked"}; the partition has moved`);
  if (current >= LocalTaskState.executed) return wait("the commit of the partition's new owner");
  return wait("the partition's new owner to ask for it");
}

function wait(waitsFor: string): Wait {
  return { waitsFor, waitCode: "other", withinMs: null };
}

function codeOf({ slots }: MemberState, { reason, partition }: LaneWait, offset: number = -1): WaitCode {
  if (reason === "duplicate") return partition.requeued.decisionAt(offset)?.action === "cancel" ? "decision" : reason;
  if (reason !== "turn") return reason === "topic-slots" ? "concurrency" : "other";
  const { slotsMax, used } = slots.of(partition.partitionId);
  return slotsMax < slots.concurrency && used + partition.lanes.size > slotsMax ? "turn-at-concurrency" : "turn";
}

function reasonText(finder: WaitFinder, found: LaneWait, offset: number = -1): string {
  const { state, now } = finder;
  const { reason, partition, lane } = found;
  if (reason === "key") return reasonText(finder, atOldestKey(finder, found), findOldestQueued(partition));
  const topic = state.slots.of(partition.partitionId);
  return WAIT_TEXTS[reason]({ state, topic, partition, lane, offset, now, code: codeOf(state, found, offset) });
}

/** A lane that waits for "key" has the reason of its oldest queued task. */
function atOldestKey(finder: WaitFinder, found: LaneWait): LaneWait {
  const { reason, partition } = found;
  return reason === "key" ? { ...found, reason: finder.atKey(partition, findOldestQueued(partition)).reason } : found;
}
