/** Describes a schedule in one sentence, for `vouch status` and `vouch task`. */
import { ageText, counted } from "./words.ts";
import type { MissedRuns, TopicSchedule } from "../api/schedules.ts";

export function missedCountText({ count, hasMore }: MissedRuns): string {
  return count === 1 ? "a run" : `${hasMore ? "over " : ""}${counted(count, "run")}`;
}

export function scheduleText({ topic, name, cron, timeZone, next, last, blocked }: TopicSchedule): string {
  const due =
    next.inMs >= 0
      ? `is due next in ${ageText(next.inMs)}, at ${next.at.slice(0, 19)}Z`
      : `has been due for ${ageText(-next.inMs)}, since ${next.at.slice(0, 19)}Z`;
  const skips =
    blocked === undefined
      ? ""
      : `; it has skipped ${counted(blocked.skipped, "tick")}, because ${blocked.by} is unfinished`;
  return `${topic}: the schedule ${name} (${cron} in ${timeZone}) ${due}${last === null ? "" : `; its last tick is ${last}`}${skips}`;
}
