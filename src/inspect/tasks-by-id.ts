/** Finds many task ids in this node's memory, for `POST /tasks/status`. One scan of the topic serves all of them. */
import { Flag, isFinal, LocalTaskState } from "../core/member/partition/task-life.ts";
import type { MemberState } from "../core/member/state/state.ts";
import { type PartitionId, topicIndexOf } from "../core/protocol/identity.ts";
import type { ListState } from "../http-api/task-list.ts";
import { listOf } from "./held-tasks.ts";
import { isUnstartedInQueue } from "./unstarted-in-queue.ts";

export interface TaskInMemory {
  readonly id: string;
  readonly partitionId: PartitionId;
  readonly offset: number;
  /** Null if the record has ended or moves to a side topic, and its journal row may still be missing. */
  readonly list: ListState | null;
  readonly wasTried: boolean;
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
      const list = isEnding(state) ? null : listOf(partition, offset);
      const task = { id, partitionId, offset, list, wasTried: partition.waits.wasTried(offset) };
      found.push(isUnstartedInQueue(partition, offset) ? { ...task, isUnstartedInQueue: true } : task);
    }
  }
  // Of a partition that has moved away, the new owner reports the tasks that wait.
  for (const [partitionId, tasks] of member.revoked.partitions) {
    if (topicIndexOf(partitionId) !== topic) continue;
    for (const [offset, { id, state }] of tasks)
      if (id !== null && ids.has(id) && (state === LocalTaskState.executing || isEnding(state)))
        found.push({ id, partitionId, offset, list: isEnding(state) ? null : "running", wasTried: false });
  }
  return found;
}

function isEnding(state: number): boolean {
  return state === LocalTaskState.writing || isFinal(state);
}
