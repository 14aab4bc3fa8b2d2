import { describe, expect, spyOn, test } from "bun:test";
import { THREAD, threadText } from "../../../scripts/generate/watchdog-thread.ts";
import { Watchdog } from "../../../src/node/handlers/watchdog/watchdog.ts";
import { LINUX, needs, PID_NAMESPACE, UNSHARE } from "../../support/needs.ts";
import { TEST_TIMEOUT_MS } from "../../support/timeout.ts";

async function run(
  mode: string,
  wrapper: readonly string[] = [],
): Promise<{ signal: string | number | null; exitCode: number | null; out: string; err: string }> {
  const child = Bun.spawn([...wrapper, process.execPath, "run", `${import.meta.dir}/watchdog-child.ts`, mode], {
    stdout: "pipe",
    stderr: "pipe",
    timeout: TEST_TIMEOUT_MS,
    killSignal: "SIGTERM", // SIGKILL would look like a kill by the watchdog
  });
  const [out, err] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  return { signal: child.signalCode, exitCode: child.exitCode, out, err };
}

describe("R12: the watchdog kills a process", () => {
  test.each([
    [
      "that a handler blocks past its time limit and grace time",
      "blocks-forever",
      "neither ended in its time nor obeyed its abort",
    ],
    ["that is blocked when its lease is over", "blocks-past-lease", "time without its cell is over"],
    ["whose handler ignores that its node was isolated", "ignores-isolation", ""],
  ])("%s", async (_, mode, reason) => {
    const { signal, out, err } = await run(mode);
    expect({ signal, out }).toEqual({ signal: "SIGKILL", out: "running\n" });
    expect(err).toContain(reason);
    expect(err).not.toContain("concurrency");
  });

  test("whose lease ends in a long block, and names the Worker and the debugger, not the signal", async () => {
    const { err } = await run("blocks-long-past-lease");
    expect(err).toMatch(
      /time without its cell is over, and the event loop has stood still .*yieldTurn.*Worker.*debugger/,
    );
    expect(err).not.toContain("signal");
  });

  test.each(["wake-together", "wake-together-past-lease"])("whose handlers %s, and names concurrency", async (mode) => {
    const { signal, err } = await run(mode);
    expect(signal).toBe("SIGKILL");
    expect(err).toMatch(/If each of the 12 handlers computes only briefly, .*lower concurrency in their definition/);
  });

  test("in which one of 12 handlers blocks after an await, and blames none of those that sleep", async () => {
    const { signal, err } = await run("last-blocks-after-await-past-lease");
    expect(signal).toBe("SIGKILL");
    expect(err).not.toContain("the handler of");
    expect(err).toMatch(/It is not known which task blocks.* To do: do not compute/);
  });

  test.each([
    ["one of 12 handlers blocks before its first await", "last-blocks-at-once-past-lease", 11],
    ["the only handler blocks after an await", "alone-after-await-past-lease", 0],
  ])("in which %s, and names its task, not concurrency", async (_, mode, offset) => {
    const { err } = await run(mode);
    expect(err).toMatch(new RegExp(`\\(the handler of \\S+:${offset}\\).* has stood still`));
    expect(err).not.toContain("concurrency");
  });

  needs(LINUX).test("whose standard error is on a full disk", async () => {
    const { signal } = await run("blocks-forever", ["sh", "-c", 'exec "$@" 2>/dev/full', "sh"]);
    expect(signal).toBe("SIGKILL");
  });

  needs(PID_NAMESPACE).test("that is process 1 of a container, which ignores signals from inside", async () => {
    const container = [...UNSHARE, "--pid", "--fork", "--kill-child", "--mount", "--mount-proc"];
    const { exitCode, out, err } = await run("blocks-forever", container);
    expect({ exitCode, out }).toEqual({ exitCode: 64, out: "running\n" });
    expect(err).toContain("killing process 1");
  });
});

