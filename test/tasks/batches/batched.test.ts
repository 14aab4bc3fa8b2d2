import { expect, test } from "bun:test";
import { runInNewContext } from "node:vm";
import type { InternalContext } from "../../../src/tasks/definition/define.ts";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import {
  batched,
  type BatchOutcome,
  defineTasks,
  FailedForGood,
  NothingHappened,
  OutcomeUnknown,
  Snooze,
  type Task,
} from "../../../src/definitions.ts";
import { createTestContext, startTestCell } from "../../../src/sdk/testing/index.ts";
import { Bench } from "../../node/handlers/support.ts";
import { findsOnlySuccesses } from "../../support/checks.ts";

const HOUR_MS = 3_600_000;

/** Calls a batched handler as a node does. `end` is "done", or the name of the error. */
function caller(handler: Parameters<typeof batched>[0], size: number, waitMs: number = HOUR_MS) {
  const calls: string[] = [];
  const execute = batched(
    (tasks, context) => {
      calls.push(tasks.map(({ id }) => id).join(""));
      return handler(tasks, context);
    },
    { size, waitMs },
  );
  const start = (id: string, more: Partial<InternalContext> = {}, topic: string = "rows") => {
    const controller = new AbortController();
    const context = createTestContext({ signal: controller.signal, ...more });
    const end = execute({ id, topic } as Task<unknown>, context).then(
      () => "done",
      ({ name }: Error) => name,
    );
    return { end, abort: () => controller.abort() };
  };
  return { calls, start, run: (ids: string) => Promise.all(ids.split("").map((id) => start(id).end)) };
}

test("a full batch begins at once, and the rest after the wait, each topic on its own", async () => {
  const { calls, run, start } = caller(() => undefined, 3, 1);
  const ends = Promise.all([start("x", {}, "other").end, run("abcde")]);
  expect(calls).toEqual(["abc"]);
  expect((await ends).flat()).toEqual(Array(6).fill("done"));
  expect(calls.toSorted()).toEqual(["abc", "de", "x"]);
});

test("each task gets its outcome, and a missing or unrecognised one counts as unknown", async () => {
  const { run } = caller(() => ["executed", new FailedForGood(), undefined, false as never], 5);
  expect(await run("abcde")).toEqual(["done", "FailedForGood", ...Array(3).fill("OutcomeUnknown")]);
});

test("a refusal does not hold for the tasks whose outcomes were never set", async () => {
  const { run } = caller((tasks) => Object.assign(Array(tasks.length), [BUSY]), 3);
  expect(await run("abc")).toEqual(["NothingHappened", "OutcomeUnknown", "OutcomeUnknown"]);
});

test("each result of Promise.allSettled is judged like the end of a handler", async () => {
  const ends: (() => unknown)[] = [
    () => undefined,
    () => new Response("", { status: 201 }),
    () => new Response("", { status: 500 }),
    () => new Response("", { status: 429 }),
    () => Promise.reject(new FailedForGood()),
    () => Promise.reject(new Error("the connection was lost")),
    () => Promise.reject(undefined),
  ];
  const execute = batched((tasks) => Promise.allSettled(tasks.map(({ offset }) => ends[offset]!())));
  await using node = new Bench({ execute });
  const { success, threw, failure, failedForGood } = AttemptResult;
  expect(await node.outcomes([...ends.keys()])).toEqual([
    success,
    success,
    threw,
    failure,
    failedForGood,
    threw,
    failure,
  ]);
});

test("a fulfilled value of Promise.allSettled is a throw if it is Vouch's error, and unknown if it is another", async () => {
  const { success, snoozed, failure, failedForGood, returnedError } = AttemptResult;
  const ends: [unknown, AttemptResult][] = [
    [new Snooze(1_000), snoozed],
    [new NothingHappened(), failure],
    [new FailedForGood(), failedForGood],
    [new TypeError("a bug"), returnedError],
    [new DOMException("too slow", "TimeoutError"), returnedError],
    [runInNewContext("new Error('of another realm, as in Jest')"), returnedError],
    [{ name: "Error", message: "only a row" }, success],
  ];
  const execute = batched((tasks) => Promise.allSettled(tasks.map(async ({ offset }) => ends[offset]![0])));
  await using node = new Bench({ execute });
  expect(await node.outcomes([...ends.keys()])).toEqual(ends.map(([, outcome]) => outcome));
});

