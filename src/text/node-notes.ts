/** Sentences about one node's status: pauses, limits, waiting tasks and dedup windows. For `status` and `/readyz`. */
import { escapeText } from "../util/escape.ts";
import { countText } from "./layout.ts";
import { limitedText } from "./operator-limits.ts";
import { ageText } from "./words.ts";
import type { NodeStatus } from "../http-api/node-status.ts";

export function pauseTexts({ pauses = {} }: NodeStatus): readonly string[] {
  return Object.entries(pauses).map(([topic, { by, why, at }]) =>
    escapeText(`${topic}: paused by ${by} at ${at.slice(0, 19)}Z: ${why}`),
  );
}

export function limitTexts({ operatorLimits = {} }: NodeStatus): readonly string[] {
  return Object.entries(operatorLimits).map(([topic, limit]) =>
    escapeText(`${topic}: ${limitedText(limit)} by ${limit.by} at ${limit.at.slice(0, 19)}Z`),
  );
}

/** The scheduler's reason for each topic whose tasks wait on this node. */
export function topicWaitTexts({ topics, core: { topicWaits = [] } }: NodeStatus): readonly string[] {
  return topicWaits
    .filter(({ waiting }) => waiting > 0)
    .map(({ topic, waiting, waitsFor }) => {
      const tasks = `${countText(waiting)} delivered ${waiting === 1 ? "task waits" : "tasks wait"}`;
      return `${topics[topic] ?? "?"}: ${tasks} for ${waitsFor}`;
    });
}

export function dedupWindowTexts({ dedupWindows = [] }: NodeStatus): readonly string[] {
  return dedupWindows.map(({ topic, ids, ageMs, isFull }) => {
    const text = `${topic}: remembers ${countText(ids)} task ${ids === 1 ? "id" : "ids"} of the last ${ageText(ageMs)}`;
    return isFull ? `${text}, and forgets older ones` : text;
  });
}
