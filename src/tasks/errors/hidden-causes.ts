/**
 * Some clients keep the reason for an error outside its `cause`, or lose it. supabase-js does both. After a dropped
 * connection, its `error` is:
 *
 * - for a function: a `FunctionsFetchError`, with the error of `fetch` in `context`. After a 504, the response is there.
 * - for a query: `{ message: "TypeError: fetch failed", details, hint: "", code: "" }`. On Node.js, only `details` names
 *   the cause: "…Caused by: SocketError: other side closed (UND_ERR_SOCKET)". On Bun, the message does.
 * - for `auth` on Node.js: an error that says "fetch failed", and nothing else.
 *
 * Without a check, `onError: "retry"` would take each of them for a refusal, and repeat the effect (R23b).
 */
import { isError, isPlainObject, kindOf } from "../../util/values.ts";

interface Fields {
  readonly name?: unknown;
  readonly message?: unknown;
  readonly code?: unknown;
  readonly details?: unknown;
  readonly context?: unknown;
}

/** Captures the name, the message and the code. */
const CAUSE_IN_DETAILS = /^Caused by: (\w+): (.*?)(?: \((\w+)\))?$/m;

/** The one message of Node's `fetch`, for a refused connection as for a dropped one. */
const FETCH_FAILED = /(?:^|: )fetch failed$/;

/** A gateway's page, or an empty body. */
const GATEWAY_BODY = /^\s*(?:<|$)/;

/** Other data in `context` is the application's own, and says nothing about a request. Throws if a getter does. */
export function hiddenCauses({ code, details, context }: Fields): unknown[] {
  if (isError(context) || kindOf(context) === "Response") return [context];
  const found = code === "" && typeof details === "string" ? CAUSE_IN_DETAILS.exec(details) : null;
  return found === null ? [] : [{ name: found[1], message: found[2], code: found[3] }];
}

/**
 * For an error without causes: true if a request has failed, and the error no longer shows whether it was sent. The
 * database gives each of its own errors a code. Without one, a query's error has the body of some other answer as its
 * message, and not that answer's status.
 */
export function hidesItsReason(error: Fields): boolean {
  const { name, message, code } = error;
  if (typeof message !== "string" || code) return false;
  if (FETCH_FAILED.test(message)) return true;
  return (name === "PostgrestError" || isPlainObject(error)) && GATEWAY_BODY.test(message);
}
