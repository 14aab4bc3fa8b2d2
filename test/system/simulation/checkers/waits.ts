/** V6, V7 and V11: no healthy task waits for the trouble of another task, and no wake-up is missed. */
import { MISSED_WAKE_UP } from "../../../../src/core/member/sweep.ts";
import { quarantineMs } from "../../../../src/core/protocol/settings.ts";
import type { HistoryEvent, HistoryEventOf } from "../history.ts";
import type { Observer, Run, SimulationSettings, World } from "../observer.ts";
import { partitionOf, topicOf } from "../partition-numbers.ts";
import { FAILING_PACE_MS } from "../troubles.ts";
import { keyOf, observeEffects, violated } from "./checker.ts";
import { pacedChecksOf } from "./failing.ts";
import { operatorLimitsOf } from "./operator-limits.ts";
import { busyKeysOf } from "./per-key.ts";
import { hasBreaker, schedulerRulesOf, startOverheadMs } from "./scheduler-rules.ts";
import { stoppedPartitions } from "./stopped.ts";

/** A request to Kafka that a fault has hit ends after this time. */
const REQUEST_MS = 15_000;
/** The time allowed for delivery, claim and commit, and for slow start. */
const START_MS = 2_500;
/** The time allowed for the trip through `<topic>.later`. */
const LATER_MS = 2_000;
/** Nodes read the pauses every second. */
const RESUME_MS = 1_100;
/** src/tasks/batches/batched.ts: after refusals, a batch may take this long to fill. */
const REGROUP_MS_MAX = 2_000;

interface Waiting {
  readonly record: HistoryEventOf<"produced">;
  /** Kafka has stored its move to an idle node (R35). */
  hasMoved?: boolean;
  /** From this time on, nothing but other work explains the wait. */
  since: number;
}

/** How long the cell may need until it works again after a fault. */
function recoveryMs({ timing, effectSettleMs }: SimulationSettings): number {
  const { sessionMs, uncleanStartAfterMs, kafkaSessionMs, kafkaRebalanceMs, handlerTimeoutMs } = timing;
  const takeoverMs = Math.max(kafkaSessionMs + kafkaRebalanceMs, REQUEST_MS) + quarantineMs(timing) + effectSettleMs;
  return sessionMs + uncleanStartAfterMs + takeoverMs + handlerTimeoutMs;
}

/** A node whose handlers hang drains without any fault, and its partitions move before its process ends. */
function disturbs(event: HistoryEvent): boolean {
  if (event.type === "role") return event.role === "draining";
  return event.type === "fault" || event.type === "heal" || (event.type === "process" && event.at > 0);
}

/** The slots that a topic's untried tasks get for certain: its share, without the tenths for retries and checks. */
function slotsOf({ concurrency, topicConcurrency, newPartitions }: SimulationSettings): number {
  const share = Math.min(topicConcurrency, Math.floor(concurrency / (newPartitions > 0 ? 2 : 1)));
  return share - 2 * Math.ceil(share / 10);
}

/**
 * V6: a healthy task starts as soon as the slots have done the healthy work before it, and one first attempt of each
 * task before it in its own topic. Handlers are not preempted, so it may also wait for the longest one that runs.
 * It is not judged while the cell recovers or lacks nodes, in a stopped partition, or while a limit holds it.
 */
