/** R23i: `retry` on whole nodes, together with deploys, kills, order and batches. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { batched } from "../../../../src/tasks/batches/batched.ts";
import type { Task, TaskContext } from "../../../../src/tasks/definition/define.ts";
import { NothingHappened } from "../../../../src/tasks/errors/outcome-errors.ts";
import { createClient } from "../../../../src/sdk/client/index.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import type { Simulation } from "../simulation.ts";
import { inDefaultCell, PARTITIONS, readLetters } from "./default-cell.ts";
import { ERRORS } from "./outage.ts";
import { Tally } from "./tally.ts";
import { findsOnlySuccesses } from "../../../support/checks.ts";

beforeAll(loadKeyHash);

const MINUTE = 60_000;
const DAY = 1_440 * MINUTE;
const EARLIER = -1;
const TOPIC = { topic: FIRST_TOPIC, onUnknown: "park", effectSettleMs: 2_000 };
const check = findsOnlySuccesses;

function send(cell: Simulation, count: number): void {
  for (let i = 0; i < count; i++) cell.produce(i % PARTITIONS, `task-${i}`, i, { key: `customer-${i}` });
}

/** Sends 100 tasks at once. Others go first, because a node that has just started uses few of its slots. */
function sendBatch(cell: Simulation): void {
  for (let i = 0; i < 1_000; i++) cell.produce(i % PARTITIONS, `earlier-${i}`, EARLIER);
  cell.advance(10_000);
  send(cell, 100);
}

function deploy(cell: Simulation): void {
  for (const name of cell.names) {
    cell.drain(name);
    expect(cell.until(() => !cell.isAlive(name), MINUTE)).toBe(true);
    cell.start(name);
    cell.advance(5_000);
  }
}

function killAll(cell: Simulation): void {
  for (const name of cell.names) cell.kill(name);
  for (const name of cell.names) cell.start(name);
  cell.advance(50_000);
}

test.each([
  ["with a check, before the wait is stored", true, 500],
  ["with a check [long]", true, 10_000],
  ["with NothingHappened [long]", false, 500],
])("days 0, 1, 4 and 11 hold through a deploy and a kill: %s", (_, hasCheck, troubleAfterMs) => {
  const times = new Map<string, number[]>();
  const execute = ({ id }: Task<number>): never => {
    times.getOrInsert(id, []).push(Date.now());
    throw hasCheck ? new Error("declined") : new NothingHappened("declined");
  };
  const retry = { delaysMs: [DAY, 3 * DAY, 7 * DAY] };
  const definition = { ...TOPIC, retry, execute, ...(hasCheck ? { check } : { onError: "unknown" }) };
  inDefaultCell({ definitions: [definition], nodes: 3 }, (cell) => {
    const countRuns = (): number => [...times.values()].flat().length;
    send(cell, 6);
    for (const [i, trouble] of [deploy, killAll, deploy].entries()) {
      expect(cell.until(() => countRuns() >= 6 * (i + 1), 5 * MINUTE)).toBe(true);
      const dueAtMs = Math.min(...times.values().map((all) => all[i]!)) + retry.delaysMs[i]!;
      cell.advance(troubleAfterMs);
      trouble(cell);
      cell.skipWallTime(dueAtMs - cell.kafka.settings.wallMs(cell.now) - 10_000);
      cell.advance(5_000);
      expect(countRuns()).toBe(6 * (i + 1));
    }
    expect(cell.until(() => readLetters(cell, "dead").length === 6, 5 * MINUTE)).toBe(true);
  });
  const days = [...times.values()].map((all) => all.map((ms) => Math.floor((ms - all[0]!) / DAY)));
  expect(days).toEqual(Array(6).fill([0, 1, 4, 11]));
});

test("an ordered retry keeps its time and its key through a deploy and a kill [long]", () => {
  const runs: { id: string; atMs: number }[] = [];
  const execute = ({ id }: Task<number>, { attempt }: TaskContext): void => {
    runs.push({ id, atMs: Date.now() });
    if (id === "first" && attempt === 1) throw new Error("declined");
  };
  const definition = { ...TOPIC, order: "key", retry: { delaysMs: [2 * MINUTE] }, execute, check };
  inDefaultCell({ definitions: [definition], nodes: 3 }, (cell) => {
    for (const id of ["first", "second"]) cell.produce(0, id, 1, { key: "account" });
    cell.advance(1_000);
    deploy(cell);
    killAll(cell);
    cell.until(() => runs.length === 3, 3 * MINUTE);
  });
  expect(runs.map(({ id }) => id)).toEqual(["first", "first", "second"]);
  expect(runs[1]!.atMs - runs[0]!.atMs).toBeWithin(2 * MINUTE, 2.5 * MINUTE + 2_000);
});

test.each([true, false])("tasks leave the one node that cannot reach the service; with a check: %p", (hasCheck) => {
  const tally = new Tally();
  let isCutOff = (): boolean => false;
  const execute = (task: Task<number>): void => {
    if (isCutOff()) throw ERRORS.refused();
    tally.addEffects([task], { isConfirmed: true });
  };
  const ownCheck = (task: Task<number>): unknown => (isCutOff() ? Promise.reject(ERRORS.refused()) : tally.check(task));
  const decider = hasCheck ? { check: ownCheck } : { onError: "retry" };
  const definition = { ...TOPIC, retry: { attempts: 7, delaysMs: [1_000] }, execute, ...decider };
  inDefaultCell({ definitions: [definition], nodes: 3 }, (cell) => {
    isCutOff = () => cell.time.current!.name === cell.owner[0];
    send(cell, 30);
    expect(tally.finish(cell, 30, cell.now, MINUTE)).toMatchObject({ dead: 0, parked: 0, waiting: 0, effects: 1 });
  });
});

