/** Counts the runs that a schedule has missed, and that no operator has made up. */
import type { MissedRuns } from "../../../admin/api/schedules.ts";
import type { ScheduleRecord } from "../../../backends/coordinator/coordinator.ts";
import type { Cron } from "../../../tasks/definition/schedules/cron.ts";
import { tickTimeText } from "../../../tasks/records/tick.ts";
import { yieldToEventLoop } from "../../../util/waiting.ts";

/** A schedule of one minute misses thousands of runs in a weekend, and each takes time to find. */
const COUNT_MAX = 1_000;
const TICKS_PER_YIELD = 20;

/** Returns undefined if there are none. Runs under an earlier cron text are left out: nobody can trigger them. */
export async function findMissedRuns(record: ScheduleRecord, ticks: Cron): Promise<MissedRuns | undefined> {
  const { outages = [], missedMs = [], sinceMs = 0 } = record;
  const madeUp = new Set(record.triggeredMs);
  // A record that 0.10.0 has stored has only `missedMs`.
  const spans = [...outages, ...missedMs.map((ms) => ({ fromMs: ms, toMs: ms }))].filter(
    ({ fromMs }) => fromMs > sinceMs,
  );
  const open = new Set<number>();
  let lastMs = 0;
  for (const { fromMs, toMs } of spans) {
    for (let ms = ticks.after(fromMs - 1); ms <= toMs && open.size <= COUNT_MAX; ms = ticks.after(ms)) {
      if (!madeUp.has(ms)) open.add(ms);
      if (open.size % TICKS_PER_YIELD === 0) await yieldToEventLoop();
    }
    let newestMs = ticks.newest(fromMs - 1, toMs);
    while (newestMs !== null && madeUp.has(newestMs)) newestMs = ticks.newest(fromMs - 1, newestMs - 1);
    lastMs = Math.max(lastMs, newestMs ?? 0);
  }
  if (open.size === 0) return undefined;
  const [first, last] = [tickTimeText(Math.min(...open)), tickTimeText(lastMs)];
  return { count: Math.min(open.size, COUNT_MAX), ...(open.size > COUNT_MAX && { hasMore: true }), first, last };
}
