/**
 * Many clients report a failure in their result: Resend and Supabase return `{ data, error }`, and neverthrow an `Err`.
 * A handler that returns such a result counts as executed, because it may have had its effect before (see
 * `return-value.ts`). So only the log can tell that `execute: () => resend.emails.send(mail)` has sent nothing.
 */
import { describeData, shortened, summarizeError } from "../../util/errors.ts";
import { LogThrottle } from "../../util/log-throttle.ts";
import type { LogFields } from "../../util/log.ts";
import { fieldsOf, isError, isObject } from "../../util/values.ts";
import { responseStatus } from "./return-value.ts";

/** How many items of a list are looked at. It can be the results of `Promise.all`, but also all rows of a query. */
const ITEMS_MAX = 100;
const ERROR_LENGTH_MAX = 500;
const FAILED_STATUSES: ReadonlySet<unknown> = new Set(["error", "failed", "rejected"]);
/** The classes of neverthrow and its kin, and the values of `_tag` in Effect and fp-ts. */
const FAILED_VARIANTS: ReadonlySet<unknown> = new Set(["Err", "Left", "Failure"]);

export interface ApparentFailureWarning {
  readonly message: string;
  readonly fields: LogFields;
}

export class ApparentFailures {
  readonly #throttle: LogThrottle;

  constructor(now: () => number) {
    this.#throttle = new LogThrottle(now);
  }

  /** Returns null if the value looks harmless, or if its topic has had a warning in the last ten seconds. */
  warningFor(topic: string, returned: unknown): ApparentFailureWarning | null {
    const error = describeApparentFailure(returned);
    const repeated = error === null ? null : this.#throttle.pass(topic);
    if (repeated === null) return null;
    return {
      message: `a handler of ${topic} returned a value that looks like a failure, but its task counts as executed: throw to report a failure`,
      fields: repeated === 0 ? { error } : { error, repeated },
    };
  }
}

/** Returns the text of the failure that a value seems to report, or null. Never throws, even if a getter does. */
export function describeApparentFailure(returned: unknown): string | null {
  if (typeof returned !== "object") return returned === false ? "it returned false" : null;
  try {
    if (!Array.isArray(returned)) return describeResult(returned);
    for (let index = 0; index < returned.length && index < ITEMS_MAX; index++) {
      const text = describeResult(returned[index]);
      if (text !== null) return text;
    }
    return null;
  } catch {
    return null;
  }
}

/** Quotes only the part that holds the error, because the rest can be personal data. */
function describeResult(result: unknown): string | null {
  if (isError(result)) return errorText(result);
  if (!isObject(result)) return null;
  const { error, errors } = result;
  if (isError(error) || typeof fieldsOf(error)["message"] === "string") return errorText(error);
  // A stored row, such as Prisma returns, can have a column `error` or `status` that is about something else.
  if (result["id"] !== undefined) return null;
  if (hasContent(error) && error !== true) return errorText(error);
  if (Array.isArray(errors) && errors.length > 0) return errorText(errors[0]);
  const sign = findSignOfFailure(result);
  if (sign === null) return null;
  const detail = result["reason"] ?? result["left"] ?? result["cause"] ?? result["message"];
  return detail === undefined ? sign : `${sign}: ${errorText(detail)}`;
}

function findSignOfFailure(result: Readonly<Record<string, unknown>>): string | null {
  const httpStatus = responseStatus(result);
  if (httpStatus !== null) return httpStatus >= 200 && httpStatus < 300 ? null : `HTTP ${httpStatus}`;
  if (result["ok"] === false) return "ok is false";
  if (result["success"] === false) return "success is false";
  if (result["error"] === true || result["errors"] === true) return "its flag for errors is true";
  if (FAILED_STATUSES.has(result["status"])) return `status is ${String(result["status"])}`;
  const variant: unknown = result["_tag"] ?? result.constructor?.name;
  return FAILED_VARIANTS.has(variant) ? String(variant) : null;
}

function hasContent(value: unknown): boolean {
  return typeof value === "object" && value !== null ? Object.keys(value).length > 0 : Boolean(value);
}

function errorText(error: unknown): string {
  return isError(error) || typeof error === "string"
    ? summarizeError(error, ERROR_LENGTH_MAX)
    : shortened(describeData(error), ERROR_LENGTH_MAX);
}
