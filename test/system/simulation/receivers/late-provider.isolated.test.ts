/** R31: the shortest definition with a check, on whole nodes with the default options, and a provider that books late. */
import { beforeAll, describe, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { createClient } from "../../../../src/sdk/client/client.ts";
import type { Task, TaskContext } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood, NothingHappened } from "../../../../src/tasks/errors/outcome-errors.ts";
import { rejectOnAbort } from "../../../../src/util/waiting.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { act } from "../one-node.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import type { Simulation } from "../simulation.ts";
import { type CellPlan, inDefaultCell, readLetters } from "./default-cell.ts";

beforeAll(loadKeyHash);

/** What the first attempt of a task meets. Each further one is booked at once. */
const First = { works: 0, booksLate: 1, booksAtOnce: 2, isLost: 3, isRefused: 4, hangsAndBooks: 5 } as const;
const LATE_MS = 25_000;
const GATEWAY_MS = 1_000;

interface Call {
  readonly id: string;
  readonly taskId: string;
  readonly at: number;
  readonly node: string;
}

interface Stage {
  readonly cell: Simulation;
  readonly runs: readonly Call[];
  readonly checks: readonly Call[];
  /** How often the provider has booked the task by now. */
  readonly paid: (id?: string) => number;
}

function play(options: object, plan: Omit<CellPlan, "definitions">, use: (stage: Stage) => void): void {
  const runs: Call[] = [];
  const checks: Call[] = [];
  const bookings = new Map<string, number[]>();
  let world: Simulation;
  const call = (task: Task<number>): Call => ({
    id: nameOf(task),
    taskId: task.id,
    at: world.now,
    node: world.time.current!.name,
  });
  const paid = (id = "t") => (bookings.get(id) ?? []).filter((at) => at <= world.now).length;
  // A task without an id of its own is named by its key.
  const nameOf = ({ id, key }: Task<number>) => (String(key).startsWith("unnamed") ? String(key) : id);
  const execute = async (task: Task<number>, { signal }: TaskContext) => {
    const id = nameOf(task);
    const first = bookings.has(id) ? First.works : task.payload;
    const booked = bookings.getOrInsert(id, []);
    runs.push(call(task));
    if (first === First.works) return void booked.push(world.now);
    if (first === First.isRefused) throw new NothingHappened("over the quota");
    if (first === First.hangsAndBooks) {
      const book = () => void booked.push(world.now + LATE_MS);
      world.time.current!.onDeath.push(book);
      signal.addEventListener("abort", book);
      return rejectOnAbort(signal);
    }
    if (first !== First.isLost) booked.push(world.now + (first === First.booksLate ? GATEWAY_MS + LATE_MS : 0));
    await Bun.sleep(GATEWAY_MS);
    throw new Error("HTTP 504");
  };
  const check = (task: Task<number>, { isSample }) => {
    if (!isSample) checks.push(call(task));
    return paid(nameOf(task)) ? "executed" : "not-executed";
  };
  const definitions = [{ topic: FIRST_TOPIC, onUnknown: "park", execute, check, ...options }];
  inDefaultCell({ definitions, nodes: 3, hasOperator: true, ...plan }, (cell) => {
    world = cell;
    use({ cell, runs, checks, paid });
  });
}

const ORDERED = { order: "key", retry: { attempts: 30, delaysMs: [1_000] } };
const IDS = Array.from({ length: 10 }, (_, i) => `pay-${i}`);
const leaderOf = (cell: Simulation) => cell.leader!.incarnation.split("/")[0]!;
const isCommitted = (cell: Simulation) => [0, 1, 2, 3].every((p) => (cell.committed[p] ?? 0) >= cell.log[p]!.length);

function sendAll(cell: Simulation, first: number, shift = 0): void {
  for (const [i, id] of IDS.entries()) cell.produce((i + shift) % 4, id, first, { key: `${id} ${shift}` });
}

function stop(cell: Simulation, names: readonly string[]): void {
  for (const name of names) cell.drain(name);
  expect(cell.until(() => !names.some((name) => cell.isAlive(name)), 8_000)).toBe(true);
}

const INCIDENTS: Record<string, (cell: Simulation) => void> = {
  nothing: () => {},
  "the kill of the leader": (cell) => cell.kill(leaderOf(cell)),
  "a deploy": (cell) => {
    for (const name of cell.names) {
      stop(cell, [name]);
      cell.start(name);
      cell.advance(2_000);
    }
  },
  "a restart of all nodes": (cell) => {
    stop(cell, cell.names);
    for (const name of cell.names) cell.start(name);
  },
};

