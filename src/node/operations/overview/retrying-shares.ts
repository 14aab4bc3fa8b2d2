/** Adds up the retrying tasks in this node's memory by topic. Their records know what happened before they got here. */
import type { RetryingShare } from "../../../admin/api/retrying.ts";
import type { RetryingTask } from "../../inspect/retrying-tasks.ts";
import { inheritedRetryingSince } from "../../../tasks/records/retrying.ts";
import type { Consumption } from "../../consumer/consumption.ts";
import { isBareDecision } from "../../../tasks/records/bare-decision.ts";

export function retryingInMemory(
  tasks: Iterable<RetryingTask>,
  consumption: Pick<Consumption, "record">,
  cellMs: number,
): RetryingShare[] {
  const shares = new Map<string, { count: number; oldestMs: number }>();
  for (const { topic, partitionId, offset, forMs } of tasks) {
    const record = consumption.record(partitionId, offset);
    if (isBareDecision(record)) continue;
    const share = shares.getOrInsertComputed(topic, () => ({ count: 0, oldestMs: 0 }));
    share.count++;
    share.oldestMs = Math.round(Math.max(share.oldestMs, forMs, cellMs - inheritedRetryingSince(record)));
  }
  return [...shares].map(([topic, share]) => ({ topic, isDelayed: false, ...share }));
}
