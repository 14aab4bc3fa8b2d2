/**
 * A handler that returns an HTTP response whose status is not 2xx ends as if it had thrown, because `fetch` does not
 * reject on such a status. So does one that returns one of Vouch's errors, such as `Snooze`, which name an outcome.
 *
 * All other return values are ignored, also other errors. A handler that charges a card and ends with
 * `return sendReceipt().catch((error) => error)` has had its effect. This holds in a node and in both adapters.
 * An error that has the status and the headers of a failed response can be either, so it leaves the outcome unknown.
 * `apparent-failures.ts` warns of an ignored value that looks like a failure.
 */
import { findHttpStatus } from "../../tasks/errors/ambiguous-errors.ts";
import { interpretReturnedError, readOutcomeMarker } from "../../tasks/errors/outcome-errors.ts";
import { isError } from "../../util/values.ts";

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
export function errorForReturnValue(returned: unknown, hasCheck: boolean): Error | null {
  const status = responseStatus(returned);
  if (status === null) return isError(returned) && readOutcomeMarker(returned) !== null ? returned : null;
  if (status >= 200 && status < 300) return null;
  return isError(returned) ? interpretReturnedError(returned, hasCheck) : new ResponseNotOk(status, returned as object);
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
