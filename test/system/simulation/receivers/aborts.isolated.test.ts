/** R23h: `vouch abort`, on whole nodes with the default options. Simulated nodes have no HTTP port. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { batched } from "../../../../src/tasks/batches/batched.ts";
import type { Task, TaskContext } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood, NothingHappened, Snooze } from "../../../../src/tasks/errors/outcome-errors.ts";
import type { ActionProgress } from "../../../../src/admin/api/actions.ts";
import { rejectOnAbort } from "../../../../src/util/waiting.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { act } from "../one-node.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import type { Simulation } from "../simulation.ts";
import { inDefaultCell, ORDERED, readLetters } from "./default-cell.ts";
import { findsOnlySuccesses } from "../../../support/checks.ts";

beforeAll(loadKeyHash);

const EXPORT = 1;
const QUICK = 0;
const HANGS_AFTER_4_S = { handlerTimeoutMs: 3_000, abortGraceMs: 1_000 };
const ABORTED = { aborted: 1 };
const LETTER = { reason: "poison", error: expect.stringContaining("aborted by ann") };

interface Plan {
  /** The handler of an export. By default, it waits for its signal. */
  readonly work?: (context: TaskContext) => Promise<unknown>;
  readonly options?: object;
  readonly nodes?: number;
}

interface Stage {
  readonly cell: Simulation;
  readonly runs: readonly { readonly id: string; readonly node: string }[];
  /** Sends an export, and waits for its start. */
  readonly start: (id?: string | null) => void;
  /** Asks the node of the last run. The result waits for the answer. */
  readonly abort: (id?: string) => () => ActionProgress;
}

/** Without the abort, `onUnknown` would run each of these tasks again. */
function play({ work = ({ signal }) => rejectOnAbort(signal), options, nodes }: Plan, use: (stage: Stage) => void) {
  const runs: Stage["runs"][number][] = [];
  let currentNode: () => string;
  const execute = async ({ id, payload }: Task<number>, context: TaskContext): Promise<void> => {
    runs.push({ id, node: currentNode() });
    if (payload === EXPORT) await work(context);
  };
  inDefaultCell(
    {
      definitions: [
        { topic: FIRST_TOPIC, onUnknown: "execute", onError: "retry", effectSettleMs: 2_000, execute, ...options },
      ],
      nodes,
    },
    (cell) => {
      currentNode = () => cell.time.current!.name;
      const start = (id: string | null = "t"): void => {
        cell.produce(0, id, EXPORT, { key: "k" });
        cell.advance(1_000);
      };
      const abort = (id = "t") => act(cell, runs.at(-1)?.node ?? cell.names[0]!, { action: "abort", id });
      use({ cell, runs, start, abort });
    },
  );
}

const throwsOnAbort = (error: Error): Plan => ({
  work: ({ signal }) => rejectOnAbort(signal).catch(() => Promise.reject(error)),
});

test.each<readonly [string, Plan]>([
  ['"execute"', {}],
  ['"drop"', { options: { onUnknown: "drop" } }],
  ["a check", { options: { check: findsOnlySuccesses } }],
  ["a handler that then snoozes", throwsOnAbort(new Snooze(10))],
  ["a handler that then fails for good", throwsOnAbort(new FailedForGood("no"))],
])("an aborted task is parked after effectSettleMs, with %s", (_, plan) =>
  play({ ...plan, options: { ...plan.options, effectSettleMs: 3_000 } }, ({ cell, runs, start, abort }) => {
    start();
    const answer = abort();
    cell.advance(2_900);
    expect(readLetters(cell, "parked")).toEqual([]);
    expect([answer().outcomes, runs.length, readLetters(cell, "parked")]).toEqual([ABORTED, 1, [LETTER]]);
  }),
);

test("an aborted task is parked in a pause", () =>
  play({}, ({ cell, runs, start, abort }) => {
    start();
    act(cell, runs[0]!.node, { action: "pause", why: "an incident" })();
    expect(abort()().outcomes).toEqual(ABORTED);
  }));

test("duplicates from before and after an abort are parked, on three nodes", () =>
  play({ nodes: 3 }, ({ cell, runs, start, abort }) => {
    start();
    for (const partition of [0, 1, 2]) cell.produce(partition, "t", EXPORT, { key: "k" });
    cell.advance(1_000);
    expect(abort()().outcomes).toEqual(ABORTED);
    start();
    cell.advance(3_000);
    expect([runs.length, readLetters(cell, "parked").length]).toEqual([1, 5]);
  }));

test("a handler completes its work although aborted: the error says so, and a rerun does not repeat it", () =>
  play({ work: () => Bun.sleep(3_000), options: { check: () => "executed" } }, ({ cell, runs, start, abort }) => {
    start();
    expect(abort()().outcomes).toEqual(ABORTED);
    expect(readLetters(cell, "parked")[0]!.error).toContain("its work may be complete");
    cell.advance(3_000);
    expect(act(cell, runs[0]!.node, { action: "rerun", ids: ["t"] })().outcomes).toEqual({ checked: 1 });
    expect([runs.length, abort()().outcomes]).toEqual([1, { "too-late": 1 }]);
  }));

