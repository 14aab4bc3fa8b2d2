/** The id of a follow-up, and how its record names the task that sent it. */
import { createHash } from "node:crypto";
import type { TaskRecord } from "../task-log/task-log.ts";
import { PARENT_HEADER, textIn } from "./headers.ts";
import { isPositionId, type TaskName } from "./task-id.ts";

const ROOT_LENGTH_MAX = 50;
const HASH_DIGITS = 32;
const HASH_AT_END = /~[\da-f]{32}$/;

/**
 * `order-1~` and a hash. Each task of a chain begins with the id of the first, so ids do not grow.
 * Stored tasks have these ids: with another formula, a parent that runs again would send its follow-ups twice.
 */
export function followUpId({ topic, id }: TaskName, value: Uint8Array | null, group: string, name = ""): string {
  // Another cell can read the same task, and send a follow-up of its own to the same topic.
  const hash = createHash("sha256").update(JSON.stringify([group, topic, id, name]));
  // After the loss of a log, another task can have the same position.
  if (isPositionId(id)) hash.update(value ?? "");
  return `${rootOf(id)}~${hash.digest("hex").slice(0, HASH_DIGITS)}`;
}

/** Whether `parentOf` finds this parent by the id of a follow-up without a name. Then the record needs no header. */
export function isToldById({ id }: TaskName): boolean {
  return rootOf(id) === id && !isPositionId(id);
}

export function parentOf({ headers }: TaskRecord, group: string, topics: readonly string[]): TaskName | null {
  const [, topic, id] = /^([\w.-]{1,249}):(.{1,256})$/s.exec(textIn(headers, PARENT_HEADER)) ?? [];
  if (topic !== undefined && id !== undefined) return { topic, id };
  const own = textIn(headers, "task-id");
  const parents = topics.map((each) => ({ topic: each, id: rootOf(own) }));
  return parents.find((parent) => followUpId(parent, null, group) === own) ?? null;
}

function rootOf(id: string): string {
  return id.replace(HASH_AT_END, "").slice(0, ROOT_LENGTH_MAX).toWellFormed();
}
