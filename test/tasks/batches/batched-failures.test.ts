/** How `batched` divides the failure of one call among its tasks, on a real node. */
import { expect, test } from "bun:test";
import {
  batched,
  defineTasks,
  FailedForGood,
  NothingHappened,
  Snooze,
  type Task,
  type TaskDefinition,
} from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { firstInGate } from "../../support/first-in-gate.ts";
import { waitUntil } from "../../support/servers/processes.ts";

const QUICK = { effectSettleMs: 50, retry: { attempts: 5, delaysMs: [20] } };

function tooManyRequests(seconds: number): Error {
  const cause = new Response(null, { status: 429, headers: { "retry-after": String(seconds) } });
  return new NothingHappened("the service is busy", { cause });
}

/** The effects of tasks whose payloads are their numbers, and a truthful check. */
class Sink {
  readonly effects: number[] = [];
  checks = 0;

  readonly check = ({ payload }: { payload: unknown }): "executed" | "not-executed" => {
    this.checks++;
    return this.effects.includes(payload as number) ? "executed" : "not-executed";
  };

  get sorted(): number[] {
    return this.effects.toSorted((a, b) => a - b);
  }
}

function numbers(count: number): number[] {
  return [...Array(count).keys()];
}

async function cellWith(count: number, definition: Partial<TaskDefinition>) {
  const cell = await EmbeddedCell.open();
  const records = numbers(count).map((n) => ({ key: `k${n}`, value: String(n), headers: { "task-id": `t${n}` } }));
  await cell.produce("orders", records);
  await cell.start(tasksOf({ ...QUICK, startAt: "earliest", ...definition }));
  const logged = (text: string): number => cell.logged.filter((line) => JSON.stringify(line).includes(text)).length;
  return { logged, [Symbol.asyncDispose]: () => cell[Symbol.asyncDispose]() };
}

/** A service that accepts two calls, refuses the third, and then must not be called for `pauseMs`. */
function bulkApi(sink: Sink, pauseMs: number, refusal: () => Error) {
  const seen = { calls: 0, callsInPauses: 0 };
  let [taken, pausedUntil] = [0, 0];
  const execute = batched<number>((tasks) => {
    seen.calls++;
    if (performance.now() < pausedUntil) seen.callsInPauses++;
    else if (taken++ < 2) return void sink.effects.push(...tasks.map(({ payload }) => payload));
    else [taken, pausedUntil] = [0, performance.now() + pauseMs];
    throw refusal();
  });
  return { seen, execute };
}

const UNREACHED = Object.assign(new Error("Unable to connect"), { code: "ECONNREFUSED" });

test.each([
  ["429", 400, 100, () => tooManyRequests(0.1)],
  ["no connection", 400, 20, () => UNREACHED],
  ["429 [long]", 2_000, 1_000, () => tooManyRequests(1)],
])(
  "with a check, a refused call pauses its topic, and its tasks are batched again: %s",
  async (_, count, pauseMs, refusal) => {
    const sink = new Sink();
    const { seen, execute } = bulkApi(sink, pauseMs, refusal);
    await using cell = await cellWith(count, { execute, check: sink.check });
    await waitUntil("all effects", () => sink.effects.length >= count, 100_000, 50);
    expect(sink.sorted).toEqual(numbers(count));
    expect(seen.callsInPauses).toBe(0);
    expect(seen.calls).toBeLessThan(count / 5);
    expect(cell.logged("Snooze")).toBe(0);
  },
);

test("without a check, a refused call pauses its topic, and under onUnknown execute its tasks run alone", async () => {
  const sink = new Sink();
  const refused: number[] = [];
  const alone: number[] = [];
  let [refusals, pausedUntil, callsInPauses] = [0, 0, 0];
  const execute = batched<number>((tasks) => {
    const payloads = tasks.map(({ payload }) => payload);
    if (performance.now() < pausedUntil) callsInPauses++;
    if (tasks.length > 1 && refusals++ < 2) {
      refused.push(...payloads);
      pausedUntil = performance.now() + 200;
      throw tooManyRequests(0.2);
    }
    if (tasks.length === 1) alone.push(...payloads);
    sink.effects.push(...payloads);
  });
  await using _cell = await cellWith(100, { execute, onUnknown: "execute" });
  await waitUntil("all effects", () => sink.effects.length >= 100, 100_000, 50);
  expect([sink.sorted, callsInPauses]).toEqual([numbers(100), 0]);
  expect(alone).toEqual(expect.arrayContaining(refused));
});

test("without a check, one refusal that is returned for all tasks pauses the topic, and leaves none in doubt", async () => {
  const sink = new Sink();
  let [refusals, pausedUntil, callsInPauses] = [0, 0, 0];
  const execute = batched<number>(
    (tasks) => {
      if (performance.now() < pausedUntil) callsInPauses++;
      if (tasks.length === 1 || refusals++ >= 2) return void sink.effects.push(...tasks.map(({ payload }) => payload));
      // Calls that begin in the same turn of the event loop cannot know of the refusal.
      const until = performance.now() + 1_000;
      setImmediate(() => (pausedUntil = until));
      const error = tooManyRequests(1);
      return tasks.map(() => error);
    },
    { size: 10 },
  );
  await using _cell = await cellWith(400, { execute, onUnknown: "park" });
  await waitUntil("all effects", () => sink.effects.length >= 400, 100_000, 50);
  expect([sink.sorted, callsInPauses]).toEqual([numbers(400), 0]);
  expect(refusals).toBeGreaterThanOrEqual(2);
});

