/**
 * Lets a replaceable leader verify that it still leads. Another node can take over the leader's record while the old
 * leader's session lives on, so the session proves nothing. Instead, `SessionCoordinator` repeatedly checks that the
 * epoch is still the newest, and the node may lead for one lease after each successful check (rule R17).
 *
 * A check that succeeds was sent before any later election. So the time of sending counts, not that of the response.
 */
export interface EpochGuard {
  readonly leaseMs: number;
  nowMs(): number;
  /** The result is confirmed by the quorum, not by one server alone. @throws VouchError if there is no response */
  isNewest(): Promise<boolean>;
}

const CHECKS_PER_LEASE = 6;

export class EpochChecks {
  readonly #guard: EpochGuard;
  #confirmedAtMs = Number.NEGATIVE_INFINITY;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(guard: EpochGuard) {
    this.#guard = guard;
  }

  get confirmedAgoMs(): number {
    return this.#guard.nowMs() - this.#confirmedAtMs;
  }

  async check(): Promise<boolean> {
    const sentAtMs = this.#guard.nowMs();
    const isNewest = await this.#guard.isNewest();
    if (isNewest) this.#confirmedAtMs = Math.max(this.#confirmedAtMs, sentAtMs);
    else this.stop();
    return isNewest;
  }

  /**
   * Calls `check` six times per lease until `stop`. Does not wait for responses, so a slow one delays no later check.
   */
  repeat(check: () => void): void {
    this.#timer = setTimeout(() => {
      this.repeat(check);
      check();
    }, this.#guard.leaseMs / CHECKS_PER_LEASE);
  }

  /** `confirmedAgoMs` goes on growing. */
  stop(): void {
    clearTimeout(this.#timer);
  }
}
