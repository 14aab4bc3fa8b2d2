/**
 * Tracks the tasks that wait for a start, and the slots in use, for V10 (free-slots.ts). When a task is due follows
 * from its record and its runs, never from a time that a node has written.
 */
import type { HistoryEvent, HistoryEventOf } from "../history.ts";
import type { Run } from "../observer.ts";
import { topicOf } from "../partition-numbers.ts";
import { FAILING_PACE_MS } from "../troubles.ts";
import { recordKeyOf, type RecordPosition, Tracker } from "./checker.ts";
import { EARLY_CHECK_MS } from "./late-effects.ts";
import { delayAfter, uncountedBackoffMs, hasBreaker, mayBeUncounted } from "./scheduler-rules.ts";

/** R23d: so many failures in a row are an outage. */
const OUTAGE_FAILURES = 20;
const PROBE_PAUSE_MS = 10_000;
const JITTER_MAX = 1.5;
const DELAY_JITTER_MAX = 1.25;

interface KeyedPosition extends RecordPosition {
  readonly key: string | null;
}

export interface UnfinishedTask {
  readonly id: string;
  readonly topic: number;
  /** All records with this task id. They wait for each other (J5). */
  readonly positions: KeyedPosition[];
  /** The latest time at which the task can be due. Infinity while it runs or is checked. */
  dueAt: number;
  /** What `dueAt` was after its last run. An early check does not move that time. */
  notBefore: number;
  /** When its last run in doubt has ended. */
  doubtedAt: number;
  hasMoved: boolean;
  /**
   * The task has started since it last moved to `<topic>.later`, so its requeued record is unfinished in a due
   * partition.
   */
  isBack: boolean;
  /**
   * A run may have had an effect. A later clean failure clears that only on the owner, because a dirty entry stays
   * dirty when it is released (R6).
   */
  isInDoubt: boolean;
}

/** A handler or a check. */
export interface SlotUse extends KeyedPosition {
  readonly taskId: string;
  readonly node: string;
  readonly pid: number;
  readonly topic: number;
  readonly at: number;
  readonly isCheck: boolean;
  until: number;
}

export class UnfinishedTasks extends Tracker {
  readonly byId = new Map<string, UnfinishedTask>();
  moves = 0;
  /** A further record with one of these ids need not run. */
  readonly #known = new Set<string>();
  /** By the number of the run, or the negative number of the check. */
  readonly #uses = new Map<number, SlotUse>();
  /** By process and topic: the failures since the last success. */
  readonly #failures = new Map<string, number>();
  /** By topic and key, and by process: the failures since the last success, and until when they make the key wait. */
  readonly #keys = new Map<string, Map<number, { failures: number; until: number }>>();
  readonly #hadOutage = new Set<number>();
  #unknownRuns = 0;

  /** The tasks whose run from `<topic>.later` is in doubt, and has no end. `byId` lacks those that an operator has touched. */
  readonly inDoubtInLater = new Set<string>();

  note(event: HistoryEvent): void {
    // The announcement of a cancel ends nothing: the record stays until the cancel's last check (R31).
    const isAnnouncement = event.type === "row" && event.end === "cancelling";
    if (["handler-start", "set-aside", "dropped", "row"].includes(event.type) && "taskId" in event && !isAnnouncement)
      this.inDoubtInLater.delete(event.taskId);
    if (event.type === "produced") this.#produced(event);
    else if (event.type === "handler-start" || event.type === "check-start") this.#began(event);
    else if (event.type === "handler-end") this.#ended(this.world.runs[event.run - 1]!);
    else if (event.type === "check-end") this.#checked(event);
    else if (event.type === "set-aside") this.#onSideTopicWrite(event);
    else if (
      event.type === "dropped" ||
      event.type === "decision" ||
      (event.type === "row" && event.end === "cancelled")
    ) {
      this.byId.delete(event.taskId);
      this.#known.add(event.taskId);
    }
  }

