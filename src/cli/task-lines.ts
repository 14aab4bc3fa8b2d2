import { createReadStream } from "node:fs";
import { describeError, VouchError } from "../support/errors.ts";
import { notUtf8, utf8Of, withoutByteOrderMark } from "../support/utf8.ts";
import type { OutgoingRecord } from "../task-log/task-log.ts";

const TASK_ID_HEADER = "task-id";
const NEWLINE = 0x0a;
const PARTITIONS_MAX = 2 ** 31;
const VALUE_KEYS = ["value", "text", "base64"];
const KEYS = new Set([...VALUE_KEYS, "id", "key", "headers", "partition"]);

/**
 * Reads one line: `{"value": …, "id": "…", "key": "…", "headers": {"name": "text"}, "partition": 0}`. Only `value` is
 * required, and `text` or `base64` may take its place. If the line is not a task, returns what is wrong, in words.
 */
export function parseTaskLine(line: string, partitions: number = PARTITIONS_MAX): OutgoingRecord | string {
  let parsed: unknown;
  try {
    parsed = JSON.parse(line, exactNumbers);
  } catch (error) {
    return `expected a JSON object, got no JSON (${describeError(error)})`;
  }
  if (typeof parsed !== "object" || parsed === null || Array.isArray(parsed)) return "expected a JSON object";
  const entry = parsed as Record<string, unknown>;
  const { id, key, headers = {}, partition } = entry;
  const unknown = Object.keys(entry).filter((name) => !KEYS.has(name));
  if (unknown.length > 0) return `unknown key "${unknown.join('", "')}"; expected only ${[...KEYS].join(", ")}`;
  const value = valueOf(entry);
  if (typeof value === "object" && value !== null && "wrong" in value) return value.wrong;
  if (id !== undefined && (typeof id !== "string" || id === "")) return '"id": expected a text that is not empty';
  if (key !== undefined && key !== null && typeof key !== "string") return '"key": expected a text';
  if (partition !== undefined && !isPartition(partition, partitions)) {
    return `"partition": expected a whole number from 0 to ${partitions - 1}, got ${JSON.stringify(partition)}`;
  }
  if (typeof headers !== "object" || headers === null || Array.isArray(headers)) return '"headers": expected an object';
  const texts = Object.entries(headers).filter((pair): pair is [string, string] => typeof pair[1] === "string");
  if (texts.length !== Object.keys(headers).length) return '"headers": expected texts as values';
  // In UTF-8 all lone surrogates become the same bytes. So two different texts could become one.
  for (const [name, text] of Object.entries({ id, key, text: entry["text"], headers: texts.flat().join() }))
    if (typeof text === "string" && !text.isWellFormed()) return `"${name}": expected no lone surrogates`;
  const otherId = texts.find(([name, text]) => name.toLowerCase() === TASK_ID_HEADER && text !== id);
  if (id !== undefined && otherId !== undefined)
    return `"id" and the header ${otherId[0]}: expected one id, got ${JSON.stringify(id)} and ${JSON.stringify(otherId[1])}`;
  if (id !== undefined) texts.push([TASK_ID_HEADER, id]);
  return { value, key: key ?? null, headers: Object.fromEntries(texts), partition };
}

function valueOf(entry: Readonly<Record<string, unknown>>): OutgoingRecord["value"] | { readonly wrong: string } {
  const given = VALUE_KEYS.filter((name) => entry[name] !== undefined);
  const [name = ""] = given;
  if (given.length !== 1) {
    const got = given.length === 0 ? "none" : `"${given.join('" and "')}"`;
    return { wrong: `expected one of "value", "text" and "base64", got ${got}` };
  }
  const value = entry[name];
  if (name === "value") return JSON.stringify(value);
  if (value === null) return null;
  if (typeof value !== "string") return { wrong: `"${name}": expected a text` };
  if (name === "text") return value;
  try {
    return Uint8Array.fromBase64(value);
  } catch {
    return { wrong: '"base64": expected bytes as base64' };
  }
}

/** Keeps numbers as they were written. Otherwise the digits of `12345678901234567890` and `1.10` would change. */
function exactNumbers(_name: string, value: unknown, context?: { readonly source?: string }): unknown {
  const source = context?.source ?? "";
  return typeof value === "number" && source !== String(value) ? rawJson(source) : value;
}

/** `JSON.rawJSON` is not in TypeScript's library yet. */
const { rawJSON: rawJson } = JSON as unknown as { readonly rawJSON: (text: string) => unknown };

function isPartition(value: unknown, partitions: number): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0 && value < partitions;
}

export async function* generatedTasks(count: number, prefix: string): AsyncIterable<OutgoingRecord> {
  for (let number = 0; number < count; number++) {
    yield { value: JSON.stringify({ n: number }), headers: { [TASK_ID_HEADER]: `${prefix}${number}` } };
  }
}

export function inputName(path: string): string {
  return path === "-" ? "standard input" : path;
}

/** @throws VouchError "usage" at the first line that is not UTF-8 */
export async function* openInput(path: string): AsyncGenerator<string> {
  let number = 0;
  for await (const bytes of linesOf(path)) {
    number++;
    const line = utf8Of(bytes);
    if (line === null) throw new VouchError("usage", `${inputName(path)}, line ${number}: ${notUtf8(bytes)}`);
    yield withoutByteOrderMark(line);
  }
}

async function* linesOf(path: string): AsyncGenerator<Buffer> {
  let begun: Buffer[] = [];
  try {
    for await (const chunk of path === "-" ? process.stdin : createReadStream(path)) {
      let rest = chunk as Buffer;
      for (let end = rest.indexOf(NEWLINE); end >= 0; end = rest.indexOf(NEWLINE)) {
        yield begun.length === 0 ? rest.subarray(0, end) : Buffer.concat([...begun, rest.subarray(0, end)]);
        begun = [];
        rest = rest.subarray(end + 1);
      }
      if (rest.length > 0) begun.push(rest);
    }
  } catch (error) {
    throw new VouchError("usage", `${inputName(path)} cannot be read`, { cause: error });
  }
  if (begun.length > 0) yield Buffer.concat(begun);
}
