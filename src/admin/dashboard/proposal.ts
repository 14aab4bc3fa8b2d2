/** What an action button passes to the confirmation dialog. */
import type { SeenRecord, Selection } from "../api/actions.ts";
import type { FailureGroup } from "../api/failures.ts";
import type { NamedTask } from "../api/named-tasks.ts";
import type { OperatorLimit } from "../api/topic-status.ts";

export function selectTasks(tasks: readonly NamedTask[]): { readonly ids: string[]; readonly only: SeenRecord[] } {
  return {
    ids: [...new Set(tasks.map(({ id }) => id))],
    only: tasks.map(({ origin, asOf, isCancelled, dueAt }) => ({ origin, asOf, isCancelled, dueAt })),
  };
}

/** Unfinished tasks of one topic. */
export interface WaitingSelection {
  readonly topic: string;
  readonly tasks: readonly NamedTask[];
}

/** Dead or parked tasks, as the operator saw them when pressing the button. */
export interface DeadLetterSelection {
  readonly topic: string;
  readonly selection: Selection;
  /** Missing if the selection is a whole group, or several. */
  readonly tasks?: readonly NamedTask[];
  readonly count: number;
  /** "dead", "parked", or "failed" for both. */
  readonly kind: string;
  readonly error: string;
  readonly rerunNeeds: FailureGroup["rerunNeeds"];
  /** How many tasks the selection has beyond `count`. A rerun will refuse them. */
  readonly refused?: number;
  /** How many selected rows are left out, because a rerun cannot or must not run them. */
  readonly skipped?: number;
  /** How many of the `count` tasks are marked as cancelled. Only a rerun by id runs those. */
  readonly cancelled?: number;
  /** The button that was pressed says that the tasks have happened. */
  readonly happened?: boolean;
  /** The node has not read all failures yet, so the selection may include unseen tasks. This disables the button. */
  readonly isPartial?: boolean;
}

/** An action that waits for its confirmation. */
export type Proposal =
  | (DeadLetterSelection & { readonly action: "rerun" | "close" })
  | (WaitingSelection & { readonly action: "cancel" | "run-now" })
  | { readonly action: "abort"; readonly topic: string; readonly tasks: readonly [NamedTask] }
  | { readonly action: "replay"; readonly topic: string; readonly id: string }
  | { readonly action: "trigger"; readonly topic: string; readonly schedule: string; readonly time?: string }
  | { readonly action: "limit" | "clear-limit"; readonly topic: string; readonly present: OperatorLimit | undefined }
  | { readonly action: "pause" | "resume"; readonly topic: string };

/** `isComplete` is false if the action has failed, was stopped, or has refused some of its tasks. */
export type EndedAction = Proposal & { readonly isComplete: boolean };
