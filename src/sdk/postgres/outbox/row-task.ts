/** Turns a row into a task, with the checks of `POST /tasks`. Any program may have inserted it, so nothing is trusted. */
import type { TaskType } from "../../../tasks/definition/task-type.ts";
import { checkedTopic, labelAt, type OutgoingTask, taskWithValue } from "../../../tasks/sending/outgoing-task.ts";
import { TASK_BYTES_MAX } from "../../../tasks/sending/payload.ts";
import { asRecord, idByRule } from "../../../tasks/sending/rule-id.ts";
import { badInput } from "../../../tasks/sending/send-error.ts";
import { type Header, parseIdentifier } from "../../../tasks/sending/task-fields.ts";
import { PARENT_HEADER } from "../../../tasks/records/headers.ts";
import { ruleReader } from "../../../tasks/records/task-id.ts";
import { parseKeepingDigits } from "../../../util/exact-numbers.ts";
import { isJsonObject } from "../../../util/values.ts";
import type { Row } from "./table.ts";

/** A relay clears this error when a later deploy brings the topic. The text is stored in the table, so it stays. */
export const UNKNOWN_TOPIC = "topic: expected a topic of this cell, got another";

const RANDOM_UUID = /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[\da-f]{4}-[\da-f]{12}$/;
/** It changes each part of a date, so that an id made of only the day or the month changes too. */
const REPEAT_AFTER_MS = Date.UTC(1971, 1, 2, 1, 1, 1, 1);
const LABEL = labelAt("");

/** `type` is the definition of the row's topic. @throws if the row is refused for good */
export function taskOfRow(row: Row, type: TaskType | undefined): OutgoingTask {
  if (row.payload === null) throw badInput("the task", `at most ${TASK_BYTES_MAX} bytes`, row.bytes);
  checkedTopic(row.topic);
  if (type === undefined) throw new Error(UNKNOWN_TOPIC);
  const [headers, parentHeaders] = splitOffParent(row.headers === null ? null : parseKeepingDigits(row.headers));
  const fields = {
    id: row.id,
    key: row.key === null ? null : Buffer.from(row.key, "base64"),
    runAt: row.runAtMs === null ? null : Number(row.runAtMs),
    headers,
  };
  const checked = taskWithValue(Buffer.from(row.payload, "base64"), fields, LABEL);
  // A random id gives way to the definition's `taskId`. An id that the sender has chosen must agree with it.
  const isIdGenerated = row.hasOwnId === "false" && RANDOM_UUID.test(checked.id);
  const task = { ...checked, isIdGenerated, headers: [...checked.headers, ...parentHeaders] };
  idByRule(task, type);
  checkRepeatHasSameId(task, type);
  return task;
}

/** The row of a follow-up names its parent. That is the only one of Vouch's own headers that a row may have. */
function splitOffParent(headers: unknown): [others: unknown, parentHeaders: Header[]] {
  if (!isJsonObject(headers) || !(PARENT_HEADER in headers)) return [headers, []];
  const { [PARENT_HEADER]: parent, ...others } = headers;
  return [others, [[PARENT_HEADER, parseIdentifier(parent, `headers["${PARENT_HEADER}"]`)]]];
}

/** A row can be sent twice, and its second record has another offset and another time. */
function checkRepeatHasSameId(task: OutgoingTask, { idRule, topic }: TaskType): void {
  if (typeof idRule !== "function") return;
  const idOf = ruleReader(idRule);
  const first = asRecord(task);
  const id = idOf(first);
  const repeat = { ...first, offset: 1_000_000_007, timestampMs: first.timestampMs + REPEAT_AFTER_MS };
  if (typeof id !== "string" || id === idOf(repeat)) return;
  const got = "one that changes with the record's position or time, so a repeated send would run twice";
  throw badInput(`the definition of ${topic} has its own taskId`, "the same id for each record of a task", got);
}
