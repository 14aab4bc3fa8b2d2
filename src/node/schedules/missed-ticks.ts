/**
 * Keeps the ticks that a schedule has missed in its record, until an operator has made them up (R29). It has no I/O.
 *
 * They are stored as spans. Example: an hourly schedule misses 01:00 to 05:00, which is one span. When 03:00 is made up,
 * it becomes two: 01:00 to 02:00, and 04:00 to 05:00. So the record shrinks again as the operator works.
 *
 * Release 0.11.0 passes `missed` on unchanged. It notes only its last three `outages`, and the ticks that it triggers.
 * `readMissed` adds the former and takes out the latter, and each write stores that result.
 *
 * Invariant: a missed tick leaves the spans only once Kafka has it, or with `hasMore` set.
 */
import type { ScheduleRecord } from "../../backends/coordinator/coordinator.ts";
import type { Cron } from "../../tasks/definition/schedules/cron.ts";
import { isExtraTick, isInOutage, OUTAGES_MAX, RECENT_TICKS, withUnsentTicks } from "./recent-ticks.ts";

type Missed = NonNullable<ScheduleRecord["missed"]>;
type Span = Missed["spans"][number];

/** All schedules of a cell share so many spans, because the topic list must fit into one ZooKeeper node. */
const CELL_SPANS_MAX = 2_000;
/** Likewise the made-up ticks in `triggeredMs`, of which one `trigger --missed` leaves 1,000. */
const CELL_MADE_UP_MAX = 10_000;

/** Leaves out the ticks of an earlier cron text: nobody can trigger them. */
export function readMissed(record: ScheduleRecord, ticks: Cron): Missed {
  const { missed, outages = [], missedMs = [], triggeredMs = [], sinceMs = 0 } = record;
  const isNew = ({ toMs }: Span): boolean => toMs > (missed?.throughMs ?? 0);
  // A record that 0.10.0 has stored has only `missedMs`.
  const singles = missedMs.flatMap((ms) => (isInOutage(record, ms) ? [] : { fromMs: ms, toMs: ms })).filter(isNew);
  const added = outages.filter(isNew);
  const mayLackSome = added.length >= OUTAGES_MAX || (singles.length > 0 && missedMs.length >= RECENT_TICKS);
  const all = [...(missed?.spans ?? []), ...singles, ...added].toSorted((a, b) => a.fromMs - b.fromMs);
  const sendingMs = missed?.sendingMs ?? [];
  const spans = triggeredMs
    .filter((ms) => !sendingMs.includes(ms))
    .reduce(
      (rest, ms) => withoutTick(rest, ms, ticks),
      all.filter(({ fromMs }) => fromMs > sinceMs),
    );
  return {
    spans,
    throughMs: record.throughMs,
    sendingMs: sendingMs.filter((ms) => hasTick(spans, ms)),
    hasMore: spans.length > 0 && (missed?.hasMore === true || mayLackSome),
  };
}

export function hasTick(spans: readonly Span[], tickMs: number): boolean {
  return spans.some(({ fromMs, toMs }) => fromMs <= tickMs && tickMs <= toMs);
}

/** Yields the ticks of the spans, the oldest first. */
export function* ticksIn(spans: readonly Span[], ticks: Cron): Generator<number> {
  for (const { fromMs, toMs } of spans)
    for (let ms = ticks.after(fromMs - 1); ms <= toMs; ms = ticks.after(ms)) yield ms;
}

/** Notes that the ticks after the record's `throughMs` and up to `untilMs` were missed. There is at least one. */
export function withOutage(record: ScheduleRecord, ticks: Cron, untilMs: number): ScheduleRecord {
  const noted = withUnsentTicks(record, "missedMs", ticks, untilMs);
  const outage = { fromMs: ticks.after(record.throughMs), toMs: noted.missedMs!.at(-1)! };
  const known = readMissed(record, ticks);
  const missed = { ...known, spans: [...known.spans, outage], throughMs: outage.toMs };
  return { ...noted, outages: [...(record.outages ?? []), outage].slice(-OUTAGES_MAX), missed };
}

/** Call this before a tick is added to `triggeredMs`. It stays missed if its write to Kafka fails. */
export function withSendingTick(record: ScheduleRecord, ticks: Cron, tickMs: number): ScheduleRecord {
  const known = readMissed(record, ticks);
  if (!hasTick(known.spans, tickMs)) return record;
  return { ...record, missed: { ...known, sendingMs: [...new Set([...known.sendingMs, tickMs])] } };
}

/** Returns `record` itself if the tick is not missed. */
export function withMadeUpTick(record: ScheduleRecord, ticks: Cron, tickMs: number): ScheduleRecord {
  const known = readMissed(record, ticks);
  if (!hasTick(known.spans, tickMs)) return record;
  const spans = withoutTick(known.spans, tickMs, ticks);
  const sendingMs = known.sendingMs.filter((ms) => ms !== tickMs);
  return { ...record, missed: { ...known, spans, sendingMs, hasMore: known.hasMore && spans.length > 0 } };
}

/** Forgets the oldest spans and made-up ticks beyond the record's share, in a cell with so many `schedules`. */
export function withinShare(record: ScheduleRecord, schedules: number): ScheduleRecord {
  const { missed, triggeredMs = [] } = record;
  if (missed === undefined) return record;
  const shareOf = (cellMax: number): number => Math.max(OUTAGES_MAX, Math.floor(cellMax / Math.max(1, schedules)));
  const spans = missed.spans.slice(-shareOf(CELL_SPANS_MAX));
  const madeUp = triggeredMs.filter((ms) => !isExtraTick(ms) && ms <= missed.throughMs && !hasTick(missed.spans, ms));
  const oldest = new Set(madeUp.slice(0, -shareOf(CELL_MADE_UP_MAX)));
  return {
    ...record,
    missed: { ...missed, spans, hasMore: missed.hasMore || spans.length < missed.spans.length },
    ...(oldest.size > 0 && { triggeredMs: triggeredMs.filter((ms) => !oldest.has(ms)) }),
  };
}

function withoutTick(spans: readonly Span[], tickMs: number, ticks: Cron): Span[] {
  return spans.flatMap(({ fromMs, toMs }) => {
    if (tickMs < fromMs || tickMs > toMs) return { fromMs, toMs };
    const before = tickMs > fromMs ? [{ fromMs, toMs: ticks.newest(fromMs - 1, tickMs - 1) ?? fromMs }] : [];
    return tickMs < toMs ? [...before, { fromMs: ticks.after(tickMs), toMs }] : before;
  });
}
