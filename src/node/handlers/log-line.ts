/**
 * Turns the arguments of `context.log` into a small copy that is plain JSON. Every logger gets only that copy.
 *
 * `JSON.stringify` cannot do this, even with a replacer. It reads the whole value, which blocks the node. It also calls
 * `toJSON` first, which makes ten million numbers of a PDF, and shows the Authorization header of an axios error.
 *
 * The copy counts its bytes as it grows, and stops reading when they are used up. Each field leaves some room for those
 * after it, so `{ rows, order: 7 }` with 100,000 rows becomes `{ rows: [{…}, {…}, "… 99400 more"], order: 7 }`.
 *
 * Invariants: nothing here throws, and each value that is read uses up bytes, so the budget bounds the work too.
 */
import { isAnyArrayBuffer, isBoxedPrimitive, isMap, isSet } from "node:util/types";
import type { TaskLogger } from "../../tasks/definition/define.ts";
import { formatStack, shortened, summarizeError } from "../../util/errors.ts";
import { escapedJson } from "../../util/escape.ts";
import { isRawNumber } from "../../util/exact-numbers.ts";
import { jsonText, type LogFields, TEXT_LENGTH_MAX } from "../../util/log.ts";
import { findPlaceholder } from "../../util/redact/data.ts";
import { isError, isObject, kindOf } from "../../util/values.ts";

/** The budget of a line: its message and its details together, as JSON. */
const LOG_LINE_BYTES_MAX = 16_000;
/** Room for what is written after the end is reached: the last short value, and a note of the cut at each depth. */
const SPARE_BYTES = 1_000;
const DEPTH_MAX = 16;
/** A text may always have this size, so that an id or a time is whole or absent. */
const TEXT_BYTES_MIN = 80;
/** A field leaves this much for each later one, but at most half of its room. */
const FIELD_BYTES = 300;
/** No line has room for more fields. */
const FIELDS_MAX = 3_000;
/** Writing the digits of a larger number takes more than linear time. */
const BIGINT_MAX = 10n ** 1_000n;

export interface LogLine {
  readonly text: string;
  readonly fields: LogFields;
}

export function toLogLine(message: unknown, details?: unknown): LogLine {
  const copier = new Copier();
  const end = LOG_LINE_BYTES_MAX - SPARE_BYTES;
  const text = copier.copyAsText(message, TEXT_LENGTH_MAX);
  const copy = copier.copy(isError(details) ? { error: details } : details, end);
  const fields = isObject(copy) || copy === undefined || copy === null ? { ...copy } : { details: copy };
  return { text, fields: copier.stack === "" || "stack" in fields ? fields : { ...fields, stack: copier.stack } };
}

/** Makes `context.log` of a user's logger, where no node stands between them. */
export function boundedLogger(logger: TaskLogger): TaskLogger {
  const at =
    (level: keyof TaskLogger): TaskLogger["info"] =>
    (message, details) => {
      const { text, fields } = toLogLine(message, details);
      if (typeof details === "object" || "stack" in fields) logger[level](text, fields);
      else if (details === undefined) logger[level](text);
      else logger[level](text, fields["details"]);
    };
  return { info: at("info"), warn: at("warn"), error: at("error") };
}

/** Copies the values of one line. `end` is always the size that the line may have after the value. */
class Copier {
  /** Of the first error in the line. */
  stack = "";
  #bytes = 0;
  /** The objects that contain the current value. */
  readonly #path: object[] = [];

  copyAsText(value: unknown, end: number): string {
    const copy = this.copy(value, typeof value === "string" ? end : end / 2); // JSON in a text is escaped again
    if (typeof copy === "string" || typeof copy === "bigint" || copy === undefined) return String(copy);
    return this.#text(jsonText(copy), end);
  }

  copy(value: unknown, end: number): unknown {
    return this.#read(() => value, end);
  }

  /** A getter, a proxy or a `toJSON` can throw. That costs only its own field. */
  #read(get: () => unknown, end: number): unknown {
    const depth = this.#path.length;
    try {
      const value = get();
      if (typeof value !== "object" || value === null) return this.#value(value, end);
      if (this.#path.includes(value)) return this.#text("[circular]", end);
      this.#path.push(value);
      return this.#value(toData(value), end);
    } catch (error) {
      return this.#text(`not readable: ${summarizeError(error)}`, end);
    } finally {
      this.#path.length = depth;
    }
  }

