/**
 * This node's view of the limits that operators have set (R27a). They are in the coordinator's record of pauses, which
 * `PauseManager` reads. They have numbers and acknowledgements of their own.
 */
import type { LimitChange, PausesRecord } from "../../backends/coordinator/pauses-record.ts";
import type { Incarnation } from "../../core/protocol/identity.ts";
import type { NumberedLimit, OperatorLimits } from "../../core/protocol/shares.ts";
import type { OperatorLimit } from "../../admin/api/topic-status.ts";
import type { RuntimeLog } from "../../util/log.ts";
import { confirmedBy, withAck } from "./acks.ts";

export class LimitChanges {
  readonly #incarnation: Incarnation;
  readonly #log: RuntimeLog;
  readonly #limitedAt = new Map<string, number>();
  #changes: readonly LimitChange[] = [];
  /** Until the node has a core, it runs nothing, and so has nothing to report. */
  #reportedNumber = (): number => newestLimitNumber(this.#changes);

  constructor(incarnation: Incarnation, log: RuntimeLog) {
    this.#incarnation = incarnation;
    this.#log = log;
  }

  /** The present limits, by topic. */
  get all(): Readonly<Record<string, OperatorLimit>> {
    return Object.fromEntries(
      this.#changes
        .filter(hasLimit)
        .map(({ topic, concurrency, perSecond, by, atMs }) => [
          topic,
          { concurrency, perSecond, by, at: new Date(atMs).toISOString() },
        ]),
    );
  }

  /** Whether the core has told its leader what runs under the limits that were read last. */
  get areReported(): boolean {
    return this.#reportedNumber() === newestLimitNumber(this.#changes);
  }

  /** `reportedNumber` returns the newest change that the core has reported. */
  attach(reportedNumber: () => number): void {
    this.#reportedNumber = reportedNumber;
  }

  /** When this node last read a new limit of the topic, on its monotonic clock; -Infinity if it never has. */
  limitedAt(topic: string): number {
    return this.#limitedAt.get(topic) ?? -Infinity;
  }

  apply({ limits = [] }: PausesRecord, now: number): void {
    const before = new Map(this.#changes.map(({ topic, number }) => [topic, number]));
    this.#changes = limits;
    for (const change of limits) {
      const { topic, number, by, concurrency, perSecond } = change;
      if (number === before.get(topic)) continue;
      if (hasLimit(change)) {
        this.#limitedAt.set(topic, now);
        this.#log("info", `topic ${topic} is limited`, { by, concurrency, perSecond });
      } else if (before.has(topic)) this.#log("info", `the limit of topic ${topic} is cleared`, { by });
    }
  }

  /** `topics`: those of the cell, by number. */
  forCore(topics: readonly string[]): OperatorLimits {
    const byTopic = new Map<number, NumberedLimit>();
    for (const change of this.#changes.filter(hasLimit))
      if (topics.includes(change.topic)) byTopic.set(topics.indexOf(change.topic), change);
    return { number: newestLimitNumber(this.#changes), byTopic };
  }

  /** Returns the record with this node's acknowledgement, or the same object if none is due. */
  acknowledged(record: PausesRecord): PausesRecord {
    const incarnation = this.#incarnation;
    const number = newestLimitNumber(this.#changes);
    if (!this.areReported || confirmedBy(record.limitsConfirmed, incarnation) === number) return record;
    return { ...record, limitsConfirmed: withAck(record.limitsConfirmed, incarnation, number) };
  }
}

/** False for a change that has cleared the limit. */
export function hasLimit({ concurrency, perSecond }: LimitChange): boolean {
  return (concurrency ?? perSecond) !== undefined;
}

export function newestLimitNumber(changes: readonly LimitChange[]): number {
  return changes.reduce((newest, { number }) => Math.max(newest, number), 0);
}
