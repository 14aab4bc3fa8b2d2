/** Why a cancel or a reschedule did not reach its task, and what the operator can do instead. */
import {
  isClearedByCancel,
  isOverruledByOperator,
  putsInDoubt,
  type TaskRow,
} from "../../../../core/leader/dedup/task-rows.ts";
import { isDecisionRow } from "../../../../core/protocol/decisions.ts";
import { DedupClass, JournalOutcome, sideTopicForOutcome, toDedupClass } from "../../../../core/protocol/outcomes.ts";
import type { TaskActionResult } from "../../../../admin/api/actions.ts";

/** `TEXTS` explains each. "running" also holds while nobody knows how the attempt has ended. */
export type TooLate = "running" | "in-doubt" | "done" | "failed";

export interface Circumstances {
  readonly action: "cancel" | "reschedule" | "abort";
  readonly hasCheck: boolean;
  readonly isPaused: boolean;
}

const FORCE = "`vouch cancel --force` stops its further attempts";
const TEXTS: Readonly<Record<TooLate, string>> = {
  running: "an attempt still runs, and the task may run again if that one fails or snoozes; `vouch abort` stops it",
  "in-doubt": "an attempt may have had its effect; the task may run again, as its check or onUnknown decides",
  done: "it has ended, and will not run again",
  failed: "it is dead or parked, and runs again only if it is rerun",
};
export const ENDED_OR_IN_DOUBT = `it has ended, or an attempt may have had its effect; unless it has ended, it may run again; ${FORCE}`;
export const CANCELLED_BEFORE = "it was cancelled before, and will not run unless it is sent again";
export const HAS_HUNG = "its handler has hung, and the task waits for its end, or for a restart of its node";
export const RERUN_WAITS = "a rerun of it is stored, and may still run; `vouch cancel --force` takes it back";
export const LATER_RERUN = "a later `vouch rerun` does run it, also with --all; `vouch close` prevents that";
export const NOT_REACHED = "it was left alone while the other one ran, and may still run: repeat the call";
const DECIDE_NOW = "`vouch reschedule --now` lets its check or onUnknown decide as soon as no late effect can come";
const END_NOW = "`vouch reschedule --now` lets its check or onUnknown decide at once";
const NO_ATTEMPT = "a cancel has stopped the task, which gets no further attempt";
export const MARKED_IN_DOUBT = `an attempt may have had its effect; ${NO_ATTEMPT}; ${DECIDE_NOW}`;
export const MARKED_AND_DUE = `its check or onUnknown ends it as soon as no late effect can come; ${NO_ATTEMPT}`;
export const HAS_HAPPENED = "it has ended: its effect has happened, and it will not run again";
export const FOUND_EFFECT = `its effect has happened, as its check says; it ends as executed when it is due; ${END_NOW}`;
const IS_STOPPED = "it is stopped, and gets no further attempt";
export const STOPPED = `${IS_STOPPED}, but an earlier one may have had its effect; its check or onUnknown ends it`;
export const STOPPED_AND_RUNNING = `${IS_STOPPED}, but one has begun, and may have its effect; \`vouch abort\` interrupts a handler`;
export const STOPPED_WITH_EFFECT = `${IS_STOPPED}, but ${FOUND_EFFECT}`;

export function tooLateText(state: TooLate, circumstances: Circumstances): string {
  if (state === "running" && circumstances.action === "cancel") return `${TEXTS[state]}; ${FORCE}`;
  return state === "in-doubt" ? `${TEXTS[state]}; ${adviceInDoubt(circumstances)}` : TEXTS[state];
}

export function adviceInDoubt({ action, hasCheck, isPaused }: Circumstances): string {
  if (!hasCheck || action !== "cancel") return FORCE;
  return `${isPaused ? "no check is asked in a pause" : 'a cancel needs the check\'s answer "not-executed"'}; ${FORCE}`;
}

/** `reason` is the header of the task's waiting record. */
export function adviceForDelayed(reason: string): string {
  if (reason === "hangs") return HAS_HUNG;
  return reason === "later-unclear" ? `it may have had its effect; ${FORCE}; ${DECIDE_NOW}` : "it can be cancelled";
}

export function mayHaveRun(rows: readonly TaskRow[]): boolean {
  return (
    isExecuted(rows) ||
    rows.some((row) => putsInDoubt(row) && !isOverruledByOperator(row, rows) && !isClearedByCancel(row, rows))
  );
}

export function isExecuted(rows: readonly TaskRow[]): boolean {
  return rows.some(({ outcome }) => toDedupClass(outcome) === DedupClass.executed);
}

/** For a task that has run, or may have. */
export function whyTooLate(rows: readonly TaskRow[]): TooLate {
  return isExecuted(rows) ? "done" : "in-doubt";
}

/** What became of a task that was not found. Undefined if its rows suggest that it should be in `<topic>.later`. */
export function lastKnownFate(rows: readonly TaskRow[]): TaskActionResult["was"] {
  const last = rows.findLast(({ outcome }) => outcome === JournalOutcome.cancelled || !isDecisionRow(outcome));
  if (mayHaveRun(rows)) return "ended";
  if (last === undefined) return rows.every(({ decision }) => decision?.isForced) ? "unknown" : undefined;
  if (last.outcome === JournalOutcome.cancelled) return "cancelled";
  return sideTopicForOutcome(last.outcome) === "later" ? undefined : "ended";
}
