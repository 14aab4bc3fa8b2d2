/**
 * Finds the schedules whose last runs need an operator. These problems are no alarms, so no metric shows them, and no
 * alert rule fires for them.
 */
import type { Problem, TopicOverview } from "../api/overview.ts";
import { hasFailed, type ScheduleRun, timeOfRun } from "../api/schedules.ts";
import { counted } from "../text/words.ts";
import { problem } from "./problem.ts";

/** A schedule that ticks more often than this can miss a run in an ordinary deploy. That is only a notice. */
const DEPLOY_MS = 15 * 60_000;
/** After an outage, every schedule has missed a run. So many are named. */
const NAMED_MAX = 3;

export function scheduleProblems(topics: readonly TopicOverview[]): Problem[] {
  const all = topics.flatMap(({ topic, schedules = [] }) =>
    schedules.flatMap(({ name, runs = [] }) => [...failedRun(topic, name, runs), ...missedRun(topic, name, runs)]),
  );
  const sorted = [...all.filter(({ level }) => level === "warning"), ...all.filter(({ level }) => level === "notice")];
  if (sorted.length <= NAMED_MAX + 1) return sorted;
  const more = sorted.slice(NAMED_MAX);
  const text = `${counted(more.length, "more scheduled run")} have failed or were missed`;
  return [...sorted.slice(0, NAMED_MAX), problem(more[0]!.level, text, "Look at the last runs of each schedule.")];
}

function failedRun(topic: string, name: string, runs: readonly ScheduleRun[]): Problem[] {
  const last = runs.findLast(({ state }) => state !== "skipped");
  if (last === undefined || !hasFailed(last)) return [];
  const what =
    last.state === "retrying"
      ? "It goes on by itself, and an extra run could do its work twice."
      : "Rerun or close it: an extra run would be for the present time.";
  const advice = `${what} To see why: vouch task ${last.id} --topic ${topic}`;
  return [problem("warning", `The last run of the schedule ${name} in ${topic} is ${last.state}`, advice)];
}

/** After an outage, the newest run is always sent. So the newest missed one is the last but one. */
function missedRun(topic: string, name: string, runs: readonly ScheduleRun[]): Problem[] {
  const missed = runs.at(-2);
  if (missed?.state !== "missed") return [];
  const isFrequent = Date.parse(runs.at(-1)!.at) - Date.parse(missed.at) < DEPLOY_MS;
  const hasMore = runs.at(-3)?.state === "missed";
  const text = `The schedule ${name} in ${topic} has missed ${hasMore ? "several runs" : "a run"}`;
  const advice = `To run ${hasMore ? "the last of them" : "it"}: vouch trigger ${topic} ${name} --at ${timeOfRun(missed)}`;
  return [problem(isFrequent ? "notice" : "warning", text, advice)];
}