  /** The slots that were in use at any time since the last call. */
  takeUses(): readonly SlotUse[] {
    const { now, nodes } = this.world;
    const uses = [...this.#uses.values()];
    for (const [number, { until, node, pid }] of this.#uses)
      if (until <= now || nodes.get(node)?.process.pid !== pid) this.#uses.delete(number);
    return uses;
  }

  backoffMs({ id }: UnfinishedTask): number {
    const runs = this.world.runsByTask.get(id) ?? [];
    if (runs.length === 0) return 0;
    const delayMs = DELAY_JITTER_MAX * delayAfter(this.world.settings, runs.at(-1)!.attempt);
    if (!runs.some(mayBeUncounted)) return delayMs;
    return Math.max(delayMs, JITTER_MAX * uncountedBackoffMs(runs.length - 1));
  }

  /** R23e: behind a circuit breaker, all tasks wait for a probe. */
  mayAwaitProbe({ topic }: UnfinishedTask): boolean {
    return this.#hadOutage.has(topic) && hasBreaker(this.world.settings) && this.#unknownRuns >= OUTAGE_FAILURES;
  }

  /**
   * Whether the per-key circuit breaker may hold the key back: a key whose tasks all fail waits for its running
   * attempt, and then for a pause (R23d, R23e).
   */
  isKeyBreakerOpen(topic: number, key: string, isAtWork: boolean): boolean {
    const breakers = this.#keys.get(`${topic}|${key}`)?.values();
    return (
      breakers?.some(({ failures, until }) => this.world.now < until || (isAtWork && failures >= OUTAGE_FAILURES)) ??
      false
    );
  }

  #noteForKey({ key, pid, outcome, retryAfterMs = 0, snoozeMs }: Run, topic: number): void {
    if (key === null || snoozeMs !== undefined) return;
    const { now, settings } = this.world;
    const breaker = this.#keys.getOrInsert(`${topic}|${key}`, new Map()).getOrInsert(pid, { failures: 0, until: 0 });
    breaker.failures = outcome === "success" ? 0 : breaker.failures + 1;
    const isCostly = outcome === "unknown" && hasBreaker(settings);
    const pauseMs = breaker.failures < OUTAGE_FAILURES ? 0 : isCostly ? PROBE_PAUSE_MS : FAILING_PACE_MS;
    breaker.until = Math.max(breaker.until, now + Math.max(pauseMs, settings.perKey === null ? 0 : retryAfterMs));
  }

  #produced(event: HistoryEventOf<"produced">): void {
    const { taskId: id, partition, at, runAt } = event;
    if (!this.#known.has(id)) {
      const topic = topicOf(partition, this.world.settings);
      const times = { dueAt: Math.max(at, runAt), notBefore: 0, doubtedAt: -Infinity };
      const flags = { hasMoved: false, isBack: false, isInDoubt: false };
      this.byId.set(id, { id, topic, positions: [], ...times, ...flags });
      this.#known.add(id);
    }
    this.byId.get(id)?.positions.push(this.#withKey(event));
  }

  #began(event: HistoryEventOf<"handler-start" | "check-start">): void {
    const task = this.byId.get(event.taskId);
    if (task !== undefined) {
      task.dueAt = Infinity;
      task.isBack = task.hasMoved;
    }
    const isCheck = event.type === "check-start";
    const topic = topicOf(event.partition, this.world.settings);
    this.#uses.set(isCheck ? -event.check : event.run, {
      ...event,
      ...this.#withKey(event),
      topic,
      isCheck,
      until: Infinity,
    });
  }

  #ended(run: Run): void {
    const { now, settings } = this.world;
    const use = this.#uses.get(run.number);
    const task = this.byId.get(run.taskId);
    if (use === undefined) return;
    this.#noteForKey(run, use.topic);
    const where = `${run.pid}|${use.topic}`;
    if (run.outcome === "success") {
      use.until = now;
      this.#failures.delete(where);
      this.byId.delete(run.taskId);
      this.#known.add(run.taskId);
      return;
    }
    if (run.outcome === "unknown") this.#unknownRuns++;
    if (run.outcome === "unknown" && run.hasWaited) this.inDoubtInLater.add(run.taskId);
    this.#failures.set(where, 1 + (this.#failures.get(where) ?? 0));
    if (this.#failures.get(where)! >= OUTAGE_FAILURES) this.#hadOutage.add(use.topic);
    this.#free(use);
    if (task === undefined) return;
    const isClear = run.outcome === "failure" && run.needsCheck !== true;
    task.isInDoubt = !isClear || (task.isInDoubt && this.world.owner[run.partition] !== run.node);
    // In a batch, the time limit counts from when the run joined it.
    const calledAt = Math.min(run.startedAt, this.world.past.joinedAt.get(run.taskId) ?? Infinity);
    const hasHung = now >= calledAt + settings.timing.handlerTimeoutMs + settings.timing.abortGraceMs / 2;
    const pauseMs = Math.max(
      run.retryAfterMs ?? run.snoozeMs ?? 0,
      this.backoffMs(task),
      hasHung ? settings.retryInPlaceMs : 0,
    );
    const holdMs = run.outcome === "failure" ? 0 : Math.min(EARLY_CHECK_MS, settings.effectSettleMs);
    task.dueAt = task.notBefore = now + pauseMs + holdMs;
    if (!isClear) task.doubtedAt = now;
  }

  #checked({ check, answer, at }: HistoryEventOf<"check-end">): void {
    const use = this.#uses.get(-check);
    if (use === undefined) return;
    this.#free(use);
    const task = this.byId.get(use.taskId);
    if (answer === "executed") this.byId.delete(use.taskId);
    else if (task !== undefined && answer === "not-executed")
      task.dueAt = Math.max(task.notBefore, at + this.backoffMs(task));
  }

  #free(use: SlotUse): void {
    use.until = Math.max(this.world.now, this.#hadOutage.has(use.topic) ? use.at + FAILING_PACE_MS : 0);
  }

  #onSideTopicWrite(event: HistoryEventOf<"set-aside">): void {
    const { taskId, kind } = event;
    const task = this.byId.get(taskId);
    if (kind === "later") this.moves++;
    if (task === undefined) return;
    if (kind === "later") [task.hasMoved, task.isBack] = [true, false];
    else this.byId.delete(taskId);
    if (kind === "dead" && task.positions.length === 1) this.#known.delete(taskId); // its dead letter can be redriven
  }

  #withKey({ partition, offset }: RecordPosition): KeyedPosition {
    return { partition, offset, key: recordKeyOf(this.world, { partition, offset }) };
  }
}
