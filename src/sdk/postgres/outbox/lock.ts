/**
 * Keeps the relay's transaction, and so its lock, alive while it waits for Kafka, and knows when it may have lost it.
 *
 * PostgreSQL ends the transaction after `LOCK_MS` of silence. A process that wakes from a freeze has not heard of that
 * yet. So the lock counts as lost by this process's clock, measured from when the last answered query was sent.
 */
import type { PostgresClient } from "../transaction.ts";
import { LOCK_MS } from "./table.ts";

const HEARTBEAT_MS = 1_000;

export class Lock {
  /** Is aborted when the lock may be lost. */
  readonly signal: AbortSignal;
  readonly #lost = new AbortController();
  readonly #timer: ReturnType<typeof setInterval>;
  #confirmedAtMs: number;

  /**
   * Call it between two queries of the transaction. `takenAtMs`: when the query was sent that took the lock. An abort
   * of `signal` closes the connection.
   */
  static async keep(client: PostgresClient, takenAtMs: number, signal: AbortSignal): Promise<Lock> {
    const nowMs = performance.now();
    if (nowMs - takenAtMs < HEARTBEAT_MS) return new Lock(client, takenAtMs, signal);
    // A slow query keeps the lock, and a freeze loses it. Only PostgreSQL knows which it was.
    await client.query("SELECT 1");
    return new Lock(client, nowMs, signal);
  }

  private constructor(client: PostgresClient, takenAtMs: number, signal: AbortSignal) {
    this.signal = AbortSignal.any([signal, this.#lost.signal]);
    this.#confirmedAtMs = takenAtMs;
    this.#timer = setInterval(() => this.#beat(client), HEARTBEAT_MS);
  }

  throwIfLost(): void {
    this.#checkClock();
    this.signal.throwIfAborted();
  }

  stopHeartbeats(): void {
    clearInterval(this.#timer);
  }

  #beat(client: PostgresClient): void {
    this.#checkClock();
    if (this.signal.aborted) return;
    const sentAtMs = performance.now();
    client.query("SELECT 1").then(
      () => (this.#confirmedAtMs = sentAtMs),
      (cause: unknown) => this.#lost.abort(new Error("the relay has lost its lock", { cause })),
    );
  }

  #checkClock(): void {
    if (performance.now() - this.#confirmedAtMs < LOCK_MS) return;
    this.#lost.abort(new Error(`the relay has lost its lock: it, or PostgreSQL, stood still for ${LOCK_MS} ms`));
  }
}
