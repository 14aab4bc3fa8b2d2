import { expect, test } from "bun:test";
import { KillTimer } from "../../../src/node/handlers/watchdog/kill-timer.ts";
import { LINUX, needs, PID_NAMESPACE, program, UNSHARE } from "../../support/needs.ts";
import { startProcess } from "../../support/servers/processes.ts";

async function run(mode: string, wrapper: readonly string[] = []): Promise<{ code: number; output: string }> {
  await using child = startProcess(mode, [
    ...wrapper,
    process.execPath,
    `${import.meta.dir}/kill-timer-child.ts`,
    mode,
  ]);
  return { code: await child.exited, output: child.output() };
}

needs(LINUX).describe("R12: the kernel", () => {
  test.each(["freezes", "freezes after another node has stopped", "starts a handler long after its deadline"])(
    "kills a process that %s",
    async (mode) => expect(await run(mode)).toEqual({ code: -1, output: "" }),
  );

  test("gets no timer from a Worker, which could be terminated while it is armed", async () => {
    const output = "it runs in a Worker: start the node in the main thread\nalive\n";
    expect(await run("uses a Worker")).toEqual({ code: 0, output });
  });

  test("leaves an idle process alone after its deadline", async () => {
    expect(await run("is idle")).toEqual({ code: 0, output: "alive\n" });
  });
});

needs(PID_NAMESPACE, program("prlimit")).describe("R12: process 1 of a container", () => {
  const container = [...UNSHARE, "--pid", "--fork", "--kill-child", "--mount-proc"];

  test("ends at its deadline, although no SIGKILL from inside reaches it", async () => {
    expect(await run("blocks", container)).toEqual({ code: 64, output: "" });
  });

  test("is left alone while it is idle", async () => {
    expect(await run("is idle", container)).toEqual({ code: 0, output: "alive\n" });
  });

  test("is refused if it can have no timer", async () => {
    const ended = await run("is idle", [...container, "prlimit", "--sigpending=0"]);
    expect(ended).toEqual({ code: 1, output: expect.stringMatching(/refused timer_create.*docker run --init/) });
  });
});

needs(program("prlimit")).test("a process that may have no pending signal gets no timer, and no error", async () => {
  const ended = await run("is idle", ["prlimit", "--sigpending=0"]);
  expect(ended).toEqual({ code: 0, output: expect.stringContaining("the kernel refused timer_create") });
});

test.each([0, 1, 2])("a freeze of 9 s before reading %d of the clocks does not move the kill", (frozenAt) => {
  const kernelAheadMs = 500_000;
  const kills: number[] = [];
  let readings = 0;
  const now = (): number => (readings++ < frozenAt ? 0 : 9_000);
  const timer = new KillTimer({ nowMs: () => now() + kernelAheadMs, killAt: (atMs) => kills.push(atMs), close() {} });
  timer.setDeadline(16_000, now);
  timer.setArmed(true);
  expect(kills).toEqual([kernelAheadMs + 16_000]);
});
