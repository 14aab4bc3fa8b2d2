/** R12: a handler's signal is up to date whenever the handler reads it, even if no timer could fire. */
import { describe, expect, test } from "bun:test";
import { once } from "node:events";
import { setTimeout as wait } from "node:timers/promises";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import type { TaskContext } from "../../../src/tasks/definition/define.ts";
import { Bench, executeEffect, PID } from "./support.ts";

/** Blocks the event loop. No timer fires, as in a process that was stopped. */
function sleepDeeply(ms: number): void {
  const until = performance.now() + ms;
  while (performance.now() < until);
}

function running(more: ConstructorParameters<typeof Bench>[1] = {}, handlerTimeoutMs = 60_000) {
  const gate = Promise.withResolvers<void>();
  let context: TaskContext | null = null;
  const bench = new Bench({ handlerTimeoutMs, execute: (_task, given) => ((context = given), gate.promise) }, more);
  bench.runner.execute(executeEffect([1]));
  return { bench, signal: context!.signal, context: context!, gate };
}

describe("R12: a signal reads as aborted", () => {
  test("when the handler's time is over, even if no timer could fire", async () => {
    let now = 0;
    const { bench, signal, gate } = running({ now: () => now }, 30);
    expect([signal.aborted, signal.reason]).toEqual([false, undefined]);
    signal.throwIfAborted();
    let heard = 0;
    signal.addEventListener("abort", () => heard++);
    now += 31;
    expect(signal.aborted).toBe(true);
    expect(heard).toBe(1);
    expect(() => signal.throwIfAborted()).toThrow("the handler ran longer than 30 ms");
    expect((signal.reason as Error).name).toBe("TimeoutError");
    expect(bench.runner.attempts.timedOut).toBe(1);
    gate.resolve();
    await bench.runner.close();
    expect(bench.runner.attempts.timedOut).toBe(1);
  });

  test("once its node was cut off, also after the node is back", async () => {
    let cutOff = false;
    const { bench, signal, gate } = running({ isCutOff: () => cutOff });
    expect(signal.aborted).toBe(false);
    cutOff = true;
    expect(() => signal.throwIfAborted()).toThrow("cut off from the leader");
    cutOff = false;
    expect(signal.aborted).toBe(true);
    gate.reject(new Error("stopped"));
    await bench.runner.close();
    expect(bench.batches[0]!.outcomes).toEqual([AttemptResult.unknown]);
  });

  test("also when only its reason is read, and when it is first read after the abort", async () => {
    let cutOff = false;
    const { bench, signal, context, gate } = running({ isCutOff: () => cutOff });
    cutOff = true;
    expect(String(signal.reason)).toContain("cut off");
    const other = running({ isCutOff: () => cutOff });
    const refused = await fetch("http://127.0.0.1:1/", { signal: other.context.signal }).catch(String);
    expect(refused).toContain("cut off");
    expect(context.signal).toBe(signal);
    for (const each of [gate, other.gate]) each.resolve();
    await Promise.all([bench.runner.close(), other.bench.runner.close()]);
  });

  test("in a handler that blocks the thread and reads the signal in a loop", async () => {
    let turns = 0;
    await using bench = new Bench(
      {
        handlerTimeoutMs: 20,
        execute: (_task, { signal }) => {
          while (!signal.aborted) turns++;
          throw new Error("stopped half way");
        },
      },
      { now: () => turns / 100 },
    );
    expect(await bench.outcomes([1])).toEqual([AttemptResult.threw]);
    expect(turns).toBe(2_000);
  });

  test("in work that a failed attempt left running", async () => {
    const signals: AbortSignal[] = [];
    await using bench = new Bench({
      execute: async (task, { signal }) => {
        signals.push(signal);
        if (task.offset === 1) throw new Error("one of its requests failed, another is still being prepared");
      },
    });
    expect(await bench.outcomes([1, 2])).toEqual([AttemptResult.failure, AttemptResult.success]);
    expect(signals.map((signal) => signal.aborted)).toEqual([true, false]);
    expect(String(signals[0]!.reason)).toContain("its attempt has failed");
  });
});

