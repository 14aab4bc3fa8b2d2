/** The schedules of a simulated cell. All their ticks lie in the time of the faults, so that the cell can come to rest. */
import type { TaskType } from "../../../src/tasks/definition/task-type.ts";
import { type ScheduleDefinition, resolveSchedules } from "../../../src/tasks/definition/schedules/schedules.ts";
import { FIRST_TOPIC } from "./partition-numbers.ts";

export type Schedules = Readonly<Record<string, ScheduleDefinition>>;

/** A run begins at 22:13:20 UTC. */
export const BEGINS_AT_MS = 1_700_000_000_000;
export const EARLY = "*/3 13 22 * * *";
export const LATE = "0-20/2 14 22 * * *";
export const SKIPPING = "skipping";
/** The operator also triggers this schedule by hand. */
export const TRIGGERED = "changed";
/** The first topic has these two schedules in every deployed version. */
export const LASTING: Readonly<Record<string, string>> = { early: EARLY, late: LATE };

/** The version with the new topic also changes a payload and a cron text, and adds a schedule. */
export function schedulesOfVersion(topic: string, isNew: boolean): Schedules {
  if (topic !== FIRST_TOPIC) return { other: { cron: "*/5 13 22 * * *" } };
  return {
    early: { cron: EARLY, payload: isNew ? 2 : 1 },
    late: { cron: LATE },
    [SKIPPING]: { cron: "30-50 13 22 * * *", overlap: "skip" },
    changed: { cron: `*/${isNew ? 10 : 15} 13 23 * * *`, timeZone: "Europe/Berlin" },
    ...(isNew && { added: { cron: "*/7 13 22 * * *" } }),
  };
}

export function withSchedules(task: TaskType, schedules: Schedules): TaskType {
  return { ...task, schedules: resolveSchedules(schedules) };
}

/** Returns the schedule and the virtual time of a tick, or null for another task. */
export function tickIn(taskId: string): { readonly name: string; readonly at: number } | null {
  const [, name, time] = /^(\w+):(\d{4}-.*Z)$/.exec(taskId) ?? [];
  return name === undefined ? null : { name, at: Date.parse(time!) - BEGINS_AT_MS };
}
