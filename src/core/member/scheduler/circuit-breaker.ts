/**
 * Slows a failing topic to one task at a time if each failure parks or drops its task (R23). Such a task is the probe.
 * The newest and the oldest untried task take turns, because perhaps only one kind of task fails.
 */
import type { PartitionId } from "../../protocol/identity.ts";

/** The breaker opens when this many more failures were costly than harmless, and closes when they are even again. */
export const COSTLY_MAX = 20;
const PAUSE_MIN_MS = 250;
export const PAUSE_MAX_MS = 10_000;

export class CircuitBreaker {
  isOpen = false;
  takesNewest = true;
  nextAt = 0;
  #costly = 0;
  #pauseMs = 0;
  #probe: { readonly partitionId: PartitionId; readonly offset: number } | null = null;
  #probeEnded = false;

  /** How many tasks may start until `time`. */
  allows(time: number): number {
    if (!this.isOpen) return Infinity;
    return this.#probe === null && time >= this.nextAt ? 1 : 0;
  }

  started(partitionId: PartitionId, offset: number): void {
    if (!this.isOpen) return;
    this.#probe = { partitionId, offset };
    this.takesNewest = !this.takesNewest;
  }

  /** Call this for each attempt, before `failed`. */
  ended(partitionId: PartitionId, offset: number): void {
    this.#probeEnded = this.#probe?.offset === offset && this.#probe.partitionId === partitionId;
    if (this.#probeEnded) this.#probe = null;
  }

  /** `isCostly`: the failure parks or drops its task. */
  failed(isCostly: boolean, isTopicFailing: boolean, now: number): void {
    this.#costly = Math.max(0, Math.min(COSTLY_MAX, this.#costly + (isCostly ? 1 : -1)));
    if (this.#costly === 0) this.close();
    else if (this.isOpen && isCostly && this.#probeEnded) this.#pause(2 * this.#pauseMs, now);
    else if (!this.isOpen && isTopicFailing && this.#costly === COSTLY_MAX) {
      this.isOpen = true;
      this.takesNewest = true;
      this.#pause(PAUSE_MIN_MS, now);
    }
  }

  #pause(ms: number, now: number): void {
    this.#pauseMs = Math.min(PAUSE_MAX_MS, ms);
    this.nextAt = now + this.#pauseMs;
  }

  close(): void {
    this.isOpen = false;
    this.#costly = 0;
    this.#probe = null;
  }
}
