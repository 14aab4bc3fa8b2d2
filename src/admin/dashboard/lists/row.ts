/** A task as every list shows it, whichever route it has come from. */
import type { FailedTask } from "../../api/failures.ts";
import type { ListedTask } from "../../api/task-list.ts";
import type { Tone } from "../parts/layout.tsx";

/** What an action on a dead or parked task must know. */
export type Failure = Pick<FailedTask, "kind" | "rerunNeeds" | "asOf" | "cancelled" | "deadLetterGone"> &
  Partial<Pick<FailedTask, "group">>;

export interface Row extends Pick<
  ListedTask,
  "topic" | "id" | "failedTask" | "key" | "preview" | "text" | "at" | "progress"
> {
  /** A badge before the text. */
  readonly state?: { readonly word: string; readonly tone: Tone };
  readonly failure?: Failure;
  readonly canCancel?: boolean;
  readonly canReschedule?: boolean;
}

export function isSelectable({ failure, canCancel = false }: Row): boolean {
  return failure !== undefined || canCancel;
}

/** An action names ids, and at most an error group. It cannot tell rows with one target apart, so they are ticked together. */
export function targetOf({ topic, id, failure }: Row): string {
  return JSON.stringify([topic, id, failure === undefined ? null : (failure.group ?? "")]);
}
