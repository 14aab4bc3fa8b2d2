/**
 * Finds the last runs of each schedule and their states, for the overview. It works only while somebody asks for that.
 *
 * The states are those of `client.status`. For an id that it does not know, the schedule's record says whether the run
 * was missed or skipped (`recent-ticks.ts`).
 */
import { Cron } from "../../../tasks/definition/schedules/cron.ts";
import type { ScheduleRecord } from "../../../backends/coordinator/coordinator.ts";
import type { PolledStatus } from "../../../admin/api/polled-status.ts";
import type { ScheduleRuns } from "../../../admin/api/schedules.ts";
import { tickId } from "../../../tasks/records/tick.ts";
import { listLastTicks, noteOfTick, RECENT_TICKS } from "../../schedules/recent-ticks.ts";
import { progressKey } from "../../schedules/schedule-step.ts";
import { endsWithin, yieldToEventLoop } from "../../../util/waiting.ts";
import type { Decisions } from "../actions/decisions.ts";
import type { NodeWith } from "../node-handle.ts";

type Statuses = ReadonlyMap<string, PolledStatus>;

/** It calls `onSome` with the answers that it has, before it waits for a silent node. */
type FindStatuses = (topic: string, ids: readonly string[], onSome: (some: Statuses) => void) => Promise<Statuses>;

/** The last regular times of a schedule, the oldest first. */
interface Times {
  readonly record: ScheduleRecord;
  readonly times: readonly number[];
}

/** A result is used again for so long, unless a schedule has moved on. */
const FRESH_MS = 3_000;
/** The overview waits so long for a search. Then it shows the last result, unless that is older than `STALE_MS`. */
const WAIT_MS = 1_500;
const STALE_MS = 30_000;
const SEARCH_MS = 10_000;

/**
 * The records for a search of ticks. A tick is never in the backlog, which is dear to read. And a search that fails, as
 * for a topic that nobody has created, finds nothing: otherwise each missed run would count as waiting there.
 */
export function withoutBacklog(decisions: Pick<Decisions, "findStored">): Pick<Decisions, "findStored"> {
  return {
    async findStored(topic, { inLater }) {
      if (inLater.length === 0) return { backlog: [], later: [] };
      const found = await decisions.findStored(topic, { inBacklog: [], inLater }).catch(() => null);
      return { backlog: [], later: found?.later ?? [] };
    },
  };
}

export class RecentRuns {
  readonly #node: NodeWith<"now", "schedules">;
  readonly #findStatuses: FindStatuses;
  /** By `keyOf`. The next search looks only at the times since. */
  #times = new Map<string, Times>();
  #last = { at: -Infinity, progress: "", runs: [] as readonly ScheduleRuns[] };
  /** Set during a search. It resolves after `WAIT_MS` at the latest. */
  #waited: Promise<unknown> | null = null;

  constructor(node: NodeWith<"now", "schedules">, findStatuses: FindStatuses) {
    this.#node = node;
    this.#findStatuses = findStatuses;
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
      const times = listTimes(record, this.#times.get(keyOf(record)));
      if (times !== null) found.set(keyOf(record), { record, times });
      await yieldToEventLoop();
    }
    this.#times = found;
    const byTopic = Map.groupBy(found.values(), ({ record }) => record.topic);
    return (await Promise.all([...byTopic].map(([topic, schedules]) => this.#withStates(topic, schedules)))).flat();
  }

  async #withStates(topic: string, schedules: readonly Times[]): Promise<ScheduleRuns[]> {
    const ids = schedules.flatMap((schedule) => withLastTick(schedule).map((ms) => tickId(schedule.record.name, ms)));
    let statuses: Statuses = new Map();
    const keep = (some: Statuses): void => void (statuses = some);
    if (ids.length > 0) await endsWithin(this.#findStatuses(topic, ids, keep).then(keep), SEARCH_MS);
    return schedules.map((schedule) => {
      const { record } = schedule;
      const runs = withLastTick(schedule).map((ms) => {
        const id = tickId(record.name, ms);
        const state = statuses.get(id)?.state ?? "unknown";
        return { id, at: new Date(ms).toISOString(), state: state === "unknown" ? noteOfTick(record, ms) : state };
      });
      // Release 0.9.0 has not noted when a schedule began. It need not have existed before the first run that is known.
      const isKnown = ({ state, at }: (typeof runs)[number]): boolean =>
        state !== "unknown" || Date.parse(at) === record.lastMs;
      while (record.sinceMs === undefined && runs.length > 0 && !isKnown(runs[0]!)) runs.shift();
      return { topic, name: record.name, runs };
    });
  }
}

/** Returns null for a cron text that only a later release can read. */
function listTimes(record: ScheduleRecord, known: Times | undefined): readonly number[] | null {
  const { cron, timeZone, sinceMs = 0, throughMs } = record;
  if (known?.record.throughMs === throughMs) return known.times;
  try {
    const newer = listLastTicks(new Cron(cron, timeZone), known?.record.throughMs ?? sinceMs, throughMs);
    return [...(known?.times ?? []), ...newer].slice(-RECENT_TICKS);
  } catch {
    return null;
  }
}

/** A deploy that changes the cron text must not hide that the last run under the old one has failed. */
function withLastTick({ record: { lastMs }, times }: Times): readonly number[] {
  if (lastMs === undefined || lastMs >= (times[0] ?? Infinity)) return times;
  return [lastMs, ...times].slice(-RECENT_TICKS);
}

function keyOf({ topic, name, cron, timeZone, sinceMs }: ScheduleRecord): string {
  return [topic, name, cron, timeZone, sinceMs].join("\n");
}
