/** Formats numbers, times and lists for sentences, in logs, on the command line and in the dashboard. */
import { escapedJson, idText } from "../../util/escape.ts";
import { ABORTED_BY, FOLLOW_UP_MISSING } from "../../util/stored-texts.ts";

const NAMES_MAX = 3;
/** Begins the sentence about a cell without problems. */
export const ALL_WELL = "All well";

export function numberText(count: number): string {
  return count.toLocaleString("en-US");
}

/** "1 node", "1,204 tasks". */
export function counted(count: number, noun: string): string {
  return `${numberText(count)} ${noun}${count === 1 ? "" : "s"}`;
}

export function durationText(ms: number): string {
  const seconds = Math.round(ms / 1_000);
  if (seconds < 100) return `${seconds} s`;
  if (seconds < 6_000) return `${Math.round(seconds / 60)} min`;
  return seconds < 48 * 3_600 ? `${Math.round(seconds / 3_600)} h` : `${Math.round(seconds / 86_400)} days`;
}

/** Like `durationText`, but with tenths of a second. For times that were measured. */
export function ageText(ms: number): string {
  return ms < 100_000 ? `${(ms / 1_000).toFixed(1)} s` : durationText(ms);
}

/** Like `ageText`, but with milliseconds below a second. */
export function measuredText(ms: number): string {
  return ms < 1_000 ? `${ms} ms` : ageText(ms);
}

/** "n1", "n1 and n2", "n1, n2 and 5 more". */
export function listText(names: readonly string[]): string {
  const all = [...new Set(names)];
  const shown = all.length > NAMES_MAX ? [...all.slice(0, NAMES_MAX - 1), `${all.length - NAMES_MAX + 1} more`] : all;
  return shown.length < 2 ? shown.join("") : `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}`;
}

export function countingText(topics: readonly string[]): string {
  return `Still counting the dead and parked tasks of ${listText(topics)}`;
}

/**
 * Returns the headline that replaces "All well" while older failures are unresolved, or may be: those of the
 * `uncounted` topics are not known yet. Call it for a cell that is well. In JSON, it always stays.
 */
export function openFailuresText(
  sentence: string,
  sumOf: (kind: "dead" | "parked") => number,
  uncounted: readonly string[],
): { readonly text: string; readonly advice: string } | undefined {
  const kinds = (["dead", "parked"] as const).filter((kind) => sumOf(kind) > 0);
  if (kinds.length + uncounted.length === 0) return undefined;
  const advice = sentence.replace(ALL_WELL, "Nothing else is wrong");
  if (kinds.length === 0) return { text: countingText(uncounted), advice };
  const tasks = listText(kinds.map((kind) => `${numberText(sumOf(kind))} ${kind}`));
  const text = `${tasks} ${sumOf("dead") + sumOf("parked") === 1 ? "task waits" : "tasks wait"} for a decision`;
  return { text: uncounted.length === 0 ? text : `At least ${text}`, advice };
}

/**
 * `at` is a text in ISO 8601, or milliseconds since 1970. The result has milliseconds, so that the time at which a task
 * has ended includes that task when it is given as the bound of a period.
 */
export function timeText(at: string | number): string {
  return `${new Date(at).toISOString().slice(0, 23).replace("T", " ")} UTC`;
}

/** "10 per second and 5 at a time"; "" if there is neither value. */
export function limitText({
  perSecond,
  concurrency,
}: Partial<Record<"perSecond" | "concurrency", number | undefined>>): string {
  const rate = perSecond && `${Number(perSecond < 1 ? perSecond.toPrecision(3) : perSecond.toFixed(3))} per second`;
  return [rate, concurrency && `${concurrency} at a time`].filter(Boolean).join(" and ");
}

/** Why a task is parked if its check has failed the test of follow-ups (R33). */
export const NO_FOLLOW_UP = "its check has found the effect, but a follow-up may be lost";

/** Records and JSON give an aborted task the reason "poison". People read "aborted". Likewise "no follow-up" for "unknown". */
export function reasonWord({ reason, error }: { readonly reason: string; readonly error: string }): string {
  if (reason === "unknown" && error.includes(FOLLOW_UP_MISSING)) return "no follow-up";
  return reason === "poison" && error.startsWith(`AbortError: ${ABORTED_BY}`) ? "aborted" : reason;
}

/** "attempt 2 of 4, next on …". "" unless the task has failed, and is known to have more attempts. */
export function retryText(
  { attempts, attemptsMax = 0 }: { readonly attempts: number; readonly attemptsMax?: number | undefined },
  dueAt: string | number,
): string {
  return attempts === 0 || attempts >= attemptsMax
    ? ""
    : `attempt ${attempts + 1} of ${attemptsMax}, next on ${timeText(dueAt)}`;
}

/** `anna`, or `anna ("ticket 4711")`. A reason is always quoted, so that it cannot pass for Vouch's own words. */
export function operatorText(by: string | undefined, why: string | undefined): string {
  const name = by === undefined || by === "" ? "an operator" : idText(by);
  return why === undefined ? name : `${name} (${escapedJson(why)})`;
}

/**
 * The texts in JSON begin with the outcome "later" for every task that has moved to `<topic>.later`. People read
 * "retrying", "hanging", "moved" or "delayed". It works on the text, because that can come from another node.
 */
export function plainOutcome(text: string): string {
  // The text of a record has the time of its row before the outcome.
  return text
    .replace(/(?<=^|^[^"]+ ago\): )later(?=, (?!after a reschedule))/, "retrying")
    .replace(/(?<=^|^[^"]+ ago\): )later(?=: its handler on \S+ did not end)/, "hanging")
    .replace(/(?<=^|^[^"]+ ago\): )later(?=: \S+ had no free slot)/, "moved")
    .replace(/(?<=^|^[^"]+ ago\): )later(?=[,:])/, "delayed")
    .replace(/^delayed \(later(-unclear)?\)$/, "moved to its .later topic");
}
