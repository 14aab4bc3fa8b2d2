/** Counts and lists the runs that a schedule has missed, and that no operator has made up. */
import type { MissedRuns } from "../../../admin/api/schedules.ts";
import type { ScheduleRecord } from "../../../backends/coordinator/coordinator.ts";
import { Cron } from "../../../tasks/definition/schedules/cron.ts";
import { tickTimeText } from "../../../tasks/records/tick.ts";
import { yieldToEventLoop } from "../../../util/waiting.ts";
import { readMissed, ticksIn } from "../../schedules/missed-ticks.ts";
import { json, type Route } from "../http/route.ts";
import type { NodeHandle } from "../node-handle.ts";

/** A schedule of one minute misses thousands of runs in a weekend, and each takes time to find. */
const COUNT_MAX = 1_000;
const TICKS_PER_YIELD = 20;

/** For the dashboard: the times of the missed runs, the oldest first. Beyond `COUNT_MAX`, it has only the last one. */
export const missedRunsRoute: Route<{ readonly node: NodeHandle }> = {
  path: "/missed-runs",
  access: "read",
  async respond({ query }, { node }) {
    const { records } = node.parts.schedules;
    const record = records.find(({ topic, name }) => topic === query.get("topic") && name === query.get("schedule"));
    return json(record === undefined ? [] : (await listMissed(record, new Cron(record.cron, record.timeZone))).times);
  },
};

/** Returns undefined if there are none. */
export async function findMissedRuns(record: ScheduleRecord, ticks: Cron): Promise<MissedRuns | undefined> {
  const { times, hasMore } = await listMissed(record, ticks);
  if (times.length === 0) return undefined;
  const count = Math.min(times.length, COUNT_MAX);
  return { count, ...((hasMore || times.length > count) && { hasMore: true }), first: times[0]!, last: times.at(-1)! };
}

async function listMissed(record: ScheduleRecord, ticks: Cron): Promise<{ times: string[]; hasMore: boolean }> {
  const { spans, hasMore } = readMissed(record, ticks);
  const times: string[] = [];
  for (const ms of ticksIn(spans, ticks)) {
    times.push(tickTimeText(times.length < COUNT_MAX ? ms : spans.at(-1)!.toMs));
    if (times.length > COUNT_MAX) break;
    if (times.length % TICKS_PER_YIELD === 0) await yieldToEventLoop();
  }
  return { times, hasMore };
}
