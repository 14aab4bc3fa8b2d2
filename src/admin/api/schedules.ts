/** The state of a schedule (a recurring task) as JSON, in a node's status, the overview and the report about a task. */

export interface ScheduleStatus {
  readonly name: string;
  readonly cron: string;
  readonly timeZone: string;
  /** The tick that is sent next. `at`: ISO 8601. `inMs`: by the cell's time; negative if the tick is late. */
  readonly next: { readonly id: string; readonly at: string; readonly inMs: number };
  /** The id of the last tick; null before the first one. */
  readonly last: string | null;
  /** False during a deploy, while the schedule follows another node's cron text or time zone. */
  readonly isCurrent: boolean;
  /** Only while ticks are skipped. `by`: the id of the unfinished tick. `skipped`: how many in a row. */
  readonly blocked?: { readonly by: string; readonly skipped: number };
  /** How many ticks this node has skipped since its start. Not in the overview. */
  readonly skippedTotal?: number;
  /** Only in the overview: up to five regular runs and five triggered ones, the newest last. Missing while unknown. */
  readonly runs?: readonly ScheduleRun[];
  /** Only in the overview. */
  readonly missed?: MissedRuns;
}

/** The missed runs that nobody has triggered since. The times are as `vouch trigger --at` takes them. */
export interface MissedRuns {
  readonly count: number;
  /** Set if `count` is a lower bound: it has stopped at its limit, or the cell has forgotten the oldest runs. */
  readonly hasMore?: true;
  readonly first: string;
  readonly last: string;
}

type UnfinishedState = "waiting" | "delayed" | "running" | "retrying";
type EndState = "executed" | "dead" | "parked" | "dropped" | "cancelled" | "closed";

export interface ScheduleRun {
  readonly id: string;
  /** The scheduled time, in ISO 8601. */
  readonly at: string;
  /**
   * As in `client.status`, or "missed" or "skipped". "unknown": the cell has forgotten the run, or has no note of it.
   */
  readonly state: UnfinishedState | EndState | "missed" | "skipped" | "unknown";
  /** Set if an operator has triggered it without a time. */
  readonly isExtra?: true;
}

export interface ScheduleRuns {
  readonly topic: string;
  readonly name: string;
  readonly runs: readonly ScheduleRun[];
  readonly missed?: MissedRuns;
}

export function hasFailed({ state }: ScheduleRun): boolean {
  return state === "retrying" || state === "dead" || state === "parked";
}

/** The time as the run's id has it, and as `vouch trigger --at` takes it. */
export function timeOfRun({ id }: ScheduleRun): string {
  return id.slice(id.indexOf(":") + 1);
}

export interface TopicSchedule extends ScheduleStatus {
  readonly topic: string;
}

interface Reporter {
  readonly topicStatus: readonly { readonly topic: string; readonly schedules?: readonly ScheduleStatus[] }[];
}

export function schedulesOfNode({ topicStatus }: Reporter): readonly TopicSchedule[] {
  return topicStatus.flatMap(({ topic, schedules = [] }) => schedules.map((schedule) => ({ topic, ...schedule })));
}

/**
 * Takes the reports of several nodes, and keeps for each schedule the most recent one. That usually comes from the node
 * that writes the schedule's ticks.
 */
export function newestSchedules(reported: readonly TopicSchedule[]): readonly TopicSchedule[] {
  const rank = ({ isCurrent, last, next, blocked }: TopicSchedule): string =>
    `${Number(isCurrent)} ${last ?? ""} ${next.at} ${Number(blocked !== undefined)}`;
  const byName = Map.groupBy(reported, ({ topic, name }) => `${topic}/${name}`);
  return [...byName.values()].map((same) => same.reduce((best, each) => (rank(each) > rank(best) ? each : best)));
}
