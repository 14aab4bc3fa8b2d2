/** A call of `onFailed` has only a position as its id. People know it by the task that has failed. */
import type { RelatedTask } from "../api/task-runs.ts";
import { idText } from "../../util/escape.ts";

export function callText({ id }: RelatedTask): string {
  return `onFailed of ${idText(id)}`;
}

/** The call in a line of a list, with the gap after it; "" for any other task. */
export function callColumn(failedTask: RelatedTask | undefined): string {
  return failedTask === undefined ? "" : `${callText(failedTask)}  `;
}

/** For whoever is about to rerun a task of a topic with `onFailed`. */
export const RERUN_AFTER_CALL =
  "onFailed may have acted on the failure, for example with a refund, and a rerun does not undo that";
