/** R23i: ordinary incidents that the default `retry` must outlast. Each task is executed, once. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Task, TaskContext } from "../../../../src/tasks/definition/define.ts";
import { NothingHappened } from "../../../../src/tasks/errors/outcome-errors.ts";
import { rejectOnAbort } from "../../../../src/util/waiting.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { DEFAULT_RETRY, inDefaultCell, PARTITIONS } from "./default-cell.ts";
import { ERRORS } from "./outage.ts";
import { type Cost, Tally } from "./tally.ts";

beforeAll(loadKeyHash);

const MINUTE = 60_000;
/** The longest delay with its jitter, and some time for the attempts. */
const RECOVERY_MS = 7 * MINUTE;

interface Incident {
  readonly lastsMs: number;
  /** How many tasks come. They are spread evenly over `sendMs`, or over the whole incident. */
  readonly tasks: number;
  readonly sendMs?: number;
  /** One task in this many is hit. Default: 1. */
  readonly oneIn?: number;
  /** What a handler that is hit throws. Without it, the handler waits for its abort. */
  readonly error?: () => Error;
  /** The key of the tasks that are hit. Default: each has its own. */
  readonly key?: string;
  readonly isCheckDown?: boolean;
  readonly nodes?: number;
}

const status500 = (): Error => Object.assign(new Error("Internal Server Error"), { status: 500 });
const readOnly = (): Error => Object.assign(new Error("the transaction is read-only"), { code: "25006" });
const BAD_DEPLOY = { lastsMs: 2 * MINUTE, tasks: 600, error: ERRORS.bug };
const REFUSED = { tasks: 10, sendMs: 1_000, error: ERRORS.refused };

const INCIDENTS: Readonly<Record<string, Incident>> = {
  "500s for 30 s, on half of the tasks": { lastsMs: 30_000, tasks: 600, oneIn: 2, error: status500 },
  "a database failover that hits half": { lastsMs: MINUTE, tasks: 600, oneIn: 2, error: readOnly, isCheckDown: true },
  "500 customers are down for 5 minutes, beside healthy ones": {
    lastsMs: 5 * MINUTE,
    tasks: 1_000,
    oneIn: 2,
    error: ERRORS.refused,
  },
  "a bad deploy of 10 minutes, in a quiet topic": { lastsMs: 10 * MINUTE, tasks: 10, error: ERRORS.bug },
  "a bad deploy of 10 minutes that breaks a fifth": { ...BAD_DEPLOY, lastsMs: 10 * MINUTE, oneIn: 5 },
  "a bad deploy of 2 minutes, on 3 nodes": { ...BAD_DEPLOY, nodes: 3 },
  "a bad deploy of 2 minutes, on 12 nodes": { ...BAD_DEPLOY, nodes: 12 },
  "a bad deploy of 2 minutes, on 30 nodes": { ...BAD_DEPLOY, nodes: 30 },
  "refused connections for 20 minutes": { ...REFUSED, lastsMs: 20 * MINUTE, isCheckDown: true },
  "refused connections for 67 minutes": { ...REFUSED, lastsMs: 67 * MINUTE, isCheckDown: true },
  "refused connections for 90 minutes": { ...REFUSED, lastsMs: 90 * MINUTE },
  "one receiver hangs for 5 minutes": { lastsMs: 5 * MINUTE, tasks: 100, oneIn: 10, key: "slow" },
};

const IN_GATE: ReadonlySet<string> = new Set([
  "a bad deploy of 10 minutes, in a quiet topic, with NothingHappened",
  "one receiver hangs for 5 minutes, with a check",
]);

function play(incident: Incident, hasCheck: boolean): Omit<Cost, "healthyWait"> {
  const { lastsMs, tasks, sendMs = lastsMs, oneIn = 1, error, key, isCheckDown = false, nodes = 1 } = incident;
  const tally = new Tally();
  let isOver = false;
  const isHit = (number: number): boolean => !isOver && number % oneIn === 0;
  const execute = async (task: Task<number>, { signal }: TaskContext): Promise<void> => {
    tally.requests++;
    await Bun.sleep(20);
    if (!isHit(task.payload)) return tally.addEffects([task], { isConfirmed: true });
    if (error === undefined) return rejectOnAbort(signal);
    throw hasCheck ? error() : new NothingHappened("it has failed", { cause: error() });
  };
  const check = (task: Task<number>): string => {
    if (isCheckDown && isHit(task.payload)) throw ERRORS.refused();
    return tally.check(task);
  };
  const decider = hasCheck ? { check } : { onError: "unknown" };
  const definitions = [{ topic: FIRST_TOPIC, onUnknown: "park", retry: DEFAULT_RETRY, execute, ...decider }];
  const partitions = Math.max(PARTITIONS, nodes);
  return inDefaultCell({ definitions, nodes, partitions }, (cell) => {
    for (let i = 0; i < tasks; i++) {
      cell.produce(i % partitions, `task-${i}`, i, { key: (isHit(i) && key) || `customer-${i}` });
      cell.advance(sendMs / tasks);
    }
    cell.advance(lastsMs - sendMs);
    isOver = true;
    return tally.finish(cell, tasks, cell.now, RECOVERY_MS);
  });
}

for (const [name, incident] of Object.entries(INCIDENTS))
  for (const hasCheck of incident.error === undefined ? [true] : [true, false]) {
    const title = `${name}, with ${hasCheck ? "a check" : "NothingHappened"}`;
    test(`every task is executed once: ${title}${IN_GATE.has(title) ? "" : " [long]"}`, () => {
      const cost = play(incident, hasCheck);
      expect(cost).toMatchObject({ dead: 0, parked: 0, waiting: 0, effects: 1 });
      expect(cost.requests).toBeGreaterThan(incident.tasks);
    });
  }
