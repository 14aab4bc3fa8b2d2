/** The routes `/task`, `/history` and `/tasks/results`. */
import { parseHistoryPath } from "../../../admin/api/history.ts";
import type { TaskQuestion } from "../../../admin/api/task-answer.ts";
import { shown } from "../../../util/values.ts";
import { BODY_BYTES_MAX, readResultsRequest } from "../http/action-request.ts";
import { readBody } from "../http/body.ts";
import { HttpError, json, requireTopic, type Route } from "../http/route.ts";
import type { NodeWith } from "../node-handle.ts";
import { addError, type LastErrors } from "../task-status/last-errors.ts";
import type { ResultSearch } from "../task-status/result-search.ts";
import { type LocatedQuestion, ROWS_AT_MAX } from "./task-query.ts";

interface RouteContext {
  readonly node: NodeWith<"task" | "history" | "names" | "cellClock">;
  readonly results: ResultSearch;
  readonly lastErrors: LastErrors;
}

export const taskRoute: Route<RouteContext> = {
  path: "/task",
  usage: "/task?id=…",
  access: "read",
  forClients: true,
  unlimited: true,
  respond: async ({ query }, { node }) => json(await node.task(parseLocatedQuestion(query))),
};

/** Only other nodes give `rowsAt`. */
function parseLocatedQuestion(query: URLSearchParams): LocatedQuestion {
  const text = query.get("rowsAt");
  const rowsAt = text === null ? undefined : (text.match(/\d{1,15}/g) ?? []).map(Number);
  if (rowsAt !== undefined && (rowsAt.join(".") !== text || rowsAt.length > ROWS_AT_MAX))
    throw new HttpError(400, `rowsAt: expected up to ${ROWS_AT_MAX} offsets, such as 7.12, got ${shown(text)}`);
  return { ...parseTaskQuestion(query), rowsAt };
}

export const historyRoute: Route<RouteContext> = {
  path: "/history",
  usage: "/history",
  access: "read",
  unlimited: true,
  async respond({ query }, { node }) {
    const question = parseHistoryPath(query, Date.now());
    if (typeof question === "string") throw new HttpError(400, question);
    return json(await node.history(question));
  },
};

export const taskResultsRoute: Route<RouteContext> = {
  path: "/tasks/results",
  usage: "/tasks/results",
  access: "act",
  forClients: true,
  forReaders: true,
  // Clients poll this route, and that must not use up the rate limit that their cancels need.
  unlimited: true,
  async respond({ request, query }, { node, results, lastErrors }) {
    const { topic, ids, withError } = readResultsRequest(await readBody(request, BODY_BYTES_MAX));
    requireTopic(topic, node.names.topics);
    const found = await results.find(topic, ids, query.has("knownEnds"));
    const outcomes = found.map(({ result, knownEnd }) => (result ?? knownEnd)?.outcome);
    const errors = withError ? await lastErrors.find(topic, ids, outcomes) : [];
    const knownEnds = found.map(({ knownEnd }, at) => addError(knownEnd, errors[at]));
    // A duration, because the client's clock can differ.
    const nowMs = node.cellClock.nowMs();
    const dueInMs = found.map(({ plannedForMs }) => Math.max(0, (plannedForMs ?? nowMs) - nowMs));
    return json({
      results: found.map(({ result }, at) => addError(result, errors[at])),
      ...(knownEnds.some(Boolean) && { knownEnds, dueInMs }),
    });
  },
};

export function parseTaskQuestion(query: URLSearchParams): TaskQuestion {
  const id = query.get("id") ?? "";
  if (id !== "") return { id, topic: query.get("topic") ?? "" };
  const expected = "/task?id=<task id, or topic:partition:offset>, and &topic=<name> to look in one topic only";
  throw new HttpError(400, `which task? expected ${expected}`);
}
