/** Reads from a record whether its task takes part in `coalesce`, and what makes two such tasks equal (R30). */
import { listHeaders } from "../../tasks/records/dead-letter.ts";
import { GENERATED_ID_HEADER, hasChecksum } from "../../tasks/records/generated-id.ts";
import {
  CANCELLABLE_HEADER,
  isPlainRecord,
  PARENT_HEADER,
  peekHeaderText,
  RUN_AT,
  RUN_FIRST,
} from "../../tasks/records/headers.ts";
import { DueRecord } from "../../tasks/records/later.ts";
import { parseRedriveHeaders } from "../../tasks/records/redrive.ts";
import { isMadeUpOffset } from "../../tasks/records/replay.ts";
import { DEFAULT_HEADER, hashedTaskId, idFromPosition } from "../../tasks/records/task-id.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { isTracerHeader } from "./tracer-headers.ts";

/** Only a "coalescible" task can be covered, or cover others. "exempt": an operator or a schedule wants it to run. */
export type TaskKind = "coalescible" | "chosen-id" | "no-key" | "exempt";

/** These differ between two sends of the same job: ids, the priority, and the time, which is compared by itself. */
const UNCOMPARED_HEADERS: ReadonlySet<string> = new Set([
  DEFAULT_HEADER,
  GENERATED_ID_HEADER,
  PARENT_HEADER,
  RUN_AT,
  RUN_FIRST,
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
  let hash = hashKeyAndPayload(record, seed);
  for (const [name, bytes] of listHeaders(record))
    if (isCompared(name)) hash = Bun.hash.wyhash(bytes ?? "", Bun.hash.wyhash(name, hash));
  return toSafeInteger(hash);
}

/** What `hashContent` combines, part by part. It tells why two tasks are not equal. */
export interface ContentParts {
  readonly payload: bigint;
  /** By name. */
  readonly headers: ReadonlyMap<string, bigint>;
}

export function hashParts(record: TaskRecord, seed: bigint): ContentParts {
  const headers = new Map<string, bigint>();
  for (const [name, bytes] of listHeaders(record))
    if (isCompared(name)) headers.set(name, Bun.hash.wyhash(bytes ?? "", headers.get(name) ?? seed));
  return { payload: hashKeyAndPayload(record, seed), headers };
}

function hashKeyAndPayload({ key, value }: TaskRecord, seed: bigint): bigint {
  const hash = Bun.hash.wyhash(key!, seed);
  return value === null ? hash : Bun.hash.wyhash(value, hash);
}

function isCompared(header: string): boolean {
  const name = header.toLowerCase();
  return !UNCOMPARED_HEADERS.has(name) && !isTracerHeader(name);
}

export function toSafeInteger(hash: bigint): number {
  return Number(hash >> 11n);
}
