/** Sentences about one node's status: pauses, limits, waiting tasks and dedup windows. For `status` and `/readyz`. */
import { escapeText } from "../../util/escape.ts";
import { countText } from "./layout.ts";
import { limitedText } from "./operator-limits.ts";
import { ageText } from "./words.ts";
import type { NodeStatus } from "../api/node-status.ts";

export function pauseTexts({ pauses }: NodeStatus): readonly string[] {
  return Object.entries(pauses).map(([topic, { by, why, at }]) =>
    escapeText(`${topic}: paused by ${by} at ${at.slice(0, 19)}Z: ${why}`),
  );
}

export function limitTexts({ operatorLimits }: NodeStatus): readonly string[] {
  return Object.entries(operatorLimits).map(([topic, limit]) =>
    escapeText(`${topic}: ${limitedText(limit)} by ${limit.by} at ${limit.at.slice(0, 19)}Z`),
  );
}

/** The schedulers' reasons why tasks wait on these nodes: one sentence for each topic and reason. */
export function topicWaitTexts(nodes: readonly NodeStatus[]): readonly string[] {
  const waits = nodes.flatMap(({ topics, core: { topicWaits } }) =>
    topicWaits.filter(({ waiting }) => waiting > 0).map((wait) => ({ ...wait, topic: topics[wait.topic] ?? "?" })),
  );
  return [...Map.groupBy(waits, ({ topic, waitsFor }) => `${topic} ${waitsFor}`).values()].map((same) => {
    const count = same.reduce((sum, { waiting }) => sum + waiting, 0);
    const { topic, waitsFor } = same[0]!;
    return `${topic}: ${countText(count)} delivered ${count === 1 ? "task waits" : "tasks wait"} for ${waitsFor}`;
  });
}

export function dedupWindowTexts({ dedupWindows }: NodeStatus): readonly string[] {
  return dedupWindows.map(({ topic, ids, ageMs, isFull }) => {
    const text = `${topic}: remembers ${countText(ids)} task ${ids === 1 ? "id" : "ids"} of the last ${ageText(ageMs)}`;
    return isFull ? `${text}, and forgets older ones` : text;
  });
}
