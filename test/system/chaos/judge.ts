/**
 * Judges a chaos run: checks the recorded history of every task (record.ts) against the documented guarantees. It
 * imports nothing from Vouch's source, so a bug there cannot hide itself.
 */
import {
  type FailureFigures,
  type FailureHandling,
  FailureJudge,
  type FailureViolation,
  ROUNDING_MS,
} from "./failures.ts";
import { type PolicyCircumstances, type PolicyFigures, PolicyJudge, type PolicyViolation } from "./policies.ts";
import type { HandlerStep, TaskEvent } from "./record.ts";

/**
 * An effect must happen within this time after the handler last checked its signal. Here only a frozen process makes it
 * later.
 */
const LANDING_MS = 3_300;
/** The default of the node option `unknownMax`. */
const UNKNOWN_MAX = 3;
/** Within this time, a task that must wait is written to `<topic>.later`, and a commit records that. */
const MOVE_MS = 2_000;
/** A draining node hands its partitions on before a handler of this length ends. */
const LONG_HANDLER_MS = 5_000;
export const STANDSTILL_MAX_MS = 120_000;

export interface Period {
  readonly from: number;
  readonly to: number;
}

/** A fault lasts until the cell has recovered. */
export interface FaultPeriod extends Period {
  readonly name: string;
  readonly hit: string; // such as "node1, node2"
}

/** From when a pause was confirmed, until before its resume was asked for. */
export interface PausePeriod extends Period {
  readonly topic: string;
}

export interface Circumstances {
  /** The `retry.attempts` of all topics. */
  readonly attempts: number;
  /** The `size` of the batched topics. */
  readonly batchSize?: number;
  /** New tasks were sent all the time during this period. */
  readonly load: Period;
  /** The faults that can leave the end of a run unknown, each until the cell had recovered. */
  readonly doubts: readonly Period[];
  readonly faults: readonly FaultPeriod[];
  /** The faults in which no handler may be aborted, each until the cell had recovered. */
  readonly sparing?: readonly Period[];
  readonly pauses: readonly PausePeriod[];
  /** Each time that a node raised the alarm `stalled`. */
  readonly stalls: readonly string[];
  /** The cell remembers fewer task ids than the run has. */
  readonly forgets?: boolean;
  /** If the run uses order, limits and schedules. */
  readonly policies?: PolicyCircumstances;
  /** If the delays and attempts of `retry`, and the calls of `onFailed`, are to be judged. */
  readonly failureHandling?: FailureHandling;
  /** The names of the remedies, each of which some task must go through. */
  readonly remedies?: readonly string[];
}

class History {
  readonly events: readonly TaskEvent[];
  readonly sent: Extract<TaskEvent, { type: "sent" }>;
  readonly run: Circumstances;

  constructor(events: readonly TaskEvent[], run: Circumstances) {
    this.events = events;
    this.run = run;
    this.sent = events.find((event) => event.type === "sent")!;
  }

  all<Type extends TaskEvent["type"]>(type: Type): (TaskEvent & { readonly type: Type })[] {
    return this.events.filter((event): event is TaskEvent & { type: Type } => event.type === type);
  }

  has(type: TaskEvent["type"]): boolean {
    return this.events.some((event) => event.type === type);
  }

  get isCancelled(): boolean {
    return this.all("decided").some(({ outcome }) => outcome === "cancelled");
  }

  /** Whether an operator has asked for a rerun after the last dead letter. */
  get awaitsRerun(): boolean {
    return this.events.findLast(({ type }) => ["rerun", "dead", "parked"].includes(type))?.type === "rerun";
  }

  /** How often the end of a run may have been unknown before `at`. */
  doubtsBefore(at: number): number {
    const faults = this.run.doubts.filter(({ from, to }) => from <= at && to >= this.sent.at);
    return faults.length + this.all("answer-lost").length;
  }

  /** A 429 uses an attempt like any other failure. */
  get hasUsedItsAttempts(): boolean {
    return (this.has("failed") || this.has("throttled")) && this.all("start").length >= this.run.attempts;
  }

  /** The times from each event of `type` to the next one of `next`. */
  periods(type: HandlerStep, next: HandlerStep): (Period & { readonly node: string })[] {
    return this.all(type).flatMap((event) => {
      const following = this.events.slice(this.events.indexOf(event) + 1).find((each) => each.type === next);
      return following === undefined ? [] : [{ from: event.at, to: following.at, node: event.node }];
    });
  }

