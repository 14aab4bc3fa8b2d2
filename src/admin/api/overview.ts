/** The whole cell at a glance: the response of `GET /overview`, and each event of `GET /events`. Times are ISO 8601. */
import type { ScheduleRuns, ScheduleStatus } from "./schedules.ts";
import type { OperatorLimit, Pause } from "./topic-status.ts";

export interface Summary {
  /**
   * "All well: 3 nodes, 12,480 tasks per minute", or the `text` of the problem that affects the most tasks. If nodes
   * crash repeatedly, the sentence begins with that.
   */
  readonly sentence: string;
  /** The worst first. */
  readonly problems: readonly Problem[];
}

export interface Overview extends Summary {
  readonly cell: string;
  /** The node that has computed this overview. */
  readonly nodeId: string;
  readonly at: string;
  readonly topics: readonly TopicOverview[];
  readonly nodes: readonly NodeOverview[];
  /** Set only by the node of `vouch dev`. Its dashboard has a form that sends tasks. */
  readonly isDev?: true;
}

export interface Problem {
  /** A cell that has only notices counts as well. */
  readonly level: "error" | "warning" | "notice";
  readonly text: string;
  /** The original message of a node, such as that of an alarm; "" if there is none. */
  readonly detail: string;
  /** What to do; "" if `text` says it. */
  readonly advice: string;
  /** Only for the notices that a view leaves out, or shows in a place of their own. */
  readonly code?: "backlog" | "parked" | undefined;
  /** Only if the problem is that tasks fail: their topics. */
  readonly failing?: readonly string[];
  /** Only if several topics fail: the same problem for each of them alone. */
  readonly parts?: readonly Problem[];
  /** Only if the problem is one task that is retrying: its topic. */
  readonly retryingIn?: string | undefined;
}

export interface TopicOverview {
  readonly topic: string;
  /** Only if the tasks of this topic are calls of `onFailed`: the topics whose dead letters it has. */
  readonly failuresOf?: readonly string[];
  /** Tasks left to do, without delayed ones. */
  readonly left: number;
  /** How many delayed tasks are due, and wait only for the limit of their key. Missing if there are none. */
  readonly keyBacklog?: number;
  /** The estimated time until the backlog is done; null if `dueTasks` has not fallen lately. */
  readonly doneInMs: number | null;
  /** Tasks have waited for minutes, and `dueTasks` has not fallen in that time. */
  readonly stuck: boolean;
  /** Tasks that ended in the last minute, as the chart counts them. */
  readonly perMinute: number;
  /** The share of the last minute's attempts that failed, from 0 to 1. */
  readonly failingShare: number;
  /** The commonest error of the latest attempts. Only while some fail, or tasks are retrying. */
  readonly error?: string;
  readonly running: number;
  /** How many handlers may run in the whole cell. */
  readonly slots: number;
  readonly oldest: { readonly id: string; readonly ageMs: number } | null;
  /** The unresolved tasks; null if the node that counts them does not respond, or is still reading them. */
  readonly open: Readonly<
    Record<"delayed" | "dead" | "parked", { readonly count: number; readonly oldestMs: number }>
  > | null;
  /**
   * The unfinished tasks that have failed or are in doubt, and go on by themselves. This field and the next two are
   * missing if they are unknown.
   */
  readonly retrying?: number;
  /** How many of them wait for their time among `open.delayed`. The others are among `left` and `keyBacklog`. */
  readonly retryingDelayed?: number;
  /** Since the first failure of the oldest. */
  readonly retryingOldestMs?: number;
  readonly pause: Pause | null;
  readonly limit?: OperatorLimit;
  /** Only if the topic has schedules. */
  readonly schedules?: readonly ScheduleStatus[];
  /** Sentences such as "payments/3 waits for payment-77: its node n2 fell silent; at most 12 s more". */
  readonly waits: readonly string[];
  /**
   * Throughput over up to an hour, the oldest point first: tasks that `ended` and attempts that `failed`, per minute.
   */
  readonly curve: { readonly stepMs: number; readonly ended: readonly number[]; readonly failed: readonly number[] };
  readonly times: TopicTimes;
}

/** How long a topic's tasks took in the whole cell, in the last `periodMs`. That is at most an hour. */
export interface TopicTimes {
  readonly periodMs: number;
  /** From when a task was sent or was due to its first start; null if none has started. */
  readonly waits: Percentiles | null;
  /** The attempts, however they ended; null if none has. */
  readonly runs: Percentiles | null;
}

export interface Percentiles {
  readonly count: number;
  readonly median: TimeRange;
  readonly p99: TimeRange;
}

/** The bucket of a histogram in which a time lies. The last bucket has no `toMs`. */
export interface TimeRange {
  readonly fromMs: number;
  readonly toMs: number | null;
}

export interface NodeOverview {
  readonly nodeId: string;
  /** "" if the node has no HTTP port. */
  readonly url: string;
  /** "starting", a role, or "" if the node does not respond. Then `notes` has the reason. */
  readonly role: string;
  readonly version: string;
  /** The share of one core that the process has used lately. */
  readonly busyShare: number | null;
  readonly running: number;
  /** The longest standstill of the event loop in the last hour, if it was notable. */
  readonly stall: { readonly at: string; readonly ms: number } | null;
  readonly notes: readonly string[];
}

export function isWell({ problems }: Pick<Summary, "problems">): boolean {
  return problems.every(({ level }) => level === "notice");
}

export function listRecentRuns({ topics }: Pick<Overview, "topics">): ScheduleRuns[] {
  return topics.flatMap(({ topic, schedules = [] }) =>
    schedules.flatMap(({ name, runs, missed }) =>
      runs === undefined ? [] : { topic, name, runs, ...(missed && { missed }) },
    ),
  );
}

/** The topic's whole backlog: all tasks that are unfinished and due. */
export function dueTasks({ left, keyBacklog = 0 }: TopicOverview): number {
  return left + keyBacklog;
}

/**
 * What people see as "left": a retry is still to be done, wherever it waits. Undefined if no task is due, but any of
 * the delayed ones could be a retry. A 0 would then say that all is done.
 */
export function tasksLeft(overview: TopicOverview): number | undefined {
  const { retryingDelayed, open } = overview;
  const left = dueTasks(overview) + (retryingDelayed ?? 0);
  return left === 0 && retryingDelayed === undefined && open !== null && open.delayed.count > 0 ? undefined : left;
}

/** What people see as "delayed": without the retrying tasks. Undefined if that is unknown. */
export function tasksDelayed({ open, retryingDelayed = 0 }: TopicOverview): number | undefined {
  return open === null ? undefined : Math.max(0, open.delayed.count - retryingDelayed);
}

/** True for a topic of calls of `onFailed` in which none waits or has failed. Its "0 left" would read as "0 dead". */
export function hasOnlyFinishedCalls({ failuresOf, left, failingShare, open, pause, limit }: TopicOverview): boolean {
  const isIdle = left === 0 && failingShare === 0 && Object.values(open ?? {}).every(({ count }) => count === 0);
  return failuresOf !== undefined && isIdle && pause === null && limit === undefined;
}
