/**
 * Tests whether a check sends the follow-ups of its handler (R33).
 *
 * If the handler pays and sends a receipt, and the check only finds the payment, then a 504 loses the receipt. So the
 * first run with a follow-up is a sample. If the check finds it and sends nothing, a task that the check finds is parked,
 * unless it is known to have a follow-up.
 */
import type { Distrust } from "../../core/protocol/events.ts";
import type { Evidence } from "./evidence.ts";
import { setWithoutFollowUp } from "./findings.ts";
import { type Sample, SampleBudget } from "./sample-queue.ts";

/** After so many successes and no follow-up, the handler is taken to send none any more. */
const RUNS_WITHOUT_FOLLOW_UP = 100;

export class FollowUpTest {
  readonly #evidence: Evidence;
  /** Null once the check has found a run with a follow-up. */
  #budget: SampleBudget | null = new SampleBudget();
  #runsWithoutFollowUp = 0;
  /** False once the check has missed a run with a follow-up. Such runs may have no other effect, and never end the test. */
  #mayFindFollowUp = true;

  constructor(evidence: Evidence) {
    this.#evidence = evidence;
  }

  get isOpen(): boolean {
    return this.#budget !== null;
  }

  countSuccess(hasSent: boolean): void {
    this.#runsWithoutFollowUp = hasSent ? 0 : this.#runsWithoutFollowUp + 1;
  }

  /** Whether a run with a follow-up that has just succeeded becomes a sample. */
  takes(startedAtMs: number): boolean {
    return !this.#evidence.queue.hasFollowUp && this.#budget?.take(startedAtMs) === true;
  }

  poll(): void {
    const { withoutFollowUp } = this.#evidence.findings;
    if (withoutFollowUp === undefined || !this.#evidence.isAbandoned(withoutFollowUp)) return;
    this.#budget ??= new SampleBudget();
    if (this.#runsWithoutFollowUp >= RUNS_WITHOUT_FOLLOW_UP) this.#evidence.change(setWithoutFollowUp(null));
  }

  /** The check has found a sample with a follow-up. */
  found(sample: Sample, hasSent: boolean): void {
    this.#budget = null;
    this.#evidence.change(setWithoutFollowUp(hasSent ? null : sample.name));
  }

  /** The check has not found a sample with a follow-up, also after `effectSettleMs`. */
  missed(): void {
    this.#mayFindFollowUp = false;
  }

  /** The check has found a task in doubt, and has sent a follow-up. */
  checkHasSent(): void {
    const { withoutFollowUp } = this.#evidence.findings;
    // If this process has found fault, then its check sends the follow-ups of only some tasks.
    if (withoutFollowUp === undefined || !this.#evidence.isOwn(withoutFollowUp))
      this.#evidence.change(setWithoutFollowUp(null));
  }

  /** What an "executed" without a follow-up is worth. Undefined if it is believed. */
  get distrust(): Distrust | undefined {
    if (this.#evidence.findings.withoutFollowUp !== undefined) return "wrong";
    return this.#evidence.queue.hasFollowUp && this.#mayFindFollowUp ? "untested" : undefined;
  }
}
