/** Reads the fields of a task. `send`, `POST /tasks` and `vouch produce` share it, so a field means the same in all. */
import { isUint8Array } from "node:util/types";
import { isRawNumber } from "../../util/exact-numbers.ts";
import { parseZonedTime } from "../../util/iso-time.ts";
import { isJsonObject, kindOf, shown } from "../../util/values.ts";
import { isSameName, RUN_FIRST } from "../records/headers.ts";
import { badInput, knownFields } from "./send-error.ts";

export type Bytes = string | Uint8Array;
export type Header = readonly [name: string, value: Bytes];
export type Fields = Readonly<Record<string, unknown>>;
/** Returns how an error names a field, such as `tasks[3].id`. The field "" means the whole task. */
export type FieldLabel = (field: string) => string;

/** The validated fields. Bytes are copies of what the sender gave. */
export interface TaskFields {
  readonly id: string | null;
  readonly key: Bytes | null;
  /** In ISO 8601. */
  readonly runAt: string | null;
  readonly headers: readonly Header[];
}

export const VALUE_FIELDS: readonly string[] = ["value", "text", "base64"];

/** A smaller number is a duration, or seconds since 1970. */
const TIME_MIN_MS = 1e11;
const TIME_MAX_MS = Date.UTC(10_000, 0);

/**
 * null and undefined mean "none", except as `id`, where they are an error. Otherwise a missing order number would get a
 * random id, and each repeated send would be a new task.
 */
export function taskFields(fields: Fields, label: FieldLabel): TaskFields {
  const { key = null, runAt = null, urgent = null, headers = null } = fields;
  if (urgent !== null && typeof urgent !== "boolean") throw badInput(label("urgent"), "true or false", shown(urgent));
  return {
    id: "id" in fields ? parseIdentifier(fields["id"], label("id")) : null,
    key: key === null ? null : parseBytes(key, label("key")),
    runAt: runAt === null ? null : parseRunAtOption(runAt, label("runAt")),
    headers: withUrgency(headers === null ? [] : parseHeaders(headers, label("headers")), urgent),
  };
}

/** `urgent` becomes an ordinary header, so the outbox and `POST /tasks` carry it like any other. It replaces a given one. */
export function withUrgency<Given extends readonly [name: string, value: unknown]>(
  headers: readonly Given[],
  urgent: boolean | null,
): readonly (Given | Header)[] {
  if (urgent === null) return headers;
  const others = headers.filter(([name]) => !isSameName(name, RUN_FIRST));
  return urgent ? [...others, [RUN_FIRST, "true"]] : others;
}

/**
 * Returns the record's value from `value`, `text` or `base64`, of which exactly one must be given. @throws SendError
 */
export function taskValue(fields: Fields, label: FieldLabel, toJson: (value: unknown) => string): Bytes | null {
  const given = VALUE_FIELDS.filter((name) => name in fields);
  if (given.length !== 1)
    throw badInput(label(""), `one of ${VALUE_FIELDS.join(", ")}`, given.map(shown).join(" and ") || "none");
  const { value, text = null, base64 = null } = fields;
  if (value !== undefined) return toJson(value);
  if (base64 !== null) return fromBase64(base64, label("base64"));
  if (text === null) return null;
  if (typeof text === "string") return parseText(text, label("text"), "a text");
  throw badInput(label("text"), "a text", shown(text));
}

/** Reads a task id, or the name of a follow-up. @throws SendError */
export function parseIdentifier(value: unknown, what: string): string {
  const expected = "a text that is not empty, or a whole number";
  if (value === "") throw badInput(what, expected, '""; is a value missing?');
  return parseText(value, what, expected);
}

/** A whole number becomes its digits. `7.0` and `1e3` in JSON are refused: they may or may not mean "7" and "1000". */
function parseText(value: unknown, what: string, expected: string): string {
  if (typeof value === "string") {
    // In UTF-8 all lone surrogates become the same bytes. So two different texts could become one.
    if (!value.isWellFormed()) throw badInput(what, "no lone surrogates", "half of a surrogate pair");
    return value;
  }
  if (typeof value === "bigint" || Number.isSafeInteger(value)) return String(value);
  if (isRawNumber(value) && /^-?\d+$/.test(value.rawJSON)) return value.rawJSON;
  const advice = Number.isInteger(value) ? ", which may be rounded; give a BigInt or a text" : "";
  throw badInput(what, expected, shown(value) + advice);
}

function parseBytes(value: unknown, what: string): Bytes {
  if (isUint8Array(value)) return Buffer.from(value);
  if (isJsonObject(value) && "base64" in value)
    return fromBase64(knownFields(what, value, ["base64"])["base64"], `${what}.base64`);
  return parseText(value, what, "a text, a whole number or bytes");
}

/** `Buffer.from` silently skips what is not Base64, so the result is compared. Line breaks and padding are ignored. */
function fromBase64(text: unknown, what: string): Uint8Array {
  const bare = (base64: string): string => base64.replace(/\s/g, "").replace(/==?$/, "");
  if (typeof text === "string") {
    const bytes = Buffer.from(text, "base64");
    if (bare(bytes.toString("base64")) === bare(text)) return bytes;
  }
  throw badInput(what, "base64", shown(text));
}

function parseHeaders(given: unknown, what: string): Header[] {
  if (!isJsonObject(given)) throw badInput(what, "an object", shown(given));
  return Object.entries(given)
    .filter(([, value]) => value !== undefined && value !== null)
    .map(([name, value]) => [parseText(name, what, "a name"), parseBytes(value, `${what}[${shown(name)}]`)]);
}

export function parseRunAtOption(runAt: unknown, what: string): string {
  let ms = Number.NaN;
  if (typeof runAt === "string") ms = parseZonedTime(runAt);
  else if (isRawNumber(runAt)) ms = Math.ceil(Number(runAt.rawJSON));
  else if (["Number", "BigInt", "Date"].includes(kindOf(runAt))) ms = Math.ceil(Number(runAt));
  if (ms >= TIME_MIN_MS && ms < TIME_MAX_MS) return new Date(ms).toISOString();
  const got = kindOf(runAt) === "Date" && !Number.isNaN(ms) ? new Date(ms).toISOString() : shown(runAt);
  const expected = "a Date, milliseconds since 1970 or a time like 2027-01-31T08:00:00Z, from 1974 to 9999";
  throw badInput(what, expected, got);
}
