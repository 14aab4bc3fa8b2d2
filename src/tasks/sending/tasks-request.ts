/** The body of `POST /tasks`: the client writes it, and a node reads it. */
import { describeError } from "../../util/errors.ts";
import { parseKeepingDigits } from "../../util/exact-numbers.ts";
import { isJsonObject, shown } from "../../util/values.ts";
import { RUN_AT } from "../records/headers.ts";
import { labelAt, type OutgoingTask, RESERVED_HEADER, SEND_OPTIONS, taskWithValue } from "./outgoing-task.ts";
import { encodeJsonPayload } from "./payload.ts";
import { badInput, checkedBoolean, knownFields } from "./send-error.ts";
import { type Bytes, type Fields, taskValue, VALUE_FIELDS } from "./task-fields.ts";

export const TASKS_MAX = 10_000;
const FIELDS = [...VALUE_FIELDS, ...SEND_OPTIONS, "isIdGenerated"];

type JsonBytes = string | { readonly base64: string };

export interface JsonOptions {
  readonly key: JsonBytes | undefined;
  readonly runAt: string | undefined;
  readonly headers: Readonly<Record<string, JsonBytes>> | undefined;
}

/**
 * The value is sent as a text, not as nested JSON, so that the record has the same bytes as when it is sent to Kafka
 * directly. The same id with other bytes would be a conflict.
 */
export function tasksRequest(topic: string, tasks: readonly OutgoingTask[]): unknown {
  return {
    topic,
    tasks: tasks.map((task) => {
      const { id, isIdGenerated, value } = task;
      return {
        id,
        isIdGenerated: isIdGenerated || undefined,
        ...(typeof value === "string" ? { text: value } : { base64: Buffer.from(value).toString("base64") }),
        ...optionsAsJson(task),
      };
    }),
  };
}

/** Takes the options back out of a task's record. The outbox stores `runAt` and `headers` in the same form. */
export function optionsAsJson({ key, headers }: OutgoingTask): JsonOptions {
  const own = headers.filter(([name]) => !RESERVED_HEADER.test(name));
  return {
    key: key === null ? undefined : toJson(key),
    runAt: headers.find(([name]) => name === RUN_AT)?.[1] as string | undefined,
    headers: own.length === 0 ? undefined : Object.fromEntries(own.map(([name, bytes]) => [name, toJson(bytes)])),
  };
}

function toJson(bytes: Bytes): JsonBytes {
  return typeof bytes === "string" ? bytes : { base64: Buffer.from(bytes).toString("base64") };
}

/** Reads the field `tasks` of `body`. @throws SendError */
export function requestedTasks(tasks: unknown, body: Uint8Array, topic = ""): readonly OutgoingTask[] {
  if (!Array.isArray(tasks) || tasks.length < 1 || tasks.length > TASKS_MAX)
    throw badInput("tasks", `a list of 1 to ${TASKS_MAX}`, Array.isArray(tasks) ? `${tasks.length}` : shown(tasks));
  let exact: readonly Fields[] | undefined;
  return tasks.map((each: unknown, index) => {
    const label = labelAt(`tasks[${index}].`);
    const rounded = knownFields(label(""), each, FIELDS);
    const fields = mayHaveNumbers(rounded) ? (exact ??= withDigits(body))[index]! : rounded;
    const isIdGenerated = checkedBoolean(label("isIdGenerated"), fields["isIdGenerated"]);
    const value = taskValue(fields, label, (json) => encodeJsonPayload(json, label("value")));
    if (value === null) throw badInput(label("text" in fields ? "text" : "base64"), "a text", "null");
    const task = taskWithValue(value, fields, label, topic);
    return isIdGenerated ? { ...task, isIdGenerated } : task;
  });
}

/**
 * Parses the body again, more slowly, so that numbers keep their exact digits. The client's own requests do not need
 * this, because their values are texts.
 */
function withDigits(body: Uint8Array): readonly Fields[] {
  try {
    return (parseKeepingDigits(new TextDecoder().decode(body)) as { readonly tasks: readonly Fields[] }).tasks;
  } catch (error) {
    throw badInput("the body", "fewer levels", `too many (${describeError(error)})`);
  }
}

function mayHaveNumbers({ value, id, key, headers }: Fields): boolean {
  const parts = [id, key, ...(isJsonObject(headers) ? Object.values(headers) : [])];
  return value !== undefined || parts.some((part) => typeof part === "number");
}
