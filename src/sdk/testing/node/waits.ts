/** Finds what each unfinished task of a test cell waits for, and how much time can be skipped before it goes on. */
import { LocalTaskState } from "../../../core/member/partition/task-life.ts";
import type { PartitionState } from "../../../core/member/partition/partition-state.ts";
import { whyNodeWaits } from "../../../core/member/scheduler/reasons.ts";
import type { MemberState } from "../../../core/member/state/state.ts";
import type { NodeCore } from "../../../core/node.ts";
import { type PartitionId, partitionOf, topicIndexOf } from "../../../core/protocol/identity.ts";
import { JournalOutcome } from "../../../core/protocol/outcomes.ts";
import { lookUpTask } from "../../../node/inspect/find-task.ts";
import { describeWait } from "../../../node/inspect/task-waits.ts";
import type { WaitReason } from "../../../node/inspect/wait-reasons.ts";
import { findOldestQueued, WaitFinder } from "../../../node/inspect/why-waits.ts";
import { ageText } from "../../../admin/text/words.ts";
import type { TrackedTask, TaskTracker } from "./task-tracker.ts";

export interface TaskWait {
  readonly entry: TrackedTask;
  /** The text is dear, and only an error needs it. */
  readonly waitsFor: () => string;
  /** How much time can be skipped. 0 if the task is making progress, and Infinity if it waits for another task. */
  readonly ms: number;
}

/**
 * A failing topic starts its tasks at a slow rate, and has no start time for each. So time is skipped in such steps.
 */
const PACE_STEP_MS = 100;
/**
 * A node asks a check that keeps throwing 2,700 times in a day, and each call takes real time. With jumps of this share
 * of the time so far, about 35 calls are left.
 */
const UNANSWERED_JUMP_SHARE = 0.25;
const PACED: ReadonlySet<WaitReason | undefined> = new Set([
  "failing",
  "circuit-breaker",
  "key-breaker",
  "key-round",
  "repeats",
  "poison-guard",
]);
const LIMITED: ReadonlySet<WaitReason | undefined> = new Set([
  "cell-rate",
  "turn-under-rate",
  "cell-slots",
  "turn-under-slots",
  "key-concurrency",
]);

export function* listTaskWaits(core: NodeCore, tracker: TaskTracker): Generator<TaskWait> {
  const finder = new WaitFinder(core.member.state, performance.now());
  const seen = new Set<TrackedTask>();
  for (const partition of core.member.state.partitions.values()) {
    const topic = core.ctx.settings.topics[topicIndexOf(partition.partitionId)]!.name;
    for (let offset = partition.committable; offset < partition.fetchPosition; offset++) {
      const state = partition.stateOf(offset);
      const entry = tracker.at(topic, partitionOf(partition.partitionId), offset);
      if (state === LocalTaskState.absent || state >= LocalTaskState.executed || entry === undefined) continue;
      seen.add(entry);
      const waitsFor = (): string => describeWait(finder, partition, offset).waitsFor;
      yield { entry, waitsFor, ms: skippableMs(core, partition, offset, finder) };
    }
  }
  for (const entry of tracker.unfinished) {
    if (seen.has(entry)) continue;
    const ms = Math.max(0, entry.dueAtMs - Date.now());
    yield { entry, ms, waitsFor: () => (ms > 0 ? `its time, in ${ageText(ms)}` : "the node to read its record") };
  }
}

/** True if the task waits behind another task of its key. Then that other task decides how much time can be skipped. */
function waitsForAnother({ scheduler }: MemberState, partition: PartitionState, offset: number): boolean {
  const gates = scheduler.keyGates(partition.partitionId);
  const gate = gates.findGate(partition, offset);
  const why = gate === undefined ? null : gates.order?.whyWaits(gate, partition, offset);
  return why === "predecessor" || why === "rival";
}

function skippableMs(core: NodeCore, partition: PartitionState, offset: number, finder: WaitFinder): number {
  const { state, now } = finder;
  const { partitionId } = partition;
  const { reason: own, until = Infinity } = finder.ofTask(partition, offset) ?? {};
  const withinMs = Math.max(0, until - now);
  if (whyNodeWaits(state, now) !== null) return 0;
  if (waitsForAnother(state, partition, offset)) return Infinity;
  const { backoff } = state.slots.of(partitionId);
  if (backoff.isActive && partition.lanes.has(offset)) return Math.max(0, backoff.opensAt - now);
  if (withinMs === Infinity) {
    const reason = own === "key" ? finder.atKey(partition, findOldestQueued(partition)).reason : own;
    const perKey = core.ctx.topic(partitionId).limits?.perKey?.perSecond;
    if (perKey !== undefined && reason === "key-rate") return rateStepMs(Math.max(1, perKey));
    if (state.scheduler.keyGates(partitionId).findGate(partition, offset)?.isHeldBack === true)
      return 10 * PACE_STEP_MS;
    const { health, share } = state.slots.of(partitionId);
    if (share?.lacksTokens === true && LIMITED.has(reason)) return rateStepMs(share.perSecond);
    const isPaced = health.isSlowed && PACED.has(reason);
    return isPaced ? PACE_STEP_MS : 0;
  }
  const doubt = partition.doubts.get(offset);
  if (doubt !== undefined && doubt.checksUnanswered > 0 && withinMs > 0)
    return Math.max(withinMs, UNANSWERED_JUMP_SHARE * (now - doubt.unansweredSince));
  if (partition.stateOf(offset) !== LocalTaskState.doubtful || withinMs === 0) return withinMs;
  // The node would ask the leader again and again until `effectSettleMs` is over.
  return Math.max(withinMs, settlesInMs(core, partitionId, offset));
}

/** A jump for each task would take as long as the wait itself. A rate saves up its tokens of `PACE_STEP_MS`. */
function rateStepMs(perSecond: number): number {
  return Math.max(PACE_STEP_MS, Math.ceil(1_000 / perSecond));
}

/**
 * For each cancel that only waits for late effects, how long that lasts. Such a cancel is announced, or has its marker,
 * so its task cannot start when the time is skipped.
 */
export function listSettlingCancels(core: NodeCore): number[] {
  const waits: number[] = [];
  for (const {
    partitionId,
    doubts,
    waits: { cancelMarkers },
  } of core.member.state.partitions.values())
    for (const { offset, writtenOutcome } of doubts.values())
      if (writtenOutcome === JournalOutcome.cancelling || cancelMarkers.isConfirmed(offset))
        waits.push(settlesInMs(core, partitionId, offset));
  return waits.filter((ms) => ms > 0);
}

function settlesInMs(core: NodeCore, partitionId: PartitionId, offset: number): number {
  const [record] = lookUpTask(core, { ids: [], record: { partitionId, offset } }, performance.now()).records;
  return record?.leader?.settlesInMs ?? 0;
}
