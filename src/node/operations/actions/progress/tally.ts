/**
 * Counts what became of the tasks of one action, and builds the lines of its progress. It lists only a limited number
 * of tasks by id, so its size does not depend on the size of the action.
 */
import {
  type ActionOutcome,
  type ActionProgress,
  type ActionRequest,
  repeatWarning,
  TAKEN_BACK_WARNING,
  type TaskActionResult,
} from "../../../../admin/api/actions.ts";
import type { ExecutedBy } from "../../../../admin/api/executed-by.ts";
import { counted, numberText } from "../../../../admin/text/words.ts";
import { idText } from "../../../../util/escape.ts";
import { WakeUp } from "../../../../util/waiting.ts";

export type DecisionRequest = Exclude<ActionRequest, { action: "pause" | "resume" | "limit" }>;
export type RequestOf<Action> = Extract<ActionRequest, { action: Action }>;

/** What an operator would not expect of some tasks: as an addition to one task's text, and before a list of ids. */
export interface Warning {
  readonly ofOne: string;
  readonly ofAll: string;
}

/** The response says these only in words. */
export interface CountedResult extends TaskActionResult {
  /** The check of a cancel has answered "executed". */
  readonly foundEffect?: boolean;
  /** A task in doubt is dead or parked again, and its rerun has not begun. */
  readonly isTakenBack?: boolean;
  /** The attempt that a cancel has waited for has left its task dead or parked. */
  readonly hasFailed?: boolean;
  /** Replaces the words that follow the count of its outcome. With null, the text counts the task under another id. */
  readonly countedAs?: string | null;
}

/** What a dry run says about a task for which the action may not do what was asked: alone, and after a count. */
export interface Preview {
  readonly text: string;
  readonly countedAs: string;
}

/** The first ids of some tasks, and how many they are. */
interface NamedTasks {
  readonly ids: string[];
  count: number;
}

/** The `countedAs` of a record that the request did not name. */
export const NOT_SELECTED = "not selected";
const TASKS_MAX = 100;
const NAMED_IDS_MAX = 20;

/** For each outcome: the words that follow a count, and the sentence about a single task. */
const TEXTS: Readonly<Record<ActionOutcome, readonly [counted: string, one: string]>> = {
  executed: ["executed", "it ran again, and succeeded"],
  checked: ["done already", "it did not run: its check or the journal says that it was done"],
  closed: ["closed", "it is closed"],
  cancelled: ["cancelled", "it will not run unless it is sent again, for example by a parent task that runs again"],
  rescheduled: ["rescheduled", "only its new time holds"],
  triggered: ["triggered", "its tick is stored"],
  aborted: ["aborted", "aborted: it is parked, and may have done a part of its work, or all of it"],
  unconfirmed: ["not confirmed", "it is not parked, and may run again"],
  failed: ["failed again", "it failed again, or nobody can say whether it ran"],
  delayed: ["delayed for another attempt", "it waits for its next attempt, after a snooze or a failure"],
  "too-late": ["too late", "it had begun or ended before the decision"],
  stale: ["decided or ended meanwhile", "another decision came first, or the task has ended in another way since"],
  "not-open": ["not open", "no dead or parked task has this id, or it was already closed or rerun"],
  refused: ["refused", "it was refused"],
  pending: ["pending", "the decision is stored, and will take effect"],
};
/** The outcomes in which the action did what the operator wanted. */
const AS_ASKED: ReadonlySet<ActionOutcome> = new Set([
  "executed",
  "checked",
  "closed",
  "cancelled",
  "rescheduled",
  "triggered",
  "aborted",
]);
const WOULD_BE = {
  rerun: "run again",
  replay: "be replayed",
  close: "be closed",
  cancel: "be cancelled",
  "cancel-waiting": "be cancelled",
  reschedule: "be rescheduled",
  trigger: "be triggered",
  abort: "be aborted",
} as const;

