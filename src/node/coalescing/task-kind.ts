/** Reads from a record whether its task takes part in `coalesce`, and what makes two such tasks equal (R30). */
import { listHeaders } from "../../tasks/records/dead-letter.ts";
import { GENERATED_ID_HEADER, hasChecksum } from "../../tasks/records/generated-id.ts";
import {
  CANCELLABLE_HEADER,
  isPlainRecord,
  PARENT_HEADER,
  peekHeaderText,
  RUN_AT,
} from "../../tasks/records/headers.ts";
import { DueRecord } from "../../tasks/records/later.ts";
import { parseRedriveHeaders } from "../../tasks/records/redrive.ts";
import { isMadeUpOffset } from "../../tasks/records/replay.ts";
import { DEFAULT_HEADER, hashedTaskId, idFromPosition } from "../../tasks/records/task-id.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";

/** Only a "coalescible" task can be covered, or cover others. "exempt": an operator or a schedule wants it to run. */
export type TaskKind = "coalescible" | "chosen-id" | "no-key" | "exempt";

/** These differ between two sends of the same job: ids, tracing, and the time, which is compared by itself. */
const UNCOMPARED_HEADERS: ReadonlySet<string> = new Set([
  DEFAULT_HEADER,
  GENERATED_ID_HEADER,
  PARENT_HEADER,
  "traceparent",
  "tracestate",
  RUN_AT,
  CANCELLABLE_HEADER,
]);

/** `identity` is that of `defaultIdPrefix`. The record must have passed the `BatchHasher`, which finds its id. */
export function classifyTask(record: TaskRecord, topic: string, identity: string): TaskKind {
  if (record.refusal !== undefined || isOrderedToRun(record, topic)) return "exempt";
  if (record.key === null) return "no-key";
  return hasChosenId(record, topic, identity) ? "chosen-id" : "coalescible";
}

/** True for ticks, replays, reruns, redriven dead letters and rescheduled tasks, and for their retries. */
function isOrderedToRun(record: TaskRecord, topic: string): boolean {
  if (isPlainRecord(record)) return false;
  if (parseRedriveHeaders(record.headers, topic) !== null) return true;
  if (!(record instanceof DueRecord)) return false;
  return record.decision !== null || record.rescheduledAt !== undefined || isMadeUpOffset(record.origin.offset);
}

/** An id that the definition's `taskId` has found is a chosen one. So is a sender's own that `taskId` ignores. */
function hasChosenId(record: TaskRecord, topic: string, identity: string): boolean {
  const { knownId, origin } = record;
  const given = peekHeaderText(record, DEFAULT_HEADER);
  const byPosition = origin && idFromPosition(topic, identity, origin.partition, origin.offset);
  const isGenerated =
    given === "" ||
    given === byPosition ||
    hasChecksum(given, topic) ||
    given === peekHeaderText(record, GENERATED_ID_HEADER);
  return !(isGenerated && (knownId === undefined || knownId === byPosition || isKnownAs(record, given)));
}

/** Whether the cell knows the task by this id, or by its digest (`--journal-ids hashed`). */
export function isKnownAs({ knownId }: TaskRecord, id: string): boolean {
  return knownId === id || knownId === hashedTaskId(id);
}

/** Returns 53 bits of a hash of the key, the payload and the headers that are compared. */
export function hashContent(record: TaskRecord, seed: bigint): number {
  const { key, value } = record;
  let hash = Bun.hash.wyhash(key!, seed);
  if (value !== null) hash = Bun.hash.wyhash(value, hash);
  for (const [name, bytes] of listHeaders(record))
    if (!UNCOMPARED_HEADERS.has(name.toLowerCase())) hash = Bun.hash.wyhash(bytes ?? "", Bun.hash.wyhash(name, hash));
  return toSafeInteger(hash);
}

export function toSafeInteger(hash: bigint): number {
  return Number(hash >> 11n);
}
