/**
 * I22 and R31: the effect of a run that ended in doubt may land for `effectSettleMs`. Until then, nothing may rely on its
 * absence.
 */
import { isLater } from "../../../../src/core/protocol/identity.ts";
import type { HistoryEvent, HistoryEventOf } from "../history.ts";
import type { Observer, Run, SimulatedNode, World } from "../observer.ts";
import { partitionOf } from "../partition-numbers.ts";
import { describeRun, keyOf, violated } from "./checker.ts";
import { doublesOf } from "./doubles.ts";
import { isRunning } from "./outcome.ts";
import { zombiesOf } from "./zombies.ts";

/** Each clock may be wrong by 1 %, and the leader measures the wait by its own clock. */
const DRIFT = 0.98;
/** R31: the early check comes this long after the run, unless `effectSettleMs` is shorter. */
export const EARLY_CHECK_MS = 2_000;

function isInDoubt({ outcome }: Run): boolean {
  return outcome === "died" || outcome === "unknown";
}

/** I22: a check starts only when earlier runs of the task are over, and the time for the early check has come. */
export function checksComeLate(world: World): Observer {
  const zombies = zombiesOf(world);
  const continuedAt = new Map<string, number>();
  return {
    onHistory(event) {
      if (event.type === "process" && event.what === "continued") continuedAt.set(event.node, event.at);
      if (event.type !== "check-start") return;
      // The node decided to ask the check before its process was stopped. The answer no longer counts.
      if (continuedAt.get(event.node) === event.at) return;
      const waitMs = DRIFT * Math.min(EARLY_CHECK_MS, world.settings.effectSettleMs);
      for (const run of world.runsByTask.get(event.taskId) ?? []) {
        if (run.startedAt === Infinity || zombies.has(run.number)) continue;
        const runs = isRunning(world, run);
        const settles = isInDoubt(run) && event.at < zombies.lastActedAt(run) + waitMs;
        if (!runs && !settles) continue;
        const why = runs ? "runs" : "may still have an effect";
        violated("I22", `${event.node} checks ${event.taskId} at ${event.at} while it ${why}: ${describeRun(run)}`);
      }
    },
  };
}

/**
 * R31: a record that a former owner has run moves to `<topic>.later` in doubt only when that run is over, and the time
 * for the early check has come. Until then its node may come back, and finish the run or say how it has ended.
 *
 * A run that began after the mover's assignment does not count: then the mover is the former owner.
 */
export function doubtsMoveLate(world: World): Observer {
  const zombies = zombiesOf(world);
  const assignedAt = new Map<number, number>();
  const judge = ({ name, process: { pid } }: SimulatedNode, partition: number, offset: number): void => {
    const waitMs = DRIFT * Math.min(EARLY_CHECK_MS, world.settings.effectSettleMs);
    for (const run of world.runsByTask.get(world.taskIdOf(partition, offset)) ?? []) {
      if (run.partition !== partition || run.offset !== offset || run.hasWaited || zombies.has(run.number)) continue;
      if (run.pid === pid || run.startedAt >= (assignedAt.get(pid) ?? -Infinity)) continue;
      if (isRunning(world, run) || (isInDoubt(run) && world.now < zombies.lastActedAt(run) + waitMs))
        violated("R31", `${name} moves ${keyOf(partition, offset)} in doubt at ${world.now}: ${describeRun(run)}`);
    }
  };
  return {
    quietSteps: ["assigned"],
    onStep(node, event, effects) {
      if (event.type === "assigned") assignedAt.set(node.process.pid, world.now);
      for (const effect of effects)
        if (effect.type === "side-topic-write" && effect.reason === "later-unclear" && !isLater(effect.partitionId))
          judge(node, partitionOf(effect.partitionId), effect.offset);
    },
  };
}

/** Returns what the event says of a task, if that is true only without a further effect. */
function describeEnd(event: HistoryEvent): string | null {
  if (event.type === "row") return event.end === "cancelled" ? "is cancelled" : null;
  if (event.type === "dropped") return event.reason === "unknown" ? "is dropped" : null;
  if (event.type !== "set-aside" || event.kind === "later") return null;
  return ["attempts", "unknown", "poison"].includes(event.reason) ? `is ${event.kind}` : null;
}