describe("R12: the watchdog leaves alone a process", () => {
  test.each([
    ["whose handler obeys its abort", "obeys-abort", "6"],
    ["whose 12 handlers block one after the other, each for a short time", "blocks-in-turns", Array(12).fill(1).join()],
    ["whose lease is over while no handler runs", "lease-over-while-idle", "1"],
    ["that ends its work", "quick", "1"],
  ])("%s", async (_, mode, outcomes) => {
    const { exitCode, out, err } = await run(mode);
    expect({ exitCode, out, err }).toEqual({ exitCode: 0, out: `running\noutcomes ${outcomes}\ndone\n`, err: "" });
  });
});

describe("R12: the heartbeat", () => {
  test("each answer moves healthyUntil forward", async () => {
    const told: number[] = [];
    await using watchdog = await new Watchdog({
      pollMs: 5,
      askMs: 10,
      healthyMs: 500,
      onHealthy: (until) => told.push(until),
    }).start();
    const first = watchdog.healthyUntil();
    expect(first).toBeLessThanOrEqual(performance.now() + 500);
    while (watchdog.healthyUntil() <= first) await Bun.sleep(2);
    expect(told.length).toBeGreaterThanOrEqual(2);
    expect(told.toSorted((a, b) => a - b)).toEqual(told);
  });

  test("an answer counts from the time of its question, even if it is read later", async () => {
    let now = 1_000;
    await using watchdog = await new Watchdog({ pollMs: 5, askMs: 60_000, healthyMs: 100, now: () => now }).start();
    now = 5_000;
    expect(watchdog.healthyUntil()).toBe(1_100);
  });

  test("if the watchdog's thread does not answer in time, the start fails", async () => {
    using _ = spyOn(Worker.prototype, "postMessage").mockImplementation(() => undefined);
    await using watchdog = new Watchdog({ startMs: 100 });
    const refused = await watchdog.start().then(
      () => "it started",
      (error: unknown) => String(error),
    );
    expect(refused).toContain("did not answer within 100 ms");
  });

  test("a watchdog is not healthy before its start", async () => {
    await using watchdog = new Watchdog({ pollMs: 5, askMs: 5 });
    await Bun.sleep(50);
    expect(watchdog.healthyUntil()).toBe(Number.NEGATIVE_INFINITY);
    const startedAt = performance.now();
    expect((await watchdog.start()).healthyUntil()).toBeGreaterThanOrEqual(startedAt + 1_500);
  });

  test("a closed watchdog is never healthy", async () => {
    let ended: Watchdog;
    {
      await using watchdog = await new Watchdog({ pollMs: 5 }).start();
      ended = watchdog;
    }
    expect(ended.healthyUntil()).toBe(Number.NEGATIVE_INFINITY);
    await ended[Symbol.asyncDispose]();
  });
});

describe("R21: a stall of the event loop", () => {
  const STALL_MS = 1_200;

  test.each([
    ["computes", true],
    ["waits", true],
    ["is-paused", false],
  ])("in which the process %s is the fault of its handlers: %p", async (mode, isBlocked) => {
    const child = Bun.spawn([process.execPath, "run", `${import.meta.dir}/stalling-child.ts`, mode, `${STALL_MS}`]);
    let out = "";
    for await (const chunk of child.stdout.pipeThrough(new TextDecoderStream())) {
      out += chunk;
      if (mode !== "is-paused" || out !== "ready\n") continue;
      child.kill("SIGSTOP");
      await Bun.sleep(STALL_MS);
      child.kill("SIGCONT");
    }
    const { blockedMs } = JSON.parse(out.split("\n")[1]!);
    expect(blockedMs > STALL_MS / 2).toBe(isBlocked);
  });
});

test("the text of the watchdog's thread is up to date; if not: npm run generate", async () => {
  expect((await Bun.file(THREAD).text()) === (await threadText())).toBe(true);
});
