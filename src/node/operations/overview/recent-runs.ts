/**
 * Finds the last runs of each schedule and their states, for the overview. It works only while somebody asks for that.
 *
 * The states are those of `client.status`. For an id that it does not know, the schedule's record says whether the run
 * was missed or skipped (`recent-ticks.ts`).
 */
import { isDeepStrictEqual } from "node:util";
import { Cron } from "../../../tasks/definition/schedules/cron.ts";
import type { ScheduleRecord } from "../../../backends/coordinator/coordinator.ts";
import { hasFailed, type MissedRuns, type ScheduleRun, type ScheduleRuns } from "../../../admin/api/schedules.ts";
import { tickId } from "../../../tasks/records/tick.ts";
import { withMadeUpTick } from "../../schedules/missed-ticks.ts";
import { isExtraTick, listLastTicks, noteOfTick, RECENT_TICKS } from "../../schedules/recent-ticks.ts";
import { progressKey } from "../../schedules/schedule-step.ts";
import { endsWithin, yieldToEventLoop } from "../../../util/waiting.ts";
import type { NodeWith } from "../node-handle.ts";
import { findMissedRuns } from "./missed-runs.ts";
import type { FoundState, TaskStates } from "../task-status/task-states.ts";

type Statuses = ReadonlyMap<string, FoundState>;

/** The last regular times of a schedule, the oldest first. */
interface Times {
  readonly record: ScheduleRecord;
  readonly times: readonly number[];
  readonly missed: MissedRuns | undefined;
}

/** A result is used again for so long, unless a schedule has moved on. */
const FRESH_MS = 3_000;
/** The overview waits so long for a search. Then it shows the last result, unless that is older than `STALE_MS`. */
const WAIT_MS = 1_500;
const STALE_MS = 30_000;
const SEARCH_MS = 10_000;

export class RecentRuns {
  readonly #node: NodeWith<"now", "schedules">;
  readonly #states: TaskStates;
  /** By `keyOf`. The next search looks only at the times since. */
  #times = new Map<string, Times>();
  #last = { at: -Infinity, progress: "", runs: [] as readonly ScheduleRuns[] };
  /** Set during a search. It resolves after `WAIT_MS` at the latest. */
  #waited: Promise<unknown> | null = null;

  constructor(node: NodeWith<"now", "schedules">, states: TaskStates) {
    this.#node = node;
    this.#states = states;
  }