export class Tally {
  /** How many tasks the action is about. */
  total = 0;
  /** How many of them have a stored decision or marker. */
  sent = 0;
  /**
   * Set before a tick or a cancel marker is written. Until then, a failed action can report that nothing has changed.
   */
  mayHaveStored = false;
  /** Only for a rerun: a cancel has taken some of it back, or a pause has stopped it, as before such a cancel. */
  mayBeTakenBack = false;
  /** What the action is doing or waiting for, if the counts do not show it; otherwise "". */
  activity = "";
  /** What a finished action has left alone although the operator may expect otherwise, and what to do about it. */
  advice = "";
  /** Like `advice`, for what the operator must know about the action as a whole. */
  readonly cautions: string[] = [];
  executedBy: readonly ExecutedBy[] | undefined;
  /** Wake this to have the next line of progress written at once. */
  readonly news = new WakeUp();
  readonly #onResult: ((result: CountedResult) => void) | undefined;
  readonly #request: DecisionRequest;
  readonly #outcomes: Partial<Record<ActionOutcome, number>> = {};
  /** By outcome: the counts of the text, by `countedAs`. The usual words are "". */
  readonly #counted = new Map<ActionOutcome, Map<string, number>>();
  #countedElsewhere = 0;
  readonly #others: TaskActionResult[] = [];
  readonly #asAsked: TaskActionResult[] = [];
  #firstRefusal = "";
  readonly #warned = new Map<Warning, NamedTasks>();
  readonly #leftOut = new Map<string, NamedTasks>();

  /** `onResult` gets every result, also those that are not listed. */
  constructor(request: DecisionRequest, onResult?: (result: CountedResult) => void) {
    this.#onResult = onResult;
    this.#request = request;
  }

  /** `total`, as the text has it. */
  get taskCount(): number {
    return this.total - this.#countedElsewhere;
  }

  /** Counts one task. With "" as its `id`, it is counted but not listed. */
  count(
    id: string,
    outcome: ActionOutcome,
    text: string = TEXTS[outcome][1],
    {
      foundEffect = false,
      isTakenBack = false,
      hasFailed = false,
      countedAs = isTakenBack ? "taken back" : "",
      ...more
    }: Omit<CountedResult, "id" | "outcome" | "text"> = {},
  ): void {
    this.#onResult?.({ id, outcome, text, foundEffect, hasFailed, ...more });
    this.#outcomes[outcome] = (this.#outcomes[outcome] ?? 0) + 1;
    const counts = this.#counted.getOrInsertComputed(outcome, () => new Map([["", 0]]));
    if (countedAs === null) this.#countedElsewhere++;
    else counts.set(countedAs, (counts.get(countedAs) ?? 0) + 1);
    if (outcome === "refused") this.#firstRefusal ||= text;
    const listed = AS_ASKED.has(outcome) || outcome === "pending" ? this.#asAsked : this.#others;
    if (id !== "" && listed.length < TASKS_MAX) listed.push({ id, outcome, text, ...more });
  }

  /** Counts a task that a dry run has selected. Its outcome is "pending". */
  countSelected(id: string, preview?: Preview): void {
    if (preview === undefined) this.count(id, "pending", `it would ${WOULD_BE[this.#request.action]}`);
    else this.count(id, "pending", preview.text, { countedAs: preview.countedAs });
  }