test.each(["t", null])("a retry from .later is aborted, and so is its rerun (id %p)", (id) => {
  let calls = 0;
  const work: Plan["work"] = ({ signal }) =>
    calls++ === 0 ? Promise.reject(new NothingHappened("busy", { retryAfterMs: 6_000 })) : rejectOnAbort(signal);
  play({ work, options: { check: findsOnlySuccesses } }, ({ cell, runs, start, abort }) => {
    start(id);
    const taskId = runs[0]!.id;
    expect(abort(taskId)().text).toContain("`vouch cancel` ends one that waits");
    cell.until(() => runs.length === 2, 30_000);
    expect(abort(taskId)().outcomes).toEqual(ABORTED);
    cell.advance(3_000);
    const rerun = act(cell, runs[0]!.node, { action: "rerun", ids: [taskId] });
    cell.until(() => runs.length === 3, 30_000);
    expect([abort(taskId)().outcomes, rerun().outcomes, runs.length]).toEqual([ABORTED, { failed: 1 }, 3]);
  });
});

test("an earlier abort does not answer for a rerun that has snoozed, also if two operators asked for that rerun", () => {
  let calls = 0;
  const work: Plan["work"] = ({ signal }) =>
    ++calls === 5 ? rejectOnAbort(signal) : Promise.reject(new Snooze(calls < 5 ? 6_000 : 600_000));
  play({ work }, ({ cell, runs, start, abort }) => {
    start();
    cell.until(() => runs.length === 5, 60_000);
    expect(abort()().outcomes).toEqual(ABORTED);
    act(cell, cell.names[0]!, { action: "pause", why: "an incident" })();
    cell.advance(3_000);
    const rerun = () => act(cell, cell.names[0]!, { action: "rerun", ids: ["t"], didNotHappen: true });
    for (const answer of [rerun(), rerun()]) answer();
    act(cell, cell.names[0]!, { action: "resume" })();
    cell.advance(3_000);
    expect(runs).toHaveLength(6);
    expect(abort()().text).toContain("`vouch cancel` ends one that waits");
  });
});

test("a task without an id is aborted by its position", () =>
  play({}, ({ start, abort }) => {
    start(null);
    expect(abort(`${FIRST_TOPIC}:0:0`)().outcomes).toEqual(ABORTED);
  }));

test("an abort that is repeated before the handler's end, after it, and after the commit gets the same answer", () =>
  play({ work: () => Bun.sleep(2_500) }, ({ cell, start, abort }) => {
    start();
    const first = `aborted by ann at ${cell.now};`;
    const answers = [1_000, 1_000, 15_000, 0].map((ms) => {
      const answer = abort();
      cell.advance(ms);
      return answer;
    });
    expect(answers.map((answer) => answer().outcomes)).toEqual(answers.map(() => ABORTED));
    expect(readLetters(cell, "parked")).toEqual([{ reason: "poison", error: expect.stringContaining(first) }]);
  }));

test.each([
  [58_000, 0],
  [70_000, 1],
])('a handler ignores its signal for %d ms: "still running", no hang before its limit, and then parked', (ms, hangs) =>
  play({ work: () => Bun.sleep(ms) }, ({ cell, runs, start, abort }) => {
    start();
    const { runner } = cell.nodes.get(runs[0]!.node)!.operator!.node.parts;
    const askedAt = cell.now;
    const text = expect.stringMatching(/^still running/);
    expect(abort()().tasks).toEqual([{ id: "t", outcome: "unconfirmed", text, isRunning: true, mayStillRun: true }]);
    expect(cell.now - askedAt).toBeWithin(30_000, 31_000);
    cell.advance(ms - 33_000);
    expect(runner.attempts.hanging()).toHaveLength(hangs);
    cell.until(() => readLetters(cell, "parked").length > 0, 120_000);
    expect([runs.length, readLetters(cell, "parked")]).toEqual([1, [LETTER]]);
  }),
);

test.each(["t", null])('a handler hangs and ends within the wait: "aborted", also for its rerun (id %p)', (id) => {
  const options = { ...HANGS_AFTER_4_S, check: findsOnlySuccesses };
  play({ work: () => Bun.sleep(8_000), options }, ({ cell, runs, start, abort }) => {
    start(id);
    const { id: taskId, node } = runs[0]!;
    expect([abort(taskId)().outcomes, readLetters(cell, "parked")]).toEqual([ABORTED, [LETTER]]);
    cell.advance(3_000);
    act(cell, node, { action: "rerun", ids: [taskId] });
    expect(cell.until(() => runs.length === 2, 30_000)).toBe(true);
    expect([abort(taskId)().outcomes, readLetters(cell, "parked")]).toEqual([ABORTED, [LETTER, LETTER]]);
  });
});

