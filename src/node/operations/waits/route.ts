/** The route of `client.wait`. With `holdMs`, the response stays open, and gets a line whenever ids have ended. */
import { HOLD_MS_MAX, type ResultsAnswer } from "../../../admin/api/task-results.ts";
import { escapedJson } from "../../../util/escape.ts";
import { BODY_BYTES_MAX, readResultsRequest } from "../http/action-request.ts";
import { readBody } from "../http/body.ts";
import { json, numberParameter, requireTopic, type Route } from "../http/route.ts";
import type { NodeWith } from "../node-handle.ts";
import { addError, type LastErrors } from "../task-status/last-errors.ts";
import type { ResultSearch } from "../task-status/result-search.ts";
import type { HeldRequests, Look, WaitQuestion } from "./held-requests.ts";

interface RouteContext {
  readonly node: NodeWith<"names" | "cellClock", "journal">;
  readonly results: ResultSearch;
  readonly lastErrors: LastErrors;
  readonly heldRequests: HeldRequests;
}

interface Question extends WaitQuestion {
  readonly topic: string;
  readonly withError: boolean;
  readonly takesKnownEnds: boolean;
}

export const taskResultsRoute: Route<RouteContext> = {
  path: "/tasks/results",
  usage: "/tasks/results",
  access: "act",
  forClients: true,
  forReaders: true,
  // `HeldRequests` has its own limits. Waits must not use up those that a client's cancels need.
  unlimited: true,
  async respond(call, context) {
    const { request, query, signal } = call;
    const { node, heldRequests, results } = context;
    const body = await readBody(request, BODY_BYTES_MAX);
    const { topic, ids, withError } = readResultsRequest(body);
    const holdMs = numberParameter(query, "holdMs", [0, HOLD_MS_MAX]) ?? 0;
    requireTopic(topic, node.names.topics);
    const tasks = results.tasksOf(topic, ids);
    const question = { topic, tasks, withError, bytes: body.length, takesKnownEnds: query.has("knownEnds") };
    if (heldRequests.hasRoom(question)) {
      if (holdMs > 0)
        return call.stream(
          "application/x-ndjson",
          toLines(question, heldRequests.hold(question, holdMs, signal), context),
        );
      heldRequests.announce(question);
    }
    await node.parts.journal.pace.catchUp();
    return json(await lookUp(question, context));
  },
};

/**
 * A line has the ids that have ended. It also has the open ids with rows, whose known end may have come or gone. If ids
 * stay open, the last line has none.
 */
async function* toLines(
  question: Question,
  looks: AsyncIterable<Look>,
  context: RouteContext,
): AsyncGenerator<string, void> {
  const ended = new Set<number>();
  for await (const { indexes, haveRows } of looks) {
    const open = indexes.filter((index) => !ended.has(index));
    const found = await lookUp({ ...question, tasks: open.map((index) => question.tasks[index]!) }, context);
    for (const [at, index] of open.entries()) if (found.results[at]) ended.add(index);
    const news = [...open.keys()].filter((at) => haveRows || found.results[at]);
    const pick = <T>(column: readonly T[]): T[] => news.map((at) => column[at]!);
    const known = found.knownEnds && { knownEnds: pick(found.knownEnds), dueInMs: pick(found.dueInMs!) };
    if (news.length > 0) yield toLine({ indexes: pick(open), results: pick(found.results), ...known });
    if (ended.size > 0 && ended.size === question.tasks.length) return;
  }
  yield toLine({ indexes: [], results: [] });
}

function toLine(answer: ResultsAnswer): string {
  return `${escapedJson(answer)}\n`;
}

async function lookUp(
  { topic, tasks, withError, takesKnownEnds }: Question,
  { node, results, lastErrors }: RouteContext,
): Promise<ResultsAnswer> {
  const found = await results.find(topic, tasks, takesKnownEnds);
  const outcomes = found.map(({ result, knownEnd }) => (result ?? knownEnd)?.outcome);
  const ids = tasks.map(({ id }) => id);
  const errors = withError ? await lastErrors.find(topic, ids, outcomes) : [];
  const knownEnds = found.map(({ knownEnd }, at) => addError(knownEnd, errors[at]));
  // A duration, because the client's clock can differ.
  const nowMs = node.cellClock.nowMs();
  const dueInMs = found.map(({ plannedForMs }) => Math.max(0, (plannedForMs ?? nowMs) - nowMs));
  return {
    results: found.map(({ result }, at) => addError(result, errors[at])),
    ...(knownEnds.some(Boolean) && { knownEnds, dueInMs }),
  };
}
