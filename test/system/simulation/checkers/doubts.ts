/** I21, I23, I24 and R11: what nodes answer the leader about their tasks, and when a task may be in doubt. */
import { type PartitionId } from "../../../../src/core/protocol/identity.ts";
import { partitionOf } from "../partition-numbers.ts";
import type { AnswerItem, AnswerMessage, QuestionMessage } from "../../../../src/core/protocol/messages.ts";
import type { MemberState } from "../../../../src/core/member/state/state.ts";
import { LocalTaskState } from "../../../../src/core/member/partition/task-life.ts";
import { isFinalPhase } from "../../../../src/core/replica/partition-table.ts";
import { isSuspect } from "../../../../src/core/leader/grants/cold-start.ts";
import type { FaultKind, HistoryEvent } from "../history.ts";
import type { Observer, SimulatedNode, World } from "../observer.ts";
import { inSyncReplicas, observeEffects, placeOf, statesOf, trackPreviousGrantNumber, violated } from "./checker.ts";
import { returnedMeanwhile } from "./late-report.ts";

/** The states that a task may have on a node that answers the leader with this status. */
const STATES_BY_STATUS: Partial<Record<AnswerItem["status"], readonly number[]>> = {
  pending: [
    LocalTaskState.granted,
    LocalTaskState.executing,
    LocalTaskState.adopted,
    LocalTaskState.writing,
    LocalTaskState.alreadyDone,
    LocalTaskState.parked,
    LocalTaskState.dead,
    LocalTaskState.delayed,
    LocalTaskState.unclear,
    LocalTaskState.executed,
  ],
  running: [LocalTaskState.executing, LocalTaskState.writing, LocalTaskState.hanging],
  executed: [LocalTaskState.executed],
  alreadyDone: [LocalTaskState.alreadyDone],
  dead: [LocalTaskState.dead],
  delayed: [LocalTaskState.delayed],
  parked: [LocalTaskState.parked],
  unclear: [LocalTaskState.unclear],
  recorded: [LocalTaskState.recorded],
};

/** Whether the node's grant is void, because its lease or epoch ended after the grant (R10). */
function takenBack(state: MemberState, partitionId: PartitionId, offset: number): boolean {
  const partition = state.partitions.get(partitionId);
  const here = partition?.stateOf(offset);
  if (partition === undefined || (here !== LocalTaskState.held && here !== LocalTaskState.asked)) return false;
  return (
    partition.grantNumberOf(offset) > 0 && partition.leaseGenerations[partition.slot(offset)] !== state.leaseGeneration
  );
}

/** One message can answer two questions about the same task. The later answer counts, unless it states nothing. */
function lastStatus(items: readonly AnswerItem[], partitionId: PartitionId, offset: number): AnswerItem["status"] {
  const answers = items.filter((item) => item.partitionId === partitionId && item.offset === offset);
  return answers.findLast(({ status }) => status !== "absent")?.status ?? "absent";
}

/**
 * I21 and R11: a node's answer matches the task's state on that node, and the leader changes the entry only as the
 * answer allows.
 */
