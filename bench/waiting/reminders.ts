/** The load of `bench waiting`: reminders that are sent among tasks for other hours, and become due together. */
import type { OutgoingRecord, TaskLog } from "../../src/backends/task-log/task-log.ts";
import type { Crew } from "../harness/crew.ts";
import { assertEachRanOnce } from "../harness/meter.ts";
import { say } from "../harness/report.ts";

export const HOUR_MS = 3_600_000;
export const PATIENCE_MS = 1_800_000;
const PRODUCERS = 8;

export interface Reminders {
  readonly count: number;
  /** So many tasks for other hours are sent with each reminder. */
  readonly among: number;
  readonly valueBytes: number;
  /** The time from the first send until the reminders are due. */
  readonly leadMs: number;
}

export interface DelayedTask {
  readonly n: number;
  readonly dueAtMs: number;
  readonly key?: string;
}

/** The time from the due time to the first start, and to the last one. */
export interface Lateness {
  readonly firstMs: number;
  readonly lastMs: number;
}

/** Returns a reminder, and the tasks that are sent with it. These have the numbers from `count` on. */
export function sentTogether(
  { count, among }: Pick<Reminders, "count" | "among">,
  reminder: DelayedTask,
): DelayedTask[] {
  const others = Array.from({ length: among }, (_, index) => ({
    n: reminder.n + (index + 1) * count,
    dueAtMs: reminder.dueAtMs + (index + 1) * HOUR_MS,
  }));
  return [reminder, ...others];
}

/** Each batch takes a request, so several producers share them. */
export async function writeBatches(
  log: TaskLog,
  topic: string,
  batches: number,
  batchAt: (index: number) => readonly OutgoingRecord[],
): Promise<void> {
  let next = 0;
  const write = async (): Promise<void> => {
    const producer = log.producer();
    while (next < batches) await producer.send(topic, batchAt(next++));
    await producer.close();
  };
  await Promise.all(Array.from({ length: PRODUCERS }, write));
}

/** Call this when the reminders are stored, just before the workers may take them. Returns when they may start. */
export function releaseTime(dueAtMs: number): number {
  const nowMs = Date.now();
  if (nowMs > dueAtMs)
    say(`storing took ${Math.ceil((nowMs - dueAtMs) / 1_000)} s longer than --lead: times count from now`);
  return Math.max(nowMs, dueAtMs);
}

/** @throws unless each reminder has run once, none early, and no other task has run */
export function latenessOf({ meters, job }: Crew, dueAtMs: number): Lateness {
  assertEachRanOnce(meters, job.tasks);
  const firstMs = Math.min(...meters.map(({ firstAt }) => firstAt)) - dueAtMs;
  if (firstMs < 0) throw new Error(`a reminder started ${-firstMs} ms early`);
  return { firstMs, lastMs: Math.max(...meters.map(({ lastAt }) => lastAt)) - dueAtMs };
}
