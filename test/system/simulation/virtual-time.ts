/**
 * The event loop and the processes of a simulation. Time jumps from one scheduled callback to the next.
 *
 * Microtasks are drained after each callback, so a whole run is one synchronous call. The seed alone decides the order
 * of all callbacks, even of callbacks at the same moment.
 */
import { drainMicrotasks } from "bun:jsc";
import { Heap } from "../../support/heap.ts";
import type { Random } from "./random.ts";

export interface Scheduled {
  readonly at: number;
  readonly tie: number;
  readonly id: number;
  readonly process: SimulatedProcess | null;
  readonly run: () => void;
  cancelled: boolean;
}

function isBefore(a: Scheduled, b: Scheduled): boolean {
  return a.at !== b.at ? a.at < b.at : a.tie !== b.tie ? a.tie < b.tie : a.id < b.id;
}

/** blocked: the main thread is busy. stopped: by SIGSTOP. */
export type ProcessState = "running" | "blocked" | "stopped" | "dead";

export class SimulatedProcess {
  readonly name: string;
  readonly pid: number;
  readonly host: string; // processes of one host share a kernel and a pid name space
  readonly startedAt: number;
  readonly random: Random;
  state: ProcessState = "running";
  /** The speed of the monotonic clock. With 1.01 the clock runs one per cent faster than true time. */
  drift = 1;
  wallOffsetMs = 0;
  /** The callbacks that became due while the process was blocked or stopped. */
  readonly backlog: (() => void)[] = [];
  readonly onDeath: (() => void)[] = [];
  readonly #time: VirtualTime;

  constructor(
    time: VirtualTime,
    options: { readonly name: string; readonly pid: number; readonly host: string; readonly random: Random },
  ) {
    this.#time = time;
    this.name = options.name;
    this.pid = options.pid;
    this.host = options.host;
    this.random = options.random;
    this.startedAt = time.now;
  }

  monotonicMs(): number {
    return (this.#time.now - this.startedAt) * this.drift;
  }

  wallMs(): number {
    return 1_700_000_000_000 + this.#time.now + this.#time.skippedMs + this.wallOffsetMs;
  }

  /** Runs the callback now, or when the blocked or stopped process goes on. A dead process runs nothing. */
  enter(run: () => void): void {
    if (this.state === "dead") return;
    // New callbacks must not overtake those that already wait.
    if (this.state !== "running" || this.backlog.length > 0) this.backlog.push(run);
    else this.#time.runIn(this, run);
  }

  /** Blocks only the main thread. The watchdog's thread goes on. */
  block(ms: number): void {
    if (this.state !== "running") return;
    this.state = "blocked";
    this.#time.after(ms, () => {
      if (this.state !== "blocked") return;
      this.state = "running";
      this.#catchUp();
    });
  }

  stop(): void {
    if (this.state === "running" || this.state === "blocked") this.state = "stopped";
  }

  continue(): void {
    if (this.state !== "stopped") return;
    this.state = "running";
    this.#time.after(0, () => this.#catchUp());
  }

  #catchUp(): void {
    while (this.state === "running" && this.backlog.length > 0) this.#time.runIn(this, this.backlog.shift()!);
  }

  kill(): void {
    if (this.state === "dead") return;
    this.state = "dead";
    this.backlog.length = 0;
    for (const done of this.onDeath.splice(0)) done();
  }
}

export class VirtualTime {
  now = 0;
  /** By how much the wall clocks of all processes were set forward. */
  skippedMs = 0;
  /** The process whose callback runs now; null: outside of all processes. */
  current: SimulatedProcess | null = null;
  events = 0;
  onEvent: ((process: SimulatedProcess | null) => void) | null = null;
  readonly #heap = new Heap<Scheduled>(isBefore);
  readonly #random: Random;
  #immediates: (() => void)[] = [];
  readonly #salt: number;
  #ids = 0;

  constructor(random: Random) {
    this.#random = random;
    this.#salt = random.uint32();
  }

  /** `ms` is true time, not the time on the clock of the process. */
  after(ms: number, run: () => void, process: SimulatedProcess | null = null): Scheduled {
    const at = this.now + Math.max(0, ms);
    const item: Scheduled = { at, tie: this.#tie(at, process), id: this.#ids++, process, run, cancelled: false };
    this.#heap.push(item);
    return item;
  }

  /**
   * Callbacks of one process at the same moment keep their order, as in a real event loop. The seed orders all others.
   */
  #tie(at: number, process: SimulatedProcess | null): number {
    if (process === null) return this.#random.uint32();
    return Math.imul(process.pid ^ this.#salt, 0x9e3779b1) ^ Math.imul(Math.floor(at * 16), 0x85ebca6b);
  }

  cancel(item: Scheduled): void {
    item.cancelled = true;
  }

  immediate(run: () => void): void {
    this.#immediates.push(run);
  }

  /** A callback within another callback runs at once, but its microtasks run after the outer callback. */
  runIn(process: SimulatedProcess | null, run: () => void): void {
    const outer = this.current;
    this.current = process;
    try {
      run();
      if (outer === null) this.#settle(process);
    } finally {
      this.current = outer;
    }
    if (outer !== null) return;
    this.events++;
    this.onEvent?.(process);
  }

  #settle(process: SimulatedProcess | null): void {
    drainMicrotasks();
    while (this.#immediates.length > 0) {
      const due = this.#immediates;
      this.#immediates = [];
      for (const immediate of due) {
        if (process === null || process.state === "running") immediate();
        else process.enter(immediate);
        drainMicrotasks();
      }
    }
  }

  /** Runs the next callback. Returns false if none is due by `until`. */
  step(until = Infinity): boolean {
    const next = this.#heap.first;
    if (next === undefined || next.at > until) return false;
    this.#heap.take();
    if (next.cancelled) return true;
    this.now = Math.max(this.now, next.at);
    if (next.process === null) this.runIn(null, next.run);
    else next.process.enter(next.run);
    return true;
  }

  advance(ms: number): void {
    const end = this.now + ms;
    while (this.step(end));
    this.now = end;
  }
}
