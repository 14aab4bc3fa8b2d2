/** Describes a schedule in one sentence, for `vouch status` and `vouch task`. */
import { ageText, counted, timeText } from "./words.ts";
import type { MissedRuns, TopicSchedule } from "../api/schedules.ts";

export function missedCountText({ count, hasMore }: MissedRuns): string {
  return hasMore ? `at least ${counted(count, "run")}` : count === 1 ? "a run" : counted(count, "run");
}

export function scheduleText({ topic, name, cron, timeZone, next, last, blocked }: TopicSchedule): string {
  const due =
    next.inMs >= 0
      ? `is due next in ${ageText(next.inMs)}, at ${timeText(next.at)}`
      : `has been due for ${ageText(-next.inMs)}, since ${timeText(next.at)}`;
  const skips =
    blocked === undefined
      ? ""
      : `; it has skipped ${counted(blocked.skipped, "tick")}, because ${blocked.by} is unfinished`;
  return `${topic}: the schedule ${name} (${cron} in ${timeZone}) ${due}${last === null ? "" : `; its last tick is ${last}`}${skips}`;
}
