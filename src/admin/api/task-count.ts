/** The request and the response of `GET /list/count`, which counts task ids by their state. */
import type { PolledStatus } from "./polled-status.ts";

export const COUNT_PATH = "/list/count";
/** While a node counts, it sends a line break this often. The JSON follows, so the whole body is valid JSON. */
export const COUNT_HEARTBEAT_MS = 1_000;
/**
 * The command asks for this type in `Accept`. Each heartbeat is then a line with a JSON string that says how far the
 * count is.
 */
export const COUNT_WITH_PROGRESS = "application/x-vouch-progress";

/** The states of `client.status`, in the order in which they are shown. */
export const COUNTED_STATES = [
  "executed",
  "running",
  "waiting",
  "delayed",
  "retrying",
  "dead",
  "parked",
  "dropped",
  "cancelled",
  "closed",
  "unknown",
] as const satisfies readonly PolledStatus["state"][];
export type CountedState = (typeof COUNTED_STATES)[number];

/** Has every state, also with 0. `total` is their sum. */
export type Totals = Readonly<Record<CountedState | "total", number>>;

export interface CountRequest {
  /** "" for all topics. */
  readonly topic: string;
  /** What the task ids begin with; "" for all tasks. */
  readonly prefix: string;
  /** Leaves out the tasks that ended before this time, in milliseconds since 1970. */
  readonly sinceMs?: number | undefined;
}

export interface TopicCount {
  readonly topic: string;
  /** Each id once, without the replays. */
  readonly tasks: Totals;
  /** A replay is a task of its own. Among `tasks`, it would count an invoice twice. */
  readonly replays: Totals;
  /** How many of the executed tasks had no run of their own, by `coalesce`. Missing if none. */
  readonly coalesced?: number;
}

export interface TaskCount {
  /** Every topic that was asked for, also one without a match. */
  readonly topics: readonly TopicCount[];
  /** False if tasks may be missing, or be in another state. `troubles` then says why. */
  readonly complete: boolean;
  /** How far the count has looked, as in `ListPage`. */
  readonly searched: string;
  readonly troubles: readonly string[];
}

export function countQuery({ topic, prefix, sinceMs }: CountRequest): string {
  const since = sinceMs !== undefined && { since: new Date(sinceMs).toISOString() };
  return new URLSearchParams({ topic, prefix, ...since }).toString();
}
