/** Which times an operator may trigger, and how a schedule's record remembers them (R29a). It has no I/O. */
import type { ScheduleRecord } from "../../backends/coordinator/coordinator.ts";
import { tickTimeText } from "../../tasks/records/tick.ts";
import { isInOutage } from "./recent-ticks.ts";
import type { OwnSchedule } from "./schedule-step.ts";

/** A regular tick that is sent late. No row of the journal below `checkedTo` forbids its run. */
export interface PastTick {
  readonly tickMs: number;
  readonly checkedTo: number;
}

/** The record always keeps this many triggered ticks, because the newest may not be in Kafka yet. */
const TRIGGERED_MIN = 10;
/** The topic list must fit into one ZooKeeper node. */
const TRIGGERED_MAX = 1_000;

/** A tick's id is its time, so the cell takes 04:00 for a new run even if that night has run at 03:00. */
export const OTHER_IDS_WARNING =
  "runs under an earlier cron or time zone have other ids, so the cell cannot tell whether one of them did this work";

/** Returns why the regular tick of this time cannot be sent now, or null. */
export function whyNotPastTick(
  tickMs: number,
  { definition: { name, cron, timeZone }, ticks }: OwnSchedule,
  record: ScheduleRecord | undefined,
): string | null {
  const got = tickTimeText(tickMs);
  if (!ticks.has(tickMs)) {
    const near = [ticks.newest(0, tickMs) ?? Infinity, ticks.after(tickMs)].filter(Number.isFinite).map(tickTimeText);
    return `expected a time of the schedule ${name} (${cron} in ${timeZone}), such as ${near.join(" or ")}, got ${got}; take care: ${OTHER_IDS_WARNING}`;
  }
  if (record === undefined) return `the schedule ${name} has not begun yet`;
  if (tickMs <= record.throughMs) return null;
  const through = tickTimeText(record.throughMs);
  return `expected a time that the schedule ${name} has passed (up to ${through}; it stands still in a pause), got ${got}`;
}

/** Whether the tick may have run before the cell forgot all task ids. */
export function mayBeOfEarlierEpoch(tickMs: number, record: ScheduleRecord | undefined, dedupEpoch: number): boolean {
  return dedupEpoch > 0 && (record?.epochStart?.dedupEpoch !== dedupEpoch || tickMs <= record.epochStart.atMs);
}

/** The time of an extra tick. It is odd, and so no whole second: its id cannot be that of a regular tick. */
export function extraTickMs(record: ScheduleRecord | undefined, nowMs: number): number {
  const ms = Math.max(Math.floor(nowMs), Math.max(...(record?.triggeredMs ?? [])) + 1);
  return ms + 1 - (ms % 2);
}

/** The triggered ticks that the next one replaces, unless one of them is unfinished. */
export function oldTriggeredTicks(record: ScheduleRecord | undefined): readonly number[] {
  return record?.triggeredMs?.slice(0, 1 - TRIGGERED_MIN) ?? [];
}

export function withTriggeredTick(record: ScheduleRecord, tickMs: number, ended: readonly number[]): ScheduleRecord {
  // Release 0.11.0 knows only from this list which ticks of an outage were made up.
  const kept = (record.triggeredMs ?? []).filter(
    (ms) => ms !== tickMs && (!ended.includes(ms) || isInOutage(record, ms)),
  );
  const isOther = (ms: number): boolean => ms !== tickMs;
  return {
    ...record,
    triggeredMs: [...kept, tickMs].slice(-TRIGGERED_MAX),
    // `triggeredMs` will forget this tick, and it must not count as unsent then.
    ...(record.missedMs && { missedMs: record.missedMs.filter(isOther) }),
    ...(record.skippedMs && { skippedMs: record.skippedMs.filter(isOther) }),
  };
}