describe.each([
  ["without an order", {}],
  ["with an order [long]", ORDERED],
])("%s", (_, options) => {
  test.each(Object.keys(INCIDENTS).flatMap((name) => [[name, 100] as const, [name, 4_000] as const]))(
    "ten payments that are booked 25 s after a 504 are made once, with %s after %d ms, and duplicates",
    (incident, afterMs) =>
      play(options, {}, ({ cell, runs, paid }) => {
        sendAll(cell, First.booksLate);
        cell.advance(GATEWAY_MS + afterMs);
        INCIDENTS[incident]!(cell);
        sendAll(cell, First.booksLate, 1);
        cell.advance(90_000);
        expect([runs.length, IDS.map(paid), isCommitted(cell)]).toEqual([10, IDS.map(() => 1), true]);
        expect([readLetters(cell, "parked"), readLetters(cell, "dead")]).toEqual([[], []]);
      }),
  );

  test("a request that was lost is repeated when its 30 s are over", () =>
    play(options, {}, ({ cell, runs, checks }) => {
      cell.produce(0, "t", First.isLost, { key: "k" });
      cell.advance(60_000);
      const seconds = (calls: readonly Call[]) =>
        calls.map(({ at }) => Math.floor((at - runs[0]!.at - GATEWAY_MS) / 1_000));
      expect([seconds(checks), seconds(runs.slice(1))]).toEqual([[2, 30], [30]]);
    }));

  test("an effect that has happened already ends its task after 2 s", () =>
    play(options, {}, ({ cell, runs }) => {
      cell.produce(0, "t", First.booksAtOnce, { key: "k" });
      cell.advance(GATEWAY_MS + 3_000);
      expect([runs.length, cell.committed[0]]).toEqual([1, 1]);
    }));

  test("a last attempt that is booked late is not dead", () =>
    play({ ...options, retry: { attempts: 1, delaysMs: [1_000] } }, {}, ({ cell, runs }) => {
      cell.produce(0, "t", First.booksLate, { key: "k" });
      cell.produce(1, "lost", First.isLost, { key: "other" });
      cell.advance(60_000);
      expect([runs.length, readLetters(cell, "dead").length]).toEqual([2, 1]);
    }));

  describe.each([
    ["a plain cancel", {}],
    ["a forced cancel", { force: true }],
  ])("%s", (_, force) => {
    const cases = [500, 1_100, 5_000].flatMap((afterMs) => [
      [afterMs, First.booksLate, "too-late", 1] as const,
      [afterMs, First.isLost, "cancelled", 0] as const,
    ]);

    firstInGate(cases)("of an operator after %d ms outwaits the provider (%d): %s", (afterMs, first, outcome, count) =>
      play(options, {}, ({ cell, runs, paid }) => {
        cell.produce(0, "t", first, { key: "k" });
        cell.advance(afterMs);
        const { tasks } = act(cell, cell.names[1]!, { action: "cancel", ids: ["t"], ...force }, 30_000)();
        cell.advance(60_000);
        // Of a task whose check has ended it, the command says that it is not open any more, because it has happened.
        const outcomes = tasks.map((task) => (task.was === "ended" ? "too-late" : task.outcome));
        expect([outcomes, runs.length, paid()]).toEqual([[outcome], 1, count]);
      }),
    );

    firstInGate(cases)("of a client after %d ms outwaits the provider (%d): %s", (afterMs, first, outcome, count) =>
      play(options, { hasHttp: true, nodes: 1 }, ({ cell, runs, paid }) => {
        cell.produce(0, "t", first, { key: "k" });
        cell.advance(afterMs);
        const answer = runApplication(cell, () =>
          createClient({ node: nodeUrls(cell) }).cancel(FIRST_TOPIC, "t", force),
        );
        cell.advance(60_000);
        expect([answer.outcome, runs.length, paid()]).toEqual([outcome, 1, count]);
      }),
    );
  });
});

test("a payment whose node is killed, and that is booked 25 s later, is made once", () =>
  play({}, {}, ({ cell, runs, paid }) => {
    sendAll(cell, First.hangsAndBooks);
    cell.advance(1_000);
    const killed = runs.filter(({ node }) => node === runs[0]!.node).map(({ id }) => id);
    cell.kill(runs[0]!.node);
    cell.advance(45_000);
    expect([runs.length, killed.map(paid)]).toEqual([10, killed.map(() => 1)]);
  }));

test.each(["t", null])("a task with the id %p that is made due at once waits for its late effect", (id) =>
  play({}, {}, ({ cell, runs, paid }) => {
    const key = id ?? "unnamed";
    cell.produce(0, id, First.booksLate, { key });
    cell.advance(5_000);
    const ids = [runs[0]!.taskId];
    expect(act(cell, cell.names[0]!, { action: "reschedule", ids, runAt: "now" })().outcomes).toEqual({
      rescheduled: 1,
    });
    cell.advance(60_000);
    expect([runs.length, paid(key)]).toEqual([1, 1]);
  }),
);

test("an abort is answered when the late effect can no longer come, and a rerun finds it", () =>
  play({}, {}, ({ cell, runs, paid }) => {
    cell.produce(0, "t", First.hangsAndBooks, { key: "k" });
    cell.advance(1_000);
    expect(act(cell, runs[0]!.node, { action: "abort", id: "t" })().outcomes).toEqual({ aborted: 1 });
    act(cell, runs[0]!.node, { action: "rerun", ids: ["t"] })();
    cell.advance(60_000);
    expect([runs.length, paid()]).toEqual([1, 1]);
  }));