firstInGate([
  ["FailedForGood", () => new FailedForGood("no such account"), {}],
  ["NothingHappened", () => new NothingHappened("locked"), {}],
  ["Snooze", () => new Snooze(100), {}],
  ["Snooze, with an order", () => new Snooze(100), { order: "key" }],
  ["a 429", () => tooManyRequests(0.05), {}],
] as const)(
  "when one task in Promise.all always throws %s, the check keeps the others from running twice",
  async (_, error, more) => {
    const sink = new Sink();
    const healthy = numbers(100).filter((n) => n !== 70);
    let throws = 0;
    const one = async ({ payload }: { payload: number }): Promise<void> => {
      if (payload !== 70) return void sink.effects.push(payload);
      throws++;
      throw error();
    };
    const execute = batched<number>(
      async (tasks) => {
        await Promise.all(tasks.map(one));
      },
      { size: 50 },
    );
    await using _cell = await cellWith(100, { execute, check: sink.check, ...more });
    await waitUntil("a further run of the bad task", () => throws >= 2 && sink.effects.length >= 99, 100_000, 50);
    expect(sink.sorted).toEqual(healthy);
    expect(sink.checks).toBeGreaterThan(1);
  },
);

test("when one task in Promise.all always snoozes before the others end, the others succeed without it [long]", async () => {
  const sink = new Sink();
  const execute = batched<number>(async (tasks, { signal }) => {
    const one = async ({ payload }: Task<number>) => {
      if (payload === 0) throw new Snooze(1);
      await Bun.sleep(1);
      signal.throwIfAborted();
      sink.effects.push(payload);
    };
    await Promise.all(tasks.map(one));
  });
  await using _cell = await cellWith(4, { execute, check: sink.check });
  await waitUntil("the other effects", () => sink.effects.length >= 3, 60_000, 50);
  expect(sink.sorted).toEqual([1, 2, 3]);
});

test("a snooze of a batch with a check uses no attempt, however often it happens", async () => {
  const [sink, attempts] = [new Sink(), new Set<number>()];
  let snoozes = 0;
  const execute = batched<number>(
    (tasks, { contexts }) => {
      for (const { attempt } of contexts) attempts.add(attempt);
      if (snoozes++ < 3) throw new Snooze(7_200_000);
      sink.effects.push(...tasks.map(({ payload }) => payload));
    },
    { size: 3, waitMs: 1_000 },
  );
  const strict = { onUnknown: "park", onError: "retry", retry: { attempts: 2, delaysMs: [200] } } as const;
  const definition = defineTasks<number>({ topic: "rows", ...strict, execute, check: sink.check });
  await using cell = await startTestCell(definition, { timeoutMs: 100_000 });
  await cell.sendMany(
    "rows",
    numbers(3).map((payload) => ({ payload })),
  );
  const ends = await cell.settle();
  expect(ends.map(({ result }) => result)).toEqual(Array(3).fill("executed"));
  for (const { elapsedMs } of ends) expect(elapsedMs).toBeGreaterThanOrEqual(7_200_000);
  expect([sink.sorted, [...attempts]]).toEqual([numbers(3), [1]]);
  expect(sink.checks).toBeGreaterThanOrEqual(3);
});

test("a test cell skips no further than the probe after one task's Retry-After of an hour [long]", async () => {
  const refused = Promise.withResolvers<void>();
  let calls = 0;
  const execute = batched<number>(async () => {
    if (calls++ > 0) return;
    await refused.promise;
    throw tooManyRequests(3_600);
  });
  const definition = defineTasks<number>({
    topic: "rows",
    onUnknown: "park",
    onError: "retry",
    concurrency: 1,
    execute,
  });
  await using cell = await startTestCell(definition, { timeoutMs: 100_000 });
  await cell.sendMany(
    "rows",
    numbers(5).map((payload) => ({ payload })),
  );
  refused.resolve();
  const hours = (await cell.settle()).map(({ elapsedMs }) => Math.round(elapsedMs / 3_600_000));
  expect(hours.toSorted((a, b) => a - b)).toEqual([0, 0, 0, 0, 1]);
});

test("a batch that outlasts its time limit is one hang, and its node goes on", async () => {
  const sink = new Sink();
  const lock = Promise.withResolvers<void>();
  let hanging = 0;
  const execute = batched<number>(
    async (tasks) => {
      if (hanging === 0 && tasks.length >= 25) {
        hanging = tasks.length;
        await lock.promise;
      }
      sink.effects.push(...tasks.map(({ payload }) => payload));
    },
    { size: 50, waitMs: 100 },
  );
  const limits = { handlerTimeoutMs: 2_000, abortGraceMs: 100 };
  await using cell = await cellWith(300, { execute, check: sink.check, ...limits });
  await waitUntil("the hang", () => cell.logged("neither ended in its time") > 0, 100_000, 50);
  await Bun.sleep(1_500); // the node looks at its hangs once a second
  lock.resolve();
  expect(cell.logged("must be restarted")).toBe(0);
  expect(cell.logged("neither ended in its time")).toBe(1);
});
