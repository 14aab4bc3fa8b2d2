/**
 * The field `strays` of a journal record: errors that nobody caught, such as the rejection of a promise that a handler
 * did not await. They are no note of their task's row, because they usually come after it is written. Releases up to
 * 0.11.0 ignore the field.
 */
import type { JournalStray, StrayRun } from "../../../core/protocol/runs.ts";
import { isCount, isShaped, isText, orAbsent, tupleOf } from "../../../util/shapes.ts";
import { isTime } from "./stored-value.ts";

const isBoolean = (value: unknown): boolean => typeof value === "boolean";

const isStray = isShaped<JournalStray>({
  node: isText,
  atMs: isTime,
  error: isText,
  run: orAbsent(
    isShaped<StrayRun>({
      task: tupleOf(isText, isCount, isCount),
      taskId: isText,
      attempt: isCount,
      beganAtMs: isTime,
      hasSucceeded: isBoolean,
      hasCheck: isBoolean,
      isFailureCall: isBoolean,
    }),
  ),
});

/** Leaves out what does not have this shape. */
export function parseStrays(value: unknown): JournalStray[] {
  return Array.isArray(value) ? value.filter(isStray) : [];
}
