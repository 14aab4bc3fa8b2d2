/**
 * Keeps a service's `Retry-After` for the task, and not only for the record that has got it (R23d).
 *
 * Example: "pay-7" was sent twice. Its first record gets a 429 with `Retry-After: 60`, and moves to `<topic>.later`. It
 * has had no effect, so the duplicate is granted, perhaps to another node. That grant says how much of the minute is
 * left, and the duplicate waits too.
 *
 * Nothing here is replicated. If a wait is lost, the service gets one request early, and can refuse it again.
 */
import { RecentMap } from "../../collections/recent-map.ts";
import type { Context } from "../../context.ts";
import { type Hash, type PartitionId, topicIndexOf } from "../../protocol/identity.ts";
import type { RetryAfter } from "../../protocol/messages.ts";

const TASKS_MAX = 65_536;

export class RetryAfters {
  readonly #ctx: Context;
  /** When the wait ends, by the topic and the hash of the task id. */
  readonly #ends = new RecentMap<string, number>(TASKS_MAX);
  #lastEnd = -Infinity;

  constructor(ctx: Context) {
    this.#ctx = ctx;
  }

  reported({ partitionId, hi, lo, ms }: RetryAfter): void {
    if (ms === 0) return this.forget(partitionId, { hi, lo });
    const end = this.#ctx.now + ms;
    this.#ends.set(keyOf(partitionId, { hi, lo }), end);
    this.#lastEnd = Math.max(this.#lastEnd, end);
  }

  /** Returns 0 if the task need not wait. */
  remainingMs(partitionId: PartitionId, hash: Hash): number {
    const { now } = this.#ctx;
    if (now >= this.#lastEnd) return 0;
    return Math.max(0, Math.ceil((this.#ends.get(keyOf(partitionId, hash)) ?? now) - now));
  }

  /** An operator who cancels or reschedules the task overrules the service. */
  forget(partitionId: PartitionId, hash: Hash): void {
    if (this.remainingMs(partitionId, hash) > 0) this.#ends.set(keyOf(partitionId, hash), this.#ctx.now);
  }
}

function keyOf(partitionId: PartitionId, { hi, lo }: Hash): string {
  return `${topicIndexOf(partitionId)}:${hi}:${lo}`;
}
