/** The whole cell at a glance: the answer of `GET /overview`, and each event of `GET /events`. Times are ISO 8601. */
import type { ScheduleStatus } from "../schedules.ts";
import type { Pause } from "../topic-status.ts";

export interface Summary {
  /** "All well: 3 nodes, 12,480 tasks per minute", or the `text` of the problem that costs most tasks. Repeated crashes go before it. */
  readonly sentence: string;
  /** The worst first. */
  readonly problems: readonly Problem[];
}

export interface Overview extends Summary {
  readonly cell: string;
  /** The node that answers. */
  readonly nodeId: string;
  readonly at: string;
  readonly topics: readonly TopicOverview[];
  readonly nodes: readonly NodeOverview[];
  /** Only from the node of `vouch dev`. Its page has a form that sends tasks. */
  readonly isDev?: true;
}

export interface Problem {
  /** With notices alone, the cell is well. */
  readonly level: "error" | "warning" | "notice";
  readonly text: string;
  /** A node's own words, such as the message of an alarm; "" if there are none. */
  readonly detail: string;
  /** What to do; "" if `text` says it. */
  readonly advice: string;
}

export interface TopicOverview {
  readonly topic: string;
  /** Tasks left to do, without delayed ones. */
  readonly left: number;
  /** Delayed tasks that are due, and wait for their keys. Only if there are some. */
  readonly keyBacklog?: number;
  /** null if `dueTasks` has not fallen lately. */
  readonly doneInMs: number | null;
  /** Tasks have waited for minutes, and `dueTasks` has not fallen in that time. */
  readonly stuck: boolean;
  /** Tasks that ended in the last minute. */
  readonly perMinute: number;
  /** Of the last minute's attempts, from 0 to 1. */
  readonly failingShare: number;
  readonly running: number;
  /** How many handlers may run in the whole cell. */
  readonly slots: number;
  readonly oldest: { readonly id: string; readonly ageMs: number } | null;
  /** null if the node that knows it does not answer, or still reads. */
  readonly open: Readonly<
    Record<"delayed" | "dead" | "parked", { readonly count: number; readonly oldestMs: number }>
  > | null;
  readonly pause: Pause | null;
  /** Only if the topic has schedules. */
  readonly schedules?: readonly ScheduleStatus[];
  /** Sentences such as "payments/3 waits for payment-77: its node n2 fell silent; at most 12 s more". */
  readonly waits: readonly string[];
  /** Up to an hour, the oldest first. `ended` and `failed` (attempts) are per minute. */
  readonly curve: { readonly stepMs: number; readonly ended: readonly number[]; readonly failed: readonly number[] };
}

export interface NodeOverview {
  readonly nodeId: string;
  /** "" if the node has no HTTP port. */
  readonly url: string;
  /** "starting", a role, or "" if the node does not answer. Then `notes` says why. */
  readonly role: string;
  readonly version: string;
  /** The share of one core that the process has used lately. */
  readonly busyShare: number | null;
  readonly running: number;
  /** The longest standstill of the event loop in the last hour, if it was notable. */
  readonly stall: { readonly at: string; readonly ms: number } | null;
  readonly notes: readonly string[];
}

export function dueTasks({ left, keyBacklog = 0 }: TopicOverview): number {
  return left + keyBacklog;
}
