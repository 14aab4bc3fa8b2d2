/**
 * Replaces `new Worker(...)` for the watchdog's thread. The thread goes on while the main thread is blocked, and stands
 * still while the process is stopped.
 */
import { DeadlineMonitor, type Moment } from "../../../src/node/handlers/watchdog/deadline-monitor.ts";
import { Field, type WatchdogStart } from "../../../src/node/handlers/watchdog/shared-memory.ts";
import type { SimulatedProcess, VirtualTime } from "./virtual-time.ts";

/** While no handler runs, the thread polls this many times less often, to save real time. */
const IDLE_POLL_FACTOR = 4;

type OnKill = (process: SimulatedProcess, verdict: string) => void;

export function watchdogThreads(time: VirtualTime, onKill: OnKill): unknown {
  return class WatchdogThread {
    readonly #process: SimulatedProcess;
    #ended = false;

    constructor() {
      if (time.current === null) throw new Error("a thread outside of a simulated process");
      this.#process = time.current;
    }

    addEventListener(): void {
      // This thread never fails.
    }

    unref(): void {
      // A simulated process never waits for its threads.
    }

    terminate(): void {
      this.#ended = true;
    }

    postMessage({ memory, pollMs }: WatchdogStart): void {
      const monitor = new DeadlineMonitor(memory, pollMs, this.#moment());
      const look = (): void => {
        if (this.#ended || this.#process.state === "dead" || Atomics.load(memory, Field.stop) === 1) return;
        const guards = Atomics.load(memory, Field.running) > 0;
        time.after(guards ? pollMs : pollMs * IDLE_POLL_FACTOR, look);
        if (this.#process.state === "stopped") return;
        const verdict = monitor.poll(this.#moment());
        if (verdict !== "") onKill(this.#process, verdict);
      };
      time.after(pollMs, look);
    }

    #moment(): Moment {
      const now = this.#process.monotonicMs();
      return { monotonicMs: now, uptimeMs: now };
    }
  };
}
