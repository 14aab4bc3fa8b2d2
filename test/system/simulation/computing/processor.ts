/**
 * Lets handlers compute in virtual time. As in Bun, responses that arrive during a computation are handled in the same
 * turn of the event loop. So the process stays blocked until no computation is due.
 */
import type { SimulatedProcess, VirtualTime } from "../virtual-time.ts";

const processors = new WeakMap<SimulatedProcess, Processor>();

export class Processor {
  readonly #time: VirtualTime;
  readonly #process: SimulatedProcess;
  readonly #due: { readonly ms: number; readonly resolve: () => void }[] = [];

  static current(time: VirtualTime): Processor {
    return processors.getOrInsertComputed(time.current!, (process) => new Processor(time, process));
  }

  constructor(time: VirtualTime, process: SimulatedProcess) {
    this.#time = time;
    this.#process = process;
  }

  /** Blocks the process for `ms`: at once, or when a response has arrived after `waitMs`. */
  compute(ms: number, waitMs = 0): Promise<void> {
    if (ms === 0) return waitMs === 0 ? Promise.resolve() : Bun.sleep(waitMs);
    return new Promise((resolve) => {
      const arrive = (): void => {
        if (this.#due.push({ ms, resolve }) === 1) this.#run(0);
      };
      if (waitMs === 0) arrive();
      else this.#time.after(waitMs, arrive);
    });
  }

  #run(index: number): void {
    const next = this.#due[index];
    if (next === undefined) return this.#due.splice(0).forEach(({ resolve }) => resolve());
    this.#process.block(next.ms);
    this.#process.backlog.unshift(() => this.#run(index + 1));
  }
}
