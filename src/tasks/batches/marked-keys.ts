/** A set of record keys whose tasks `batched` keeps apart from the others. While it is empty, no task's key is read. */
import type { Task } from "../definition/define.ts";

export const KEYS_MAX = 10_000;

export type Keyed = Pick<Task<unknown>, "key">;

export interface KeyedRun {
  readonly task: Keyed;
}

/** Returns the key's bytes as a text, or null if there is no key. */
export function readKey(task: Keyed): string | null {
  return readKeyBytes(task)?.join() ?? null;
}

export function hasKey(task: Keyed, key: Uint8Array): boolean {
  const own = readKeyBytes(task);
  return own !== null && Buffer.compare(own, key) === 0;
}

export function readKeyBytes(task: Keyed): Uint8Array | null {
  try {
    return task.key ?? null;
  } catch {
    return null; // the key is not sent to `createHandler`, whose tasks throw when it is read
  }
}

export class MarkedKeys {
  readonly #keys = new Set<string>();
  #untilMs = -Infinity;

  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }

  /** A full set starts over. */
  add(keys: readonly string[]): void {
    if (this.#keys.size >= KEYS_MAX) this.clear();
    for (const key of keys) this.#keys.add(key);
  }

  /** Returns the task's key if it is marked, or null. */
  find(task: Keyed): string | null {
    const key = this.isEmpty ? null : readKey(task);
    return key !== null && this.#keys.has(key) ? key : null;
  }

  delete(task: Keyed): void {
    const key = this.find(task);
    if (key !== null) this.#keys.delete(key);
  }

  keepUntil(untilMs: number): void {
    this.#untilMs = Math.max(this.#untilMs, untilMs);
  }

  /** A key may never come again, so all are forgotten after the latest time that `keepUntil` got. */
  clearIfExpired(): void {
    if (!this.isEmpty && performance.now() > this.#untilMs) this.clear();
  }

  clear(): void {
    this.#keys.clear();
  }
}
