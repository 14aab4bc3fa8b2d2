/**
 * The routes `GET /list` and `GET /list/count`, and the internal route through which a node fetches the other nodes'
 * shares of a page.
 */
import { COUNT_PATH, COUNT_WITH_PROGRESS } from "../../../admin/api/task-count.ts";
import {
  LIST_LIMIT,
  LIST_LIMIT_MAX,
  LIST_NAMES,
  type ListedTask,
  type ListPage,
  type ListRequest,
} from "../../../admin/api/task-list.ts";
import { CLOCKS_DIFFER_MS } from "../../journal/journal-times.ts";
import { escapedJson } from "../../../util/escape.ts";
import { parseIsoTime } from "../../../util/iso-time.ts";
import type { FailedTasks } from "../failed/failed-tasks.ts";
import { asksForPreviews, choiceParameter, HttpError, json, numberParameter, type Route } from "../http/route.ts";
import type { NodeWith } from "../node-handle.ts";
import type { TaskCounter } from "./count/task-counter.ts";
import { finishedTasks } from "./finished-tasks.ts";
import { withKeys } from "./listed-keys.ts";
import { NodeShare } from "./node-share.ts";
import { parseCursor } from "./paging.ts";
import { type ListSources, SHARE_PATH, unfinishedTasks } from "./unfinished-tasks.ts";
import { lookUpFailures } from "./listed-failures.ts";

interface RouteContext extends ListSources {
  readonly failed: Pick<FailedTasks, "findFailures">;
}

const HASHED = "this cell stores hashes of task ids (--journal-ids), so only a whole id matches";

export const listRoute: Route<RouteContext> = {
  path: "/list",
  usage: "/list?state=…",
  access: "read",
  async respond({ query, signal, seesPayloads }, sources) {
    const { node, decisions, failed } = sources;
    const question = parseListRequest(query);
    const { topic, state, prefix } = question;
    const withPreviews = asksForPreviews(query);
    const showsKeys = seesPayloads && choiceParameter(query, "keys", ["true", "false"]) !== "false";
    refuseUnknownTopic(topic, node.names.topics);
    const { rows, ...rest } = await (state === "finished"
      ? finishedTasks(node.parts.journal.search, question, (ended) =>
          lookUpFailures(failed, ended, { withKeys: showsKeys, withPreviews }),
        )
      : unfinishedTasks(sources, question, signal));
    const tasks = showsKeys
      ? await withKeys(rows, (name) => decisions.viewOf(name), withPreviews)
      : rows.map(({ task }) => withoutProgress(task));
    const page: ListPage = { tasks, ...rest };
    const isHashed = prefix !== "" && node.options.journalIds === "hashed";
    return json(isHashed ? { ...page, troubles: [...page.troubles, HASHED] } : page);
  },
};

export const countRoute: Route<{ readonly node: NodeWith<"names" | "cellClock">; readonly counter: TaskCounter }> = {
  path: COUNT_PATH,
  usage: "/list/count?prefix=…",
  access: "read",
  respond(call, { node, counter }) {
    const topic = call.query.get("topic") ?? "";
    const prefix = call.query.get("prefix");
    // A command asks without parameters whether a node has this route. That must not start a count.
    if (prefix === null)
      throw new HttpError(400, "prefix: expected the beginning of task ids, or an empty text, got none");
    refuseUnknownTopic(topic, node.names.topics);
    const sinceMs = parseSince(call.query.get("since"), node.cellClock.nowMs());
    const withProgress = call.request.headers.get("accept") === COUNT_WITH_PROGRESS;
    const type = withProgress ? COUNT_WITH_PROGRESS : "application/json;charset=utf-8";
    return call.stream(type, counter.respond({ topic, prefix, sinceMs }, call.signal, withProgress));
  },
};

/** Only other nodes call this. `bootId` lets them verify that the expected process has responded. */
export const shareRoute: Route<RouteContext> = {
  path: SHARE_PATH,
  access: "read",
  async respond({ query, seesPayloads }, sources) {
    const { rows, ...rest } = await new NodeShare(sources, parseListRequest(query)).read();
    const visible = seesPayloads ? rows : rows.map((row) => ({ ...row, task: withoutProgress(row.task) }));
    return json({ ...rest, rows: visible, bootId: sources.node.parts.self.bootId });
  },
};

/** "" stands for all topics. */
function refuseUnknownTopic(topic: string, topics: readonly string[]): void {
  if (topic !== "" && !topics.includes(topic))
    throw new HttpError(400, `expected a topic of this cell (${topics.join(", ")}), got ${escapedJson(topic)}`);
}

/** With a wrong year, a count would find no failed task, and call itself complete. */
function parseSince(text: string | null, nowMs: number): number | undefined {
  if (text === null) return undefined;
  const sinceMs = parseIsoTime(text);
  if (sinceMs <= nowMs + CLOCKS_DIFFER_MS) return sinceMs;
  throw new HttpError(400, `since: expected a past time such as 2026-12-23T21:40:00Z, got ${escapedJson(text)}`);
}

function withoutProgress(task: ListedTask): ListedTask {
  const { progress: _, ...rest } = task;
  return rest;
}

function parseListRequest(query: URLSearchParams): ListRequest {
  const text = (name: string): string => query.get(name) ?? "";
  const state = LIST_NAMES.find((each) => each === text("state"));
  if (state === undefined)
    throw new HttpError(400, `state: expected one of ${LIST_NAMES.join(", ")}, got ${escapedJson(text("state"))}`);
  // Only to refuse a malformed cursor at once.
  parseCursor(text("from"));
  const limit = numberParameter(query, "limit", [1, LIST_LIMIT_MAX]) ?? LIST_LIMIT;
  const without = text("without");
  if (without !== "" && without !== "retrying")
    throw new HttpError(400, `without: expected retrying, got ${escapedJson(without)}`);
  return {
    topic: text("topic"),
    state,
    ...(without && { without }),
    prefix: text("prefix"),
    from: text("from"),
    limit,
  };
}