test("a handler that returns one of Vouch's errors ends as if it had thrown it", async () => {
  const errors = [new Snooze(1_000), new NothingHappened(), new FailedForGood(), new OutcomeUnknown()];
  await using node = new Bench({ execute: ({ offset }) => errors[offset] });
  const { snoozed, failure, failedForGood, threw } = AttemptResult;
  expect(await node.outcomes([...errors.keys()])).toEqual([snoozed, failure, failedForGood, threw]);
});

test("too few results of Promise.allSettled, or rows that only look like them, make no task done", async () => {
  const row = { status: "fulfilled", value: 5, order: 7 };
  for (const value of [await Promise.allSettled([Promise.resolve()]), [row, { status: "fulfilled" }]])
    expect(await caller(() => value as never, 2).run("ab")).toEqual(["OutcomeUnknown", "OutcomeUnknown"]);
});

test("a handler cannot reorder its tasks, and so mix up their outcomes", async () => {
  const { run } = caller(
    (tasks) => (tasks as Task<unknown>[]).reverse().map(({ id }) => (id === "a" ? "executed" : undefined)),
    2,
  );
  expect(await run("ab")).toEqual(["OutcomeUnknown", "OutcomeUnknown"]);
});

test("a value that is no list of outcomes makes no task done", async () => {
  for (const value of [new Response("", { status: 500 }), null, "executed", [], Array(3).fill("executed")])
    expect(await caller(() => value as BatchOutcome[], 2).run("ab")).toEqual(["OutcomeUnknown", "OutcomeUnknown"]);
});

test("an error leaves all tasks unknown, and their next attempts run alone", async () => {
  const { calls, run } = caller((tasks) => {
    if (tasks.some(({ id }) => id === "b")) throw new RangeError("too long");
  }, 2);
  expect(await run("ab")).toEqual(["OutcomeUnknown", "OutcomeUnknown"]);
  expect(await run("abcd")).toEqual(["done", "RangeError", "done", "done"]);
  expect(calls).toEqual(["ab", "a", "b", "cd"]);
});

test.each([new NothingHappened(), new FailedForGood()])(
  "without a check, an error that denies an effect holds only for a task that ran alone (%#)",
  async (error) => {
    const { calls, run } = caller((tasks) => {
      if (tasks.some(({ id }) => id === "b")) throw error;
    }, 3);
    expect(await run("abc")).toEqual(Array(3).fill("OutcomeUnknown"));
    expect(await run("abc")).toEqual(["done", error.name, "done"]);
    expect(calls).toEqual(["abc", "a", "b", "c"]);
  },
);

const BUSY = new NothingHappened("busy", { retryAfterMs: 1_000 });

/** Restarts unfinished tasks again and again, as a node with a check does. Returns which of them paused the topic. */
async function retried({ start }: ReturnType<typeof caller>, ids: string, rounds: number) {
  const pausesInRound: number[] = [];
  let open = ids.split("");
  while (pausesInRound.length < rounds && open.length > 0) {
    let pauses = 0;
    const context = {
      hasCheck: true,
      handlerTimeoutMs: 10,
      callRefused: () => {
        pauses++;
      },
    };
    const ends = await Promise.all(open.map((id) => start(id, context).end));
    open = open.filter((_, index) => ends[index] !== "done");
    pausesInRound.push(pauses);
  }
  return { open: open.join(""), pausesInRound };
}

test.each(["c", "aeimq"])(
  "the tasks %s, for which each call is refused, end up apart, and pause nothing",
  async (bad) => {
    const calling = caller(
      async (tasks) => {
        if (tasks.some(({ id }) => bad.includes(id))) throw BUSY;
      },
      20,
      0,
    );
    const { open } = await retried(calling, "abcdefghijklmnopqrst", 60);
    expect(open).toBe(bad);
    for (const other of "ABCDEFGHIJ") await retried(calling, bad + other, 1);
    expect((await retried(calling, bad, 1)).pausesInRound).toEqual([0]);
  },
);

