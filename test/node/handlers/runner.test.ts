// Handlers may return anything that has a `then`.
/* oxlint-disable unicorn/no-thenable */
import { describe, expect, test } from "bun:test";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import { toPartitionId } from "../../../src/core/protocol/identity.ts";
import type { Task, TaskContext, TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { FailedForGood, OutcomeUnknown } from "../../../src/tasks/errors/outcome-errors.ts";
import { Bench, executeEffect, PID, record } from "./support.ts";

const { success, failure, unknown, notStarted, failedForGood, threw } = AttemptResult;

type Execute = TaskDefinition["execute"];

function held(): { promise: Promise<void>; resolve: () => void; reject: (error: unknown) => void } {
  return Promise.withResolvers<void>();
}

describe("outcomes", () => {
  const throwing = (thrown: unknown) => (): never => {
    throw thrown;
  };
  const no = throwing(new Error("no"));
  const unreadable = Object.defineProperty(new Error("x"), "message", { get: no });
  const cyclic: Record<string, unknown> = {};
  cyclic["self"] = cyclic;
  type Settle = (error?: Error) => void;
  const endings: [string, () => unknown, number][] = [
    ["returns nothing", () => undefined, success],
    ["returns a value", () => 42, success],
    ["returns a plain object", () => ({ then: "not a function" }), success],
    ["throws an error", no, failure],
    ["throws a text", throwing("no"), failure],
    ["throws undefined", throwing(undefined), failure],
    ["throws an error whose message cannot be read", throwing(unreadable), failure],
    ["throws a cyclic object", throwing(cyclic), failure],
    ["resolves", async () => undefined, success],
    ["rejects", async () => no(), failure],
    ["rejects with undefined", () => Promise.reject(undefined), failure],
    ["rejects later", () => Bun.sleep(5).then(no), failure],
    ["returns a thenable that resolves", () => ({ then: (ok: Settle) => ok() }), success],
    ["returns a thenable that rejects", () => ({ then: (_: Settle, bad: Settle) => bad(new Error("no")) }), failure],
    ["returns a thenable that settles twice", () => ({ then: (ok: Settle, bad: Settle) => (ok(), bad()) }), success],
    ["returns an object whose then throws", () => Object.defineProperty({}, "then", { get: no }), failure],
    ["returns a promise whose own then throws", () => Object.assign(Promise.resolve(), { then: no }), success],
    ["returns a proxy that always throws", () => new Proxy({}, { get: no, getPrototypeOf: no }), failure],
  ];
  for (const [name, execute, expected] of endings) {
    test(`a handler that ${name} ${expected === success ? "succeeds" : "fails"}`, async () => {
      await using bench = new Bench({ execute: execute as Execute });
      expect(await bench.outcomes([5])).toEqual([expected]);
      expect(bench.runner.attempts.size).toBe(0);
      expect(bench.batches).toHaveLength(1);
    });
  }

  test("R23b: a handler that ends after its time-out has ended in doubt", async () => {
    const ends: Record<number, (context: TaskContext) => unknown> = {
      1: (context) =>
        new Promise((_, reject) => context.signal.addEventListener("abort", () => reject(new Error("stopped")))),
      2: (context) => new Promise<void>((resolve) => context.signal.addEventListener("abort", () => resolve())),
      3: () => Bun.sleep(1_100).then(() => Promise.reject(new Error("never looked at its signal"))),
      4: async () => {
        throw new Error("in time");
      },
    };
    await using bench = new Bench({
      handlerTimeoutMs: 1_000,
      execute: ((task, context) => ends[task.offset]!(context)) as Execute,
    });
    expect(await bench.outcomes([1, 2, 3, 4])).toEqual([threw, threw, threw, failure]);
    expect(bench.runner.attempts.timedOut).toBe(3);
  });

  test("R23b: a handler's error can say that the task may have been done, or that no attempt will succeed", async () => {
    const foreign = Object.assign(new Error("of another copy"), { [Symbol.for("vouch.outcome")]: "unknown" });
    const ends: Record<number, () => unknown> = {
      1: () => Promise.reject(new OutcomeUnknown("no answer", { cause: new Error("timed out") })),
      2: () => {
        throw new FailedForGood("no such account");
      },
      3: () => Promise.reject(foreign),
      4: () => Promise.reject(Object.assign(new Error("x"), { [Symbol.for("vouch.outcome")]: "nonsense" })),
      5: () => Bun.sleep(1_100).then(() => Promise.reject(new FailedForGood("too late to be certain"))),
    };
    await using bench = new Bench({ handlerTimeoutMs: 1_000, execute: ((task) => ends[task.offset]!()) as Execute });
    expect(await bench.outcomes([1, 2, 3, 4, 5])).toEqual([threw, failedForGood, threw, failure, threw]);
    expect(bench.lines.map(({ fields }) => String(fields["error"]))).toContainEqual(
      expect.stringContaining("no answer"),
    );
  });

  test("R23b: a handler that blocks the thread past its time and then throws has ended in doubt", async () => {
    let now = 100;
    await using bench = new Bench(
      {
        handlerTimeoutMs: 50,
        execute: () => {
          now += 50;
          throw new Error("late");
        },
      },
      { now: () => now },
    );
    expect(await bench.outcomes([1])).toEqual([threw]);
  });

  test("R23b: a handler that ends after abortAll has ended unknown, also if it never read its signal", async () => {
    const gates = new Map<number, ReturnType<typeof held>>();
    await using bench = new Bench({
      execute: (task) => {
        const gate = held();
        gates.set(task.offset, gate);
        return gate.promise;
      },
    });
    bench.runner.execute(executeEffect([1, 2]));
    bench.runner.abortAll("isolated");
    bench.runner.execute(executeEffect([3]));
    for (const offset of [1, 3]) gates.get(offset)!.reject(new Error("no"));
    gates.get(2)!.resolve();
    expect(await bench.outcomes([])).toEqual([]);
    const outcomes = new Map(
      bench.batches.flatMap((batch) => batch.offsets.map((offset, i) => [offset, batch.outcomes[i]])),
    );
    expect(Object.fromEntries(outcomes)).toEqual({ 1: unknown, 2: unknown, 3: failure });
  });

  test("a signal that is first read after the abort is aborted and has the reason", async () => {
    const gate = held();
    let seen: AbortSignal | null = null;
    await using bench = new Bench({
      execute: async (_task, context) => {
        await gate.promise;
        seen = context.signal;
      },
    });
    bench.runner.execute(executeEffect([1]));
    bench.runner.abortAll("isolated from the cell");
    gate.resolve();
    await bench.runner.idle();
    expect(seen!.aborted).toBe(true);
    expect((seen!.reason as Error).message).toBe("isolated from the cell");
  });

  test("a handler counts as running after its time-out, until it ends", async () => {
    const gate = held();
    await using bench = new Bench({ handlerTimeoutMs: 20, execute: () => gate.promise });
    bench.runner.execute(executeEffect([1]));
    while (bench.runner.attempts.timedOut === 0) await Bun.sleep(2);
    await Bun.sleep(5);
    expect(bench.runner.attempts.size).toBe(1);
    expect(bench.batches).toEqual([]);
    gate.reject(new Error("at last"));
    await bench.runner.idle();
    expect(bench.batches[0]!.outcomes).toEqual([threw]);
  });
});

describe("the start", () => {
  test("R9: no handler of a batch starts at validUntil or later", async () => {
    let now = 0;
    const started: number[] = [];
    await using bench = new Bench(
      {
        execute: (task) => {
          started.push(task.offset);
          now += 10;
        },
      },
      { now: () => now },
    );
    expect(await bench.outcomes([1, 2, 3, 4], { validUntil: 20 })).toEqual([success, success, notStarted, notStarted]);
    expect(started).toEqual([1, 2]);
  });

  test("R12: no handler starts without a recent answer of the watchdog", async () => {
    let now = 0;
    const guard = { work: () => undefined, setCurrentTask() {}, healthyUntil: () => 15 };
    await using bench = new Bench(
      {
        execute: () => {
          now += 10;
        },
      },
      { now: () => now, guard },
    );
    expect(await bench.outcomes([1, 2, 3], { validUntil: 1_000 })).toEqual([success, success, notStarted]);
  });

  test("a task whose record is gone is not started", async () => {
    await using bench = new Bench({}, { record: (_pid, offset) => (offset === 1 ? null : record(offset)) });
    expect(await bench.outcomes([1, 2])).toEqual([notStarted, success]);
  });

  test("a closed runner starts nothing", async () => {
    const bench = new Bench({});
    await bench.runner.close();
    expect(await bench.outcomes([1])).toEqual([notStarted]);
  });

  test("R12: the watchdog gets each handler's position and time limit before the handler starts", async () => {
    const told: [number, number][] = [];
    let inside: [number, number] | undefined;
    let now = 1_000;
    const guard = {
      work: (running: number, remainingMs: number) => void told.push([running, remainingMs]),
      setCurrentTask() {},
      healthyUntil: () => 1e9,
    };
    const gate = held();
    await using bench = new Bench(
      {
        handlerTimeoutMs: 100,
        abortGraceMs: 10,
        execute: (task) => {
          inside = told.at(-1);
          return task.offset === 1 ? gate.promise : undefined;
        },
      },
      { now: () => now, guard },
    );
    bench.runner.execute(executeEffect([1]));
    expect(inside).toEqual([1, 110]);
    now += 30;
    bench.runner.execute(executeEffect([2]));
    expect(inside).toEqual([2, 110]);
    expect(told.at(-1)).toEqual([1, 1_080]);
    bench.runner.abortAll("isolated");
    expect(told.at(-1)).toEqual([1, 10]);
    gate.resolve();
    await bench.runner.idle();
    expect(told.at(-1)).toEqual([0, Number.POSITIVE_INFINITY]);
  });

  test("R12: the watchdog gets a handler's time limit even if the task before it could not start", async () => {
    let running = 0;
    let inside = 0;
    const guard = { work: (count: number) => void (running = count), setCurrentTask() {}, healthyUntil: () => 1e9 };
    await using bench = new Bench(
      { execute: () => void (inside = running) },
      { guard, now: () => 5, record: (_pid, offset) => (offset === 1 ? null : record(offset)) },
    );
    await bench.outcomes([3]);
    inside = 0;
    await bench.outcomes([1, 2]);
    expect(inside).toBe(1);
  });
});

describe("results", () => {
  test("come in one batch per event-loop iteration and partition, after `execute` has returned", async () => {
    await using bench = new Bench({ execute: (task) => (task.offset % 2 === 0 ? undefined : Promise.resolve()) });
    const offsets = Array.from({ length: 1_000 }, (_, i) => i);
    bench.runner.execute(executeEffect(offsets));
    bench.runner.execute(executeEffect([5_000], { partitionId: toPartitionId(0, 4) }));
    expect(bench.batches).toEqual([]);
    await bench.runner.idle();
    expect(bench.batches.map((batch) => [batch.partitionId, batch.offsets.length])).toEqual([
      [PID, 1_000],
      [toPartitionId(0, 4), 1],
    ]);
    expect(bench.batches[0]!.offsets.toSorted((a, b) => a - b)).toEqual(offsets);
    expect(bench.batches[0]!.outcomes.every((outcome) => outcome === success)).toBe(true);
  });

  test("a second batch of results does not repeat the first", async () => {
    await using bench = new Bench({});
    await bench.outcomes([1, 2, 3]);
    await bench.outcomes([4]);
    expect(bench.batches.map((batch) => batch.offsets)).toEqual([[1, 2, 3], [4]]);
  });

  test("a result may start another handler", async () => {
    const seen: number[] = [];
    let bench: Bench | null = null;
    bench = new Bench(
      {},
      {
        onResults: ({ offsets }) => {
          seen.push(...offsets);
          if (offsets[0]! < 3) bench!.runner.execute(executeEffect([offsets[0]! + 1]));
        },
      },
    );
    bench.runner.execute(executeEffect([1]));
    while (seen.length < 3) await Bun.sleep(1);
    await bench.runner.close();
    expect(seen).toEqual([1, 2, 3]);
  });

  test("each different error is logged once, with its stack, and so is every line that a handler logs", async () => {
    await using bench = new Bench(
      {
        execute: (task, { log }) => {
          log.warn("no such account", { account: task.offset });
          throw new Error(task.offset % 2 === 0 ? "sink down" : "card refused");
        },
      },
      { now: () => 1 },
    );
    const outcomes = await bench.outcomes(Array.from({ length: 500 }, (_, i) => i));
    const failed = bench.lines.filter(({ message }) => message === "an attempt failed");
    expect(failed.map(({ fields }) => fields["error"])).toEqual(["sink down", "card refused"]);
    expect(String(failed[0]!.fields["stack"])).toContain("runner.test.ts");
    expect(bench.lines.filter(({ message }) => message === "no such account")).toHaveLength(500);
    expect(outcomes).toEqual(Array(500).fill(failure));
  });
});

test("a handler gets its task, attempt and token", async () => {
  let seen: { task: Task<unknown>; context: TaskContext } | null = null;
  await using bench = new Bench(
    { execute: (task, context) => void (seen = { task, context }) },
    {
      record: (_pid, offset) =>
        record(offset, '{"amount":3}', { headers: { "task-id": new TextEncoder().encode("p-1") } }),
    },
  );
  await bench.outcomes([12], { attempts: new Uint8Array([2]) });
  const { task, context } = seen!;
  expect(task).toMatchObject({ topic: "payments", partition: 3, offset: 12, id: "p-1", payload: { amount: 3 } });
  expect(task.header("task-id")).toBe("p-1");
  expect(task.header("toString")).toBeNull();
  expect(context.attempt).toBe(2);
  expect([context.token.epoch, context.token.sequence]).toEqual([7, 1_012]);
  expect(context.signal.aborted).toBe(false);
  context.log.info("hello", { a: 1 });
  expect(bench.lines.at(-1)).toEqual({
    level: "info",
    message: "hello",
    fields: { a: 1, task: "payments:3:12", taskId: "payments@one:3:12", attempt: 2 },
  });
});

test("a task without an id is named by its position", async () => {
  let id = "";
  await using bench = new Bench({ execute: (task) => void (id = task.id) });
  await bench.outcomes([4]);
  expect(id).toBe("payments@one:3:4"); // topic, topic id, partition, offset
});

test("each topic runs its own handler", async () => {
  const ran: string[] = [];
  const definition = (topic: string) => ({
    topic,
    onUnknown: "park",
    onError: "retry" as const,
    execute: () => void ran.push(topic),
  });
  await using bench = new Bench([definition("b"), definition("a")]);
  await bench.outcomes([1], { partitionId: toPartitionId(0, 0) });
  await bench.outcomes([2], { partitionId: toPartitionId(1, 0) });
  expect(ran).toEqual(["a", "b"]);
});

test("R23f: a handler that ignores its abort is reported as hanging, once; its result comes when it ends", async () => {
  const gate = held();
  let now = 0;
  const definition = { handlerTimeoutMs: 20, abortGraceMs: 10, execute: () => gate.promise };
  await using bench = new Bench(definition, { now: () => now });
  bench.runner.execute(executeEffect([1]));
  for (now = 10; now <= 60; now += 10) await Bun.sleep(10);
  expect(bench.hangs).toEqual([1]);
  expect(bench.batches).toEqual([]);
  expect(bench.runner.attempts.hanging()).toMatchObject([{ task: "payments:3:1" }]);
  expect(bench.lines.at(-1)!.message).toBe(
    "a handler neither ended in its time nor obeyed its abort signal; the node goes on without it",
  );
  await bench.runner.idle(); // nobody waits for it
  gate.resolve();
  await Bun.sleep(20);
  expect(bench.batches).toMatchObject([{ offsets: [1], outcomes: [AttemptResult.threw] }]);
  expect(bench.runner.attempts.hanging()).toEqual([]);
});
