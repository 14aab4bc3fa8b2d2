/** The routes of the dashboard's chart. */
import type { ReplayTerms } from "../../../admin/api/throughput.ts";
import { ALL_TOPICS } from "../../journal/format/journal-throughput.ts";
import { earliestSinceMs } from "../actions/replay/successes.ts";
import { json, requireTopic, type Route } from "../http/route.ts";
import type { NodeHandle } from "../node-handle.ts";

/** It answers from memory, so also while Kafka is down. A topic that only other nodes run has counts too. */
export const throughputRoute: Route<{ readonly node: NodeHandle }> = {
  path: "/throughput",
  access: "read",
  respond: ({ query }, { node }) =>
    json(node.parts.journal.throughput.day.report(query.get("topic") ?? ALL_TOPICS, Math.floor(Date.now()))),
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
