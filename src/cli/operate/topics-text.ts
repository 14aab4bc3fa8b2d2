/** The table of `vouch status`: the tasks of each topic, in the whole cell. */
import { missingTopics } from "../../admin/api/node-status.ts";
import { tasksDelayed, tasksLeft, type TopicOverview } from "../../admin/api/overview.ts";
import type { Census } from "../../admin/cell-health/cell-facts.ts";
import { countText, table } from "../../admin/text/layout.ts";

const HEADINGS = ["topic", "left", "running", "retrying", "delayed", "dead", "parked", "state"];

/** Returns "" if no node has answered. */
export function topicsText({ answered, absent, unowned }: Census, topics: readonly TopicOverview[]): string {
  if (topics.length === 0) return "";
  const isAnyHidden = absent.some(({ kind }) => kind === "hidden");
  const missing = missingTopics(answered);
  const unhandled = answered.flatMap(({ unhandledTopics }) => unhandledTopics);
  const stateOf = ({ topic, pause, limit }: TopicOverview): string => {
    if (missing.includes(topic)) return "missing";
    if (unhandled.includes(topic)) return "no handler";
    if (pause !== null) return "paused";
    return limit === undefined ? "" : "limited";
  };
  const rows = topics.map((overview) => {
    const { topic, running, retrying, open } = overview;
    // Only a partition's owner knows its backlog, and a partial sum of 0 would say that all is done.
    const left = isAnyHidden || unowned.has(topic) || unhandled.includes(topic) ? undefined : tasksLeft(overview);
    const counts = [left, running, retrying, tasksDelayed(overview), open?.dead.count, open?.parked.count];
    return [topic, ...counts.map((count) => (count === undefined ? "?" : countText(count))), stateOf(overview)];
  });
  return table(HEADINGS, rows);
}
