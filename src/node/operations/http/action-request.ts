/**
 * Parses and validates the JSON bodies of `POST /actions`, `/tasks/results` and `/tasks/search`.
 * An action with an unknown field is refused, because ignoring a misspelt `dryRun` or `error` would make it do more
 * than was meant.
 */
import { isUtf8 } from "node:buffer";
import { type Action, type ActionRequest, LIMIT_MAX, WHY_LENGTH_MAX } from "../../../admin/api/actions.ts";
import { LIST_LIMIT, LIST_LIMIT_MAX } from "../../../admin/api/task-list.ts";
import type { SearchRequest } from "../../../admin/api/task-search.ts";
import { describeError } from "../../../util/errors.ts";
import { parseZonedTime } from "../../../util/iso-time.ts";
import { isObject, shown, shownField } from "../../../util/values.ts";
import { HttpError } from "./route.ts";

export const BODY_BYTES_MAX = 1_048_576;
export const IDS_MAX = 10_000;
export const BY_LENGTH_MAX = 200;
export const TEXT_LENGTH_MAX = 1_000;
export const RATE_MAX = 1_000_000;

interface Field {
  readonly expected: string;
  readonly accepts: (value: unknown) => boolean;
  readonly required?: boolean;
}

const flag: Field = { expected: "true or false", accepts: (value) => typeof value === "boolean" };
const ids: Field = {
  expected: `a list of 1 to ${IDS_MAX} texts that are not empty`,
  accepts: (value) => Array.isArray(value) && value.length >= 1 && value.length <= IDS_MAX && value.every(isId),
};
const rate: Field = {
  expected: `tasks per second, more than 0 and at most ${RATE_MAX}`,
  accepts: (value) => typeof value === "number" && value > 0 && value <= RATE_MAX,
};
const times: Field = {
  expected: '"now" or a time like 2027-01-31T08:00:00Z, or a list with one for each id',
  accepts: (value) => (Array.isArray(value) ? value.every(isTime) : isTime(value)),
};
const at: Field = {
  expected: "a time after 1970 like 2027-01-31T03:00:00Z",
  accepts: (value) => isTime(value) && parseZonedTime(value as string) > 0,
};
const limitedAt: Field = {
  expected: `null or ${at.expected}`,
  accepts: (value) => value === null || at.accepts(value),
};
const reruns: Field = { expected: '"also" or "only"', accepts: (value) => value === "also" || value === "only" };
const asOf: Field = { expected: "the asOf of a group or task, an integer", accepts: Number.isSafeInteger };
const only: Field = {
  expected: `a list of 1 to ${IDS_MAX} records like {"origin":"mails:0:17"}, which may also have asOf, isCancelled and dueAt`,
  accepts: (value) => Array.isArray(value) && value.length >= 1 && value.length <= IDS_MAX && value.every(isSeenRecord),
};

const anyText: Field = { expected: "a text", accepts: (value) => value === "" || isId(value) };
const why = text(WHY_LENGTH_MAX);
const whys: Field = {
  expected: `a list with one reason for each id, each ${why.expected}`,
  accepts: (value) => Array.isArray(value) && value.every(why.accepts),
};
const limit = wholeNumber(LIST_LIMIT_MAX);

const COMMON = { topic: required(text(249)), by: required(text(BY_LENGTH_MAX)), dryRun: flag };
const SELECTION = { ids, all: flag, error: text(TEXT_LENGTH_MAX), group: text(TEXT_LENGTH_MAX), asOf, only };
const FIELDS: Readonly<Record<ActionRequest["action"], Readonly<Record<string, Field>>>> = {
  rerun: { ...COMMON, why, ...SELECTION, didNotHappen: flag, rate },
  replay: { ...COMMON, why, ids, since: at, until: at, didNotHappen: flag, again: flag, rate },
  close: { ...COMMON, why, ...SELECTION, happened: required(flag) },
  cancel: { ...COMMON, why, ids: required(ids), force: flag, closeDead: flag, whys, only },
  reschedule: { ...COMMON, why, ids: required(ids), runAt: required(times), only },
  "cancel-waiting": { ...COMMON, why, key: text(TEXT_LENGTH_MAX), delayed: flag, reruns },
  abort: { ...COMMON, why, id: required({ expected: "a text that is not empty", accepts: isId }), only },
  trigger: { ...COMMON, why, schedule: required(text(64)), at, missed: flag, until: at },
  pause: { ...COMMON, why: required(why) },
  resume: { ...COMMON, pausedAt: at },
  limit: { ...COMMON, perSecond: rate, concurrency: wholeNumber(LIMIT_MAX), clear: flag, limitedAt },
};

