/**
 * Finds the id under which the cell will know a task that is being sent. A definition with its own `taskId` may derive
 * another id from the record than the sender gave. Only senders that know the definition can call this: `POST /tasks`,
 * follow-ups and the test cell.
 */
import { TaskIdProblem, type TaskType } from "../definition/task-type.ts";
import type { OwnRecord } from "../definition/own-record.ts";
import { shown } from "../../util/values.ts";
import { RUN_AT } from "../records/headers.ts";
import { boundedTaskId, ruleReader } from "../records/task-id.ts";
import type { OutgoingTask } from "./outgoing-task.ts";
import { badInput } from "./send-error.ts";

/** @throws SendError if the task would be dead, would run again when it is sent again, or has another id than meant */
export function idByRule(task: OutgoingTask, type: TaskType | undefined): string {
  if (type?.order !== undefined && task.key !== null && task.headers.some(([name]) => name === RUN_AT))
    throw badInput(`the definition of ${type.topic} has order: "key"`, "a key or runAt", "both");
  if (type?.idRule === undefined) return task.id;
  const record = asRecord(task);
  const found = ruleReader(type.idRule)(record);
  // A record that the filter skips needs no id.
  if (typeof found !== "string" && type.filter?.(record) === false) return task.id;
  const what = `the definition of ${type.topic} has its own taskId`;
  if (found === null) throw badInput(what, "an id from it", "null, so a repeated send would run twice");
  if (found instanceof TaskIdProblem) throw badInput(what, "an id from it", `none: ${found.message}`);
  if (found === boundedTaskId(task.id)) return task.id;
  if (task.isIdGenerated) return found;
  throw badInput(what, `the id that it finds, ${shown(found)}, or none`, shown(task.id));
}

/** The task as a node will read it. */
export function asRecord(task: OutgoingTask): OwnRecord {
  return {
    offset: 0,
    timestampMs: Date.now(),
    key: task.key === null ? null : Buffer.from(task.key),
    value: Buffer.from(task.value),
    headers: Object.fromEntries(task.headers.map(([name, bytes]) => [name, Buffer.from(bytes)])),
  };
}
