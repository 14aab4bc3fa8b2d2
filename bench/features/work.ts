/** What the benchmark and the workers of all contestants agree on: the topics, the payload, and what a handler does. */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type Job, ownJob } from "../harness/job.ts";
import { now } from "../harness/meter.ts";

/** Each topic has one feature switched on. */
export type Feature =
  | "plain"
  | "unchecked"
  | "delayed"
  | "retry"
  | "order"
  | "per-key"
  | "concurrency"
  | "rate"
  | "quota"
  | "key-quota"
  | "batch"
  | "coalesce"
  | "http"
  | "postgres"
  | "outbox";

export const RETRY_MS = 100;
export const CONCURRENCY_LIMIT = 10;
export const PER_SECOND = 1_000;
/** The starts a second in the topic "quota", and of each key in "key-quota". */
export const QUOTA = 50;
export const BATCH = { size: 100, ms: 5 };
export const POOL_SIZE = 10;

export interface FeatureJob extends Job {
  /** Besides the features, it may have the names of topics that stay empty. */
  readonly topics: readonly string[];
  /** Of the service that handles the topic "http". */
  readonly serviceUrl: string;
}

export interface Payload {
  /** The task's number in the meter. */
  readonly n: number;
  readonly text?: string;
  /** How long the handler waits. */
  readonly ms?: number;
  /** How many follow-ups come after this task, one after another. They have the next numbers. */
  readonly chain?: number;
  /** How many follow-ups this task sends at once. They have the next numbers. */
  readonly fan?: number;
  readonly failsOnce?: boolean;
  /** The task fails for good while this file exists. */
  readonly failsWhile?: string;
}

/** What a contestant gives the handler. */
export interface Attempt {
  readonly isFirst: boolean;
  readonly send: (followUps: readonly Payload[]) => Promise<unknown>;
  readonly Retriable: new (message: string) => Error;
  readonly Final: new (message: string) => Error;
}

export function topicOf({ name }: Job, feature: string): string {
  return `${name}-${feature}`;
}

export interface Work {
  readonly job: FeatureJob;
  /** Records a run that does nothing else. */
  readonly record: (payload: Payload) => void;
  readonly handle: (payload: Payload, attempt: Attempt) => Promise<void>;
}

/** For a worker's process. */
export function ownWork(): Work {
  const { job, meter } = ownJob();
  const record = ({ n }: Payload): void => meter.record(n, now(), now());
  const handle: Work["handle"] = async ({ n, ms, chain = 0, fan = 0, failsOnce, failsWhile }, attempt) => {
    if (failsOnce === true && attempt.isFirst) throw new attempt.Retriable("the first attempt fails");
    if (failsWhile !== undefined && existsSync(failsWhile)) throw new attempt.Final("the handler is broken");
    const startedAt = now();
    if (ms !== undefined) await sleep(ms);
    meter.record(n, startedAt, now());
    if (chain > 0) await attempt.send([{ n: n + 1, chain: chain - 1 }]);
    if (fan > 0) await attempt.send(Array.from({ length: fan }, (_, index) => ({ n: n + 1 + index })));
  };
  return { job: job as FeatureJob, record, handle };
}
