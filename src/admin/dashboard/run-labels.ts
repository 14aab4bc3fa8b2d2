/** Names the runs of a schedule as briefly as tells them apart, in the browser's time zone: "3 Jan", or "14:05". */
import type { ScheduleRun } from "../api/schedules.ts";

const HALF_A_YEAR_MS = 183 * 86_400_000;

export function labelRuns(runs: readonly Pick<ScheduleRun, "at" | "isExtra">[], nowMs: number): string[] {
  const dates = runs.flatMap(({ at, isExtra }) => (isExtra ? [] : new Date(at)));
  const isOnePerDay = new Set(dates.map((date) => date.toDateString())).size === dates.length;
  const timeStyle = dates.some((date) => date.getSeconds() > 0) ? "medium" : "short";
  return runs.map(({ at, isExtra }) => {
    const date = new Date(at);
    const year = nowMs - date.getTime() > HALF_A_YEAR_MS ? "numeric" : undefined;
    const day = date.toLocaleDateString("en-GB", { day: "numeric", month: "short", year });
    if (isOnePerDay && !isExtra) return day;
    const time = date.toLocaleTimeString("en-GB", { timeStyle });
    const label = date.toDateString() === new Date(nowMs).toDateString() ? time : `${day} ${time}`;
    return isExtra ? `extra ${label}` : label;
  });
}
