/** Finds many task ids in this node's memory, for a status or a cancel. One scan of the topic serves all of them. */
import { Flag, isFinal, LocalTaskState } from "../../core/member/partition/task-life.ts";
import type { PartitionState } from "../../core/member/partition/partition-state.ts";
import { movesAfterCheck } from "../../core/member/retries/retry-policy.ts";
import type { MemberState } from "../../core/member/state/state.ts";
import { nodeIdOf, topicIndexOf, type RecordPosition } from "../../core/protocol/identity.ts";
import { LastRunEnd } from "../../core/protocol/messages.ts";
import { JournalOutcome } from "../../core/protocol/outcomes.ts";
import type { ListState } from "../../admin/api/task-list.ts";
import { listOf } from "./held-tasks.ts";
import { isUnstartedInQueue } from "./unstarted-in-queue.ts";

/**
 * How far a record whose attempt may have had its effect has come:
 * - possible: its owner cannot tell yet how the attempt has ended, as after a rebalance.
 * - thrown: the attempt has ended in doubt on this node. The grant table shows that only after `holdMs`.
 * - recorded: the grant table shows it, or the leader has given the task to this node for its check.
 * - checked-first: it moves to `<topic>.later` after its check (R23i).
 * - moving: it moves there now, or when its effect has settled.
 */
export type DoubtStage = "possible" | "thrown" | "recorded" | "checked-first" | "moving";

export interface TaskInMemory extends RecordPosition {
  readonly id: string;
  /** Null if the record has ended or moves to a side topic, and its journal row may still be missing. */
  readonly list: ListState | null;
  readonly wasTried: boolean;
  readonly doubt: DoubtStage | undefined;
  readonly isUnstartedInQueue?: true;
}

/** `ids` are in the form in which the journal stores them. */
export function tasksById(member: MemberState, topic: number, ids: ReadonlySet<string>): TaskInMemory[] {
  const found: TaskInMemory[] = [];
  for (const [partitionId, partition] of member.partitions) {
    if (topicIndexOf(partitionId) !== topic) continue;
    for (let offset = partition.base; offset < partition.fetchPosition; offset++) {
      const id = partition.idOf(offset);
      if (id === null || !ids.has(id)) continue;
      const state = partition.stateOf(offset);
      if (state === LocalTaskState.absent || (isFinal(state) && partition.has(offset, Flag.recorded))) continue;
      const doubt = findDoubt(member, partition, offset);
      const isEarly = doubt === "possible" && hasMovedEarly(member, partition, offset);
      const list = isEnding(state) ? null : isEarly ? "delayed" : listOf(partition, offset);
      const task = { id, partitionId, offset, list, wasTried: partition.waits.wasTried(offset), doubt };
      found.push(isUnstartedInQueue(partition, offset) ? { ...task, isUnstartedInQueue: true } : task);
    }
  }
  // Of a partition that has moved away, the new owner reports the tasks that wait.
  for (const [partitionId, tasks] of member.revoked.partitions) {
    if (topicIndexOf(partitionId) !== topic) continue;
    for (const [offset, { id, state, sideWrite }] of tasks) {
      if (id === null || !ids.has(id) || !(state === LocalTaskState.executing || isEnding(state))) continue;
      const doubt = sideWrite?.outcome === JournalOutcome.postponedUnclear ? "moving" : undefined;
      found.push({ id, partitionId, offset, list: isEnding(state) ? null : "running", wasTried: false, doubt });
    }
  }
  return found;
}

function findDoubt({ table }: MemberState, partition: PartitionState, offset: number): DoubtStage | undefined {
  if (movesAfterCheck(partition, offset)) return "checked-first";
  if (partition.writes.get(offset)?.outcome === JournalOutcome.postponedUnclear) return "moving";
  if (listOf(partition, offset) !== "in-doubt") return undefined;
  const entry = table.partitions.get(partition.partitionId)?.read(offset);
  if (entry?.dirty === true || partition.stateOf(offset) === LocalTaskState.adopted) return "recorded";
  const { openRun, verdictLost } = partition.doubts.get(offset) ?? {};
  // After a throw, the node still has the grant of that attempt.
  const hasGrant =
    entry?.holder && entry.grantNumber === partition.grantNumbers[partition.slot(offset)] && !verdictLost;
  const ranUnknown = openRun === LastRunEnd.unknown || openRun === LastRunEnd.aborted;
  return ranUnknown || (hasGrant && partition.attemptsOf(offset) > 0) ? "thrown" : "possible";
}

/** Such a record is a doubt until its first verdict, like each from `<topic>.later`. */
function hasMovedEarly({ ctx }: MemberState, { requeued, waits }: PartitionState, offset: number): boolean {
  const isRequeued = requeued.dueRecords.has(offset) && requeued.decisionAt(offset) === undefined;
  return isRequeued && !waits.wasTried(offset) && (waits.startsAt.get(offset) ?? 0) > ctx.now;
}

function isEnding(state: number): boolean {
  return state === LocalTaskState.writing || isFinal(state);
}

/**
 * Returns the high halves of the hashes of the task ids that these nodes hold a grant for. No task starts before each
 * in-sync node has its grant in its table, so these nodes run no other id. Null if this node may not be in sync.
 */
export function hashesHeldBy(
  { admitted, lease, table: { partitions } }: MemberState,
  topic: number,
  nodeIds: ReadonlySet<string>,
  now: number,
): Set<number> | null {
  if (!admitted || !lease.valid(now)) return null;
  const hashes = new Set<number>();
  for (const [partitionId, table] of partitions) {
    if (topicIndexOf(partitionId) !== topic) continue;
    for (let offset = table.watermark; offset < table.top; offset++) {
      const holder = table.holderOf(offset);
      if (holder !== "" && nodeIds.has(nodeIdOf(holder))) hashes.add(table.hashes[2 * table.slot(offset)]!);
    }
  }
  return hashes;
}