test("a long outage pauses the topic each time, and makes at most two calls of a batch", async () => {
  let isDown = true;
  const calling = caller(async () => (isDown ? Promise.reject(BUSY) : undefined), 10, 0);
  expect((await retried(calling, "abcdefghij", 20)).pausesInRound).not.toContain(0);
  isDown = false;
  calling.calls.length = 0;
  await retried(calling, "abcdefghij", 1);
  expect(calling.calls.map(({ length }) => length)).toEqual([9, 1]);
});

test("under a rate limit, tasks that are refused again and again stay together", async () => {
  let callsInRound = 0;
  const calling = caller(async () => (++callsInRound > 1 ? Promise.reject(BUSY) : undefined), 20, 0);
  let open = "abcdefghijklmnopqrst";
  for (const other of "ABCDEFGHIJKL") {
    callsInRound = 0;
    await retried(calling, other, 1); // takes the only call that the limit allows
    ({ open } = await retried(calling, open, 1));
    expect(callsInRound).toBeLessThanOrEqual(3);
  }
  callsInRound = -1;
  expect((await retried(calling, open, 1)).open).toBe("");
});

test("tasks that wait for their batch when another is refused go back to the node, and use no attempt", async () => {
  await using node = new Bench({ execute: batched(() => Promise.reject(BUSY), { size: 2, waitMs: 30_000 }) });
  expect(await node.outcomes([0, 1, 2])).toEqual([
    AttemptResult.returnedError,
    AttemptResult.returnedError,
    AttemptResult.notStarted,
  ]);
});

test("without a check, a plain error with the status 429 leaves all tasks unknown", async () => {
  const error = new Error("busy", { cause: new Response(null, { status: 429 }) });
  expect(await caller(() => Promise.reject(error), 2).run("ab")).toEqual(["OutcomeUnknown", "OutcomeUnknown"]);
});

test("later and last attempts run alone, and a single attempt is warned of once", () => {
  const { calls, start } = caller(() => undefined, 2);
  const warnings: string[] = [];
  const log = { ...console, warn: (message: string) => void warnings.push(message) };
  start("a", { attempt: 2 });
  for (const id of "bc") start(id, { isLastAttempt: true, log });
  expect(calls).toEqual(["a", "b", "c"]);
  expect(warnings).toEqual([expect.stringContaining("a retry with 1 attempt")]);
});

test("a task that is aborted while it waits ends at once, and is left out", async () => {
  const { calls, run, start } = caller(() => undefined, 2);
  const first = start("a");
  first.abort();
  expect(await first.end).toBe("NothingHappened");
  expect(await run("bc")).toEqual(["done", "done"]);
  expect(calls).toEqual(["bc"]);
});

test("one task's abort aborts the batch, whose tasks end unknown when the handler has returned", async () => {
  const [aborted, returns] = [Promise.withResolvers<unknown>(), Promise.withResolvers<void>()];
  const { start } = caller((_, { signal }) => {
    signal.addEventListener("abort", aborted.resolve);
    return returns.promise;
  }, 2);
  const [a, b] = [start("a"), start("b")];
  b.abort();
  await aborted.promise;
  expect(await Promise.race([a.end, b.end, Bun.sleep(1)])).toBeUndefined();
  returns.resolve();
  expect([await a.end, await b.end]).toEqual(["OutcomeUnknown", "OutcomeUnknown"]);
});

test("a node that is cut off begins no batch, and a running batch's signal is aborted before any timer fires", async () => {
  let isCutOff = false;
  const seen: boolean[] = [];
  const execute = batched(
    async (_, { signal }) => {
      await Promise.resolve();
      seen.push(signal.aborted);
      isCutOff = true;
      seen.push(signal.aborted);
    },
    { size: 2, waitMs: 0 },
  );
  await using node = new Bench({ execute }, { isCutOff: () => isCutOff });
  expect(await node.outcomes([0, 1, 2])).toEqual(Array(3).fill(AttemptResult.unknown));
  expect(seen).toEqual([false, true]);
});

