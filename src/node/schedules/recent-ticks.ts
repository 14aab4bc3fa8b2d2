/**
 * What the record of a schedule knows of its last regular ticks (R29). It has no I/O.
 *
 * The cron text gives their times, and the journal their states. But a tick without a row was not necessarily missed:
 * the cell may have forgotten it. So the sender notes the times that it leaves out, in the write that moves past them.
 * Releases before 0.10.0 wrote no notes, so a tick that they left out is unknown.
 */
import type { Cron } from "../../tasks/definition/schedules/cron.ts";
import type { ScheduleRecord } from "../../backends/coordinator/coordinator.ts";

export const RECENT_TICKS = 5;
/** The topic list must fit into one ZooKeeper node. */
export const OUTAGES_MAX = 3;

/** Returns the last ticks after `afterMs` and up to `untilMs`, the oldest first. Each costs milliseconds. */
export function listLastTicks(ticks: Cron, afterMs: number, untilMs: number): number[] {
  const times: number[] = [];
  while (times.length < RECENT_TICKS) {
    const tickMs = ticks.newest(afterMs, times.length === 0 ? untilMs : times[0]! - 1);
    if (tickMs === null) break;
    times.unshift(tickMs);
  }
  return times;
}

/** Notes that the ticks after the record's `throughMs` and up to `untilMs` are not sent. */
export function withUnsentTicks(
  record: ScheduleRecord,
  kind: "missedMs" | "skippedMs",
  ticks: Cron,
  untilMs: number,
): ScheduleRecord {
  const times = [...(record[kind] ?? []), ...listLastTicks(ticks, record.throughMs, untilMs)];
  return { ...record, [kind]: times.slice(-RECENT_TICKS) };
}

/** See `extraTickMs`. */
export function isExtraTick(tickMs: number): boolean {
  return tickMs % 2 === 1;
}

export function isInOutage({ outages = [] }: ScheduleRecord, tickMs: number): boolean {
  return outages.some(({ fromMs, toMs }) => fromMs <= tickMs && tickMs <= toMs);
}

/** The state of a tick of which the cell has neither a row nor a record. */
export function noteOfTick(record: ScheduleRecord, tickMs: number): "missed" | "skipped" | "waiting" | "unknown" {
  if (record.sending !== undefined && record.lastMs === tickMs) return "waiting";
  if (record.missed?.sendingMs.includes(tickMs)) return "missed";
  if (record.triggeredMs?.includes(tickMs)) return "unknown";
  if (record.missedMs?.includes(tickMs)) return "missed";
  return record.skippedMs?.includes(tickMs) ? "skipped" : "unknown";
}