export function healthyTasksStart(world: World): Observer {
  const stopped = stoppedPartitions(world);
  const { past } = world;
  const rules = schedulerRulesOf(world);
  const busyKeys = busyKeysOf(world);
  const pacedChecks = pacedChecksOf(world);
  const limits = operatorLimitsOf(world);
  const waiting = new Map<string, Waiting>();
  /** The tasks that have a requeued record in `<topic>.later`. */
  const moved = new Set<string>();
  /** A task has its slot while its batch fills. By the run's number. */
  const joinedAt = new Map<number, number>();
  const slotTakenAt = ({ number, startedAt }: Run): number =>
    Math.max(joinedAt.get(number) ?? startedAt, startedAt - REGROUP_MS_MAX);
  let calmFrom = world.settings.timing.sessionMs;

  const isInLater = ({ record, hasMoved = false }: Waiting): boolean => record.runAt > 0 || hasMoved;
  /** Any node may get a task from `<topic>.later`. */
  const mayRunOn = (task: Waiting, node: string): boolean =>
    isInLater(task) || node === world.owner[task.record.partition];

  /** Returns for how long the run explains the wait, as the time of one slot. */
  const workOf = (run: Run, { record, since }: Waiting, overheadMs: number): number => {
    const isOwnTopic = topicOf(run.partition, world.settings) === topicOf(record.partition, world.settings);
    const ms = Math.min(run.endedAt, world.now) - Math.max(slotTakenAt(run), since) + overheadMs;
    const isTroubled = run.trouble !== null;
    // With so few slots that retries and checks cannot have their own, all work takes turns.
    const takesTurns = slotsOf(world.settings) < 1 && (isOwnTopic || world.settings.concurrency < 2);
    if (!isOwnTopic) return isTroubled && !takesTurns ? 0 : ms;
    // A rerun begins as an untried task.
    const isRerun = past.decisionsOf(run.taskId).some((action) => action !== "cancel");
    const isFirst = world.runsByTask.get(run.taskId)![0] === run || past.recordsOf(run.taskId).length > 1 || isRerun;
    if (isTroubled && !isFirst && !takesTurns) return 0;
    return run.outcome === "success" && !isTroubled ? ms : Math.max(ms, FAILING_PACE_MS + overheadMs);
  };

  /** R27: all nodes share the limits of a topic, so each of its runs may come first, and a check before each. */
  const turnsMs = ({ record, since }: Waiting, overheadMs: number): number => {
    const topic = topicOf(record.partition, world.settings);
    const { concurrency, perSecond } = limits.strictest(topic, since);
    if (concurrency === undefined && perSecond === undefined) return 0;
    const startMs = 2_000 / (perSecond ?? Infinity) + overheadMs;
    let ms = startMs;
    for (const run of world.runs) {
      if (topicOf(run.partition, world.settings) !== topic || run.endedAt < since || run.startedAt === Infinity)
        continue;
      ms +=
        startMs +
        (concurrency === undefined ? 0 : Math.min(run.endedAt, world.now) - Math.max(slotTakenAt(run), since));
    }
    return ms;
  };

  /** R21, R23d: with so few slots that checks cannot have their own, they take every second start of a failing topic. */
  const checksMs = (task: Waiting): number => {
    const { record, since } = task;
    if (slotsOf(world.settings) >= 1) return 0;
    const isCompeting = ({ node, partition }: { readonly node: string; readonly partition: number }): boolean =>
      topicOf(partition, world.settings) === topicOf(record.partition, world.settings) && mayRunOn(task, node);
    const checks = [...pacedChecks.withoutHandler].filter((check) => check.at >= since && isCompeting(check));
    const runs = world.runs.filter((run) => run.startedAt >= since && run.startedAt < Infinity && isCompeting(run));
    return Math.min(checks.length, runs.length + 1) * FAILING_PACE_MS;
  };

  const boundOf = (task: Waiting): number => {
    const overheadMs = startOverheadMs(world.settings);
    let workMs = 0;
    let longestMs = 0;
    for (const run of world.runs) {
      if (!mayRunOn(task, run.node)) continue;
      if (run.endedAt + FAILING_PACE_MS < task.since || run.startedAt === Infinity) continue;
      workMs += Math.max(0, workOf(run, task, overheadMs));
      longestMs = Math.max(longestMs, Math.min(run.endedAt, world.now) - run.startedAt);
    }
    return (
      START_MS +
      (isInLater(task) ? LATER_MS : 0) +
      turnsMs(task, overheadMs) +
      checksMs(task) +
      longestMs +
      workMs / Math.max(1, slotsOf(world.settings))
    );
  };

  /**
   * Whether a limit of the rules makes the task wait: the read-ahead (R21), its key (R26, R28, R30), a refused batch
   * (R23d), or the circuit breaker (R23e).
   */
  const isLimited = ({ record }: Waiting): boolean => {
    const { partition, offset, runAt, taskId } = record;
    const { spanMax, trouble } = world.settings;
    const topic = topicOf(partition, world.settings);
    const committed = world.committed[partition] ?? 0;
    if (stopped.has(partition) || offset >= committed + spanMax) return true;
    if (runAt === 0 && offset < Math.max(committed, world.logStart[partition] ?? 0)) return true;
    // The cell skips the records below the last commit of another client (R7).
    const skippedBelow = past.foreignCommits.findLast((commit) => commit.partition === partition)?.position ?? 0;
    if (!moved.has(taskId) && offset < Math.min(skippedBelow, committed)) return true;
    const node = runAt > 0 || moved.has(taskId) ? undefined : world.owner[partition];
    if (rules.holdsTopic(topic, node, RESUME_MS) || rules.holdsKey(record)) return true;
    if (busyKeys.isLimited(partition, offset)) return true;
    return trouble?.kind === "timeout" && hasBreaker(world.settings) && (trouble.scope === "node" || topic === 0);
  };

  const lacksHandler = ({ record }: Waiting): boolean =>
    topicOf(record.partition, world.settings) > 0 && !world.nodes.values().some(({ knowsNew }) => knowsNew);

  /** A fault can keep nodes down for longer than the cell needs to recover. Without `minInSync` nodes no task starts. */
  const lacksNodes = (): boolean =>
    [...world.nodes.values()].filter(({ process }) => process.state !== "dead").length < world.settings.minInSync;

  /** Once a reschedule is requested, the later of the two times may apply. */
  const postpone = (ids: readonly string[], runAt: number): void => {
    for (const id of ids) {
      const task = waiting.get(id);
      if (task !== undefined) waiting.set(id, { ...task, since: Math.max(task.since, runAt) });
    }
  };

  const recordEvent = (event: HistoryEvent): void => {
    if (event.type === "handler-start") joinedAt.set(event.run, past.joinedAt.get(event.taskId) ?? event.at);
    if (event.type === "set-aside" && event.isMove === true && waiting.has(event.taskId))
      waiting.get(event.taskId)!.hasMoved = true;
    if (event.type === "produced") {
      // Records with the same task id wait for each other (J5).
      if (event.isTroubled || past.recordsOf(event.taskId).length > 1) waiting.delete(event.taskId);
      else waiting.set(event.taskId, { record: event, since: Math.max(event.at, event.runAt) });
    } else if (event.type === "handler-start" || event.type === "check-start" || event.type === "dropped")
      waiting.delete(event.taskId);
    else if (event.type === "set-aside" && event.kind !== "later") waiting.delete(event.taskId);
    else if (event.type === "set-aside") moved.add(event.taskId);
    else if (event.type === "decision" && event.action === "cancel") waiting.delete(event.taskId);
    else if (event.type === "row" && event.end === "cancelled") waiting.delete(event.taskId);
    else if (event.type === "action" && event.runAt !== undefined) postpone(event.ids!, event.runAt);
    else if (disturbs(event)) {
      calmFrom = event.at + recoveryMs(world.settings);
      // The record may be gone, or a node's clock may say that its time has not come.
      if (event.type === "fault" && (event.kind === "truncation" || event.kind === "clock-jump")) calmFrom = Infinity;
    }
  };

  return {
    onHistory(event) {
      if (calmFrom < Infinity) recordEvent(event);
    },
    everyMs: 500,
    afterEvent() {
      // A node whose memory is full reads on only when tasks end (R21).
      if (world.now < calmFrom || world.lastingFaults.length > 0 || world.settings.recordBytes > 0) return;
      if (lacksNodes()) return;
      const held = stopped.heldTaskIds();
      for (const [taskId, task] of waiting) {
        const mustWait = isLimited(task) || lacksHandler(task) || (moved.has(taskId) && held.has(taskId));
        task.since = Math.max(task.since, mustWait ? world.now : calmFrom);
        const waitedMs = world.now - task.since;
        if (waitedMs <= START_MS) continue;
        const boundMs = boundOf(task);
        if (waitedMs <= boundMs) continue;
        const name = `${keyOf(task.record.partition, task.record.offset)} (${taskId})`;
        violated("V6", `${name} waits since ${task.since}, now ${world.now}; other work explains ${boundMs} ms`);
      }
    },
  };
}

/**
 * V7: no node raises the alarm `stalled`, which means that it has work and free slots, and starts nothing without a
 * reason.
 */
export function neverStalled(world: World): Observer {
  return observeEffects("stalled", ({ name }, { isOver, partitionId }) => {
    if (!isOver) violated("V7", `${name} says at ${world.now} that partition ${partitionOf(partitionId)} has stalled`);
  });
}

/**
 * V11: the sweep of all partitions with unfinished tasks hides a missed wake-up from the other checkers. So it must
 * find no work.
 */
export function noWakeUpIsMissed(world: World): Observer {
  return observeEffects("log", ({ name }, { message }) => {
    if (message.startsWith(MISSED_WAKE_UP)) violated("V11", `${name} at ${world.now}: ${message}`);
  });
}
