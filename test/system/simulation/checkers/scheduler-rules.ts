/**
 * The rules by which the scheduler holds a task back, for the checkers of waits: V6 (waits.ts) and V10 (free-slots.ts).
 * The numbers come from the rules, not from the product's code. An allowance that only one checker makes stays with it.
 */
import type { HistoryEvent } from "../history.ts";
import type { LogRecordTruth, Observer, Run, SimulationSettings } from "../observer.ts";
import { topicOf, TOPICS } from "../partition-numbers.ts";
import { keyOf, recordKeyOf, type RecordPosition, shared, Tracker } from "./checker.ts";
import { FREE_BACKOFF_MS_MAX, refusedCallsOf } from "./refused-calls.ts";

const KEY_DELAY_MS_MAX = 60_000;
/** A gate that waits is looked at this often. */
const POLL_MS = 250;

/** R23i: the back-off of a repeat that uses no attempt. It doubles each time. */
export function uncountedBackoffMs(doublings: number): number {
  return Math.min(FREE_BACKOFF_MS_MAX, 200 * 2 ** doublings);
}

/** The error of a whole batch is free. */
export function mayBeUncounted({ call = [] }: Run): boolean {
  return call.length > 1;
}

/** The delay that follows this attempt. */
export function delayAfter({ retryDelaysMs }: SimulationSettings, attempt: number): number {
  return retryDelaysMs[attempt - 1] ?? retryDelaysMs.at(-1) ?? 0;
}

/** The time of one claim and commit, which each start may need. */
export function startOverheadMs({ timing, latencyMs }: SimulationSettings): number {
  return timing.commitIntervalMs + 8 * latencyMs[1];
}

/** R23e: only runs that park or drop their tasks open a circuit breaker. */
export function hasBreaker({ hasCheck, onUnknown }: SimulationSettings): boolean {
  return !hasCheck && onUnknown !== "execute";
}

class SchedulerRules extends Tracker implements Observer {
  readonly #refusedCalls = refusedCallsOf(this.world);
  /** By topic and key, and by process: the failures in a row, and the end of the key's delay. */
  readonly #delays = new Map<string, Map<number, { failures: number; until: number }>>();
  readonly #ended = new Set<string>();
  /** The tasks with a rerun that has not ended. It holds its key in all partitions. */
  readonly #rerun = new Set<string>();

  onHistory(event: HistoryEvent): void {
    const run = event.type === "handler-end" ? this.world.runs[event.run - 1]! : null;
    if (run !== null) this.#delayKey(run);
    const succeeded = event.type === "handler-end" && event.outcome === "success" ? run : null;
    const ended = event.type === "set-aside" || event.type === "dropped" ? event : succeeded;
    if (ended !== null) this.#ended.add(keyOf(ended.partition, ended.offset));
    if (event.type === "decision" && event.action.startsWith("rerun")) this.#rerun.add(event.taskId);
    else if (ended !== null && !(event.type === "set-aside" && event.kind === "later"))
      this.#rerun.delete(ended.taskId);
  }

  /**
   * Whether the topic is paused (R25), or a refused batch stops it on this node (R23d). Without a node: on any.
   * `resumeMs` is how long a pause still counts after its resume.
   */
  holdsTopic(topic: number, node: string | null | undefined, resumeMs = 0): boolean {
    const pausedUntil = this.world.past.pausedUntil.get(TOPICS[topic]!) ?? -Infinity;
    return this.world.now < pausedUntil + resumeMs || this.#refusedCalls.holdsBack(topic, node);
  }

  /** Whether the record's key waits after a run that failed or snoozed on some node (R30), or for its order (R26). */
  holdsKey(record: RecordPosition): boolean {
    const { settings, now } = this.world;
    const key = recordKeyOf(this.world, record);
    if (key === null) return false;
    const delays = this.#delays.get(`${topicOf(record.partition, settings)}|${key}`);
    if (delays?.values().some(({ until }) => now < until + POLL_MS) === true) return true;
    return settings.isOrdered && this.#isBehind(record);
  }

  #delayKey(run: Run): void {
    const { settings, now } = this.world;
    if (settings.gatherMs === undefined || run.key === null) return;
    const byProcess = this.#delays.getOrInsert(`${topicOf(run.partition, settings)}|${run.key}`, new Map());
    if (run.outcome === "success") return void byProcess.delete(run.pid);
    const failures = run.snoozeMs === undefined ? 1 + (byProcess.get(run.pid)?.failures ?? 0) : 0;
    const isUncounted = mayBeUncounted(run);
    const mayHaveActed = run.outcome !== "failure" || run.needsCheck === true || isUncounted;
    const delayMs = Math.max(
      run.snoozeMs ?? 0,
      isUncounted ? uncountedBackoffMs(failures) : 0,
      mayHaveActed ? settings.effectSettleMs : 0,
      ...settings.retryDelaysMs.slice(0, failures),
    );
    byProcess.set(run.pid, { failures, until: now + Math.min(delayMs, KEY_DELAY_MS_MAX) });
  }

  /** Whether another task of its key explains why this record has not started. */
  #isBehind({ partition, offset }: RecordPosition): boolean {
    const { log, settings, past } = this.world;
    const key = log[partition]![offset]!.key!;
    const hasKey = (other: LogRecordTruth): boolean => other.key != null && Buffer.compare(other.key, key) === 0;
    const isOpen = (at: number): boolean =>
      at < offset && at >= past.ownerReadsFrom(partition) && !this.#ended.has(keyOf(partition, at));
    // A task about which an operator has decided may hold its key at any time.
    const isDecided = (at: number): boolean => past.decisionsOf(this.world.taskIdOf(partition, at)).length > 0;
    if (log[partition]!.some((other, at) => hasKey(other) && (isOpen(at) || isDecided(at)))) return true;
    if (this.#rerun.size === 0) return false;
    return log.some(
      (records, each) =>
        topicOf(each, settings) === topicOf(partition, settings) &&
        records.some((other, at) => hasKey(other) && this.#rerun.has(this.world.taskIdOf(each, at))),
    );
  }
}

export const schedulerRulesOf = shared((world) => new SchedulerRules(world));
