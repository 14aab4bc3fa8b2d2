/**
 * The condition of a key's gate for `coalesce` (R30): after a run has failed or snoozed, the tasks that equal it wait
 * for the **key's delay**. Each of them would fail or snooze alike, and one successful run covers them all.
 *
 * With `delaysMs: [1 s, 10 s, 5 min]` and 200 equal tasks whose service is down, the handler is called at 0 s, 1 s,
 * 11 s, 71 s, 131 s and so on. Untried tasks go first, because a retry covers only what was sent before its first
 * attempt. A run that may have had an effect also makes the key wait until that effect has settled (R31). Otherwise it
 * could arrive, with old data, after the effect of the covering run.
 *
 * A delay only saves calls, so there is none where it could stall other work: while a different task of the key is
 * queued, or may be hidden in its backlog, and after `DELAYING_MS_MAX` without a success.
 *
 * Invariant: to forget a key only adds runs.
 *
 * `results.ts` reports the runs that have not succeeded, and `key-gates.ts` asks before each admission.
 */
import { RecentMap } from "../../../collections/recent-map.ts";
import { backoffAfterMs, retryDelayMs } from "../../../protocol/back-off.ts";
import type { PartitionId } from "../../../protocol/identity.ts";
import { effectiveOnUnknown, hasNoAttemptLeft } from "../../attempts.ts";
import { NO_OFFSET } from "../../partition/key-queues.ts";
import type { PartitionState } from "../../partition/partition-state.ts";
import { LocalTaskState } from "../../partition/task-life.ts";
import type { SharedState } from "../../shared-state.ts";
import type { KeyGate } from "./key-gate.ts";

const DELAY_MS_MAX = 60_000;
/** Delayed tasks wait in their partition, where the retention would reach them. The default retries are over sooner. */
const DELAYING_MS_MAX = 3 * 3_600_000;
/** The start of a run is known only by the cell's clock, in whole milliseconds. */
const SETTLE_MARGIN_MS = 10;
const KEYS_MAX = 20_000;

/** How a run has ended without a success. */
export interface Setback {
  /** What follows for its task: its next retry delay, an uncounted retry, a snooze in ms, or no planned wait. */
  readonly wait: "retry" | "uncounted" | number | null;
  readonly mayHaveActed: boolean;
}

/** The equal runs of a key that have failed or snoozed in a row. */
interface Series {
  readonly since: number;
  failures: number;
  /** The end of the key's delay. */
  until: number;
  /** False if the last setback has found a reason for no delay. */
  isDelaying: boolean;
  /** By partition: the key's queued tasks up to this offset are known to be equal. */
  readonly equalTo: Map<PartitionId, number>;
}

interface KeyHistory {
  series: Series | null;
  /** By the cell's clock: from then on, no run that has ended here can have an effect. */
  settledAtMs: number;
}

export class DelayCondition {
  readonly #state: SharedState;
  readonly #keys = new RecentMap<number, KeyHistory>(KEYS_MAX);

  constructor(state: SharedState) {
    this.#state = state;
  }

  /** Until when this queued task waits for its key's delay; 0 if it does not. */
  delayedUntil(gate: KeyGate, partition: PartitionState, offset: number): number {
    const until = this.#delayingSeries(gate)?.until ?? 0;
    if (until <= this.#state.ctx.now || !repeatsLastRun(partition, offset)) return 0;
    const isInDoubt = partition.stateOf(offset) === LocalTaskState.adopted;
    return isInDoubt && !awaitsRetryInDoubt(this.#state, partition, offset) ? 0 : until;
  }

  /** Whether the key is in a series of delays. Then its queued tasks are equal, and an untried one goes first. */
  isDelaying(gate: KeyGate): boolean {
    return this.#delayingSeries(gate) !== null;
  }

  /** When the effects of the key's runs on this node have settled, by the cell's clock. Infinity if that is unknown. */
  settledAtMs(key: number): number {
    return this.#keys.get(key)?.settledAtMs ?? Infinity;
  }

  /** A handler or a check begins. After a success, or with a different task, the series is over. */
  began(key: number, partition: PartitionState, offset: number): void {
    const history = this.#keys.get(key);
    if (history?.series != null && !repeatsLastRun(partition, offset)) history.series = null;
  }

  recordSetback(gate: KeyGate, partitionId: PartitionId, { wait, mayHaveActed }: Setback): void {
    const { ctx } = this.#state;
    const { now } = ctx;
    const { effectSettleMs, retryDelaysMs, attemptsMax } = ctx.topic(partitionId);
    // A key that is new here may have been forgotten just after a run in doubt.
    const history = this.#keys.get(gate.key) ?? { series: null, settledAtMs: ctx.cellMs + effectSettleMs };
    this.#keys.set(gate.key, history);
    if (mayHaveActed) history.settledAtMs = Math.max(history.settledAtMs, ctx.cellMs + effectSettleMs);
    if (history.series === null || now > history.series.until + DELAYING_MS_MAX)
      history.series = { since: now, failures: 0, until: now, isDelaying: false, equalTo: new Map() };
    const { series } = history;
    // If no task has used the end of the last delay, the next failure is no evidence of a long outage.
    if (typeof wait === "number" || now > series.until + DELAY_MS_MAX) series.failures = 0;
    let delayMs = typeof wait === "number" ? wait : 0;
    if (wait === "uncounted") delayMs = backoffAfterMs(++series.failures);
    if (wait === "retry") delayMs = retryDelayMs(retryDelaysMs, Math.min(++series.failures, attemptsMax - 1));
    if (mayHaveActed) delayMs = Math.max(delayMs, effectSettleMs + SETTLE_MARGIN_MS);
    series.until = now + Math.min(delayMs, DELAY_MS_MAX);
    series.isDelaying = delayMs > 0 && now < series.since + DELAYING_MS_MAX && areAllEqual(gate, series);
  }

  #delayingSeries({ key, backlog }: KeyGate): Series | null {
    const series = this.#keys.get(key)?.series;
    return series?.isDelaying === true && backlog?.areAllEqual !== false ? series : null;
  }
}

/** Whether this adopted task would run again, unless its check finds its effect. Others have an end to get on with. */
export function awaitsRetryInDoubt(state: SharedState, partition: PartitionState, offset: number): boolean {
  const { waits, doubts, partitionId } = partition;
  if (doubts.get(offset)!.mustPark || waits.cancelMarkers.has(offset) || waits.awaitsEarlyCheck(offset)) return false;
  if (hasNoAttemptLeft(state, partition, offset)) return false;
  return state.ctx.topic(partitionId).hasCheck || effectiveOnUnknown(state, partition, offset) === "execute";
}

export function repeatsLastRun({ fetching, partitionId }: PartitionState, offset: number): boolean {
  return fetching.repeatsLastRun?.(partitionId, offset) === true;
}

function areAllEqual(gate: KeyGate, { equalTo }: Series): boolean {
  for (const partition of gate.partitions) {
    const { keys, partitionId } = partition;
    const { queued = 0, first = NO_OFFSET } = gate.queueIn(partition) ?? {};
    const known = equalTo.get(partitionId) ?? -1;
    for (let at = first; queued > 0 && at !== NO_OFFSET; at = keys!.successor(at)) {
      if (at <= known) continue;
      if (!repeatsLastRun(partition, at)) return false;
      equalTo.set(partitionId, at);
    }
  }
  return true;
}
