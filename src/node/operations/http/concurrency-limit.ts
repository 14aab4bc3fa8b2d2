/** Refuses a request while too many of its kind are under way. */
import { tooMany } from "./route.ts";

export class ConcurrencyLimit {
  readonly #max: number;
  readonly #retryAfterSeconds: number;
  readonly #running = new Map<string, number>();

  constructor(max: number, retryAfterSeconds: number = 1) {
    this.#max = max;
    this.#retryAfterSeconds = retryAfterSeconds;
  }

  /**
   * The request counts until the result is disposed. `plural` names such requests in the error, and each `key` has a
   * count of its own.
   * @throws HttpError 429
   */
  enter(plural: string, key: string = plural): Disposable {
    const running = this.#running.get(key) ?? 0;
    if (running >= this.#max) throw tooMany(`${this.#max} ${plural} at once`, this.#retryAfterSeconds);
    this.#running.set(key, running + 1);
    return { [Symbol.dispose]: () => void this.#running.set(key, this.#running.get(key)! - 1) };
  }
}
