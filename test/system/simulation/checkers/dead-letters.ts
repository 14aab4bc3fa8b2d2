/**
 * I30 and V8: an outage of the handlers' service makes no dead letters, but a task that can never succeed ends as one
 * (R23d).
 */
import type { HistoryEventOf } from "../history.ts";
import type { Observer, Run, World } from "../observer.ts";
import { topicOf } from "../partition-numbers.ts";
import { cancelCovers, type Request } from "./action-responses.ts";
import { violated } from "./checker.ts";
import { clocksOf } from "./clocks.ts";
import { failingTopicsOf } from "./failing.ts";
import { hasBoundedRetries } from "./guesses.ts";
import { mayBeFreeRepeat } from "./retry-policy.ts";

/** Each clock may be wrong by 1 %. */
const DRIFT = 0.98;
/** A node cannot determine the order of results that come within this time. */
const SAME_PASS_MS = 10;
/**
 * The time of a task's first uncounted retry is carried through `<topic>.later`, and loses a little precision on each
 * trip.
 */
const CARRIED_MS = 500;
/** Nodes read the pauses every second. */
const RESUME_MS = 1_100;

/** A node remembers the failures of a key for `outageMaxMs`, and at least this long. */
const KEY_KEPT_MS = 60_000;

/** The run that began first may end last, in a process that was stopped. */
function firstEndOf(runs: readonly Run[]): number {
  return Math.min(...runs.map(({ endedAt }) => endedAt));
}

/**
 * I30: a dead letter needs `attemptsMax` counted failures. A failure is uncounted if it comes within `outageMaxMs` of
 * the task's first failure, and
 * - the service responded with `Retry-After`, or
 * - the service was unreachable, and another task of its key has failed on that node since the key's last success, or
 * - no task of the topic has succeeded on that node since then, and the service was unreachable or the topic failing.
 *
 * A guessed failure always counts. I36 judges those. A task whose waits are stretched may be dead after twice
 * `attemptsMax` runs, if its last failure counts, came at an operator's time, or was that of its only retry.
 */
