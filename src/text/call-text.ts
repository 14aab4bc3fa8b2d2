/** A call of `onFailed` has only a position as its id. People know it by the task that has failed. */
import type { RelatedTask } from "../http-api/task-runs.ts";
import { idText } from "../util/escape.ts";

export function callText({ id }: RelatedTask): string {
  return `onFailed of ${idText(id)}`;
}

/** The call in a line of a list, with the gap after it; "" for any other task. */
export function callColumn(failedTask: RelatedTask | undefined): string {
  return failedTask === undefined ? "" : `${callText(failedTask)}  `;
}