  /**
   * If the task was sent several times, and the cell forgets ids, another of its records may run after one has ended.
   * Returns the starts of such runs. No record may do that twice.
   */
  #startsAfterWindow(): ReadonlySet<TaskEvent> {
    const starts = new Set<TaskEvent>();
    if (this.run.forgets !== true || (this.sent.sendAgainAfterMs === undefined && this.sent.sendBack !== 2))
      return starts;
    const ended = new Set<string>();
    let place = "";
    let hasEnded = false;
    for (const event of this.events) {
      if (event.type === "effect") hasEnded = true;
      if (event.type !== "start" || event.place === place) continue;
      if (place !== "" && (hasEnded || this.has("parked")) && !ended.has(event.place)) {
        starts.add(event);
        ended.add(place);
      }
      [place, hasEnded] = [event.place, false];
    }
    return starts;
  }

  /** True if an event of `type` follows another one, and nothing between the two permits that. */
  repeats(type: TaskEvent["type"], permits: (between: TaskEvent, first: TaskEvent) => boolean): boolean {
    let first: TaskEvent | null = null;
    const anew = this.#startsAfterWindow();
    for (const event of this.events) {
      if (anew.has(event)) first = null;
      if (event.type === type && first !== null) return true;
      if (event.type === type) first = event;
      else if (first !== null && permits(event, first)) first = null;
    }
    return false;
  }
}

const checkSaysNo = (event: TaskEvent): boolean => event.type === "check" && !event.executed;
const reportsFailure = ({ type }: TaskEvent): boolean =>
  type.startsWith("failed") || type === "throttled" || type === "snoozed";

function faultsDuring({ from, to }: Period, run: Circumstances): FaultPeriod[] {
  return run.faults.filter((fault) => fault.from <= to && fault.to >= from);
}

/**
 * The retry delays that ended early. Only the task's node knows of a short delay, so a fault that moves the partition
 * may end it. So may one during the attempt, if the task then starts on another node: a handler that ends after the move
 * cannot store its delay (R23i).
 */
function pausesCutShort(task: History): Period[] {
  const isShort = ({ from, to }: Period): boolean => to - from < task.sent.retryAfterMs! - ROUNDING_MS;
  const exposure = (pause: Period): Period => {
    const [before, after] = [pause.from, pause.to].map((time) => task.all("start").findLast(({ at }) => at <= time));
    return before === undefined || before.node === after!.node ? pause : { ...pause, from: before.at };
  };
  return [...task.periods("throttled", "start"), ...task.periods("snoozed", "start")].filter(
    (pause) => isShort(pause) && faultsDuring(exposure(pause), task.run).length === 0,
  );
}

/**
 * Whether the task's node was killed before `at`, right after the task had asked for a delay. That can leave two
 * requeued records, each with its own wait (docs/concepts/guarantees.md, "Exact counts and waits").
 */
function mayBeRequeuedTwice(task: History, at: number): boolean {
  return [...task.all("throttled"), ...task.all("snoozed")].some((pause) =>
    task.run.faults.some(
      ({ name, hit, from }) =>
        name.endsWith("kill") &&
        hit.includes(pause.node) &&
        from >= pause.at &&
        from < Math.min(at, pause.at + MOVE_MS),
    ),
  );
}

/** When a dead letter may have each reason. A reason that is not listed is never allowed. */
const ALLOWED: Readonly<Record<string, (task: History, at: number) => boolean>> = {
  // Except in batched topics, `skippedAttempt` in failures.ts demands the exact count too.
  "dead attempts": (task) => task.hasUsedItsAttempts,
  "dead failed-for-good": (task) => task.has("failed-for-good"),
  "parked unknown": (task, at) =>
    (!task.sent.hasCheck && task.doubtsBefore(at) > 0) || task.all("check-cannot-tell").some((check) => check.at <= at),
  "parked poison": (task, at) => task.doubtsBefore(at) >= UNKNOWN_MAX,
};

