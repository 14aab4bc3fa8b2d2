/** The routes of the dashboard's chart. */
import type { ReplayTerms } from "../../../admin/api/throughput.ts";
import { ALL_TOPICS } from "../../journal/format/journal-throughput.ts";
import type { Period } from "../../journal/journal-times.ts";
import type { Decisions } from "../actions/decisions.ts";
import { earliestSinceMs } from "../actions/replay/successes.ts";
import { json, numberParameter, requireTopic, type Route } from "../http/route.ts";
import type { NodeHandle } from "../node-handle.ts";
import type { CellMonitor } from "./cell-monitor.ts";
import { countEnded } from "./ended-in-period.ts";

/** It answers from memory, so also while Kafka is down. A topic that only other nodes run has counts too. */
export const throughputRoute: Route<{ readonly node: NodeHandle; readonly monitor: CellMonitor }> = {
  path: "/throughput",
  access: "read",
  respond({ query }, { node, monitor }) {
    const members = new Set(monitor.members().map(({ nodeId }) => nodeId));
    const { day } = node.parts.journal.throughput;
    return json(day.report(query.get("topic") ?? ALL_TOPICS, Math.floor(Date.now()), (id) => members.has(id)));
  },
};

/** The query has a period, and perhaps a topic. The response is a number, or null if it is not known any more. */
export const endedRoute: Route<{ readonly node: NodeHandle; readonly monitor: CellMonitor }> = {
  path: "/throughput/ended",
  access: "read",
  async respond({ query, signal }, { node, monitor }) {
    using _ = monitor.periodCounts.enter("counts of ended tasks");
    return json(await countEnded(node, { topic: query.get("topic") ?? ALL_TOPICS, ...periodOf(query), signal }));
  },
};

function periodOf(query: URLSearchParams): Period {
  const timeOf = (name: string): number => numberParameter(query, name, [0, Number.MAX_SAFE_INTEGER]) ?? 0;
  return { sinceMs: timeOf("sinceMs"), untilMs: timeOf("untilMs") };
}

/** The query has a topic, and `id` or a period. */
export const executedByRoute: Route<{ readonly node: NodeHandle; readonly decisions: Decisions }> = {
  path: "/executed-by",
  access: "read",
  async respond({ query, signal }, { node, decisions }) {
    const topic = query.get("topic") ?? "";
    requireTopic(topic, node.names.topics);
    const selection = query.get("id") ?? periodOf(query);
    return json(await decisions.findExecutedBy(topic, selection, signal));
  },
};

export const replayTermsRoute: Route<{ readonly node: NodeHandle }> = {
  path: "/replay-terms",
  access: "read",
  async respond({ query }, { node }) {
    const topic = query.get("topic") ?? "";
    requireTopic(topic, node.names.topics);
    const hasCheck = node.options.tasks.some((task) => task.topic === topic && task.check !== null);
    return json({ sinceMs: await earliestSinceMs(node), hasCheck } satisfies ReplayTerms);
  },
};