  #value(value: unknown, end: number): unknown {
    if (typeof value === "string") return this.#text(value, end);
    if (typeof value === "bigint") {
      if (value >= BIGINT_MAX || value <= -BIGINT_MAX) return this.#text("[a huge BigInt]", end);
      const digits = String(value);
      const fitting = this.#text(digits, end);
      return fitting === digits ? value : fitting;
    }
    if (typeof value !== "object" || value === null) {
      const kept = typeof value === "function" || typeof value === "symbol" ? undefined : value;
      this.#bytes += (JSON.stringify(kept) ?? "null").length + 1;
      return kept;
    }
    if (isError(value)) return this.#error(value, end);
    const bytes = byteCount(value);
    if (bytes !== null) return this.#text(`${bytes} bytes`, end);
    const placeholder = findPlaceholder(value);
    if (placeholder !== null) return this.#text(placeholder, end);
    if (this.#path.length > DEPTH_MAX) return this.#text("[too deep]", end);
    this.#bytes += "[],".length;
    if (Array.isArray(value)) return this.#list(value, value.length, end);
    return isMap(value) || isSet(value) ? this.#list(value, value.size, end) : this.#object(value, end);
  }

  #error(error: Error, end: number): string {
    const summary = this.#text(summarizeError(error), end);
    this.stack ||= this.#text(formatStack(error), end);
    return summary;
  }

  #list(items: Iterable<unknown>, length: number, end: number): unknown[] {
    const copy: unknown[] = [];
    for (const item of items) {
      if (this.#bytes >= end) return [...copy, this.#text(`… ${length - copy.length} more`, end)];
      copy.push(this.copy(item, end));
    }
    return copy;
  }

  #object(object: object, end: number): LogFields {
    const names = firstNames(object);
    const entries: [string, unknown][] = [];
    for (const [index, name] of names.entries()) {
      if (this.#bytes >= end) {
        entries.push([this.#text("…", end), this.#text("more fields", end)]);
        break;
      }
      const ownEnd = end - Math.min((names.length - index - 1) * FIELD_BYTES, (end - this.#bytes) / 2);
      const ownName = this.#text(name, ownEnd);
      const value = this.#read(() => (object as LogFields)[name], ownEnd);
      if (value !== undefined) entries.push([ownName, value]);
    }
    return Object.fromEntries(entries);
  }

  /** A character takes up to six bytes in JSON, so a text may have to be cut more than once. */
  #text(text: string, end: number): string {
    const room = Math.max(TEXT_BYTES_MIN, Math.floor(end - this.#bytes));
    for (let length = Math.min(room, TEXT_LENGTH_MAX); ;) {
      const cut = shortened(text, length);
      const bytes = Buffer.byteLength(escapedJson(cut)) + 1;
      if (bytes <= room) {
        this.#bytes += bytes;
        return cut;
      }
      length = Math.floor((cut.length * room) / bytes);
    }
  }
}

/** Calls `toJSON`, with which a class may hide a secret, unless the value is an error or bytes. */
function toData(value: object): unknown {
  if (isError(value) || byteCount(value) !== null) return value;
  if (isBoxedPrimitive(value)) return value.valueOf();
  if (isRawNumber(value)) return value.rawJSON;
  return "toJSON" in value && typeof value.toJSON === "function" ? value.toJSON() : value;
}

function byteCount(value: object): number | null {
  if (ArrayBuffer.isView(value) || isAnyArrayBuffer(value)) return value.byteLength;
  return ["Blob", "File"].includes(kindOf(value)) ? (value as Blob).size : null;
}

/**
 * JavaScript can list an object's keys only all at once, also in `for … in`. For a huge object, the first ones are
 * therefore remembered, and used for as long as it has them.
 */
const namesOfHugeObjects = new WeakMap<object, readonly string[]>();

function firstNames(object: object): readonly string[] {
  const known = namesOfHugeObjects.get(object);
  if (known?.every((name) => Object.hasOwn(object, name)) === true) return known;
  const names = Object.keys(object).slice(0, FIELDS_MAX);
  if (names.length === FIELDS_MAX) namesOfHugeObjects.set(object, names);
  return names;
}
