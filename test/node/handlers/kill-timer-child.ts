/** A process with real kill timers. The first argument names what it does with them. */
import { once } from "node:events";
import { writeSync } from "node:fs";
import { Worker } from "node:worker_threads";
import { openKernelTimer } from "../../../src/node/handlers/watchdog/kernel-timer.ts";
import { KillTimer } from "../../../src/node/handlers/watchdog/kill-timer.ts";

function open(remainingMs: number): KillTimer {
  const kernel = openKernelTimer();
  if ("cause" in kernel) {
    writeSync(1, `${kernel.cause}: ${kernel.remedy}\n`);
    process.exit(0);
  }
  const timer = new KillTimer(kernel);
  timer.setDeadline(remainingMs, () => 0);
  return timer;
}

const freeze = (): void => void process.kill(process.pid, "SIGSTOP");

const modes: Record<string, () => unknown> = {
  freezes() {
    open(200).setArmed(true);
    freeze();
  },
  blocks() {
    open(200).setArmed(true);
    Bun.sleepSync(60_000);
  },
  "freezes after another node has stopped"() {
    const other = open(60_000);
    other.setArmed(true);
    open(200).setArmed(true);
    other.setArmed(false);
    other[Symbol.dispose]();
    freeze();
  },
  "starts a handler long after its deadline"() {
    open(-1e12).setArmed(true);
    freeze();
  },
  async "uses a Worker"() {
    if (!Bun.isMainThread) return open(0).setArmed(true);
    await once(new Worker(import.meta.path, { argv: process.argv.slice(2) }), "exit");
  },
  async "is idle"() {
    open(0);
    await Bun.sleep(100);
  },
};

await modes[process.argv[2]!]!();
console.log("alive");
