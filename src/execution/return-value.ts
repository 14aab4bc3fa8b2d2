/**
 * A handler that returns an HTTP response whose status is not 2xx ends as if it had thrown, because `fetch` does not
 * reject on such a status. So does one that returns a `Snooze`, `NothingHappened` or `FailedForGood`.
 *
 * Any other returned error leaves the outcome unknown. It may be a failure whose `throw` was forgotten, or an error
 * that was caught after the effect, which a retry would repeat.
 *
 * All other return values are ignored. This holds in a node and in both adapters.
 */
import { findHttpStatus } from "../api/ambiguous-errors.ts";
import { isFailedForGood, isNothingHappened, OutcomeUnknown } from "../api/outcome-errors.ts";
import { describeError } from "../util/errors.ts";
import { isError } from "../util/values.ts";

class ResponseNotOk extends Error {
  override readonly name = "ResponseNotOk";
  readonly status: number;
  readonly response: object; // not the `cause`, because logs and dead letters would then show its URL

  constructor(status: number, response: object) {
    super(`the handler returned an HTTP response with status ${status}, which counts as an error`);
    this.status = status;
    this.response = response;
  }
}

/** Returns the error that a handler's return value amounts to, or null. */
export function errorForReturnValue(returned: unknown): Error | null {
  const status = responseStatus(returned);
  if (status !== null) return status >= 200 && status < 300 ? null : new ResponseNotOk(status, returned as object);
  if (!isError(returned)) return null;
  if (isNothingHappened(returned) || isFailedForGood(returned)) return returned;
  return new OutcomeUnknown(`the handler returned an error, and did not throw it: ${describeError(returned)}`, {
    cause: returned,
  });
}

/** Returns null if the value is no HTTP response. Never throws, even if a getter does. */
export function responseStatus(returned: unknown): number | null {
  if (typeof returned !== "object" || returned === null) return null;
  try {
    return "headers" in returned ? findHttpStatus(returned) : null;
  } catch {
    return null;
  }
}