/** What must be true of no task. */
const VIOLATIONS = {
  /** Acknowledged, with no effect, no cancel and no dead letter. One that was redriven or rerun does not count. */
  lost: (task) => task.has("acknowledged") && outcomeOf(task) === "none",
  /** Two effects, unless a frozen process held the first back, so that the check could not find it (G2). */
  twice: (task) => task.repeats("effect", (event, first) => checkSaysNo(event) && event.at > first.at + LANDING_MS),
  /** Started again, though no attempt had failed, no check had said no, and nobody had asked for a rerun. */
  startedAgain: (task) =>
    task.repeats("start", (event) => reportsFailure(event) || checkSaysNo(event) || event.type === "rerun"),
  /** Its signal was aborted in a fault that must spare handlers. */
  interrupted: ({ run: { sparing = [] }, events }) =>
    events.some(({ type, at }) => type === "interrupted" && sparing.some(({ from, to }) => at >= from && at <= to)),
  /** Started or checked before its `run-at`. */
  early: (task) => [...task.all("start"), ...task.all("check")].some(({ at }) => at < (task.sent.runAt ?? 0)),
  /** Started before its `Retry-After` or its snooze was over. The exception counts as `earlyAfterKill`. */
  impatient: (task) => pausesCutShort(task).some(({ from }) => !mayBeRequeuedTwice(task, from)),
  /** Its transaction was aborted or its send was "not stored", yet it reached a handler, a check or a side topic. */
  abortedRan: (task) => task.has("aborted") && task.events.some(({ type }) => type !== "sent" && type !== "aborted"),
  deadWithEffect: (task) => task.has("dead") && task.has("effect") && !task.has("sent-back") && !task.has("rerun"),
  /** It had an effect after it was closed, paid by hand, or stopped with `closeDead`: through a rerun or a replay. */
  paidAfterClose: (task) => task.all("closed").some((closed) => task.all("effect").some(({ at }) => at >= closed.at)),
  startedInPause: (task) =>
    task.run.pauses.some(
      ({ topic, from, to }) => topic === task.sent.topic && task.all("start").some(({ at }) => at > from && at < to),
    ),
  /** Started, though an operator was told that it is cancelled. */
  cancelledRan: (task) => task.isCancelled && task.has("start"),
  /** Started after the response to a cancel of its key, or before the time to which it was rescheduled. */
  barredRan: (task) =>
    task
      .all("barred")
      .some(({ at: from, until = Infinity }) => task.all("start").some(({ at }) => at > from && at < until)),
  /** More decisions have counted than it has dead letters. */
  decidedTwice: (task) => task.all("decided").length > Math.max(1, task.all("dead").length + task.all("parked").length),
  oversizedBatch: (task) => task.all("call").some(({ size }) => size > (task.run.batchSize ?? 1)),
  wrongReason: (task) =>
    [...task.all("dead"), ...task.all("parked"), ...task.all("replay-failed")].some(
      (letter) =>
        ALLOWED[`${"kind" in letter ? letter.kind : letter.type} ${letter.reason}`]?.(task, letter.at) !== true,
    ),
} satisfies Record<string, (task: History) => boolean>;

export type Violation = keyof typeof VIOLATIONS;

function outcomeOf(task: History): string {
  if (task.awaitsRerun) return task.has("effect") ? "executedByRerun" : "none";
  if (task.isCancelled) return "cancelled";
  if (task.has("parked")) return task.has("start") ? "parked" : "parkedUnstarted";
  if (task.has("effect")) return task.all("effect").length === 1 ? "executed" : "executedAgain";
  if (task.has("dead") && !task.has("sent-back")) return "dead";
  if (task.has("replay-failed")) return "replayFailed";
  if (task.has("maybe-cancelled") && !task.has("start")) return "maybeCancelled";
  return task.has("aborted") ? "aborted" : "none";
}

/** The drains whose node ran the task, and needed long to end it. */
function drainsHeldUpBy(task: History): FaultPeriod[] {
  const long = task.periods("start", "effect").filter(({ from, to }) => to - from > LONG_HANDLER_MS);
  return long.flatMap(({ from, to, node }) =>
    task.run.faults.filter(
      (fault) =>
        fault.name.endsWith("drain") &&
        fault.hit.includes(node) &&
        fault.from > from &&
        fault.from < to - LONG_HANDLER_MS,
    ),
  );
}

/** Whether the task's only run began before a fault that must spare handlers, and had its effect after that. */
function isSpared(task: History): boolean {
  const [run] = task.all("start").length === 1 ? task.periods("start", "effect") : [];
  return run !== undefined && task.run.sparing?.some(({ from }) => run.from < from && from < run.to) === true;
}

export interface Standstill extends Period {
  readonly faults: readonly FaultPeriod[];
}

