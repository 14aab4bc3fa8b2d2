/** Notices when all tasks of a topic fail, for example because a bank is down (R23). One success ends that. */
import type { Context } from "../../context.ts";
import { NO_KEY } from "../../protocol/events.ts";
import type { PartitionId } from "../../protocol/identity.ts";
import type { PartitionWindow } from "../partition/window.ts";
import { CircuitBreaker, PAUSE_MAX_MS, Probes } from "../circuit-breaker.ts";

/** A topic is failing when this many tasks in a row have failed at their first attempt. */
export const FAILURES_MIN = 20;
/** One bad task can fail a whole batch, so a single call is no outage. */
const FAILED_CALLS_MIN = 2;

/** A deferred retry comes back within `PAUSE_MAX_MS`, but not always to the same node. */
const DEFERRED_MS = 6 * PAUSE_MAX_MS;

interface FirstFailure {
  readonly window: PartitionWindow;
  readonly offset: number;
  readonly attemptsBefore: number;
}

export class Health {
  isFailing = false;
  /** Each slot starts one attempt per second: the topic fails for many keys, or its retries wait for another node's outage. */
  isSlowed = false;
  succeededAt = -Infinity;
  /** The last check gave no answer. */
  checksAreSilent = false;
  /** Several tasks have failed in one call, at any time. */
  hasFailedBatches = false;
  readonly breaker = new CircuitBreaker();
  /** Among the retries that wait for the end of an outage. */
  readonly probes = new Probes();
  readonly #ctx: Context;
  readonly #failures: FirstFailure[] = [];
  #failedCalls = 0;
  /** The keys of the first attempts that have failed in a row. Each task without a key counts as another one. */
  readonly #keys = new Set<number>();
  #deferredAt = -Infinity;

  constructor(ctx: Context) {
    this.#ctx = ctx;
  }

  /** Whether the brakes of a few keys are not enough. */
  get failsForManyKeys(): boolean {
    return this.isFailing && this.#keys.size >= FAILURES_MIN;
  }

  /** Call this before the failure is counted as an attempt of the task. */
  firstAttemptFailed(window: PartitionWindow, offset: number, key: number): void {
    if (this.#keys.size < FAILURES_MIN) this.#keys.add(key === NO_KEY ? -1 - this.#keys.size : key);
    this.isSlowed ||= this.failsForManyKeys;
    if (this.isFailing) return;
    this.#failures.push({ window, offset, attemptsBefore: window.attemptsOf(offset) });
  }

  /** Call this for each failure, after `firstAttemptFailed`. */
  failed(window: PartitionWindow, offset: number, isShared: boolean): void {
    if (isShared) this.hasFailedBatches = true;
    else this.#failedCalls++;
    if (this.#failures.length < FAILURES_MIN || this.#failedCalls < FAILED_CALLS_MIN) return;
    const failures = this.#failures.splice(0);
    if (this.#ctx.topic(window.partitionId).outageMaxMs > 0)
      for (const each of failures) each.window.waits.giveBack(each.offset, each.attemptsBefore);
    this.isFailing = true;
    this.isSlowed ||= this.failsForManyKeys;
    this.#ctx.emit({ type: "topic-fails", partitionId: window.partitionId, offset, isOver: false });
  }

  slow(): void {
    this.isSlowed = true;
    this.#deferredAt = this.#ctx.now;
  }

  /** Whether retries wait for the end of an outage, which this node need not have seen. */
  get defersRetries(): boolean {
    return this.isSlowed && this.#ctx.now < this.#deferredAt + DEFERRED_MS;
  }

  attemptEnded(partitionId: PartitionId, offset: number): void {
    if (!this.isSlowed) return;
    if (this.breaker.isOpen) this.breaker.ended(partitionId, offset);
    if (this.probes.ended(partitionId, offset)) this.probes.pause(this.#ctx.now);
  }

  checkEnded(hasAnswered: boolean): void {
    this.checksAreSilent = !hasAnswered;
  }

  succeeded(partitionId: PartitionId): void {
    this.succeededAt = this.#ctx.now;
    this.#failures.length = this.#failedCalls = 0;
    if (this.#keys.size > 0) this.#keys.clear();
    this.breaker.close();
    this.probes.reset();
    this.isSlowed = false;
    if (!this.isFailing) return;
    this.isFailing = false;
    this.#ctx.emit({ type: "topic-fails", partitionId, offset: -1, isOver: true });
  }
}
