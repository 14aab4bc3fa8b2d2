/** A task as every list shows it, whichever route it has come from. */
import type { FailedTask } from "../../api/failures.ts";
import type { NamedTask } from "../../api/named-tasks.ts";
import type { ListedTask } from "../../api/task-list.ts";
import type { TaskStatus } from "../../api/task-story.ts";
import { statusWord } from "../../text/story-events.ts";
import { attemptsText, wasInterrupted } from "../../text/failure-words.ts";
import { reasonText } from "../parts/failure-facts.tsx";
import type { Tone } from "../parts/layout.tsx";
import { toneOf } from "../parts/status.tsx";

export interface Row extends Pick<
  ListedTask,
  "topic" | "id" | "origin" | "failedTask" | "key" | "preview" | "text" | "at" | "progress" | "failure" | "isUrgent"
> {
  /** A badge before the text. */
  readonly state?: { readonly word: string; readonly tone: Tone } | undefined;
  readonly canCancel?: boolean;
  readonly canReschedule?: boolean;
  /** Only in the search by key, where `at` is the time of the send. */
  readonly dueAt?: string | null;
}

export function failureRow(task: FailedTask): Row {
  const attempts = attemptsText(task);
  const text = task.error || (wasInterrupted(task) ? "It may have run" : reasonText(task));
  const word = task.cancelled === undefined ? attempts[0]!.toUpperCase() + attempts.slice(1) : "Cancelled";
  const tone = task.kind === "parked" && task.cancelled === undefined ? "warning" : "plain";
  return { ...task, text, state: { word, tone }, failure: task };
}

/** The row of one record, in the tabs and in the search by key. `isCall`: its topic has the calls of `onFailed`. */
export function taskRow(task: Omit<Row, "state"> & TaskStatus, isCall: boolean): Row {
  const { state, outcome, failure, isRetrying, isUrgent } = task;
  if (failure === null) return { ...task, text: `it was ${outcome}`, state: { word: "resolved", tone: "plain" } };
  // The success of a call of `onFailed` must not look like that of its task.
  const word = isCall && statusWord(task) === "executed" ? "finished" : statusWord(task);
  // The end of a line is cut. So urgency gets a badge, and the error comes before "waits for a retry".
  const text = isUrgent ? task.text.replace(/; urgent$/, "") : task.text;
  return withFailure({
    ...task,
    text: isRetrying ? text.replace(/^(waits for [^;]*?), after (.*)$/s, "$2; $1") : text,
    state: { word: word.replace("-", " "), tone: toneOf(word) },
    canCancel: state === "waiting" || state === "delayed" || state === "in-doubt",
  });
}

/** The row shows the record that an action on its failure would take. */
function withFailure(row: Row): Row {
  const { failure } = row;
  if (!failure) return row;
  const word = failure.cancelled === undefined ? failure.kind : `${failure.kind}, cancelled`;
  const { origin, preview = row.preview } = failure;
  const state = { word, tone: failure.kind === "dead" ? "error" : "warning" } as const;
  return { ...row, origin, ...(preview !== undefined && { preview }), text: failureRow(failure).text, state };
}

export function isSelectable({ origin, failure, canCancel = false }: Row): boolean {
  return origin !== undefined && (Boolean(failure) || canCancel);
}

/** Only for a row that is selectable. */
export function toNamedTask({ id, origin, preview = null, failure, canReschedule, at, dueAt = at }: Row): NamedTask {
  const seen = failure && { asOf: failure.asOf, isCancelled: "cancelled" in failure };
  return { id, origin: origin!, preview, ...seen, ...(canReschedule && dueAt !== null && { dueAt }) };
}

/** Rows with one target are ticked together, so that nobody acts on one record of an id and overlooks the other. */
export function targetOf({ topic, id, failure }: Row): string {
  return JSON.stringify([topic, id, failure?.group]);
}
