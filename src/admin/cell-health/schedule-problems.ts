/**
 * Finds the schedules whose last runs need an operator. These problems are no alarms, so no metric shows them, and no
 * alert rule fires for them.
 */
import type { Problem, TopicOverview } from "../api/overview.ts";
import { hasFailed, type ScheduleRun, type ScheduleStatus } from "../api/schedules.ts";
import { missedCountText } from "../text/schedule-text.ts";
import { counted, timeText } from "../text/words.ts";
import { problem } from "./problem.ts";

/** A schedule that ticks more often than this can miss a run in an ordinary deploy. That is only a notice. */
const DEPLOY_MS = 15 * 60_000;
/** After an outage, every schedule has missed a run. So many are named. */
const NAMED_MAX = 3;
const DAY_MS = 86_400_000;

export function scheduleProblems(topics: readonly TopicOverview[]): Problem[] {
  const all = topics.flatMap(({ topic, schedules = [] }) =>
    schedules.flatMap((schedule) => [...failedRuns(topic, schedule), ...missedRuns(topic, schedule)]),
  );
  const sorted = [...all.filter(({ level }) => level === "warning"), ...all.filter(({ level }) => level === "notice")];
  if (sorted.length <= NAMED_MAX + 1) return sorted;
  const more = sorted.slice(NAMED_MAX);
  const text = `${counted(more.length, "more scheduled run")} have failed or were missed`;
  return [...sorted.slice(0, NAMED_MAX), problem(more[0]!.level, text, "Look at the last runs of each schedule.")];
}

/** An extra run replaces no regular one, so its success does not hide that the last regular one has failed. */
function failedRuns(topic: string, { name, runs = [] }: ScheduleStatus): Problem[] {
  const sent = runs.filter(({ state }) => state !== "skipped");
  const last = new Set([sent.findLast(({ isExtra }) => !isExtra), sent.at(-1)].filter((run) => run !== undefined));
  return [...last].filter(hasFailed).map(({ id, state, isExtra }: ScheduleRun) => {
    const what =
      state === "retrying"
        ? "It goes on by itself, and an extra run could do its work twice."
        : "Rerun or close it: an extra run would be for the present time.";
    const text = `${isExtra ? "An extra" : "The last"} run of the schedule ${name} in ${topic} is ${state}`;
    const advice = `${what} To see why: vouch task ${id} --topic ${topic}`;
    return { ...problem("warning", text, advice), ...(state === "retrying" && { retryingIn: topic }) };
  });
}

function missedRuns(topic: string, { name, runs = [], missed }: ScheduleStatus): Problem[] {
  if (missed === undefined) return [];
  const times = runs.filter(({ isExtra }) => !isExtra).map(({ at }) => Date.parse(at));
  const isFrequent = times.at(-1)! - times.at(-2)! < DEPLOY_MS;
  const { count, first, last } = missed;
  // A run that nobody wants to make up must not be the headline for ever.
  const isRecent = Date.parse(last) > times.at(-1)! - DAY_MS || runs.some(({ state }) => state === "missed");
  const text = `The schedule ${name} in ${topic} has missed ${missedCountText(missed)}`;
  const purpose =
    count === 1
      ? `It was due at ${timeText(first)}. To run it`
      : `They were due from ${timeText(first)} to ${timeText(last)}. To run the last of them`;
  const advice = `${purpose}: vouch trigger ${topic} ${name} --at ${last}`;
  return [problem(isRecent && !isFrequent ? "warning" : "notice", text, advice)];
}
