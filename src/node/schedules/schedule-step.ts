/**
 * Decides how one node changes the coordinator's record of a schedule: who sends its ticks, and which tick begins next
 * (R29). It has no I/O and no clock. `schedule-manager.ts` calls it, and explains the protocol.
 *
 * A tick is the task that a schedule creates at one of its times. In the record, `node` is the sender. No tick up to
 * `throughMs` begins any more. `lastMs` is the last tick that was begun, and `sending` is present until Kafka has
 * acknowledged it. `content` is a hash of the key and the payload.
 */
import { Cron } from "../../tasks/definition/schedules/cron.ts";
import type { ScheduleRecord } from "../../backends/coordinator/coordinator.ts";
import { withOutage } from "./missed-ticks.ts";
import { withUnsentTicks } from "./recent-ticks.ts";

/** A tick that is older than this was missed. */
export const MISSED_AFTER_MS = 60_000;

export type Definition = Pick<ScheduleRecord, "topic" | "name" | "cron" | "timeZone" | "content">;

/**
 * The time of an earlier tick that is still unfinished; "none"; or "unknown" while the search for one has no result.
 */
export type UnfinishedTick = number | "none" | "unknown";

export interface ScheduleContext {
  readonly node: string;
  readonly leads: boolean;
  /** True until this node's first write. A node that has just started is taken to have the newest definition. */
  readonly isNew: boolean;
  /** Whether the record's sender is no longer registered, and this node may take over. */
  readonly isSenderGone: boolean;
  /** The cell's time. */
  readonly nowMs: number;
  /** Since when this node has been reading the topic, without a pause; null if it is paused or not read now. */
  readonly openSinceMs: number | null;
  /** The time of the last tick that Kafka has acknowledged to this node. */
  readonly sentMs: number | undefined;
  /** With `overlap: "skip"`: the time of one of the record's last ticks that is unfinished, if any. */
  readonly openTick?: UnfinishedTick;
  /** Where the journal ends now. It is stored with a tick that begins. */
  readonly journal: NonNullable<ScheduleRecord["sending"]>;
}

export interface OwnSchedule {
  readonly definition: Definition;
  /**
   * `after(ms)` is the first tick after a time. `newest(from, to)` is the last after `from` and up to `to`, or null.
   */
  readonly ticks: Cron;
}

/** Whether both definitions tick at the same times. */
export function hasSameTimes(record: Definition | undefined, { cron, timeZone }: Definition): boolean {
  return record?.cron === cron && record.timeZone === timeZone;
}

/** Returns the record after this node's next step, or `stored` itself if there is nothing to write. */
export function step(stored: ScheduleRecord | undefined, own: OwnSchedule, context: ScheduleContext): ScheduleRecord {
  const { node, nowMs, openSinceMs, sentMs, journal, openTick = "none" } = context;
  if (stored === undefined)
    return withEpochStart({ ...own.definition, node, throughMs: nowMs, sinceMs: nowMs }, context);
  let record = takeOverIfAllowed(stored, own, context);
  if (record.node !== node) return record;
  record = withEpochStart(record, context);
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
  // After an outage or a pause, only the newest of the missed ticks runs.
  const wasMissed = firstMs < Math.max(openSinceMs, nowMs - MISSED_AFTER_MS);
  const tickMs = wasMissed ? own.ticks.newest(record.throughMs, nowMs)! : firstMs;
  if (openTick === "none") {
    if (tickMs > firstMs) record = withOutage(record, own.ticks, tickMs - 1);
    return { ...record, throughMs: tickMs, lastMs: tickMs, sending: journal };
  }
  // An earlier tick is unfinished, so all due ticks are skipped.
  const throughMs = own.ticks.newest(record.throughMs, nowMs)!;
  let count = skippedTicks(record)?.count ?? 0;
  for (let ms = tickMs; ms <= throughMs; ms = own.ticks.after(ms)) count++;
  record = withUnsentTicks(record, "skippedMs", own.ticks, throughMs);
  return { ...record, throughMs, skipped: { count, openMs: openTick, afterMs: record.lastMs ?? 0 } };
}

function withEpochStart(record: ScheduleRecord, { journal: { dedupEpoch }, nowMs }: ScheduleContext): ScheduleRecord {
  if (dedupEpoch === (record.epochStart?.dedupEpoch ?? 0)) return record;
  return { ...record, epochStart: { dedupEpoch, atMs: Math.max(record.throughMs, nowMs) } };
}

/**
 * The ticks that were skipped since the last one was sent. The field counts only while `afterMs` equals `lastMs`.
 */
export function skippedTicks(record: ScheduleRecord | undefined): ScheduleRecord["skipped"] {
  return record?.skipped?.afterMs === (record?.lastMs ?? 0) ? record?.skipped : undefined;
}

/** Makes this node the sender, with its own definition, if it may take over. Otherwise returns `stored`. */
function takeOverIfAllowed(stored: ScheduleRecord, own: OwnSchedule, context: ScheduleContext): ScheduleRecord {
  const { node, leads, isNew, isSenderGone, nowMs } = context;
  const { definition, ticks } = own;
  const hasSameTicks = hasSameTimes(stored, definition);
  const isSame = hasSameTicks && stored.content === definition.content;
  // The leader takes over a schedule that it has too. A node that has just started takes over one that it has changed.
  const mayTakeOver = isSenderGone || (isSame ? leads : isNew);
  if (stored.node === node || !mayTakeOver) return stored;
  if (hasSameTicks) return { ...stored, ...definition, node };
  // A changed schedule begins now. But if its newest due tick is also an unsent tick of the old one, that still runs.
  const dueMs = ticks.newest(stored.throughMs, nowMs);
  const throughMs = dueMs !== null && wasTick(stored, dueMs) ? dueMs - 1 : Math.max(stored.throughMs, nowMs);
  return { ...stored, ...definition, node, throughMs, sinceMs: throughMs };
}

/** Returns a text that changes with each tick that begins, is skipped or is triggered. */
export function progressKey({ throughMs, triggeredMs }: ScheduleRecord): string {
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