test("wrong arguments are refused with what was expected", () => {
  const refusal = (options: unknown) => () => batched(() => undefined, options as never);
  expect(refusal({ size: 0 })).toThrow("size: expected a whole number from 1 to 100000, got 0");
  expect(refusal({ waitMs: "5" })).toThrow('waitMs: expected a whole number from 0 to 3600000, got "5"');
  expect(refusal({ wait: 5 })).toThrow('expected the options size and waitMs, got "wait"');
  expect(refusal(50)).toThrow("expected { size, waitMs }, got 50");
  expect(() => batched({} as never)).toThrow("expected a function");
});

/** Once the slots have grown, `fails` is asked for each call of the handler. Returns the alarms and the results. */
async function afterFailures(fails: (call: number) => Error | null, more: object = {}) {
  const lines: string[] = [];
  const note = (line: string): void => void lines.push(line);
  let calls = 0;
  const execute = batched<boolean>(
    ([task]) => {
      const error = task!.payload ? fails(calls++) : null;
      if (error !== null) throw error;
    },
    { size: 25, waitMs: 50 },
  );
  const definition = defineTasks<boolean>({
    topic: "rows",
    onUnknown: "park",
    onError: "retry",
    retry: { attempts: 2, delaysMs: [200] },
    execute,
    ...more,
  });
  await using cell = await startTestCell(definition, {
    timeoutMs: 50_000,
    logger: { info: note, warn: note, error: note },
  });
  await cell.sendMany(
    "rows",
    Array.from({ length: 100 }, () => ({ payload: false })),
  );
  await cell.settle();
  await cell.sendMany(
    "rows",
    Array.from({ length: 25 }, () => ({ payload: true })),
  );
  const results = new Set((await cell.settle()).slice(100).map(({ result }) => result));
  return { results: [...results], hasAlarm: lines.some((line) => line.includes("all tasks of rows fail")) };
}

test.each([
  ["parked", new Error("deadlock")],
  ["parked", new NothingHappened("busy", { retryAfterMs: 1_000 })],
] as const)("one failed batch, whose tasks end %s, is no outage", async (result, error) => {
  const { results, hasAlarm } = await afterFailures((call) => (call === 0 ? error : null));
  expect(results).toContain(result);
  expect(hasAlarm).toBe(false);
});

test("if the tasks of a failed batch fail alone too, it is an outage, and the default retry outlasts it", async () => {
  const fails = (call: number) => (call < 40 ? new Error("the disk is full") : null);
  expect(await afterFailures(fails, { check: findsOnlySuccesses, retry: undefined })).toEqual({
    results: ["executed"],
    hasAlarm: true,
  });
});

test("on a node, batches fill, a pause is kept, and only the bad task dies", async () => {
  const [stored, sizes, paused]: [number[], number[], string[]] = [[], [], []];
  const definition = defineTasks<number>({
    topic: "rows",
    onUnknown: "park",
    retry: { attempts: 2, delaysMs: [200] },
    execute: batched(
      (tasks) => {
        sizes.push(tasks.length);
        if (paused.length === 0 && tasks.length > 1) {
          paused.push(...tasks.map(({ id }) => id));
          throw new NothingHappened("busy", { retryAfterMs: 60_000 });
        }
        for (const { payload } of tasks) {
          if (payload === 150) throw new RangeError("this row does not fit");
          stored.push(payload);
        }
      },
      { size: 16, waitMs: 50 },
    ),
    check: ({ payload }) => (stored.includes(payload) ? "executed" : "not-executed"),
  });
  await using cell = await startTestCell(definition, { timeoutMs: 50_000 });
  const all = [...Array(200).keys()];
  await cell.sendMany(
    "rows",
    all.map((payload) => ({ payload, id: `row-${payload}` })),
  );
  const outcomes = await cell.settle();
  expect(outcomes.filter(({ result }) => result !== "executed" && result !== "checked")).toMatchObject([
    { id: "row-150", result: "dead" },
  ]);
  expect(stored.toSorted((a, b) => a - b)).toEqual(all.filter((row) => row !== 150));
  expect(Math.max(...sizes)).toBe(16);
  for (const { id, elapsedMs } of outcomes) if (paused.includes(id)) expect(elapsedMs).toBeGreaterThanOrEqual(60_000);
});
