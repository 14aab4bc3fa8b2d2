/** Finds the topics in which checks give no answer and no task succeeds, for the alarm `check-outage` (R20). */
import { ASK_MS_MIN, isOutage } from "../../core/member/retries/unanswered-checks.ts";
import type { MemberState } from "../../core/member/state/state.ts";
import { ageText } from "../../admin/text/words.ts";
import { idText } from "../../util/escape.ts";

interface Outage {
  readonly count: number;
  /** The task that has waited longest, and since when. */
  readonly task: string;
  readonly since: number;
}

/** Returns the alarm's messages, by topic. */
export function findCheckOutages(state: MemberState, now: number): ReadonlyMap<string, string> {
  const { ctx, slots } = state;
  const outages = new Map<string, Outage>();
  for (const partition of state.doubtCount === 0 ? [] : state.partitions.values())
    for (const doubt of partition.doubts.values()) {
      const { partitionId } = partition;
      const since = slots.paused.countsFrom(partitionId, doubt.unansweredSince);
      if (doubt.checksUnanswered === 0 || now - since < ASK_MS_MIN || !isOutage(state, partition, doubt)) continue;
      const topic = ctx.topic(partitionId).name;
      const known = outages.get(topic);
      const count = (known?.count ?? 0) + 1;
      if (known !== undefined && known.since <= since) outages.set(topic, { ...known, count });
      else {
        const { id } = partition.taskAt(doubt.offset);
        const task = id ? idText(id) : `the task at ${ctx.partitionName(partitionId)}:${doubt.offset}`;
        outages.set(topic, { count, task, since });
      }
    }
  return new Map(outages.entries().map(([topic, outage]) => [topic, outageText(topic, outage, now)]));
}

function outageText(topic: string, { count, task, since }: Outage, now: number): string {
  const others = count === 1 ? "" : ` and ${count - 1} more`;
  return (
    `the check of ${topic} has thrown or timed out for ${ageText(now - since)}, about ${task}${others}, and no task ` +
    "of the topic has succeeded meanwhile. That counts as an outage, in which the check is asked for up to a day"
  );
}