  /** Call this once for an id and a warning, before or after the id is counted. */
  warn(id: string, warning: Warning): void {
    addTo(this.#warned, warning, id);
  }

  /**
   * Counts a task that the selection would have, but for an earlier decision about it. Only the text shows it: it is
   * not in `total`, and has no outcome. `why` follows "20 tasks are left out".
   */
  leaveOut(id: string, why: string): void {
    addTo(this.#leftOut, why, id);
  }

  takeWarnings(other: Tally): void {
    for (const [warning, warned] of other.#warned) this.#warned.set(warning, warned);
  }

  running(): ActionProgress {
    const text = this.total === 0 ? "" : `${numberText(this.sent)} of ${numberText(this.taskCount)} sent`;
    return this.#progress("running", [text, this.#counts(), this.activity]);
  }

  done(): ActionProgress {
    const { topic, action } = this.#request;
    const kind = action === "cancel-waiting" ? "waiting" : action === "replay" ? "executed" : "dead or parked";
    const what = action === "cancel-waiting" && this.#request.reruns === "only" ? "waiting rerun" : `${kind} task`;
    const leftOut = [...this.#leftOut].map(
      ([why, tasks]) =>
        `${counted(tasks.count, "task")} ${tasks.count === 1 ? "is" : "are"} left out ${why}: ${namesText(tasks)}`,
    );
    const noMatch = `no ${leftOut.length > 0 ? "other " : ""}${action === "trigger" ? "missed run" : what} of ${topic} matches`;
    if (this.total === 0) return this.#progress("done", [...leftOut, noMatch, this.advice]);
    const warnings = [...this.#warned].map(([{ ofAll }, tasks]) => `${ofAll}: ${namesText(tasks)}`);
    const notes = [this.activity, this.advice, ...this.cautions, ...leftOut, ...warnings];
    return this.#progress("done", [this.#counts(), ...notes]);
  }

  failed(why: string): ActionProgress {
    const sent = this.total === 0 ? "" : `${numberText(this.sent)} of ${numberText(this.total)} were sent`;
    // Only the actions that are not safe to repeat have a warning.
    const warning = repeatWarning(this.#request);
    const advice =
      warning === undefined ? "it is safe to repeat this action" : this.mayHaveStored ? warning : "nothing was changed";
    const texts = [why, sent, this.#counts(), this.mayBeTakenBack ? TAKEN_BACK_WARNING : advice];
    return { ...this.#progress("failed", texts), hasAdvice: true };
  }

  #counts(): string {
    const { action, dryRun } = this.#request;
    const counts = (Object.keys(TEXTS) as ActionOutcome[]).flatMap((outcome) => {
      const why = outcome === "refused" ? ` (first: ${this.#firstRefusal})` : "";
      const usual = action === "replay" && outcome === "failed" ? "failed" : TEXTS[outcome][0];
      const words = dryRun === true && outcome === "pending" ? `would ${WOULD_BE[action]}` : usual;
      return [...(this.#counted.get(outcome) ?? [])].flatMap(([countedAs, count]) =>
        count > 0 ? `${numberText(count)} ${countedAs || words + why}` : [],
      );
    });
    return counts.join(", ");
  }

  #addWarning(result: TaskActionResult): TaskActionResult {
    const warnings = [...this.#warned].flatMap(([{ ofOne }, { ids }]) => (ids.includes(result.id) ? ofOne : []));
    return { ...result, text: [result.text, ...warnings].join("; ") };
  }

  /**
   * An id that was sent twice has two results, and the client passes on only one that is too late or pending. Alone,
   * its "gets no further attempt" would be taken for a promise about the id.
   */
  #mentionOtherRecords(result: TaskActionResult): TaskActionResult {
    if (result.outcome !== "too-late" && result.outcome !== "pending") return result;
    const advice = `repeat the ${this.#request.action} for this one, unless it has ended`;
    const mentions = [...this.#others, ...this.#asAsked]
      .filter(({ id, text }) => id === result.id && text !== result.text)
      .map(({ outcome, text }) =>
        outcome === "cancelled" || outcome === "rescheduled"
          ? `another record with this id was ${outcome}: ${advice}`
          : `another record with this id: ${text}`,
      );
    return { ...result, text: [result.text, ...new Set(mentions)].join("; ") };
  }

  #progress(state: ActionProgress["state"], parts: readonly string[]): ActionProgress {
    const { action, topic, dryRun = false } = this.#request;
    const listed = state === "running" ? [] : [...this.#others, ...this.#asAsked].slice(0, TASKS_MAX);
    const tasks = listed.map((each) => this.#addWarning(this.#mentionOtherRecords(each)));
    const text = parts.filter((part) => part !== "").join("; ");
    const { total, sent, executedBy } = this;
    const outcomes = { ...this.#outcomes };
    const notSelected = this.#counted.get("refused")?.get(NOT_SELECTED);
    const more = { ...(notSelected !== undefined && { notSelected }), ...(executedBy && { executedBy }) };
    return { action, topic, dryRun, total, sent, outcomes, tasks, state, text, ...more };
  }
}

function addTo<Key>(groups: Map<Key, NamedTasks>, key: Key, id: string): void {
  const tasks = groups.getOrInsertComputed(key, () => ({ ids: [], count: 0 }));
  if (tasks.count++ < TASKS_MAX) tasks.ids.push(id);
}

function namesText({ ids, count }: NamedTasks): string {
  const names = ids.slice(0, NAMED_IDS_MAX).map((id) => idText(id));
  return names.join(", ") + (count > names.length ? `, and ${numberText(count - names.length)} more` : "");
}
