/** What one node makes of the coordinator's record of a schedule (R29). No I/O and no clock. */
import { Cron } from "../../api/schedules/cron.ts";
import type { ScheduleRecord } from "../../coordinator/coordinator.ts";

/** A tick that is older than this was missed. */
export const MISSED_AFTER_MS = 60_000;

export type Definition = Pick<ScheduleRecord, "topic" | "name" | "cron" | "timeZone" | "content">;

export type OpenTick = number | "none" | "unknown";

export interface Situation {
  readonly node: string;
  readonly leads: boolean;
  /** Until a node's first write, its definition is the newest one. */
  readonly isNew: boolean;
  /** Whether this node may take the place of the record's sender, which is no longer registered. */
  readonly isSenderGone: boolean;
  /** The cell's time. */
  readonly nowMs: number;
  /** Since when this node runs, reads the topic, and knows that it is not paused; null if not now. */
  readonly openSinceMs: number | null;
  /** The last tick that Kafka has taken from this node. */
  readonly sentMs: number | undefined;
  /** With `overlap: "skip"`: the time of one of the record's last ticks that is unfinished, if any. */
  readonly openTick?: OpenTick;
  readonly journal: NonNullable<ScheduleRecord["sending"]>;
}

export interface OwnSchedule {
  readonly definition: Definition;
  readonly ticks: Cron;
}

export function hasTicksOf(record: Definition | undefined, { cron, timeZone }: Definition): boolean {
  return record?.cron === cron && record.timeZone === timeZone;
}

/** Returns `stored` itself if there is nothing to write. */
export function step(stored: ScheduleRecord | undefined, own: OwnSchedule, situation: Situation): ScheduleRecord {
  const { node, nowMs, openSinceMs, sentMs, journal, openTick = "none" } = situation;
  if (stored === undefined) return { ...own.definition, node, throughMs: nowMs };
  let record = withSender(stored, own, situation);
  if (record.node !== node) return record;
  if (record.sending !== undefined) {
    if (record.lastMs !== sentMs) return record;
    const { sending: _, ...sent } = record;
    record = sent;
  }
  if (openTick === "none" && record.skipped !== undefined) {
    const { skipped: _, ...unblocked } = record;
    record = unblocked;
  }
  const firstMs = own.ticks.after(record.throughMs);
  if (firstMs > nowMs || openSinceMs === null || openTick === "unknown") return record;
  const wasMissed = firstMs < Math.max(openSinceMs, nowMs - MISSED_AFTER_MS);
  const tickMs = wasMissed ? own.ticks.newest(record.throughMs, nowMs)! : firstMs;
  if (openTick === "none") return { ...record, throughMs: tickMs, lastMs: tickMs, sending: journal };
  const throughMs = own.ticks.newest(record.throughMs, nowMs)!;
  let count = skippedTicks(record)?.count ?? 0;
  for (let ms = tickMs; ms <= throughMs; ms = own.ticks.after(ms)) count++;
  return { ...record, throughMs, skipped: { count, openMs: openTick, afterMs: record.lastMs ?? 0 } };
}

/** The ticks that were skipped since the last one was sent. */
export function skippedTicks(record: ScheduleRecord | undefined): ScheduleRecord["skipped"] {
  return record?.skipped?.afterMs === (record?.lastMs ?? 0) ? record?.skipped : undefined;
}

function withSender(stored: ScheduleRecord, own: OwnSchedule, situation: Situation): ScheduleRecord {
  const { node, leads, isNew, isSenderGone, nowMs } = situation;
  const { definition, ticks } = own;
  const hasSameTicks = hasTicksOf(stored, definition);
  const isSame = hasSameTicks && stored.content === definition.content;
  if (stored.node === node || !(isSenderGone || (isSame ? leads : isNew))) return stored;
  if (hasSameTicks) return { ...stored, ...definition, node };
  // A changed schedule has missed nothing, unless the old one has missed the same tick.
  const dueMs = ticks.newest(stored.throughMs, nowMs);
  const throughMs = dueMs !== null && wasTick(stored, dueMs) ? dueMs - 1 : Math.max(stored.throughMs, nowMs);
  return { ...stored, ...definition, node, throughMs };
}

/** Changes with each tick that begins, is left out or is triggered. */
export function stageOf({ throughMs, triggeredMs }: ScheduleRecord): string {
  return `${throughMs} ${triggeredMs?.at(-1)}`;
}

/** Whether this is a tick of another definition. A later release may have written a text that this one cannot read. */
function wasTick({ cron, timeZone }: ScheduleRecord, tickMs: number): boolean {
  try {
    return new Cron(cron, timeZone).has(tickMs);
  } catch {
    return false;
  }
}
