/**
 * Turns one JSON object of the input of `vouch produce` into a record. The object either describes a task
 * (`{"id": …, "value": …}`), or, with `--id`, is the payload itself. The parsers return a string if the input is wrong.
 */
import { ID_HEADER, recordHeaders, SEND_OPTIONS } from "../../tasks/sending/outgoing-task.ts";
import { badInput, SendError } from "../../tasks/sending/send-error.ts";
import { type FieldLabel, type Fields, taskFields, taskValue, VALUE_FIELDS } from "../../tasks/sending/task-fields.ts";
import { describeError } from "../../util/errors.ts";
import { parseKeepingDigits } from "../../util/exact-numbers.ts";
import { isJsonObject, shown } from "../../util/values.ts";
import type { OutgoingRecord } from "../../backends/task-log/task-log.ts";
import { RUN_AT } from "../../tasks/records/headers.ts";

export const ID_BYTES_MAX = 1_048_576;
const SHOWN_MAX = 80;
const NAMES_MAX = 20;
const PARTITIONS_MAX = 2 ** 31;
const KEYS = new Set([...VALUE_FIELDS, ...SEND_OPTIONS, "partition"]);

/** The fields that `--id` and `--key` name. Each is a key of the object, or a path such as `order.id`. */
export interface FieldNames {
  readonly idField: string;
  /** "" if the records get no key. */
  readonly keyField: string;
}

/**
 * Reads a task as `POST /tasks` does. `produce` also copies records, so it takes a partition, a missing value and
 * the headers that Vouch uses itself. If the line is not a task, returns what is wrong, in words.
 */
export function parseTaskLine(line: string, partitions: number = PARTITIONS_MAX): OutgoingRecord | string {
  return parseObject(line, (entry) => {
    const unknown = Object.keys(entry).filter((name) => !KEYS.has(name));
    if (unknown.length > 0) {
      const hint = VALUE_FIELDS.some((name) => name in entry)
        ? ""
        : "; to send whole objects, name their id with --id FIELD";
      return `unknown key ${formatNames(unknown)}; expected only ${[...KEYS].join(", ")}${hint}`;
    }
    const { partition } = entry;
    if (partition !== undefined && !isPartition(partition, partitions))
      return `"partition": expected a whole number from 0 to ${partitions - 1}, got ${shown(partition)}`;
    const label: FieldLabel = (field) => (field === "" ? "the task" : `"${field}"`);
    return { value: taskValue(entry, label, JSON.stringify), ...keyAndHeaders(entry, label), partition };
  });
}

/**
 * Parses an object that is the payload itself, and takes the id and the key from its fields. If all its other fields
 * are keys of a task, as in `{"id": …, "runAt": …, "value": …}`, it was probably meant as one. `onTaskKeys` gets them.
 */
export function parsePlainObject(
  text: string,
  { idField, keyField }: FieldNames,
  onTaskKeys?: (names: readonly string[]) => void,
): OutgoingRecord | string {
  return parseObject(text, (entry) => {
    const lacks = (field: string, flag: string): string =>
      `expected the field ${quoted(field)} (${flag}), got ${formatNames(Object.keys(entry))}`;
    const id = findField(entry, idField);
    const key = keyField === "" ? null : findField(entry, keyField);
    if (id === undefined) return lacks(idField, "--id");
    if (key === undefined) return lacks(keyField, "--key");
    // A task without a key would not be subject to the ordering and the limits per key.
    if (keyField !== "" && (key ?? "") === "") return `${quoted(keyField)}: expected a key, got ${shown(key)}`;
    const others = Object.keys(entry).filter((name) => name !== "id" && name !== idField && name !== keyField);
    if (others.length > 0 && others.every((name) => KEYS.has(name))) onTaskKeys?.(others);
    const label: FieldLabel = (field) => quoted(field === "id" ? idField : keyField);
    return { value: JSON.stringify(entry), ...keyAndHeaders({ id, key }, label) };
  });
}

/** Returns `wanted` if it is among `names`, or else the only name that differs from it just in case. */
export function findName(names: readonly string[], wanted: string): string | undefined {
  if (names.includes(wanted)) return wanted;
  const folded = (name: string): string => name.normalize().toLowerCase();
  const alike = names.filter((name) => folded(name) === folded(wanted));
  return alike.length === 1 ? alike[0] : undefined;
}

/** Looks up a field: by its exact name, then as a dotted path, then by its name in another case. */
function findField(entry: Fields, path: string): unknown {
  if (Object.hasOwn(entry, path)) return entry[path];
  const member = (parent: unknown, wanted: string): unknown => {
    const name = isJsonObject(parent) ? findName(Object.keys(parent), wanted) : undefined;
    return name === undefined ? undefined : (parent as Fields)[name];
  };
  const nested = path.split(".").reduce(member, entry);
  return nested === undefined ? member(entry, path) : nested;
}

function parseObject(text: string, read: (entry: Fields) => OutgoingRecord | string): OutgoingRecord | string {
  try {
    const parsed = parseKeepingDigits(text);
    return isJsonObject(parsed) ? read(parsed) : `expected a JSON object, got ${shown(parsed)}`;
  } catch (error) {
    return error instanceof SendError ? error.message : `expected a JSON object, got no JSON (${describeError(error)})`;
  }
}

function keyAndHeaders(entry: Fields, label: FieldLabel): Pick<OutgoingRecord, "key" | "headers"> {
  const fields = taskFields(entry, label);
  const { id, key, runAt, headers } = fields;
  const idBytes = Buffer.byteLength(id ?? "");
  if (idBytes > ID_BYTES_MAX) throw badInput(label("id"), `at most ${ID_BYTES_MAX} bytes`, String(idBytes));
  for (const [name, value] of headers) {
    if (id !== null && name.toLowerCase() === ID_HEADER && value !== id)
      throw badInput(`"id" and the header ${name}`, "one id", `${shown(id)} and ${shown(value)}`);
    if (runAt !== null && name.toLowerCase() === RUN_AT)
      throw badInput(`"runAt" and the header ${name}`, "one of them", "both");
  }
  return { key, headers: Object.fromEntries(recordHeaders(fields)) };
}

export function quoted(text: string): string {
  return JSON.stringify(text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text);
}

export function formatNames(names: readonly string[]): string {
  return names.slice(0, NAMES_MAX).map(quoted).join(", ") + (names.length > NAMES_MAX ? ", …" : "") || "none";
}

function isPartition(value: unknown, partitions: number): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0 && value < partitions;
}

export async function* generatedTasks(count: number, prefix: string): AsyncIterable<OutgoingRecord> {
  for (let number = 0; number < count; number++) {
    yield { value: JSON.stringify({ n: number }), headers: { [ID_HEADER]: `${prefix}${number}` } };
  }
}
