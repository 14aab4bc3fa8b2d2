/** Why a cancel or a reschedule did not reach its task, and what the operator can do instead. */
import { isUtf8 } from "node:buffer";
import {
  isClearedByCancel,
  isOverruledByOperator,
  putsInDoubt,
  type TaskRow,
} from "../../core/leader/dedup/task-rows.ts";
import { isDecisionRow } from "../../core/protocol/decisions.ts";
import { DedupClass, JournalOutcome, sideTopicForOutcome, toDedupClass } from "../../core/protocol/outcomes.ts";
import type { TaskActionResult } from "../../http-api/actions.ts";
import { type DueRecord, parseRunAt } from "../../records/later.ts";
import { isTickOffset } from "../../records/tick.ts";
import { isDecided } from "../../runtime/pauses/cancel-markers.ts";
import type { TooLate } from "./running-attempts.ts";
import type { LocalTopicView } from "./topic-view.ts";

export interface Circumstances {
  readonly action: "cancel" | "reschedule" | "abort";
  readonly hasCheck: boolean;
  readonly isPaused: boolean;
  /** The task waits for its time in `<topic>.later`. */
  readonly isDelayed: boolean;
}

const TEXTS: Readonly<Record<TooLate, string>> = {
  running: "an attempt still runs, and the task may run again if that one fails or snoozes; `vouch abort` stops it",
  "in-doubt": "an attempt may have had its effect; the task may run again, as its check or onUnknown decides",
  done: "it has ended, and will not run again",
  failed: "it is dead or parked, and runs again only if it is rerun",
};
export const ENDED_OR_IN_DOUBT =
  "it has ended, or an attempt may have had its effect; unless it has ended, it may run again";
export const HAS_HUNG = "its handler has hung, and the task waits for its end, or for a restart of its node";
export const RERUN_WAITS = "a rerun of it is stored, and cannot be taken back; `vouch pause --why TEXT` holds it back";
export const NOT_REACHED = "it was left alone while the other one ran, and may still run: repeat the call";
const DECIDE_NOW = "`vouch reschedule --now` lets its check or onUnknown decide at once";
const NO_ATTEMPT = "after an earlier cancel, the task gets no further attempt";
export const MARKED_IN_DOUBT = `an attempt may have had its effect; ${NO_ATTEMPT}; ${DECIDE_NOW}`;
export const MARKED_AND_DUE = `its check or onUnknown ends it now; ${NO_ATTEMPT}`;

/**
 * For a requeued task whose check cannot answer now: a marker needs no answer to keep it from starting. Returns "" if
 * `cancel --waiting` would spare the task, as it does a tick, a rerun, and a task whose `run-at` lies ahead.
 */
export function adviceToMark(task: DueRecord, { node, topic }: LocalTopicView): string {
  // In a pause, the check was not asked, and `adviceInDoubt` has the remedy.
  if (node.parts.pauses.has(topic)) return "";
  if (isTickOffset(task.origin.offset) || isDecided(task, topic) || parseRunAt(task) > node.cellClock.nowMs())
    return "";
  return task.key !== null && isUtf8(task.key)
    ? "; `vouch cancel --waiting --key KEY` stops its further attempts whatever the check says, and cancels all that wait with its key"
    : "; `vouch cancel --waiting` stops its further attempts whatever the check says, and cancels all that wait in the topic " +
        "(`cancel --waiting --key` needs a task with a text key)";
}

export function tooLateText(state: TooLate, circumstances: Circumstances): string {
  return state === "in-doubt" ? `${TEXTS[state]}; ${adviceInDoubt(circumstances)}` : TEXTS[state];
}

export function adviceInDoubt({ action, hasCheck, isPaused, isDelayed }: Circumstances): string {
  if (!hasCheck)
    return isDelayed && action !== "reschedule" ? DECIDE_NOW : "`vouch pause --why TEXT` holds it back, with its topic";
  if (isPaused) return "no check is asked in a pause, so a cancel needs `vouch resume` first";
  if (action === "cancel" && isDelayed) return `a cancel needs the check's answer "not-executed"; ${DECIDE_NOW}`;
  return '`vouch cancel` ends it once its check answers "not-executed"';
}

/** `reason` is the header of the task's waiting record. */
export function adviceForDelayed(reason: string): string {
  if (reason === "hangs") return HAS_HUNG;
  return reason === "later-unclear" ? `it may have had its effect; ${DECIDE_NOW}` : "it can be cancelled";
}

export function mayHaveRun(rows: readonly TaskRow[]): boolean {
  return (
    isExecuted(rows) ||
    rows.some((row) => putsInDoubt(row) && !isOverruledByOperator(row, rows) && !isClearedByCancel(row, rows))
  );
}

export function isExecuted(rows: readonly TaskRow[]): boolean {
  return rows.some(({ end }) => toDedupClass(end) === DedupClass.executed);
}

/** For a task that has run, or may have. */
export function whyTooLate(rows: readonly TaskRow[]): TooLate {
  return isExecuted(rows) ? "done" : "in-doubt";
}

/** What became of a task that was not found. Undefined if its rows suggest that it should be in `<topic>.later`. */
export function lastKnownFate(rows: readonly TaskRow[]): TaskActionResult["was"] {
  const last = rows.findLast(({ end }) => end === JournalOutcome.cancelled || !isDecisionRow(end));
  if (mayHaveRun(rows)) return "ended";
  if (last === undefined) return rows.length === 0 ? "unknown" : undefined;
  if (last.end === JournalOutcome.cancelled) return "cancelled";
  return sideTopicForOutcome(last.end) === "later" ? undefined : "ended";
}
