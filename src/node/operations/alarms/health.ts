/**
 * Raises the alarm `event-loop` if the event loop stood still, and `verdicts` if the leader's responses to this node's
 * claims take long. An alarm only informs: it does not change what the node does.
 */
import { quantileMs } from "../../../core/histogram.ts";
import { ageText } from "../../../admin/text/words.ts";
import { type Condition, toConditions } from "./alarms.ts";

export interface HealthLimits {
  readonly loopLagMs: number;
  /** The alarm is raised if more than one verdict in a hundred takes longer. */
  readonly verdictMs: number;
  readonly leaseMs: number; // only for the text of the alarm
}

export interface HealthSample {
  /** How many verdicts came since the start, by duration. `core/histogram.ts` has the buckets. */
  readonly verdicts: ArrayLike<number>;
  /** The age of the oldest claim that has no verdict yet. */
  readonly oldestAskMs: number;
}

/** The alarm ends when the event loop has not stood still for this long. */
const STALL_SHOWN_MS = 60_000;
const SNAPSHOT_EVERY_MS = 5_000;
const SNAPSHOTS_MAX = 12; // together they cover a minute
/** With fewer verdicts in a minute, the slowest one in a hundred is no useful measure. */
const VERDICTS_MIN = 20;
/** A single claim raises the alarm if it has waited this many times `verdictMs`. */
const OLDEST_FACTOR = 3;
/** After a known cause of slow verdicts is gone, the late ones need this long to arrive. */
const SUPPRESSED_MS = 10_000;

interface Snapshot {
  readonly at: number;
  readonly verdicts: Float64Array;
}

export class Health {
  readonly #limits: HealthLimits;
  readonly #snapshots: Snapshot[] = [];
  #stall: readonly Condition[] = [];
  /** The message of the alarm `verdicts`; "" while it is not raised. */
  #slowVerdicts = "";
  #isSuppressed = false;
  #stalledAt = Number.NEGATIVE_INFINITY;
  #worstStallMs = 0;
  #suppressedUntil = Number.NEGATIVE_INFINITY;
  verdictP99Ms = 0;
  stalls = 0;

  constructor(limits: HealthLimits) {
    this.#limits = limits;
  }

  get conditions(): readonly Condition[] {
    const over = (): string =>
      this.#isSuppressed
        ? "verdicts do not wait for a slow node: the cell has too few nodes"
        : `verdicts come within ${ageText(this.#limits.verdictMs)} again`;
    return [...this.#stall, ...toConditions("verdicts", this.#slowVerdicts, over)];
  }

  recordStall(lagMs: number, now: number): void {
    const { loopLagMs, leaseMs } = this.#limits;
    if (lagMs < loopLagMs) return;
    this.stalls++;
    this.#stalledAt = now;
    if (lagMs <= this.#worstStallMs) return;
    this.#worstStallMs = lagMs;
    const message =
      `the event loop stood still for ${ageText(lagMs)} (alarm at ${ageText(loopLagMs)}): a handler, a check or a taskId ` +
      `function computed without awaiting, or the process got no CPU. Beyond its lease (${ageText(leaseMs)}) a node gives ` +
      "its tasks back, so await context.yieldTurn() before a handler computes, or move such work into a Worker";
    const over = (): string => `the event loop has not stood still for ${ageText(STALL_SHOWN_MS)}`;
    this.#stall = [{ alarm: "event-loop", subject: "", message, over, occurrence: lagMs }];
  }

  /** Call this before `sample` while the cell has too few nodes. Late verdicts are then no sign of a slow node. */
  suppressVerdictAlarm(now: number): void {
    this.#suppressedUntil = now + SUPPRESSED_MS;
  }

  /** Call this at least once a second. `slowest` returns the name of the member that acknowledges last, or "". */
  sample({ verdicts, oldestAskMs }: HealthSample, now: number, slowest: () => string): void {
    if (now - this.#stalledAt >= STALL_SHOWN_MS) {
      this.#stall = [];
      this.#worstStallMs = 0;
    }
    this.#isSuppressed = now < this.#suppressedUntil;
    if (this.#isSuppressed) {
      this.#snapshots.length = 0;
      this.#slowVerdicts = "";
      return;
    }
    const minute = this.#lastMinute(verdicts, now);
    this.verdictP99Ms = quantileMs(minute, 0.99);
    this.#slowVerdicts = this.#verdictText(sum(minute), oldestAskMs, slowest);
  }

  #verdictText(count: number, oldestAskMs: number, slowest: () => string): string {
    const { verdictMs } = this.#limits;
    const slow = count >= VERDICTS_MIN && this.verdictP99Ms > verdictMs;
    const stuck = oldestAskMs >= OLDEST_FACTOR * verdictMs;
    if (!slow && !stuck) return "";
    if (this.#slowVerdicts !== "") return this.#slowVerdicts;
    const what = stuck
      ? `no verdict for ${ageText(oldestAskMs)}`
      : `one verdict in a hundred took ${this.verdictP99Ms === Infinity ? "over 30 s" : `up to ${ageText(this.verdictP99Ms)}`} in the last minute`;
    const who = slowest();
    return (
      `${what} (alarm at ${ageText(verdictMs)}): each waits for the leader and for the slowest member of the in-sync set` +
      `${who === "" ? "" : `, now ${who}`}. Look there for a blocked event loop, too little CPU or a slow network; ` +
      `a member that lags for inSyncEvictionMs is removed from the set by itself`
    );
  }

  /** Returns the histogram of the last minute's verdicts: the totals minus the oldest snapshot. */
  #lastMinute(verdicts: ArrayLike<number>, now: number): Float64Array {
    const newest = this.#snapshots.at(-1);
    if (newest === undefined || now - newest.at >= SNAPSHOT_EVERY_MS) {
      this.#snapshots.push({ at: now, verdicts: Float64Array.from(verdicts) });
      if (this.#snapshots.length > SNAPSHOTS_MAX + 1) this.#snapshots.shift();
    }
    const oldest = this.#snapshots[0]?.verdicts;
    return Float64Array.from(verdicts, (count, bucket) => count - (oldest?.[bucket] ?? 0));
  }
}

function sum(counts: Float64Array): number {
  return counts.reduce((total, count) => total + count, 0);
}
