import type { RecentMap } from "../../core/collections/recent-map.ts";

let memoryCount = 0;

/** What one `batched` function remembers by task id. All functions share one map, so its limit holds for the process. */
export class TaskMemory<Value> {
  readonly #shared: RecentMap<string, Value>;
  readonly #prefix = `${++memoryCount} `;
  /** Spares a function whose calls all succeed the look-ups. */
  #isUsed = false;

  constructor(shared: RecentMap<string, Value>) {
    this.#shared = shared;
  }

  get(id: string): Value | undefined {
    return this.#isUsed ? this.#shared.get(this.#prefix + id) : undefined;
  }

  set(id: string, value: Value): void {
    this.#isUsed = true;
    this.#shared.set(this.#prefix + id, value);
  }
}