export function outagesKillNothing(world: World): Observer {
  const successes = new Map<string, number[]>();
  const failing = failingTopicsOf(world);
  const endedWhileFailing = new Set<Run>();
  /** By task id: when its first run joined a batch. The attempt begins then, before the call. */
  const joinedAt = new Map<string, number>();
  let hasClockJumped = false;
  /** By number: the checks of batched tasks that were tried. Their answer "executed" counts as a success (R23d). */
  const batchChecks = new Map<number, HistoryEventOf<"check-start">>();
  const processAndTopicOf = ({ pid, partition }: Pick<Run, "pid" | "partition">): string =>
    `${pid}|${topicOf(partition, world.settings)}`;
  /** By process: when Kafka took its partitions. The failure of a run that spans such a time counts for no key. */
  const revokedAt = new Map<number, number[]>();
  /** By task id: when an operator first asked to abort it. An aborted run counts as no failure (R23h). */
  const abortedAt = new Map<string, number>();
  const countsForKey = ({ taskId, outcome, trouble, pid, call, startedAt, endedAt }: Run): boolean =>
    !(outcome === "unknown" && (abortedAt.get(taskId) ?? Infinity) <= endedAt) &&
    (trouble === "refused" || trouble === "timeout") &&
    (call?.length ?? 1) === 1 &&
    !(revokedAt.get(pid) ?? []).some((at) => at >= startedAt - SAME_PASS_MS && at <= endedAt + SAME_PASS_MS);
  const isKeyDown = (run: Run): boolean => {
    if (run.key === null || world.settings.isOrdered || !countsForKey(run)) return false;
    const ofKey = world.runs.filter(
      (each) => each.key === run.key && processAndTopicOf(each) === processAndTopicOf(run),
    );
    const succeeded = ofKey.filter(
      ({ outcome, endedAt }) => outcome === "success" && endedAt <= run.endedAt + SAME_PASS_MS,
    );
    const since = Math.max(
      run.endedAt - DRIFT * Math.max(KEY_KEPT_MS, world.settings.outageMaxMs),
      ...succeeded.map(({ endedAt }) => endedAt + SAME_PASS_MS),
    );
    const recent = ofKey.filter(({ endedAt }) => endedAt > since && endedAt < run.endedAt - SAME_PASS_MS);
    return recent.some((other) => other.taskId !== run.taskId && countsForKey(other));
  };
  const isUncounted = (run: Run, index: number, runs: readonly Run[]): boolean => {
    if (run.outcome === "died" || run.endedAt >= firstEndOf(runs) + DRIFT * world.settings.outageMaxMs) return false;
    if (run.isGuessed === true && world.settings.onUnknown !== "execute") return false;
    if (run.trouble === "throttled" || isKeyDown(run)) return true;
    if (run.trouble !== "refused" && run.trouble !== "timeout" && !endedWhileFailing.has(run)) return false;
    const beganAt = joinedAt.get(run.taskId) ?? runs[0]!.startedAt;
    // A node knows the time of an earlier attempt only as exactly as the jitter of the back-off allows.
    const since = beganAt - (index === 0 ? 0 : world.settings.timing.retryBackoffMaxMs) - SAME_PASS_MS;
    return !(successes.get(processAndTopicOf(run)) ?? []).some((at) => at >= since && at <= run.endedAt + SAME_PASS_MS);
  };
  const rescheduled = new Set<string>();
  const hasUsedStretchedRuns = (taskId: string, runs: readonly Run[]): boolean => {
    const { attemptsMax } = world.settings;
    if (runs.length < 2 * attemptsMax || !runs.some((run) => hasBoundedRetries(world, run))) return false;
    return attemptsMax === 1 || rescheduled.has(taskId) || !isUncounted(runs.at(-1)!, runs.length - 1, runs);
  };
  const judge = ({ taskId }: HistoryEventOf<"set-aside">): void => {
    const runs = (world.runsByTask.get(taskId) ?? []).filter(({ endedAt }) => endedAt !== Infinity);
    const uncounted = runs.filter(isUncounted).length;
    if (uncounted === 0 || runs.length - uncounted >= world.settings.attemptsMax) return;
    if (hasUsedStretchedRuns(taskId, runs)) return;
    const attempts = `${uncounted} of its ${runs.length} attempts failed in an outage`;
    violated("I30", `${taskId} is dead at ${world.now}, and ${attempts} that began at ${firstEndOf(runs)}`);
  };
  const ended = (run: Run): void => {
    const place = processAndTopicOf(run);
    if (run.outcome === "success") {
      if (!successes.has(place)) successes.set(place, []);
      successes.get(place)!.push(run.endedAt);
    } else if (run.trouble === "error" && failing.has(run)) endedWhileFailing.add(run);
  };
  return {
    quietSteps: ["revoked", "group-left"],
    onStep({ process }, { type }) {
      if (type === "revoked" || type === "group-left") revokedAt.getOrInsert(process.pid, []).push(world.now);
    },
    onHistory(event) {
      if (event.type === "fault") hasClockJumped ||= event.kind === "clock-jump";
      else if (event.type === "action" && event.runAt !== undefined) for (const id of event.ids!) rescheduled.add(id);
      else if (event.type === "action" && event.action === "abort")
        for (const id of event.ids!) abortedAt.getOrInsert(id, event.at);
      else if (event.type === "batch-join" && !world.runsByTask.has(event.taskId)) joinedAt.set(event.taskId, event.at);
      else if (event.type === "handler-end") ended(world.runs[event.run - 1]!);
      else if (event.type === "check-start" && joinedAt.has(event.taskId)) batchChecks.set(event.check, event);
      else if (event.type === "check-end" && event.answer === "executed" && batchChecks.has(event.check))
        successes.getOrInsert(processAndTopicOf(batchChecks.get(event.check)!), []).push(event.at);
      else if (event.type === "set-aside" && event.reason === "attempts" && !hasClockJumped) judge(event);
    },
  };
}

/**
 * V8: without faults, a task that always fails without an effect ends as a dead letter. None of its attempts is
 * repeated for longer than `outageMaxMs`. But a cancel allows no further attempt, so if it finds the task in doubt and
 * there is no check, the task is parked (J16). So is a task that an operator has aborted (R23h).
 */