export function answersAreTrue(world: World): Observer {
  const stampBefore = trackPreviousGrantNumber();
  /**
   * The questions that a leader sent to a node that does not hold the task. Their answers are not judged, because the
   * real holder can be lost meanwhile, which changes the entry too.
   */
  const askedOthers = new Set<string>();
  const answers = (node: SimulatedNode, items: readonly AnswerItem[]): void => {
    const { state } = node.core!.member;
    for (const { partitionId, offset, status } of items) {
      const allowed = STATES_BY_STATUS[status];
      if (allowed === undefined) continue;
      const [here, kept] = statesOf(node, partitionId, offset);
      if (allowed.includes(here) || allowed.includes(kept)) continue;
      if (status === "pending" && takenBack(state, partitionId, offset)) continue;
      if (status === "pending" && lastStatus(items, partitionId, offset) === "refused") continue;
      violated(
        "I21",
        `${node.name} says "${status}" of ${placeOf(partitionId, offset)} at ${world.now}, in state ${here}`,
      );
    }
  };
  const noteOthers = (node: SimulatedNode, asked: string, { epoch, number, items }: QuestionMessage): void => {
    const table = node.core!.leader?.state.replica.table;
    if (table === undefined) return; // the leader has just resigned, and will ignore the answers
    for (const { partitionId, offset } of items)
      if (table.partition(partitionId).holderOf(offset) !== asked)
        askedOthers.add(`${epoch}:${number}:${partitionId}:${offset}`);
  };
  const taken = (node: SimulatedNode, { number, items }: AnswerMessage, before: number): void => {
    const { epoch, replica } = node.core!.leader!.state;
    for (const { partitionId, offset, status, attempts } of items) {
      if (askedOthers.has(`${epoch}:${number}:${partitionId}:${offset}`)) continue;
      if (lastStatus(items, partitionId, offset) !== status) continue;
      const table = replica.table.partition(partitionId);
      const entry = table.read(offset);
      if (entry === null || isFinalPhase(entry.phase) || entry.epoch !== epoch || entry.grantNumber <= before) continue;
      const name = `${node.name} changes ${placeOf(partitionId, offset)} at ${world.now} on "${status}"`;
      const knowsNothing = status === "absent" || status === "pending" || status === "running";
      if (knowsNothing && table.isFree(offset)) violated("I21", `${name}: its entry is free`);
      if (status === "unknown" && !entry.dirty) violated("R11", `${name}: its entry is clean`);
      if (status === "refused" && entry.attempts < attempts)
        violated("R11", `${name}: ${entry.attempts} attempts, the holder said ${attempts}`);
    }
  };
  return {
    onStep(node, event, effects) {
      for (const effect of effects) {
        if (effect.type !== "send") continue;
        if (effect.message.kind === "answer") answers(node, effect.message.items);
        if (effect.message.kind === "question") noteOthers(node, effect.to, effect.message);
      }
      if (node.core!.leader === null) return;
      const before = stampBefore(node);
      if (event.type === "message" && event.message.kind === "answer") taken(node, event.message, before);
    },
  };
}

/** These faults put no task in doubt: no process is killed or paused, and no node is cut off. */
const HARMLESS: readonly FaultKind[] = [
  "move",
  "rebalance-storm",
  "drain",
  "slow-handlers",
  "slow-log",
  "set-aside-trouble",
  "check-trouble",
];

/** I23: without a check, `onUnknown` decides about a task only after a harmful fault, or a run that ended unknown. */
export function noNeedlessDoubt(world: World): Observer {
  const { past } = world;
  const decided = new Map<string, number>();
  // A node that is slow to reach Kafka is then as slow to reach its coordinator, and can lose its session.
  const isCutOff = (): boolean => world.settings.coordinator === "kafka" && past.hadFault("slow-log");
  const isHarmed = (): boolean => past.interruptions.size > 0 || past.hadFaultExcept(...HARMLESS) || isCutOff();
  const keysOnly = world.settings.headerIds === 0;
  return {
    onHistory(event: HistoryEvent) {
      if (world.settings.hasCheck || event.type !== "set-aside" || event.reason !== "unknown" || isHarmed()) return;
      if ((world.runsByTask.get(event.taskId) ?? []).some((run) => run.outcome === "unknown")) return;
      violated("I23", `${event.taskId} was parked at ${event.at} on ${event.node}, and nothing had happened to it`);
    },
    onStep(node) {
      if (world.settings.hasCheck || !keysOnly) return;
      const { byPolicy } = node.core!.ctx.settled;
      if (byPolicy === (decided.get(node.incarnation) ?? 0) || isHarmed()) return;
      decided.set(node.incarnation, byPolicy);
      if (!world.runs.some((run) => run.outcome === "unknown"))
        violated("I23", `${node.name} let onUnknown decide at ${world.now}, and nothing had happened`);
    },
  };
}

/** I24: a task without an id of its own is checked only if its entry is dirty or suspect in every replica. */
export function noCheckWithoutEvidence(world: World): Observer {
  return observeEffects("check", (node, { partitionId, offset }) => {
    if (world.log[partitionOf(partitionId)]?.[offset]?.taskId !== "") return;
    for (const inSyncNode of inSyncReplicas(world)) {
      const table = inSyncNode.core!.replica.table.partition(partitionId);
      if (table.isDirty(offset) || isSuspect(table, offset)) continue;
      if (returnedMeanwhile(world, node, inSyncNode, partitionId, offset)) continue;
      const what = `${node.name} checks ${placeOf(partitionId, offset)} at ${world.now}`;
      violated("I24", `${what}; at ${inSyncNode.name} its entry is ${JSON.stringify(table.read(offset))}`);
    }
  });
}
