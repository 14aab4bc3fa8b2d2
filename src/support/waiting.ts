/** `wake` ends all current pauses. If there is none, `wake` ends the next pause. */
export class WakeUp {
  readonly #waiting = new Set<(woken: boolean) => void>();
  #pending = false;

  wait(durationMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (woken: boolean): void => {
        clearTimeout(timer);
        queueMicrotask(() => this.#waiting.delete(end)); // until then, a further `wake` is for this pause too
        resolve(woken);
      };
      const timer = setTimeout(() => end(false), durationMs);
      this.#waiting.add(end);
      if (this.#pending) end(true);
      this.#pending = false;
    });
  }

  wake(): void {
    this.#pending = this.#waiting.size === 0;
    for (const end of this.#waiting) end(true);
  }
}

/** Returns true if `work` ended in time. A failure counts as an end. */
export function endsWithin(work: Promise<unknown>, timeoutMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(false), timeoutMs);
    const ended = (): void => {
      clearTimeout(timer);
      resolve(true);
    };
    Promise.resolve(work).then(ended, ended);
  });
}

/** Stops waiting after `timeoutMs`. The work itself goes on. */
export async function answerWithin<T>(work: Promise<T>, timeoutMs: number): Promise<T> {
  if (await endsWithin(work, timeoutMs)) return work;
  throw new Error(`no answer within ${timeoutMs} ms`);
}

/** For a race. Rejects at an abort that is still to come, and nobody has to handle that. */
export function rejectOnAbort(signal: AbortSignal): Promise<never> {
  const aborted = new Promise<never>((_, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason), { once: true });
  });
  aborted.catch(() => undefined);
  return aborted;
}

/** Lets the event loop do its other work first. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Repeats an action. To wake a process costs more than a small action, so a caller that is awake can run it early. */
export class Periodic {
  readonly #periodMs: number;
  readonly #action: (lateMs: number) => void;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #dueAt = Infinity;
  #keepsAlive = true;

  constructor(periodMs: number, action: (lateMs: number) => void) {
    this.#periodMs = periodMs;
    this.#action = action;
    this.#arm();
  }

  get lateMs(): number {
    return Math.max(0, performance.now() - this.#dueAt);
  }

  runIfNearlyDue(): void {
    if (this.#dueAt - performance.now() <= this.#periodMs / 4) this.#run();
  }

  /** Lets the process end meanwhile. */
  unref(): void {
    this.#keepsAlive = false;
    this.#timer?.unref();
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#dueAt = Infinity;
  }

  #run(): void {
    const { lateMs } = this;
    this.#arm();
    this.#action(lateMs);
  }

  #arm(): void {
    clearTimeout(this.#timer);
    this.#dueAt = performance.now() + this.#periodMs;
    this.#timer = setTimeout(() => this.#run(), this.#periodMs);
    if (!this.#keepsAlive) this.#timer.unref();
  }
}