/** For the lists whose items are no ids. */
const ITEM_CHECKS: Readonly<Record<string, Field["accepts"]>> = {
  runAt: isTime,
  whys: why.accepts,
  only: isSeenRecord,
};

/** @throws HttpError with the violations. */
export function readActionRequest(bytes: Uint8Array): ActionRequest {
  const body = parseObject(bytes);
  const violations = findViolations(body);
  if (violations.length > 0) throw new HttpError(400, violations.slice(0, 10).join("; "));
  return body as unknown as ActionRequest;
}

/** Reads the body of `POST /tasks/results` or `/tasks/status`. @throws HttpError */
export function readResultsRequest(bytes: Uint8Array): {
  readonly topic: string;
  readonly ids: readonly string[];
  readonly withError: boolean;
} {
  const body = { withError: false, ...parseObject(bytes) };
  requireFields(body, { topic: COMMON.topic, ids, withError: flag });
  return body as ReturnType<typeof readResultsRequest>;
}

/** Reads the body of `POST /tasks/search`. @throws HttpError */
export function readSearchRequest(bytes: Uint8Array): SearchRequest {
  const body = { topic: "", from: "", limit: LIST_LIMIT, previews: false, ...parseObject(bytes) };
  requireFields(body, { key: anyText, topic: anyText, from: anyText, limit, previews: flag });
  return body as SearchRequest;
}

function requireFields(body: Readonly<Record<string, unknown>>, fields: Readonly<Record<string, Field>>): void {
  for (const [name, { expected, accepts }] of Object.entries(fields))
    if (!accepts(body[name]))
      throw new HttpError(400, `${name}: expected ${expected}, got ${shownWithBadItem(body[name])}`);
}

/** @throws HttpError */
export function parseObject(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  if (!isUtf8(bytes)) throw new HttpError(400, "the body: expected UTF-8, got other bytes");
  let body: unknown;
  try {
    body = JSON.parse(new TextDecoder().decode(bytes));
  } catch (error) {
    throw new HttpError(400, `the body: expected a JSON object, got something else (${describeError(error)})`);
  }
  if (isObject(body)) return body;
  throw new HttpError(400, `the body: expected a JSON object, got ${shownWithBadItem(body)}`);
}

function findViolations({ action, ...given }: Readonly<Record<string, unknown>>): readonly string[] {
  if (typeof action !== "string" || !Object.hasOwn(FIELDS, action))
    return [`action: expected one of ${Object.keys(FIELDS).join(", ")}, got ${shownWithBadItem(action)}`];
  const fields = FIELDS[action as ActionRequest["action"]];
  const violations: string[] = [];
  for (const [name, { expected, accepts, required }] of Object.entries(fields)) {
    const value = given[name];
    if (value === undefined ? required === true : !accepts(value))
      violations.push(`${name}: expected ${expected}, got ${shownWithBadItem(value, ITEM_CHECKS[name])}`);
  }
  const { ids: named, runAt } = given;
  if ("runAt" in fields && Array.isArray(runAt) && Array.isArray(named) && runAt.length !== named.length)
    violations.push(`runAt: expected as many times as ids (${named.length}), got ${runAt.length}`);
  if ("all" in fields && (given["ids"] === undefined) !== (given["all"] === true))
    violations.push(`expected either ids or all: true, got ${given["all"] === true ? "both" : "neither"}`);
  if (given["only"] !== undefined && (given["all"] === true || given["closeDead"] === true))
    violations.push(`expected either only or ${given["all"] === true ? "all" : "closeDead"}: true, got both`);
  if (action === "cancel" && violations.length === 0)
    violations.push(...findCancelViolations(given as unknown as Cancel));
  if (action === "replay" && violations.length === 0) violations.push(...findReplayViolations(given));
  if (action === "trigger" && given["until"] !== undefined && (given["missed"] !== true || given["at"] !== undefined))
    violations.push(
      `expected until only with missed: true, got it ${given["missed"] === true ? "with at" : "without"}`,
    );
  if (given["reruns"] === "only" && given["delayed"] === true)
    violations.push('expected either delayed or reruns: "only", got both');
  const hasValue = (given["perSecond"] ?? given["concurrency"]) !== undefined;
  if ("clear" in fields && hasValue === (given["clear"] === true))
    violations.push(
      `expected either a limit (perSecond, concurrency) or clear: true, got ${hasValue ? "both" : "neither"}`,
    );
  for (const name of Object.keys(given))
    if (!Object.hasOwn(fields, name))
      violations.push(
        `expected the fields of ${action} (${Object.keys(fields).join(", ")}), got ${shownWithBadItem(name)}`,
      );
  return violations;
}

