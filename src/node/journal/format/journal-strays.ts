/**
 * The field `strays` of a journal record: errors that nobody caught, such as the rejection of a promise that a handler
 * did not await. They are no note of their task's row, because they usually come after it is written. Releases up to
 * 0.11.0 ignore the field.
 */
import { isCount, isShaped, isText, orAbsent, tupleOf } from "../../../util/shapes.ts";
import type { TaskPosition } from "./journal-errors.ts";
import { isTime } from "./stored-value.ts";

export interface JournalStray {
  readonly node: string;
  readonly atMs: number;
  /** Class and message. With hashed ids, only the class. */
  readonly error: string;
  /** Missing if the error could not be traced. */
  readonly run?: StrayRun;
}

export interface StrayRun {
  readonly task: TaskPosition;
  readonly taskId: string;
  /** 0 for a check. */
  readonly attempt: number;
  readonly beganAtMs: number;
  /** The handler has returned, so its task counts as executed. */
  readonly hasSucceeded: boolean;
  readonly hasCheck: boolean;
  /** The run is a call of `onFailed`, which cannot be replayed. */
  readonly isFailureCall: boolean;
}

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
