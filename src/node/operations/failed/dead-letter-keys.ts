/**
 * Computes the keys by which `FailureIndex` matches an entry of the list of unresolved tasks with its dead letter.
 *
 * The task id alone is not enough: a dead-letter topic also has records of other topics, of other consumer groups and
 * of resolved tasks, and can have the same one twice. So the key is a hash of the task id, the position of the record
 * that failed, and the dedup epoch. The epoch is needed because in a new one the same position can have another
 * payload.
 */
import { sideTopicForOutcome, JournalOutcome } from "../../../core/protocol/outcomes.ts";
import { readHeaderText } from "../../../tasks/records/headers.ts";
import { DeadLetterHeader } from "../../../tasks/records/dead-letter.ts";
import { parsePosition } from "../../../tasks/records/redrive.ts";
import type { TaskRecord } from "../../../backends/task-log/task-log.ts";
import type { UnresolvedEntry } from "../../unresolved/entry-records.ts";

export interface KeyRules {
  readonly topic: string;
  readonly group: string;
  /** Returns a task id as the journal has it. */
  readonly storedId: (taskId: string) => string;
}

/** Returns the entry's `JournalOutcome`. One that only a later version knows is taken as "may have had an effect". */
export function entryOutcome({ reason, kind }: UnresolvedEntry): number {
  const end = Object.hasOwn(JournalOutcome, reason) ? JournalOutcome[reason as keyof typeof JournalOutcome] : 0;
  return sideTopicForOutcome(end) === kind ? end : kind === "dead" ? JournalOutcome.deadUnclear : JournalOutcome.parked;
}

/**
 * The dead letter of an invalid record can lack the task id, so the key of such a task leaves the id out. `idKey` is
 * the fallback of `deadLetterKeys`. It is 0 (none) if the record failed in the task topic itself.
 */
export function entryKeys(unresolved: UnresolvedEntry, { topic, storedId }: KeyRules): { key: number; idKey: number } {
  const id = storedId(unresolved.taskId);
  // This header has the form "<dedup epoch>:<journal offset>".
  const [epoch = ""] = readHeaderText(unresolved.record.headers, DeadLetterHeader.checked).split(":");
  const key = hashKey(epoch, unresolved.origin, entryOutcome(unresolved) === JournalOutcome.invalid ? "" : id);
  return { key, idKey: parsePosition(unresolved.origin, topic) === null ? hashKey(epoch, "", id) : 0 };
}

/**
 * Returns null for a dead letter of another topic or consumer group. `idKey` is a fallback without the position, for
 * dead letters of release 0.1.0: if their record failed in `<topic>.later`, they do not say where.
 */
export function deadLetterKeys(
  { headers }: TaskRecord,
  { topic, group, storedId }: KeyRules,
): { readonly taskId: string; readonly key: number; readonly idKey: () => number } | null {
  const origin = readHeaderText(headers, DeadLetterHeader.origin);
  const writer = readHeaderText(headers, DeadLetterHeader.group);
  if (!origin.startsWith(`${topic}:`) || (writer !== "" && writer !== group)) return null;
  const taskId = readHeaderText(headers, DeadLetterHeader.taskId);
  const position = readHeaderText(headers, DeadLetterHeader.laterPosition);
  const isInvalid = readHeaderText(headers, DeadLetterHeader.reason) === "invalid";
  const id = storedId(taskId);
  const epoch = readHeaderText(headers, DeadLetterHeader.dedupEpoch);
  const key = hashKey(epoch, position || origin, isInvalid ? "" : id);
  return { taskId, key, idKey: () => (position === "" ? hashKey(epoch, "", id) : 0) };
}

/** Returns a hash of 52 bits, which fits into a float. It is never 0, which means "no key". */
function hashKey(epoch: string, position: string, id: string): number {
  return Number(Bun.hash.xxHash3(`${epoch} ${position} ${id}`) >> 12n) + 1;
}