  /** Never rejects. A schedule is missing in the result while its runs are unknown. */
  async find(): Promise<readonly ScheduleRuns[]> {
    const { now, parts } = this.#node;
    const { records } = parts.schedules;
    if (records.length === 0) return [];
    const progress = records.map(progressKey).join();
    if (this.#waited === null && (progress !== this.#last.progress || now() - this.#last.at >= FRESH_MS)) {
      const search = this.#search(records).then((runs) => (this.#last = { at: now(), progress, runs }));
      this.#waited = endsWithin(
        search.finally(() => (this.#waited = null)),
        WAIT_MS,
      );
    }
    await this.#waited;
    return now() - this.#last.at < STALE_MS ? this.#last.runs : [];
  }

  async #search(records: readonly ScheduleRecord[]): Promise<ScheduleRuns[]> {
    const found = new Map<string, Times>();
    for (const record of records) {
      const times = await listTimes(record, this.#times.get(keyOf(record)));
      if (times !== null) found.set(keyOf(record), times);
      await yieldToEventLoop();
    }
    this.#times = found;
    const byTopic = Map.groupBy(found.values(), ({ record }) => record.topic);
    return (await Promise.all([...byTopic].map(([topic, schedules]) => this.#withStates(topic, schedules)))).flat();
  }

  async #withStates(topic: string, schedules: readonly Times[]): Promise<ScheduleRuns[]> {
    const ids = schedules.flatMap((schedule) => withTriggered(schedule).map((ms) => tickId(schedule.record.name, ms)));
    let statuses: Statuses = new Map();
    const keep = (some: Statuses): void => void (statuses = some);
    // A tick is never in the backlog, which is dear to read.
    const search = this.#states.find(topic, ids, { wants: "progress", skipsBacklog: true, stepAside: keep });
    await endsWithin(search.then(keep), SEARCH_MS);
    const found = schedules.map(async (schedule) => {
      const { record } = schedule;
      const missed = await withoutStarted(schedule, statuses);
      const regular = withLastTick(schedule);
      const all = withTriggered(schedule).map((ms): ScheduleRun => {
        const id = tickId(record.name, ms);
        const state = statuses.get(id)?.state ?? "unknown";
        const at = new Date(ms).toISOString();
        return {
          id,
          at,
          state: state === "unknown" ? noteOfTick(record, ms) : state,
          ...(isExtraTick(ms) && { isExtra: true }),
        };
      });
      const isAmongLast = (at: string): boolean => regular.length < RECENT_TICKS || Date.parse(at) >= regular[0]!;
      const runs = all.filter((run) => isAmongLast(run.at) || hasFailed(run));
      // Release 0.9.0 has not noted when a schedule began. It need not have existed before the first run that is known.
      const isKnown = ({ state, at }: ScheduleRun): boolean => state !== "unknown" || Date.parse(at) === record.lastMs;
      while (record.sinceMs === undefined && runs.length > 0 && !isKnown(runs[0]!)) runs.shift();
      return { topic, name: record.name, runs, ...(missed && { missed }) };
    });
    return Promise.all(found);
  }
}

/** The cell can know the task of a made-up run before this node has read the trigger in the schedule's record. */
async function withoutStarted({ record, times, missed }: Times, statuses: Statuses): Promise<MissedRuns | undefined> {
  const isKnown = (ms: number): boolean => (statuses.get(tickId(record.name, ms))?.state ?? "unknown") !== "unknown";
  const started = times.filter((ms) => noteOfTick(record, ms) === "missed" && isKnown(ms));
  if (started.length === 0) return missed;
  const ticks = new Cron(record.cron, record.timeZone);
  const madeUp = started.reduce((rest, ms) => withMadeUpTick(rest, ticks, ms), record);
  return findMissedRuns(madeUp, ticks);
}

/** Returns null for a cron text that only a later release can read. */
async function listTimes(record: ScheduleRecord, known: Times | undefined): Promise<Times | null> {
  const { cron, timeZone, sinceMs = 0, throughMs } = record;
  const notesOf = (of: ScheduleRecord): unknown => [of.missed, of.missedMs, of.outages, of.triggeredMs];
  const hasSameNotes = known !== undefined && isDeepStrictEqual(notesOf(known.record), notesOf(record));
  if (hasSameNotes && known.record.throughMs === throughMs) return { ...known, record };
  try {
    const ticks = new Cron(cron, timeZone);
    const newer = listLastTicks(ticks, known?.record.throughMs ?? sinceMs, throughMs);
    const missed = hasSameNotes ? known.missed : await findMissedRuns(record, ticks);
    return { record, times: [...(known?.times ?? []), ...newer].slice(-RECENT_TICKS), missed };
  } catch {
    return null;
  }
}

/** The last regular times, and the last that an operator has triggered, the oldest first. */
function withTriggered(schedule: Times): readonly number[] {
  const triggered = schedule.record.triggeredMs?.slice(-RECENT_TICKS) ?? [];
  return [...new Set([...withLastTick(schedule), ...triggered])].sort((a, b) => a - b);
}

/** A deploy that changes the cron text must not hide that the last run under the old one has failed. */
function withLastTick({ record: { lastMs }, times }: Times): readonly number[] {
  if (lastMs === undefined || lastMs >= (times[0] ?? Infinity)) return times;
  return [lastMs, ...times].slice(-RECENT_TICKS);
}

function keyOf({ topic, name, cron, timeZone, sinceMs }: ScheduleRecord): string {
  return [topic, name, cron, timeZone, sinceMs].join("\n");
}