export interface ChaosVerdict {
  readonly clean: boolean;
  readonly acknowledged: number;
  /** Numbers of tasks. "none" includes the tasks that Kafka never acknowledged. */
  readonly outcomes: Readonly<Record<string, number>>;
  readonly features: Readonly<Record<string, number>>;
  /** The calls that had several tasks, by what happened to them. */
  readonly batchCalls: Readonly<Record<string, number>>;
  readonly confirmedPauses: number;
  /** The decisions that took effect, by the outcome that the operator got. */
  readonly decisions: Readonly<Record<string, number>>;
  /** The tasks that have each violation. */
  readonly violations: Readonly<
    Record<Violation, readonly number[]> & Partial<Record<PolicyViolation | FailureViolation, readonly number[]>>
  >;
  readonly policies: PolicyFigures | undefined;
  readonly failures: FailureFigures | undefined;
  /** How many tasks went through each remedy to its end. */
  readonly remedies: Readonly<Record<string, number>>;
  /** The figures of `failures` and `remedies` that are 0. Such a run proves too little, and is not clean. */
  readonly neverOccurred: readonly string[];
  /** For each topic, the longest period of the load without an effect. */
  readonly standstills: Readonly<Record<string, Standstill>>;
  readonly stalls: readonly string[];
  readonly drainsWithLongHandlers: number;
  /** How many handlers were running when a fault began that must spare them, and ended well. */
  readonly sparedHandlers: number;
  /** How many tasks came before their `Retry-After` was over, after a kill during their move. */
  readonly earlyAfterKill: number;
}

export async function judge(histories: AsyncIterable<readonly TaskEvent[]>, run: Circumstances): Promise<ChaosVerdict> {
  const names = Object.keys(VIOLATIONS) as Violation[];
  const violations = Object.fromEntries(names.map((name) => [name, [] as number[]])) as Record<Violation, number[]>;
  const outcomes: Record<string, number> = {};
  const features: Record<string, number> = {};
  const decisions: Record<string, number> = {};
  const batchCalls: Record<string, number> = {};
  const remedies: Record<string, number> = {};
  const effectTimes: Record<string, number[]> = {};
  const drains = new Set<FaultPeriod>();
  const policies = run.policies && new PolicyJudge(run.policies);
  const failures = run.failureHandling && new FailureJudge({ ...run.failureHandling, faults: run.faults });
  let acknowledged = 0;
  let earlyAfterKill = 0;
  let sparedHandlers = 0;
  for await (const events of histories) {
    const task = new History(events, run);
    policies?.add(events);
    failures?.add(events);
    if (task.has("acknowledged")) acknowledged++;
    addOne(outcomes, outcomeOf(task));
    addOne(features, task.sent.feature);
    for (const { kind, size } of task.all("call")) if (size > 1) addOne(batchCalls, kind);
    for (const { outcome } of task.all("decided")) addOne(decisions, outcome);
    if (task.has("remedied")) addOne(remedies, task.sent.remedy!);
    for (const name of names) if (VIOLATIONS[name](task)) violations[name].push(task.sent.task);
    (effectTimes[task.sent.topic] ??= []).push(...task.all("effect").map(({ at }) => at));
    if (isSpared(task)) sparedHandlers++;
    for (const drain of drainsHeldUpBy(task)) drains.add(drain);
    if (pausesCutShort(task).some(({ from }) => mayBeRequeuedTwice(task, from))) earlyAfterKill++;
  }
  for (const name of names) violations[name].sort((a, b) => a - b);
  Object.assign(violations, policies?.violations(), failures?.violations);
  const standstills: Record<string, Standstill> = {};
  for (const [topic, times] of Object.entries(effectTimes)) {
    const gap = longestGap(times, run.load);
    standstills[topic] = { ...gap, faults: faultsDuring(gap, run) };
  }
  const { stalls } = run;
  const moves = acknowledged > 0 && Object.values(standstills).every(({ from, to }) => to - from <= STANDSTILL_MAX_MS);
  const neverOccurred = [
    ...(failures?.neverOccurred ?? []),
    ...(run.remedies ?? []).filter((name) => !(name in remedies)),
  ];
  const clean =
    moves &&
    neverOccurred.length === 0 &&
    stalls.length === 0 &&
    Object.values(violations).every((tasks) => tasks.length === 0);
  return {
    clean,
    acknowledged,
    outcomes,
    features,
    batchCalls,
    confirmedPauses: run.pauses.length,
    decisions,
    violations,
    policies: policies?.figures(),
    failures: failures?.figures,
    remedies,
    neverOccurred,
    standstills,
    stalls,
    drainsWithLongHandlers: drains.size,
    sparedHandlers,
    earlyAfterKill,
  };
}

function addOne(counts: Record<string, number>, name: string): void {
  counts[name] = (counts[name] ?? 0) + 1;
}

function longestGap(times: readonly number[], { from, to }: Period): Period {
  let longest = { from, to: from };
  let last = from;
  for (const at of [...times.filter((time) => time > from && time < to).sort((a, b) => a - b), to]) {
    if (at - last > longest.to - longest.from) longest = { from: last, to: at };
    last = at;
  }
  return longest;
}
