/**
 * The route `POST /actions`. It validates the request, and streams the action's progress as one JSON object per line.
 */
import { type ActionProgress, type ActionRequest, CANCEL_WAIT_MS_MAX } from "../../../admin/api/actions.ts";
import { isAbandoned } from "../http/abandoned.ts";
import { BODY_BYTES_MAX, readActionRequest } from "../http/action-request.ts";
import { readBody } from "../http/body.ts";
import { noKafka, shouldFailOver } from "../http/fail-over.ts";
import { TokenRefused } from "../http/gate.ts";
import { HttpError, NotServing, numberParameter, type Route } from "../http/route.ts";
import { describeError } from "../../../util/errors.ts";
import { escapedJson } from "../../../util/escape.ts";
import type { NodeWith } from "../node-handle.ts";

interface RouteContext {
  readonly node: NodeWith<"names" | "options", "journal">;
  readonly act: ActionRunner;
}

/**
 * Runs an action. It gets a valid request about a topic of the cell, yields at least every two seconds, and ends when
 * `signal` is aborted. An error before the first line becomes the HTTP status, and a later one the last line. `waitMs`
 * is how long a cancel waits for a running attempt.
 */
export type ActionRunner = (
  request: ActionRequest,
  signal: AbortSignal,
  waitMs?: number,
) => AsyncIterable<ActionProgress>;

/** The actions that the client token allows. They affect only tasks whose ids the caller knows. */
const CLIENT_ACTIONS: readonly string[] = ["cancel", "reschedule"];

export const actionsRoute: Route<RouteContext> = {
  path: "/actions",
  usage: "/actions",
  access: "act",
  forClients: true,
  async respond(call, { node, act }) {
    const request = readActionRequest(await readBody(call.request, BODY_BYTES_MAX));
    if (call.isClient && !CLIENT_ACTIONS.includes(request.action))
      throw new TokenRefused("client token", 403, `${request.action}: expected the admin token, got the client token`);
    const { topics } = node.names;
    if (!topics.includes(request.topic))
      throw new HttpError(400, `no topic ${escapedJson(request.topic)} in this cell (it has ${topics.join(", ")})`);
    const waitMs = numberParameter(call.query, "waitMs", [0, CANCEL_WAIT_MS_MAX]);
    if (await isAbandoned(call)) throw new NotServing("the caller has left");
    const givesUp = (): boolean => shouldFailOver(call, node);
    return call.stream("application/x-ndjson", lines(act(request, call.signal, waitMs), givesUp));
  },
};

/** After `givesUp`, the action ends as failed, and the client repeats it. */
async function* lines(progress: AsyncIterable<ActionProgress>, givesUp: () => boolean): AsyncGenerator<string> {
  let last: ActionProgress | null = null;
  try {
    for await (last of progress) {
      yield `${escapedJson(last)}\n`;
      if (last.state === "running" && givesUp()) throw noKafka();
    }
  } catch (error) {
    if (last === null) throw error;
    yield `${escapedJson({ ...last, state: "failed", text: describeError(error), hasAdvice: false } satisfies ActionProgress)}\n`;
  }
}
