/**
 * The samples of one topic that are not over yet, and when each is due (R33).
 *
 * An effect can take `effectSettleMs` to show, so only a later "not-executed" is a miss. These waits overlap. Otherwise
 * three misses would take 90 s, and a task that failed meanwhile would have run again.
 *
 * Example: ten tasks succeed at 0 s, and the check finds none. The first three are asked about at once, which leaves
 * enough evidence if the process is killed. The first is asked about again after 1, 2, 4, 8 and 16 s, because a
 * provider that only lags shows its effect soon. At 30 s, all ten are due.
 */
import type { SampledTask } from "../../backends/coordinator/check-findings.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import type { PartitionId } from "../../core/protocol/identity.ts";
import { MISSES_MAX } from "./findings.ts";

/** A run that has succeeded. Its times are by the node's monotonic clock. */
export interface Sample {
  readonly partitionId: PartitionId;
  readonly offset: number;
  /** These two are the run's fencing token. */
  readonly epoch: number;
  readonly grantNumber: number;
  readonly record: TaskRecord;
  readonly name: SampledTask;
  readonly hasSentFollowUp: boolean;
  /** This can become true long after the run. */
  readonly run: { readonly hasStrayError: boolean };
  readonly endedAt: number;
  readonly settlesAt: number;
  /** When the last check began; -Infinity before the first. */
  askedAt: number;
}

const FIRST_SAMPLES = 10;
/** The time between two samples, after the first ones. */
export const SAMPLE_INTERVAL_MS = 60_000;
const REPEAT_MS_MIN = 1_000;

/** Allows the first samples at once, and then one a minute. */
export class SampleBudget {
  #left = FIRST_SAMPLES;
  #nextAt = 0;

  take(now: number): boolean {
    if (this.#left === 0 && now < this.#nextAt) return false;
    this.#left = Math.max(0, this.#left - 1);
    this.#nextAt = now + SAMPLE_INTERVAL_MS;
    return true;
  }
}

export class SampleQueue {
  /** The oldest first. */
  #samples: readonly Sample[] = [];

  get all(): readonly Sample[] {
    return this.#samples;
  }

  /** Whether a run with follow-ups is among the samples. */
  get hasFollowUp(): boolean {
    return this.#samples.some(({ hasSentFollowUp }) => hasSentFollowUp);
  }

  /** A topic whose samples cannot start, as in a pause, has few successes. But the queue has a limit all the same. */
  get isFull(): boolean {
    return this.#samples.length > 2 * FIRST_SAMPLES;
  }

  add(sample: Sample): void {
    this.#samples = [...this.#samples, sample];
  }

  keep(isKept: (sample: Sample) => boolean): void {
    this.#samples = this.#samples.filter(isKept);
  }

  /** `mayLag`: false once a miss has shown that waiting does not help this check. */
  findDue(now: number, mayLag: boolean): Sample | undefined {
    return this.#samples.find(({ endedAt, settlesAt, askedAt }, index) => {
      if (now >= settlesAt) return true;
      if (askedAt === -Infinity) return index < MISSES_MAX;
      return index === 0 && mayLag && now - askedAt >= Math.max(REPEAT_MS_MIN, askedAt - endedAt);
    });
  }
}
