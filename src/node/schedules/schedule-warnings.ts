/**
 * Finds valid cron schedules that may fire at other times than their author means. A starting node logs the warnings.
 */
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { runtimeZone } from "../../tasks/definition/schedules/cron.ts";
import { describeDayMistake } from "../../tasks/definition/schedules/day-mistakes.ts";
import { weekdayInQuartz } from "../../tasks/definition/schedules/dialects.ts";
import { systemZone } from "./system-zone.ts";

const DAY_MS = 86_400_000;
const DAYS_COMPARED = 366;

export function scheduleWarnings(
  tasks: readonly Pick<TaskType, "topic" | "schedules">[],
  nowMs: number,
  zoneFolder: string = process.env["TZDIR"] || "/usr/share/zoneinfo",
): string[] {
  const all = tasks.flatMap(({ topic, schedules = [] }) => schedules.map((schedule) => ({ topic, ...schedule })));
  const days = all.flatMap(({ topic, name, cron }) =>
    [quartzWarning(cron), describeDayMistake(cron)]
      .filter((text) => text !== null)
      .map((text) => `topic ${topic}: in the schedule ${name} (${cron}), ${text}`),
  );
  const zones = new Set(all.map(({ timeZone }) => timeZone));
  return [...days, ...[...zones].flatMap((zone) => zoneWarning(zone, nowMs, zoneFolder) ?? [])];
}

function quartzWarning(cron: string): string | null {
  const weekday = weekdayInQuartz(cron);
  if (weekday === null) return null;
  return `weekday 1 is Monday. In Quartz and AWS it is Sunday: if the text is from there, write ${weekday}`;
}

/** Warns if Bun's rules for the zone and the system's give different offsets from UTC within the next year. */
function zoneWarning(zone: string, nowMs: number, folder: string): string | null {
  // `Intl` takes a name in any case, and a file system does not.
  const system = systemZone(new Intl.DateTimeFormat("en-US", { timeZone: zone }).resolvedOptions().timeZone, folder);
  if (system === null) return null;
  const own = runtimeZone(zone);
  const days = Array.from({ length: DAYS_COMPARED }, (_, day) => nowMs + day * DAY_MS);
  const ms = days.find((each) => own(each) !== system(each));
  if (ms === undefined) return null;
  const runtime = process.versions["bun"] === undefined ? "Node.js" : "Bun";
  return (
    `the rules of the time zone ${zone} differ: on ${new Date(ms).toISOString().slice(0, 10)} it has ` +
    `${offsetText(own(ms))} in ${runtime}, and ${offsetText(system(ms))} in ${folder}. Schedules follow ${runtime}. ` +
    "If the system's rules are the newer ones, name a zone that has the right offset (docs/tasks/schedules.md#zone-rules)"
  );
}

function offsetText(ms: number): string {
  return `UTC${ms < 0 ? "-" : "+"}${new Date(Math.abs(ms)).toISOString().slice(11, 16)}`;
}