firstInGate([
  ["ends at once", 4_005],
  ["ends later", 12_000],
  ["is killed with its node", 600_000],
])("an aborted handler hangs and %s: the waiting duplicate is parked", (_, handlerMs) =>
  play(
    { work: () => Bun.sleep(handlerMs), options: { ...HANGS_AFTER_4_S, effectSettleMs: 0 } },
    ({ cell, runs, start, abort }) => {
      start();
      cell.produce(1, "t", EXPORT, { key: "k" });
      abort();
      cell.advance(20_000);
      if (handlerMs > 20_000) {
        cell.kill(runs[0]!.node);
        cell.start(runs[0]!.node);
      }
      cell.until(() => runs.length > 1 || readLetters(cell, "parked").length === 2, 120_000);
      expect([runs.length, readLetters(cell, "parked")]).toMatchObject([
        1,
        [{ reason: "poison" }, { reason: "poison" }],
      ]);
    },
  ),
);

test("an aborted handler begins to hang during a rebalance: its task is parked", () =>
  play({ work: () => Bun.sleep(20_000), options: HANGS_AFTER_4_S }, ({ cell, runs, start, abort }) => {
    start();
    abort();
    cell.advance(2_500);
    for (let ms = 0; ms < 1_000; ms++) {
      cell.kafka.rebalance();
      cell.advance(1);
    }
    cell.until(() => readLetters(cell, "parked").length > 0, 40_000);
    expect([runs.length, readLetters(cell, "parked")]).toMatchObject([1, [{ reason: "poison" }]]);
  }));

test("25 aborts in a row open no circuit breaker, and count as no failures", () =>
  play({ options: { onUnknown: "park" } }, ({ cell, runs, abort }) => {
    for (let i = 0; i < 25; i++) cell.produce(0, `t${i}`, EXPORT, { key: "k" });
    cell.until(() => runs.length === 25, 30_000);
    for (const answer of runs.map(({ id }) => abort(id))) expect(answer().outcomes).toEqual(ABORTED);
    for (let i = 0; i < 10; i++) cell.produce(0, `next${i}`, EXPORT, { key: "k" });
    cell.advance(1_000);
    const counters = cell.nodes.get(runs[0]!.node)!.core!.member.state.ctx.countersOf(0);
    expect([runs.length, counters.failedAttempts, counters.unknownEnds]).toEqual([35, 0, 0]);
  }));

test("with order, the key goes on, and the answer says so", () =>
  play({ options: ORDERED }, ({ cell, runs, start, abort }) => {
    start();
    cell.produce(0, "next", QUICK, { key: "k" });
    expect(abort()().text).toStartWith("1 aborted; its key goes on");
    cell.advance(1_000);
    expect(runs.map(({ id }) => id)).toEqual(["t", "next"]);
  }));

test("in a batch, an abort is refused in a shared call, and works while the task waits or is called alone", () => {
  const calls: { ids: string; signal: AbortSignal }[] = [];
  const execute = batched(
    (tasks, { signal }) => {
      calls.push({ ids: tasks.map(({ id }) => id).join(), signal });
      return rejectOnAbort(signal);
    },
    { size: 2, waitMs: 3_000 },
  );
  play({ options: { execute } }, ({ cell, start, abort }) => {
    for (const id of ["a", "b", "waits"]) start(id);
    expect(abort("a")().tasks).toMatchObject([{ outcome: "refused", text: expect.stringContaining("shares a call") }]);
    expect(abort("waits")().outcomes).toEqual(ABORTED);
    start("alone");
    cell.advance(3_000);
    expect(abort("alone")().outcomes).toEqual(ABORTED);
    expect(calls.map(({ ids, signal }) => `${ids} ${signal.aborted}`)).toEqual(["a,b false", "alone true"]);
  });
});

test("a task that is aborted during its decode is parked without a run", () =>
  play({ options: { decode: () => Bun.sleep(3_000) } }, ({ runs, start, abort }) => {
    start();
    expect([abort()().outcomes, runs]).toEqual([ABORTED, []]);
  }));

test.each([1, 3])("an abort ends the wait of a drain, and the task is parked (%d nodes)", (nodes) =>
  play({ nodes }, ({ cell, runs, start, abort }) => {
    start();
    const { node } = runs[0]!;
    cell.drain(node);
    cell.advance(4_000);
    abort();
    expect(cell.until(() => cell.nodes.get(node)!.process.state === "dead", 20_000)).toBe(true);
    cell.start(node);
    cell.until(() => readLetters(cell, "parked").length > 0, 60_000);
    expect([runs.length, readLetters(cell, "parked")]).toMatchObject([1, [{ reason: "poison" }]]);
  }),
);

test("the only node dies while the effects of an aborted run settle: the task is parked after the restart", () =>
  play({}, ({ cell, runs, start, abort }) => {
    start();
    abort();
    cell.advance(1_000);
    cell.kill(runs[0]!.node);
    expect(readLetters(cell, "parked")).toEqual([]);
    cell.start(runs[0]!.node);
    cell.until(() => readLetters(cell, "parked").length > 0, 60_000);
    expect([runs.length, readLetters(cell, "parked").length]).toEqual([1, 1]);
  }));
