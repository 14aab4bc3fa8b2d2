/** Tells the log how a node has changed the record of a schedule. */
import type { ScheduleRecord } from "../../backends/coordinator/coordinator.ts";
import { tickId } from "../../tasks/records/tick.ts";
import type { RuntimeLog } from "../../util/log.ts";
import { hasSameTimes, type OwnSchedule, skippedTicks } from "./schedule-step.ts";

export function logRemoval(log: RuntimeLog, old: ScheduleRecord): void {
  log("info", `${about(old)} is removed: no node has it`, {});
}

/** Returns how many ticks the change has skipped. */
export function logChange(
  log: RuntimeLog,
  { ticks }: OwnSchedule,
  old: ScheduleRecord | undefined,
  record: ScheduleRecord,
): number {
  const { name, cron, timeZone, lastMs } = record;
  const skipped = skippedTicks(record);
  if (old === undefined || !hasSameTimes(old, record)) {
    log("info", `${about(record)} is ${old === undefined ? "new" : "changed"}: ${cron} in ${timeZone}`, {});
  } else if (lastMs !== old.lastMs) {
    const firstMs = ticks.after(old.throughMs);
    const text = `has missed its ticks from ${tickId(name, firstMs)} on; only ${tickId(name, lastMs!)} runs`;
    if (firstMs < lastMs!) log("warn", `${about(record)} ${text}; \`vouch trigger --at\` runs a missed one`, {});
  } else if (record.throughMs > old.throughMs && skipped !== undefined) {
    const open = tickId(name, skipped.openMs);
    log("info", `${about(record)} skips ${tickId(name, record.throughMs)}: an earlier tick is unfinished`, { open });
    return skipped.count - (skippedTicks(old)?.count ?? 0);
  }
  return 0;
}

function about({ name, topic }: ScheduleRecord): string {
  return `the schedule ${name} of ${topic}`;
}
