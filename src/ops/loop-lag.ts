/**
 * Measures how long the event loop stands still, by a timer that fires late. The timer is due every 200 ms. So a stall
 * can be up to 200 ms longer than measured.
 */

const POLL_MS = 200;

export class LoopLag implements Disposable {
  readonly #onLag: (lagMs: number) => void;
  #timer: ReturnType<typeof setTimeout> | null = null;
  #dueAt = 0;
  #maxMs = 0;

  constructor(onLag: (lagMs: number) => void) {
    this.#onLag = onLag;
    this.#arm();
  }

  takeMaxMs(): number {
    const maxMs = Math.max(this.#maxMs, this.#lateMs());
    this.#maxMs = 0;
    return maxMs;
  }

  [Symbol.dispose](): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }

  #arm(): void {
    this.#dueAt = performance.now() + POLL_MS;
    this.#timer = setTimeout(() => this.#sample(), POLL_MS);
  }

  #sample(): void {
    const lagMs = this.#lateMs();
    this.#maxMs = Math.max(this.#maxMs, lagMs);
    this.#arm();
    if (lagMs > 0) this.#onLag(lagMs);
  }

  #lateMs(): number {
    return this.#timer === null ? 0 : Math.max(0, performance.now() - this.#dueAt);
  }
}
