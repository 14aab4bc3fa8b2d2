/**
 * The pause of a topic whose service has refused a call of a `batched` function (R23d).
 *
 * The refusal may come from a bulk API, or from the receiver of only one task. So a long pause has probes. Say that a
 * call gets `Retry-After: 3600` at 0 s. One other task starts at 5 s, and is refused too. The next starts at 10 s and
 * succeeds, which ends the pause. The refused tasks still wait for their hour, as retries.
 *
 * The pause for a quota has no probes (`tasks/batches/quota-detector.ts` says which refusals count as one). A probe's one row would
 * fit into what the refused call has left over, and the next full call would be refused again.
 *
 * Invariant: while the pause lasts, at most one task starts in each `PROBE_INTERVAL_MS`.
 *
 * `TopicSlots` owns it. The ready queue chooses the probe.
 */
import type { Context } from "../../context.ts";
import { BACKOFF_MAX_MS, BACKOFF_MIN_MS } from "../../protocol/back-off.ts";
import { PROBE_INTERVAL_MS } from "../../protocol/settings.ts";

export class CallBackoff {
  /** When the pause ends, unless a probe succeeds. */
  until = -Infinity;
  /** How many probes have started in this pause. */
  probes = 0;
  #beganAt = -Infinity;
  #nextProbeAt = Infinity;
  /** How long the pause is if the service names none. */
  #backoffMs = 0;
  readonly #ctx: Context;

  constructor(ctx: Context) {
    this.#ctx = ctx;
  }

  get isActive(): boolean {
    return this.#ctx.now < this.until;
  }

  /** Whether the next task that starts is a probe. */
  get awaitsProbe(): boolean {
    return this.isActive && this.#nextProbeAt < this.until;
  }

  /**
   * The number from which `probeIndex` chooses the next probe; a multiple of 4 means the newest task. A probe is chosen
   * 5 s before it starts, so the first misses all tasks that come after the refusal. Hence every second is the newest.
   */
  get nextProbe(): number {
    return this.probes % 2 === 1 ? 4 * this.probes : this.probes / 2;
  }

  /** When the next task may start. */
  get opensAt(): number {
    return Math.min(this.until, this.#nextProbeAt);
  }

  /** How many tasks may start until `time`. */
  allows(time: number): number {
    if (time >= this.until) return Infinity;
    return time >= this.#nextProbeAt ? 1 : 0;
  }

  /**
   * `retryAfterMs`: 0 if the service has named no pause. The pauses then double until a task succeeds. `succeededAt`:
   * when the last one did.
   */
  refused(retryAfterMs: number, succeededAt: number, isQuota: boolean): void {
    const { now } = this.#ctx;
    // Calls that were under way together are refused together, and count once.
    if (!this.isActive) {
      this.#backoffMs = Math.min(BACKOFF_MAX_MS, succeededAt < this.until ? 2 * this.#backoffMs : BACKOFF_MIN_MS);
      this.#beganAt = now;
      this.#nextProbeAt = now + PROBE_INTERVAL_MS;
      this.probes = 0;
    }
    // If refused probes extended the pause, new tasks for one busy receiver could hold back all retries for ever.
    if (this.probes > 0) return;
    this.until = Math.max(this.until, now + (retryAfterMs || this.#backoffMs));
    if (isQuota) this.#nextProbeAt = Math.max(this.#nextProbeAt, now + retryAfterMs);
  }

  /** A handler or a check has started. */
  started(): void {
    if (!this.isActive) return;
    this.probes++;
    this.#nextProbeAt = this.#ctx.now + PROBE_INTERVAL_MS;
  }

  /**
   * A handler has succeeded after `runMs`. A call from before the refusal proves nothing. No task starts between those
   * calls and the first probe, so the middle of that gap tells them apart, even if a result is reported late.
   */
  succeeded(runMs: number): void {
    if (this.probes > 0 && this.#ctx.now - runMs > this.#beganAt + PROBE_INTERVAL_MS / 2) this.end();
  }

  end(): void {
    if (this.isActive) this.until = -Infinity;
    this.probes = 0;
  }
}
