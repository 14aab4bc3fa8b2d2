/**
 * While its key is held back, a rescheduled task probes whether the service is back (R23d, R23e). Whole nodes run in
 * virtual time, under all checkers.
 */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import type { RunPlan } from "./handlers.ts";
import type { SimulationSettings } from "./observer.ts";
import { act, oneNode, PLAIN_RETRIES, QUICK } from "./one-node.ts";
import { FIRST_TOPIC } from "./partition-numbers.ts";
import type { Simulation } from "./simulation.ts";
import { TROUBLED_KEY } from "./troubles.ts";

beforeAll(loadKeyHash);

interface Outage {
  readonly cell: Simulation;
  readonly fix: () => void;
}

/** Of `count` tasks, at least `tried` fail once, in the way that `failure` says. By default, all do. */
function inOutage(
  own: Partial<SimulationSettings> & { count: number; key?: string; failure?: Partial<RunPlan>; tried?: number },
  body: (outage: Outage) => void,
): void {
  const { count, key, failure, tried = count, ...settings } = own;
  const cell = oneNode({ ...PLAIN_RETRIES, attempts: 2, concurrency: 32, topicConcurrency: 32, ...settings });
  let isFixed = false;
  cell.handlers.behaviour = {
    checkPlan: () => ({ ms: 0, answer: "truth" }),
    runPlan: () => (isFixed ? QUICK : { ...QUICK, outcome: "failure", ...failure }),
  };
  cell.within(() => {
    for (const name of cell.names) cell.start(name);
    cell.advance(6_000);
    for (let i = 0; i < count; i++)
      cell.produce(i % cell.settings.partitions, `t${i}`, 1, key === undefined ? {} : { key });
    cell.until(() => cell.runsByTask.size >= tried, 120_000);
    cell.advance(4_000);
    body({ cell, fix: () => void (isFixed = true) });
  });
}

const succeeded = ({ runs }: Simulation): string[] =>
  runs.flatMap(({ outcome, taskId }) => (outcome === "success" ? taskId : []));

/** A task that has run only once, and so has an attempt left. */
const waitingTask = ({ runsByTask }: Simulation): string =>
  [...runsByTask].findLast(([, runs]) => runs.length === 1)![0];

test("a task that is rescheduled to now probes during the Retry-After of its key, and its success ends that pause", () => {
  const failure = { trouble: "throttled", retryAfterMs: 3_600_000 } as const;
  inOutage({ count: 10, tried: 1, key: TROUBLED_KEY, perKey: { concurrency: 1 }, failure }, ({ cell, fix }) => {
    fix();
    expect(cell.runs).toHaveLength(1);
    const id = waitingTask(cell);
    expect(act(cell, "a", { action: "reschedule", ids: [id], runAt: "now" })().outcomes).toEqual({ rescheduled: 1 });
    cell.until(() => succeeded(cell).length === 10, 10_000);
    expect([succeeded(cell).length, succeeded(cell)[0]]).toEqual([10, id]);
  });
});

test("behind the open breaker of its key, a task that is rescheduled to now is the next probe [long]", () => {
  const failure = { trouble: "timeout" } as const;
  const own = { count: 40, tried: 28, key: TROUBLED_KEY, concurrency: 2, topicConcurrency: 2, retryInPlaceMs: 1_000 };
  inOutage({ ...own, failure }, ({ cell, fix }) => {
    cell.produce(0, "delayed", 1, { key: TROUBLED_KEY, delayMs: 3_600_000 });
    const probes = cell.runs.length;
    cell.until(() => cell.runs.length > probes, 11_000);
    cell.advance(2_000);
    fix();
    const waiting = own.count - cell.runs.length;
    const request = { action: "reschedule", ids: ["delayed"], runAt: "now" } as const;
    // The checkers learn of the new time from the history.
    const who = { node: "a", pid: cell.nodes.get("a")!.process.pid, topic: FIRST_TOPIC, by: "ann", message: "" };
    cell.history.add({ ...who, ...request, type: "action", state: "began", at: cell.now, runAt: cell.now });
    expect(act(cell, "a", request)().outcomes).toEqual({ rescheduled: 1 });
    cell.until(() => succeeded(cell).length > waiting, 11_000);
    expect([succeeded(cell).length, succeeded(cell)[0]]).toEqual([waiting + 1, "delayed"]);
  });
});
