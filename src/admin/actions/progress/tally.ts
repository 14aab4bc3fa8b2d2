/**
 * Counts what became of the tasks of one action, and builds the lines of its progress. It lists only a limited number
 * of tasks by id, so its size does not depend on the size of the action.
 */
import {
  type ActionOutcome,
  type ActionProgress,
  type ActionRequest,
  REPEAT_WARNINGS,
  TAKEN_BACK_WARNING,
  type TaskActionResult,
} from "../../../http-api/actions.ts";
import { numberText } from "../../../text/words.ts";
import { idText } from "../../../util/escape.ts";
import { NOTHING_CHANGED_TEXT, SAFE_TO_REPEAT } from "../../../util/released-texts.ts";

export type DecisionRequest = Exclude<ActionRequest, { action: "pause" | "resume" | "limit" }>;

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
}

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
  readonly #onResult: ((result: CountedResult) => void) | undefined;
  readonly #request: DecisionRequest;
  readonly #outcomes: Partial<Record<ActionOutcome, number>> = {};
  /** Those of `#outcomes` that the text calls "taken back". */
  readonly #takenBack: Partial<Record<ActionOutcome, number>> = {};
  readonly #others: TaskActionResult[] = [];
  readonly #asAsked: TaskActionResult[] = [];
  #firstRefusal = "";
  readonly #warned = new Map<Warning, { readonly ids: string[]; count: number }>();

  /** `onResult` gets every result, also those that are not listed. */
  constructor(request: DecisionRequest, onResult?: (result: CountedResult) => void) {
    this.#onResult = onResult;
    this.#request = request;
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
      ...more
    }: Omit<CountedResult, "id" | "outcome" | "text"> = {},
  ): void {
    this.#onResult?.({ id, outcome, text, foundEffect, hasFailed, ...more });
    this.#outcomes[outcome] = (this.#outcomes[outcome] ?? 0) + 1;
    if (isTakenBack) this.#takenBack[outcome] = (this.#takenBack[outcome] ?? 0) + 1;
    if (outcome === "refused") this.#firstRefusal ||= text;
    const listed = AS_ASKED.has(outcome) || outcome === "pending" ? this.#asAsked : this.#others;
    if (id !== "" && listed.length < TASKS_MAX) listed.push({ id, outcome, text, ...more });
  }

  /** Counts a task that a dry run has selected. Its outcome is "pending". */
  countSelected(id: string): void {
    this.count(id, "pending", `it would ${WOULD_BE[this.#request.action]}`);
  }

  /** Call this once for an id and a warning, before or after the id is counted. */
  warn(id: string, warning: Warning): void {
    const warned = this.#warned.getOrInsert(warning, { ids: [], count: 0 });
    if (warned.count++ < TASKS_MAX) warned.ids.push(id);
  }

  takeWarnings(other: Tally): void {
    for (const [warning, warned] of other.#warned) this.#warned.set(warning, warned);
  }

  running(): ActionProgress {
    const text = this.total === 0 ? "" : `${numberText(this.sent)} of ${numberText(this.total)} sent`;
    return this.#progress("running", [text, this.#counts(), this.activity]);
  }

  done(): ActionProgress {
    const { topic, action } = this.#request;
    const kind = action === "cancel-waiting" ? "waiting" : action === "replay" ? "executed" : "dead or parked";
    const what = action === "cancel-waiting" && this.#request.reruns === "only" ? "waiting rerun" : `${kind} task`;
    if (this.total === 0) return this.#progress("done", [`no ${what} of ${topic} matches`, this.advice]);
    return this.#progress("done", [this.#counts(), this.activity, this.advice, ...this.#warningTexts()]);
  }

  failed(why: string): ActionProgress {
    const sent = this.total === 0 ? "" : `${numberText(this.sent)} of ${numberText(this.total)} were sent`;
    // Only the actions that are not safe to repeat have a warning.
    const warning = REPEAT_WARNINGS[this.#request.action];
    const advice =
      warning === undefined
        ? `it is ${SAFE_TO_REPEAT} this action`
        : this.mayHaveStored
          ? warning
          : NOTHING_CHANGED_TEXT;
    return this.#progress("failed", [why, sent, this.#counts(), this.mayBeTakenBack ? TAKEN_BACK_WARNING : advice]);
  }

  #counts(): string {
    const { action, dryRun } = this.#request;
    const counts = (Object.keys(TEXTS) as ActionOutcome[]).flatMap((outcome) => {
      const takenBack = this.#takenBack[outcome] ?? 0;
      const count = (this.#outcomes[outcome] ?? 0) - takenBack;
      const why = outcome === "refused" ? ` (first: ${this.#firstRefusal})` : "";
      const usual = action === "replay" && outcome === "failed" ? "failed" : TEXTS[outcome][0];
      const words = dryRun === true && outcome === "pending" ? `would ${WOULD_BE[action]}` : usual;
      return [
        ...(count > 0 ? [`${numberText(count)} ${words}${why}`] : []),
        ...(takenBack > 0 ? [`${numberText(takenBack)} taken back`] : []),
      ];
    });
    return counts.join(", ");
  }

  #warningTexts(): string[] {
    return [...this.#warned].map(([warning, { ids, count }]) => {
      const names = ids.slice(0, NAMED_IDS_MAX).map((id) => idText(id));
      const more = count > names.length ? `, and ${numberText(count - names.length)} more` : "";
      return `${warning.ofAll}: ${names.join(", ")}${more}`;
    });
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
    const tasks =
      state === "running"
        ? []
        : [...this.#others, ...this.#asAsked]
            .slice(0, TASKS_MAX)
            .map((each) => this.#addWarning(this.#mentionOtherRecords(each)));
    const text = parts.filter((part) => part !== "").join("; ");
    const { total, sent } = this;
    return { action, topic, dryRun, total, sent, outcomes: { ...this.#outcomes }, tasks, state, text };
  }
}