/**
 * R31: after a run in doubt, its task starts again, or is cancelled, dead, parked or dropped, only when the effect has
 * settled. If the check was asked since that run, it was last asked after that time. And no effect lands after the
 * response "cancelled", unless its record was sent, or its rerun ordered, after that cancel had begun.
 *
 * Allowances: a run in a stopped process, a second record that doubles.ts would let run beside the first, a run whose
 * effect a check has found, and a run from before an operator's rewind, which makes its record a new task.
 */
export function earlyAnswersCountForNothing(world: World): Observer {
  const zombies = zombiesOf(world);
  const doubles = doublesOf(world);
  const { past } = world;
  /** By task id: when its last check began, and the cancels of it that got the response "cancelled". */
  const checkedAt = new Map<string, number>();
  /** The runs whose effect a check has found. That answer counts at any time. */
  const found = new Set<Run>();
  const runsByCheck = new Map<number, readonly Run[]>();
  const cancels = new Map<string, { readonly beganAt: number; readonly answeredAt: number }[]>();
  /** By the position of its record: each rerun that an operator has ordered, and that was not stale. */
  const reruns = new Map<string, HistoryEventOf<"decision">>();
  const judge = (taskId: string, what: string, isAllowed: (run: Run) => boolean): void => {
    const lastCheckAt = checkedAt.get(taskId) ?? -Infinity;
    for (const run of world.runsByTask.get(taskId) ?? []) {
      if (!isInDoubt(run) || run.startedAt === Infinity || zombies.has(run.number)) continue;
      const settledAt = zombies.lastActedAt(run) + DRIFT * world.settings.effectSettleMs;
      const knownAt = lastCheckAt > run.startedAt ? lastCheckAt : world.now;
      if (knownAt >= settledAt || isAllowed(run)) continue;
      const when = `at ${world.now}, by what was known at ${knownAt}`;
      violated("R31", `${taskId} ${what} ${when}; an effect could land until ${settledAt}: ${describeRun(run)}`);
    }
  };
  const wasRewound = ({ startedAt }: Run): boolean => past.lastAt("replay") >= startedAt;
  const onStart = (second: Run): void =>
    judge(second.taskId, "starts", (first) => doubles.reasonForOverlap(first, second) !== null);
  const onEffect = ({ run: number, taskId }: HistoryEventOf<"effect">): void => {
    const run = world.runs[number - 1]!;
    // A rerun comes through `<topic>.later`, but runs under the position of its original record.
    const isRerunSince = (beganAt: number): boolean =>
      run.hasWaited &&
      reruns.values().some((each) => each.taskId === taskId && beganAt < each.at && each.at <= run.startedAt);
    const sentAt = past.sent.get(keyOf(run.partition, run.offset))?.at ?? -Infinity;
    const cancel = cancels
      .get(taskId)
      ?.find(({ beganAt, answeredAt }) => sentAt <= beganAt && run.startedAt < answeredAt && !isRerunSince(beganAt));
    if (cancel !== undefined && !zombies.has(number))
      violated(
        "R31",
        `${taskId} was answered "cancelled" at ${cancel.answeredAt}, and has an effect: ${describeRun(run)}`,
      );
  };
  return {
    onHistory(event) {
      const end = describeEnd(event);
      // A poison task is parked whatever its check has said.
      if (event.type === "set-aside" && event.reason === "poison") checkedAt.delete(event.taskId);
      if (end !== null && "taskId" in event) judge(event.taskId, end, (run) => wasRewound(run) || found.has(run));
      else if (event.type === "check-start") {
        checkedAt.set(event.taskId, event.at);
        runsByCheck.set(event.check, [...(world.runsByTask.get(event.taskId) ?? [])]);
      } else if (event.type === "check-end" && event.answer === "executed")
        for (const run of runsByCheck.get(event.check)!) found.add(run);
      else if (event.type === "handler-start") onStart(world.runs[event.run - 1]!);
      else if (event.type === "effect") onEffect(event);
      else if (event.type === "decision" && event.action.startsWith("rerun"))
        reruns.set(keyOf(event.partition, event.offset), event);
      else if (event.type === "row" && event.end === "stale") reruns.delete(keyOf(event.partition, event.offset));
      else if (event.type === "action" && event.action === "cancel" && event.state === "done")
        for (const id of event.ids!)
          cancels.getOrInsert(id, []).push({ beganAt: past.beganAt.get(event.by) ?? event.at, answeredAt: event.at });
    },
  };
}