type Cancel = Extract<ActionRequest, { action: "cancel" }>;

function findCancelViolations(request: Cancel): string[] {
  const violations: string[] = [];
  if (request.closeDead && !request.force) violations.push("expected closeDead only with force: true, got it without");
  if (request.whys === undefined) return violations;
  if (request.why !== undefined) violations.push("expected either why or whys, got both");
  if (request.whys.length !== request.ids.length)
    violations.push(`whys: expected as many reasons as ids (${request.ids.length}), got ${request.whys.length}`);
  return violations;
}

/** Checks how the fields fit together. Each must be valid by itself. */
export function findReplayViolations(request: Omit<Extract<Action, { action: "replay" }>, "action">): string[] {
  const { ids: named, since, until, again, didNotHappen } = request;
  const violations: string[] = [];
  if ((named === undefined) === (since === undefined && until === undefined))
    violations.push(`expected task ids or a period (since and until), got ${named === undefined ? "neither" : "both"}`);
  else if ((since === undefined) !== (until === undefined))
    violations.push(`expected a period with since and until, got only ${since === undefined ? "until" : "since"}`);
  else if (since !== undefined && parseZonedTime(since) > parseZonedTime(until!))
    violations.push(`since: expected a time before until, ${until}, got ${since}`);
  if (again === true && didNotHappen === true)
    violations.push("expected a second effect (again) or the first (did not happen), got both");
  return violations;
}

function required(field: Field): Field {
  return { ...field, required: true };
}

function wholeNumber(max: number): Field {
  return {
    expected: `a whole number from 1 to ${max}`,
    accepts: (value) => typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= max,
  };
}

function text(lengthMax: number): Field {
  return {
    expected: `a text of 1 to ${lengthMax} characters, not only spaces`,
    accepts: (value) => isId(value) && value.trim() !== "" && value.length <= lengthMax,
  };
}

/**
 * Accepts a string that is not empty and is well-formed: half a surrogate pair would be stored as another character.
 */
function isId(value: unknown): value is string {
  return typeof value === "string" && value !== "" && value.isWellFormed();
}

function isSeenRecord(value: unknown): boolean {
  if (!isObject(value)) return false;
  const { origin, asOf: offset = 0, isCancelled = false, dueAt, ...unknown } = value;
  if (dueAt !== undefined && (typeof dueAt !== "string" || Number.isNaN(Date.parse(dueAt)))) return false;
  const isPosition = typeof origin === "string" && /^[\w.-]+:\d+:\d+$/.test(origin);
  return isPosition && asOf.accepts(offset) && flag.accepts(isCancelled) && Object.keys(unknown).length === 0;
}

function isTime(value: unknown): boolean {
  return value === "now" || (typeof value === "string" && parseZonedTime(value) < Date.UTC(10_000, 0));
}

/** Shows a value for an error message. For a list, it also points to the first item that is not valid. */
function shownWithBadItem(value: unknown, isGood: (item: unknown) => boolean = isId): string {
  if (!Array.isArray(value)) return shownField(value);
  const bad = value.findIndex((each) => !isGood(each));
  return `${shownField(value)}${bad < 0 ? "" : `, with ${shown(value[bad])} at index ${bad}`}`;
}
