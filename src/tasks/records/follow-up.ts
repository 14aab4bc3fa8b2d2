/**
 * A follow-up is a task that a handler or a check sends with `context.send`. This file derives the follow-up's id from
 * its parent, so that a parent that runs twice sends duplicates and not new tasks. It also finds the parent again.
 */
import { createHash } from "node:crypto";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { PARENT_HEADER, readHeaderText } from "./headers.ts";
import { isPositionId, type TaskName } from "./task-id.ts";

const ROOT_LENGTH_MAX = 50;
const HASH_DIGITS = 32;
const HASH_AT_END = /~[\da-f]{32}$/;

/**
 * Returns an id like `order-1~<32 hex digits>`. All tasks of a chain begin with the id of the first, so ids do not
 * grow. Do not change the formula: stored tasks have these ids, and a parent that runs again would send its follow-ups
 * twice. The first argument and `value` are the parent's, and `group` is the cell's consumer group. `name`
 * distinguishes several follow-ups of one parent, and is "" for an unnamed one.
 */
export function followUpId({ topic, id }: TaskName, value: Uint8Array | null, group: string, name = ""): string {
  // Another cell can read the same task, and send a follow-up of its own to the same topic.
  const hash = createHash("sha256").update(JSON.stringify([group, topic, id, name]));
  // A task without an id of its own is known by its position. After the loss of a log, another task can have the same
  // position.
  if (isPositionId(id)) hash.update(value ?? "");
  return `${rootId(id)}~${hash.digest("hex").slice(0, HASH_DIGITS)}`;
}

/**
 * True if `findParent` can recover this parent from the id of an unnamed follow-up alone. Then the follow-up's record
 * does not need the header `vouch-parent`.
 */
export function isParentImpliedById({ id }: TaskName): boolean {
  return rootId(id) === id && !isPositionId(id);
}

/**
 * Returns the task that sent this record, or null. Without the header `vouch-parent`, it tries each of `topics`: the
 * parent is the one for which `followUpId` gives the record's own id.
 */
export function findParent({ headers }: TaskRecord, group: string, topics: readonly string[]): TaskName | null {
  const [, topic, id] = /^([\w.-]{1,249}):(.{1,256})$/s.exec(readHeaderText(headers, PARENT_HEADER)) ?? [];
  if (topic !== undefined && id !== undefined) return { topic, id };
  const own = readHeaderText(headers, "task-id");
  const parents = topics.map((each) => ({ topic: each, id: rootId(own) }));
  return parents.find((parent) => followUpId(parent, null, group) === own) ?? null;
}

/** Returns the id without a follow-up's hash, cut to a bounded length. */
function rootId(id: string): string {
  return id.replace(HASH_AT_END, "").slice(0, ROOT_LENGTH_MAX).toWellFormed();
}