test.each([
  ["outlast an outage of 5 minutes", false, 0],
  ["are poison while other tasks succeed", true, 10],
])("handlers that ignore their signal %s", (_, hasOthers, parked) => {
  let isDown = true;
  let executed = 0;
  const execute = async ({ id }: Task<number>): Promise<void> => {
    if (id.startsWith("other")) return;
    if (!isDown) {
      executed++;
      return;
    }
    await Bun.sleep(80_000);
    throw new Error("the client's own timeout");
  };
  const retry = { attempts: 30, delaysMs: [1_000, 10_000, MINUTE, 5 * MINUTE] };
  inDefaultCell({ definitions: [{ ...TOPIC, retry, execute, check }] }, (cell) => {
    send(cell, 10);
    for (let i = 0; i < 10; i++) {
      if (hasOthers) cell.produce(0, `other-${i}`, i);
      cell.advance(30_000);
    }
    isDown = false;
    cell.advance(30_000);
    expect([executed, readLetters(cell, "parked").length]).toEqual([10 - parked, parked]);
  });
});

test("a refused batch uses an attempt, and comes back after its delay as a batch", () => {
  const calls: { size: number; attempt: number; atMs: number }[] = [];
  const execute = batched(
    (tasks, { contexts }) => {
      if (tasks[0]!.payload === EARLIER) return;
      const { attempt } = contexts[0]!;
      calls.push({ size: tasks.length, attempt, atMs: Date.now() });
      if (attempt === 1) throw ERRORS.refused();
    },
    { waitMs: 500 },
  );
  const retry = { attempts: 3, delaysMs: [30_000] };
  inDefaultCell({ definitions: [{ ...TOPIC, retry, execute, check }] }, (cell) => {
    sendBatch(cell);
    cell.advance(45_000);
  });
  expect(calls).toMatchObject([
    { size: 100, attempt: 1 },
    { size: 90, attempt: 2 }, // a tenth of the slots is kept for new tasks
    { size: 10, attempt: 2 },
  ]);
  expect(calls[1]!.atMs - calls[0]!.atMs).toBeGreaterThanOrEqual(30_000);
});

test("a bad task costs the others of its batch no attempt and no delay", () => {
  const doneInAttempt: number[] = [];
  const failedSizes: number[] = [];
  const execute = batched<number>(
    (tasks, { contexts }) => {
      if (tasks[0]!.payload === EARLIER) return;
      if (tasks.some(({ payload }) => payload === 3)) {
        failedSizes.push(tasks.length);
        throw ERRORS.bug();
      }
      doneInAttempt.push(...contexts.map(({ attempt }) => attempt));
    },
    { waitMs: 500 },
  );
  inDefaultCell({ definitions: [{ ...TOPIC, retry: { delaysMs: [DAY] }, execute, check }] }, (cell) => {
    sendBatch(cell);
    cell.advance(15_000);
    expect(readLetters(cell, "dead")).toEqual([]);
  });
  expect([doneInAttempt, failedSizes]).toEqual([Array(99).fill(1), [100, 1]]);
});

test("a task that leaves a full partition before its early check keeps its delay", () => {
  const attempts: number[] = [];
  const execute = ({ id }: Task<number>, { attempt }: TaskContext): void => {
    if (id !== "task-0") return;
    attempts.push(attempt);
    throw new Error("busy", { cause: new Response(null, { status: 429, headers: { "retry-after": "10" } }) });
  };
  const definition = { ...TOPIC, retry: { delaysMs: [DAY] }, limits: { perKey: { concurrency: 5 } }, execute, check };
  inDefaultCell({ definitions: [definition] }, (cell) => {
    cell.configure("a", { uncommittedSpanMax: 16, claimBatchMax: 16 });
    deploy(cell);
    for (let i = 0; i < 100; i++) {
      cell.produce(0, `task-${i}`, i, { key: `account-${i}` });
      cell.advance(100);
    }
    cell.advance(30_000);
  });
  expect(attempts).toEqual([1]);
});

const MOMENTS = { "while the attempt runs": 500, "before the early check": 2_000, "in the early check": 3_600 };

for (const failures of [1, 2])
  test.each([
    ["cancel", "while the attempt runs", "cancelled"],
    ["cancel", "before the early check", "cancelled"],
    ["cancel", "in the early check", "cancelled"],
    ["reschedule", "before the early check", "rescheduled"],
    ["reschedule", "in the early check", "rescheduled"],
  ] as const)(`around failure ${failures}, a %s holds %s`, (action, moment, outcome) => {
    let runs = 0;
    const execute = async (): Promise<never> => {
      runs++;
      await Bun.sleep(1_000);
      throw new Error("declined");
    };
    const retry = { delaysMs: failures === 1 ? [DAY] : [6_000, DAY] };
    const definition = { ...TOPIC, retry, execute, check: (...call) => Bun.sleep(1_000).then(() => check(...call)) };
    inDefaultCell({ definitions: [definition], hasHttp: true }, (cell) => {
      send(cell, 1);
      cell.until(() => runs === failures, MINUTE);
      cell.advance(MOMENTS[moment]);
      const answer = runApplication(cell, async () => {
        const client = createClient({ node: nodeUrls(cell) });
        if (action === "cancel") return client.cancel(FIRST_TOPIC, "task-0");
        return client.reschedule(FIRST_TOPIC, "task-0", Date.now() + 3 * DAY);
      });
      expect(answer).toMatchObject({ outcome });
      cell.advance(5_000);
      cell.skipWallTime(2 * DAY);
      cell.advance(10_000);
      expect(runs).toBe(failures);
    });
  });
