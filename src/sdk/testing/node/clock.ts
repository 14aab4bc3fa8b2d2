/**
 * Lets the time of a test cell's node jump ahead, so that tests need not wait for delays and back-offs. To the node, a
 * jump looks as if its process had been frozen: the clocks have gone on, and each timer that is overdue fires once.
 */
type Timer = ReturnType<typeof setTimeout>;

interface Pending {
  dueMs: number;
  readonly fire: () => void;
}

export class SkippingClock {
  skippedMs = 0;
  /** For how long the clocks have stood still in `standStillDuring`. */
  pausedMs = 0;
  readonly #monotonicMs = performance.now.bind(performance);
  readonly #setTimeout = setTimeout;
  readonly #pending = new Map<Timer, Pending>();

  /** Replaces the clocks and timers of this process. */
  constructor() {
    const wallMs = Date.now;
    const clear = clearTimeout;
    const repeat = setInterval;
    Date.now = (): number => wallMs() + this.skippedMs - this.pausedMs;
    performance.now = (): number => this.realMs() + this.skippedMs;
    const stop = (timer: Timer): void => {
      this.#pending.delete(timer);
      clear(timer);
    };
    const starter =
      (start: typeof setTimeout | typeof setInterval, repeats: boolean) =>
      (action: (...given: unknown[]) => void, ms = 0, ...given: unknown[]): Timer => {
        const fire = (): void => {
          if (repeats) pending.dueMs = performance.now() + ms;
          else stop(timer);
          action(...given);
        };
        const pending: Pending = { dueMs: performance.now() + ms, fire };
        const timer = start(fire, ms) as Timer;
        this.#pending.set(timer, pending);
        return timer;
      };
    Object.assign(globalThis, {
      setTimeout: starter(this.#setTimeout, false),
      setInterval: starter(repeat, true),
      clearTimeout: stop,
      clearInterval: stop,
    });
    Object.assign(Bun, { sleep: (ms: number) => new Promise((resolve) => setTimeout(resolve, ms)) });
  }

  /** Between two cells: ends all timers, and takes back all jumps. */
  reset(): void {
    for (const timer of this.#pending.keys()) clearTimeout(timer);
    this.skippedMs = 0;
  }

  /** The time without jumps and pauses. */
  realMs(): number {
    return this.#monotonicMs() - this.pausedMs;
  }

  /** `block` must not read the clocks, which would then go back. */
  standStillDuring<T>(block: () => T): T {
    const beganAtMs = this.#monotonicMs();
    const result = block();
    this.pausedMs += Math.floor(this.#monotonicMs() - beganAtMs);
    return result;
  }

  skip(ms: number): void {
    this.skippedMs += Math.ceil(ms);
    const now = performance.now();
    const overdue = [...this.#pending].filter(([, { dueMs }]) => dueMs <= now);
    for (const [timer, { fire }] of overdue) if (this.#pending.has(timer)) fire();
  }

  /** Waits in real time. No jump shortens this pause. */
  realPause(ms: number): Promise<void> {
    return new Promise((resolve) => this.#setTimeout.call(undefined, () => resolve(), ms));
  }
}