test("R23b: a handler that throws after its node was cut off has ended unknown", async () => {
  let cutOff = false;
  const { bench, gate } = running({ isCutOff: () => cutOff });
  cutOff = true;
  gate.reject(new Error("connection reset"));
  await bench.runner.idle();
  expect(bench.batches[0]!.outcomes).toEqual([AttemptResult.unknown]);
  await bench.runner.close();
});

describe("R6: the answer of a check does not count", () => {
  const effect = { type: "check", partitionId: PID, offset: 8, epoch: 2, grantNumber: 31 } as const;

  test("when the process slept past the check's time before it read the answer", async () => {
    await using bench = new Bench({
      checkTimeoutMs: 30,
      check: async () => {
        await Bun.sleep(5);
        return "not-executed" as const;
      },
    });
    bench.runner.check(effect);
    sleepDeeply(40);
    await bench.runner.idle();
    expect(bench.checks.map(({ answer }) => answer)).toEqual(["none"]);
    expect(bench.lines.map(({ message }) => message)).toEqual([expect.stringContaining("it ran longer than")]);
  });

  test("when its node was cut off while the check ran", async () => {
    let cutOff = false;
    const gate = Promise.withResolvers<"not-executed">();
    let signal: AbortSignal | null = null;
    await using bench = new Bench(
      { check: (_task, context) => ((signal = context.signal), gate.promise) },
      { isCutOff: () => cutOff },
    );
    bench.runner.check(effect);
    cutOff = true;
    gate.resolve("not-executed");
    await bench.runner.idle();
    expect(bench.checks.map(({ answer }) => answer)).toEqual(["none"]);
    expect(signal!.aborted).toBe(true);
  });
});

describe("a handler's signal is a real AbortSignal", () => {
  async function aborted(use: (signal: AbortSignal) => Promise<unknown>): Promise<string> {
    const { bench, signal, gate } = running();
    const used = use(signal).then(
      () => "done",
      (error: unknown) => String(error),
    );
    await Bun.sleep(5);
    bench.runner.abortAll("isolated");
    const result = await used;
    gate.resolve();
    await bench.runner.close();
    return result;
  }

  const silent = () => Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Promise<Response>(() => {}) });
  const uses: [string, (signal: AbortSignal, url: string) => Promise<unknown>][] = [
    ["fetch", (signal, url) => fetch(url, { signal })],
    ["a Request", (signal, url) => fetch(new Request(url, { signal }))],
    [
      "a signal made of it by AbortSignal.any",
      (signal, url) => fetch(url, { signal: AbortSignal.any([signal, AbortSignal.timeout(60_000)]) }),
    ],
    ["node's timers", (signal) => wait(60_000, null, { signal })],
    ["node's events", (signal) => once(new EventTarget(), "never", { signal })],
    [
      "a listener",
      (signal) => new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason))),
    ],
    ["onabort", (signal) => new Promise((_, reject) => (signal.onabort = () => reject(signal.reason)))],
  ];
  for (const [name, use] of uses) {
    test(`its abort ends ${name}`, async () => {
      using server = silent();
      expect(await aborted((signal) => use(signal, server.url.href))).toContain("AbortError");
    });
  }

  test("libraries recognise it by its class and property names", async () => {
    const { bench, signal, gate } = running();
    expect(signal).toBeInstanceOf(AbortSignal);
    expect(signal).toBeInstanceOf(EventTarget);
    expect(Object.prototype.toString.call(signal)).toBe("[object AbortSignal]");
    expect((Object.getPrototypeOf(signal) as object).constructor.name).toBe("AbortSignal");
    expect("aborted" in signal && "reason" in signal).toBe(true);
    gate.resolve();
    await bench.runner.close();
  });
});
