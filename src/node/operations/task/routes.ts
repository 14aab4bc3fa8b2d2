/** The routes `/task` and `/history`. */
import { parseHistoryPath } from "../../../admin/api/history.ts";
import type { TaskQuestion } from "../../../admin/api/task-answer.ts";
import { shown } from "../../../util/values.ts";
import { HttpError, json, type Route } from "../http/route.ts";
import type { NodeWith } from "../node-handle.ts";
import { type LocatedQuestion, ROWS_AT_MAX } from "./task-query.ts";

interface RouteContext {
  readonly node: NodeWith<"task" | "history">;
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

export function parseTaskQuestion(query: URLSearchParams): TaskQuestion {
  const id = query.get("id") ?? "";
  if (id !== "") return { id, topic: query.get("topic") ?? "" };
  const expected = "/task?id=<task id, or topic:partition:offset>, and &topic=<name> to look in one topic only";
  throw new HttpError(400, `which task? expected ${expected}`);
}