test("a cancel of all waiting tasks outwaits a task in doubt that has an order", () =>
  play(ORDERED, {}, ({ cell, runs }) => {
    cell.produce(0, "t", First.isLost, { key: "k" });
    cell.advance(5_000);
    const { outcomes } = act(cell, cell.names[0]!, { action: "cancel-waiting" })();
    expect([outcomes, runs.length]).toEqual([{ cancelled: 1 }, 1]);
  }));

test.each(["nothing", "the kill of the leader"])(
  "a duplicate outwaits the close of an old letter, and %s",
  (incident) => {
    let now = (): number => 0;
    const runsAt: number[] = [];
    const execute = () => {
      throw runsAt.push(now()) === 1 ? new FailedForGood("declined") : new Error("HTTP 504");
    };
    const check = () => (now() >= runsAt[1]! + LATE_MS ? "executed" : "not-executed");
    play({ execute, check }, {}, ({ cell }) => {
      now = () => cell.now;
      for (const _ of ["is dead", "is booked late"]) {
        cell.produce(0, "t", 0, { key: "k" });
        cell.advance(4_000);
      }
      const { outcomes } = act(cell, cell.names[0]!, { action: "close", ids: ["t"], happened: false })();
      INCIDENTS[incident]!(cell);
      cell.produce(1, "t", 0, { key: "k" });
      cell.advance(50_000);
      expect([outcomes, runsAt.length, isCommitted(cell)]).toEqual([{ closed: 1 }, 2, true]);
    });
  },
);

test("without a check, a duplicate that is due tomorrow holds up neither its partition nor the failed task", () =>
  play({ check: undefined, onError: "unknown", effectSettleMs: 30_000 }, {}, ({ cell, runs }) => {
    cell.produce(0, "t", First.isLost, { key: "k" });
    cell.advance(4_000);
    cell.produce(1, "t", First.isLost, { key: "k", delayMs: 86_400_000 });
    cell.advance(40_000);
    expect([runs.length, readLetters(cell, "parked").length, isCommitted(cell)]).toEqual([1, 1, true]);
  }));

test("NothingHappened waits only for its delay", () =>
  play({}, {}, ({ cell, runs, checks }) => {
    cell.produce(0, "t", First.isRefused, { key: "k" });
    cell.advance(2_000);
    expect([runs.length, checks.length]).toEqual([2, 0]);
  }));

test("a failed task and its duplicate let their partitions commit", () =>
  play({}, {}, ({ cell }) => {
    cell.produce(0, "t", First.booksLate, { key: "k" });
    cell.produce(1, "t", First.booksLate, { key: "k" });
    cell.advance(GATEWAY_MS + 4_000);
    expect(isCommitted(cell)).toBe(true);
  }));

test("a new leader checks at once if no task has failed lately", () =>
  play({ retry: { delaysMs: [120_000] } }, {}, ({ cell, runs }) => {
    cell.produce(0, "t", First.isLost, { key: "k" });
    cell.advance(60_000);
    INCIDENTS["a restart of all nodes"]!(cell);
    cell.advance(5_000);
    act(cell, cell.names[0]!, { action: "reschedule", ids: ["t"], runAt: "now" })();
    cell.advance(3_000);
    expect(runs.length).toBe(2);
  }));

test("[long] at 5,000 tasks a second, 23 errors delay no other task by over a second", () =>
  play({}, { partitions: 1 }, ({ cell, runs }) => {
    const sentAt = new Map<string, number>();
    for (let step = 0; step < 2_250; step++) {
      for (let i = 0; i < 100; i++) {
        const id = `${step}-${i}`;
        const fails = step % 100 === 10 && i === 0;
        cell.produce(0, id, fails ? First.isLost : First.works, { key: id });
        sentAt.set(id, cell.now);
      }
      cell.advance(20);
    }
    cell.advance(40_000);
    const firstRuns = runs.filter(({ id, at }) => sentAt.has(id) && at - sentAt.get(id)! <= 1_000);
    expect([runs.length, firstRuns.length]).toEqual([225_023, 225_000]);
  }));

test('"drop" parks a task that has returned a failure, if its check cannot tell after the 30 s', () =>
  play({ onUnknown: "drop", execute: () => ({ error: "declined" }), check: () => "unknown" }, {}, ({ cell }) => {
    cell.produce(0, "t", First.works, { key: "k" });
    cell.advance(60_000);
    expect(readLetters(cell, "parked")).toHaveLength(1);
  }));

test.each([
  [{ action: "cancel" }, "cancelled"],
  [{ action: "reschedule", runAt: "now" }, "rescheduled"],
] as const)("%j answers once for each task, also for those that are moving to .later just then", (action, outcome) =>
  play({}, { hasHttp: true }, ({ cell }) => {
    const ids = Array.from({ length: 40 }, (_, i) => `pay-${i}`);
    for (const [i, id] of ids.entries()) {
      cell.produce(i % 4, id, First.isLost, { key: id });
      cell.advance(20);
    }
    cell.advance(GATEWAY_MS + 1_700);
    const { outcomes } = act(cell, cell.names[0]!, { ...action, ids }, 30_000)();
    expect(outcomes).toEqual({ [outcome]: 40 });
  }),
);
