/**
 * Plays a backlog against a bulk API with a quota, and counts what it costs. The API takes 1,000 rows in each minute.
 * A call that does not fit gets a 429, whose `Retry-After` says when the next minute begins.
 */
import { batched } from "../../../../src/tasks/batches/batched.ts";
import type { Task, TaskContext } from "../../../../src/tasks/definition/define.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, PARTITIONS } from "./default-cell.ts";
import { type Cost, Tally } from "./tally.ts";

const REQUEST_MS = 20;

export interface Quota {
  readonly hasCheck: boolean;
  /** With 0, the tasks have no keys. */
  readonly keys: number;
  readonly tasks?: number;
  readonly rows?: number;
  readonly windowMs?: number;
  readonly nodes?: number;
  /** With false, each task makes a call of its own. */
  readonly isBulk?: boolean;
  /** Further keys of the task definition. */
  readonly options?: object;
}

export function playQuota(quota: Quota): Cost & { readonly refusals: number } {
  const { hasCheck, keys, tasks = 5_000, rows = 1_000, windowMs = 60_000, nodes, isBulk = true, options } = quota;
  const tally = new Tally();
  const rowsByWindow: number[] = [];
  let refusals = 0;
  let readClock = (): number => 0;
  let currentProcess = (): unknown => null;
  const request = async (call: readonly Task<unknown>[]): Promise<void> => {
    tally.requests++;
    await Bun.sleep(REQUEST_MS);
    const window = Math.floor(readClock() / windowMs);
    const used = (rowsByWindow[window] ?? 0) + call.length;
    if (used > rows) {
      refusals++;
      const headers = { "retry-after": String(Math.ceil(((window + 1) * windowMs - readClock()) / 1_000)) };
      throw new Error("over the quota", { cause: new Response(null, { status: 429, headers }) });
    }
    rowsByWindow[window] = used;
    tally.addEffects(call, { isConfirmed: true });
  };
  // Simulated nodes share the definition, but each real process has a `batched` of its own.
  const batchers = new Map<unknown, ReturnType<typeof batched>>();
  const execute = (task: Task<unknown>, context: TaskContext): Promise<void> =>
    isBulk ? batchers.getOrInsertComputed(currentProcess(), () => batched(request))(task, context) : request([task]);
  const definition = {
    topic: FIRST_TOPIC,
    onUnknown: "park",
    onError: "retry",
    execute,
    ...(hasCheck && { check: tally.check }),
  };
  return inDefaultCell({ definitions: [{ ...definition, ...options }], nodes }, (cell) => {
    const sentAt = cell.now;
    readClock = () => cell.now - sentAt;
    currentProcess = () => cell.time.current;
    for (let i = 0; i < tasks; i++) {
      if (keys === 0) cell.produce(i % PARTITIONS, `row-${i}`, i);
      else cell.produce((i % keys) % PARTITIONS, `row-${i}`, i, { key: `customer-${i % keys}` });
    }
    return { ...tally.finish(cell, tasks, sentAt, (3 * windowMs * tasks) / rows), healthyWait: 0, refusals };
  });
}
