/** Adds up the retrying tasks that the nodes report. */
import type { TopicOverview } from "../api/overview.ts";
import type { Census } from "./cell-facts.ts";

type RetryingFields = Pick<TopicOverview, "retrying" | "retryingDelayed" | "retryingOldestMs">;

/** Returns no field if a part is unknown. A part is never shown as the whole. */
export function countRetrying(topic: string, { answered, absent }: Census): RetryingFields {
  if (absent.some(({ kind }) => kind === "hidden")) return {};
  const shares = answered.flatMap(({ retrying }) => retrying.filter((each) => each.topic === topic));
  // While the partition moves, two nodes can report it.
  const delayed = shares.find(({ isDelayed }) => isDelayed)?.count ?? null;
  if (delayed === null) return {};
  return {
    retrying: shares.reduce((sum, { isDelayed, count }) => sum + (isDelayed ? 0 : (count ?? 0)), delayed),
    retryingDelayed: delayed,
    retryingOldestMs: Math.max(...shares.map(({ oldestMs }) => oldestMs)),
  };
}
