/**
 * Finds the errors of the tasks that were parked again without a run (`readFirstPark`), for `FailureIndex`. A rerun
 * still uses the task's newest dead letter, which says what operators have decided.
 */
import { readFirstPark, type UnresolvedEntry } from "../../unresolved/entry-records.ts";
import { entryKeys, type KeyRules } from "./dead-letter-keys.ts";

/** The dead letter of a first park. `packedPosition` is -1 unless it was found. */
export interface FirstPark {
  readonly entry: number;
  readonly taskId: string;
  readonly key: number;
  /** Of the record that was parked first. */
  readonly position: string;
  packedPosition: number;
  pattern: string;
}

/** Returns null if the entry is that of the task's first park, or of no park at all. */
export function parseFirstPark(unresolved: UnresolvedEntry, rules: KeyRules): FirstPark | null {
  const position = readFirstPark(unresolved);
  if (position === unresolved.origin) return null;
  const { key } = entryKeys({ ...unresolved, origin: position }, rules);
  return { entry: unresolved.record.offset, taskId: unresolved.taskId, key, position, packedPosition: -1, pattern: "" };
}