export function hopelessTasksDie(world: World): Observer {
  const open = new Set<string>();
  /** By task id: how many records it has. A redriven dead letter gets all its attempts again. */
  const records = new Map<string, number>();
  /** An operator has closed these tasks as "happened", so their other records are duplicates (J14). */
  const happened = new Set<string>();
  /** By task id: the times to which an operator has rescheduled it, and the due time of its last requeued record. */
  const askedFor = new Map<string, number[]>();
  const dueAt = new Map<string, number>();
  const awaitsAskedTime = (id: string): boolean =>
    (askedFor.get(id) ?? []).some((at) => at > world.now && Math.abs(at - dueAt.get(id)!) <= (1 - DRIFT) * at);
  const sent = new Map<string, HistoryEventOf<"produced">[]>();
  const aborted = new Set<string>();
  const cancels = new Map<string, Request>();
  clocksOf(world); // `cancelCovers` needs this observer, and it must see all events
  const mayBeParkedByCancel = (id: string): boolean => {
    if (world.settings.hasCheck || world.settings.trouble?.kind !== "timeout") return false;
    const how = { side: 1, wasRescheduled: askedFor.has(id) } as const;
    return cancels.values().some((cancel) => sent.get(id)?.some((record) => cancelCovers(world, cancel, record, how)));
  };
  let isDisturbed = false;
  /**
   * When a topic last began to count as failing. Recent attempts are refunded then, so their numbers are used again.
   */
  let givenBackAt = -Infinity;
  /**
   * By topic: when its last pause ended. `outageMaxMs` does not run during a pause, and starts again after it (R25).
   */
  const pauses = new Map<string, number>();
  const isNonRetriable = (): boolean => {
    const { trouble, hasCheck, checkIsTruthful, onUnknown } = world.settings;
    if (isDisturbed || trouble === null || trouble.kind === "slow" || (hasCheck && !checkIsTruthful)) return false;
    return trouble.kind !== "timeout" || hasCheck || onUnknown === "execute";
  };
  const judge = (taskId: string): void => {
    const runs = world.runsByTask.get(taskId)!;
    const { attempt } = runs.at(-1)!;
    const last = runs.findLastIndex((run, i) => run.attempt !== attempt || changesProcess(run, runs[i + 1]));
    const repeated = runs.slice(last + 1, -1).filter((run) => !mayBeFreeRepeat(world.settings, run));
    const uncounted = repeated.filter(({ startedAt }) => startedAt > Math.max(givenBackAt, ...pauses.values()));
    if (uncounted.length === 0) return;
    const ms = uncounted.at(-1)!.endedAt - uncounted[0]!.endedAt;
    if (ms <= world.settings.outageMaxMs / DRIFT + CARRIED_MS) return;
    violated("V8", `${taskId} makes attempt ${attempt} again at ${world.now}, after ${ms} ms of uncounted retries`);
  };
  return {
    quietSteps: [],
    onStep(_node, _event, effects) {
      if (effects.some((effect) => effect.type === "topic-fails" && !effect.isOver)) givenBackAt = world.now;
    },
    onHistory(event) {
      if (event.type === "fault") isDisturbed = true;
      else if (event.type === "produced" && event.isTroubled) {
        open.add(event.taskId);
        sent.getOrInsert(event.taskId, []).push(event);
        records.set(event.taskId, (records.get(event.taskId) ?? 0) + 1);
      } else if (event.type === "set-aside" && event.kind === "dead") open.delete(event.taskId);
      else if (event.type === "set-aside" && event.reason === "unknown" && event.kind === "parked") {
        if (mayBeParkedByCancel(event.taskId)) open.delete(event.taskId);
      } else if (event.type === "action" && event.action === "abort") for (const id of event.ids!) aborted.add(id);
      else if (event.type === "set-aside" && event.reason === "poison" && aborted.has(event.taskId))
        open.delete(event.taskId);
      else if (event.type === "set-aside") dueAt.set(event.taskId, event.dueAt);
      else if (event.type === "action" && event.action.startsWith("cancel")) {
        if (event.state === "began") cancels.set(event.by, { ...event, endedAt: Infinity });
        else if (event.state === "done") cancels.get(event.by)!.endedAt = event.at;
      } else if (event.type === "action" && event.runAt !== undefined)
        for (const id of event.ids!) askedFor.getOrInsert(id, []).push(event.runAt);
      else if (event.type === "pause")
        pauses.set(event.topic, event.action === "pause" ? Infinity : event.at + RESUME_MS);
      else if (event.type === "decision") {
        records.set(event.taskId, Infinity); // a rerun has all attempts again
        if (event.action === "happened") happened.add(event.taskId);
      } else if (event.type === "dropped" && happened.has(event.taskId)) open.delete(event.taskId);
      else if (event.type === "row" && event.end === "cancelled") open.delete(event.taskId);
      else if (event.type === "handler-start" && records.get(event.taskId) === 1 && isNonRetriable())
        judge(event.taskId);
    },
    atRest() {
      const alive = [...open].filter((id) => !awaitsAskedTime(id));
      if (alive.length > 0 && isNonRetriable())
        violated("V8", `at rest, ${alive.length} tasks that always fail are not dead: ${alive.slice(0, 5).join(", ")}`);
    },
  };
}

/** Until a task moves to `<topic>.later`, only its own process knows of its uncounted retries (R23d). */
function changesProcess(run: Run, next: Run | undefined): boolean {
  return next !== undefined && next.pid !== run.pid && !next.hasWaited;
}
