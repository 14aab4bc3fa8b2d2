/**
 * The memory that the main thread and the watchdog's thread share. Each field has only one writer. The fields hold
 * durations, never moments, because the clocks of the two threads start at different times.
 */
import { formatPartition, partitionOf, topicIndexOf } from "../../../core/protocol/identity.ts";

/** The index of each field. The watchdog's thread writes `answer` and `awakeMs`, and the main thread all others. */
export const Field = {
  leaseCounter: 0, // raised after each write of `leaseMs`
  leaseMs: 1, // after this time, other nodes may take over this node's tasks, so no handler may run any more
  workCounter: 2, // raised after each write of `workMs`
  workMs: 3, // after this time, the most urgent handler or check must have ended
  running: 4, // in how many tasks user code runs; while it is 0, the process is never killed
  question: 5, // the main thread raises this number to ask whether the watchdog lives
  answer: 6, // the watchdog copies the question here
  stop: 7, // 1 ends the watchdog's thread
  // The next four fields say which task runs, so that log lines can name it.
  partitionId: 8,
  offsetHigh: 9,
  offsetLow: 10,
  role: 11,
  awakeMs: 12, // for how long the process was able to run; wraps around after 24 days
} as const;
export const FIELDS = 13;

/**
 * Why the current task is the one that is stored. The runner sees each call of user code, but not when that code goes
 * on after an await. For example, the handlers of 5 and 7 both await, and then that of 7 enters an endless loop. The
 * stored task is 5, whose time ends first, so it must not be blamed for the blocked event loop.
 */
export const Role = {
  handler: 0, // its handler is being called, or is the only one that runs
  check: 1, // its check is being called
  oneOfSeveral: 2, // its handler runs, but other user code may have the event loop
} as const;
export type Role = (typeof Role)[keyof typeof Role];

/** Returns a text such as "the handler of payments:3:17". */
export function describeCurrentTask(memory: Int32Array, topics: readonly string[]): string {
  const partitionId = Atomics.load(memory, Field.partitionId) >>> 0;
  const offset = Atomics.load(memory, Field.offsetHigh) * 2 ** 32 + (Atomics.load(memory, Field.offsetLow) >>> 0);
  const what = Atomics.load(memory, Field.role) === Role.check ? "check" : "handler";
  return `the ${what} of ${formatPartition(topics[topicIndexOf(partitionId)] ?? "?", partitionOf(partitionId))}:${offset}`;
}

export const NO_LIMIT = -1;

export function encodeDuration(remainingMs: number): number {
  if (remainingMs === Number.POSITIVE_INFINITY) return NO_LIMIT;
  return Math.max(0, Math.min(0x7fff_ffff, Math.floor(remainingMs)));
}

/** The one message that the main thread posts to the watchdog's thread. */
export interface WatchdogStart {
  readonly memory: Int32Array;
  readonly pollMs: number;
  readonly topics: readonly string[];
  readonly killSignal: number;
}
