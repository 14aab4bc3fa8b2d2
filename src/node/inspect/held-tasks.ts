/**
 * Lists the unfinished tasks in this node's memory, for `GET /list`. It scans every partition's state, because keeping
 * an index would cost time for every task.
 *
 * "Held" here means any task in memory, not only the state `LocalTaskState.held`.
 */
import { isFinal, LocalTaskState } from "../../core/member/partition/task-life.ts";
import type { PartitionState } from "../../core/member/partition/partition-state.ts";
import type { MemberState } from "../../core/member/state/state.ts";
import type { PartitionId } from "../../core/protocol/identity.ts";
import { describeWait, describeRevokedWait, describeUnfetchedWait } from "./task-waits.ts";
import { WaitFinder } from "./why-waits.ts";
import type { Wait } from "../../admin/api/task-view.ts";
import { isDelayed } from "./read-topics.ts";
import type { ListName, ListState } from "../../admin/api/task-list.ts";
import { retryingSince } from "./retrying-tasks.ts";

export interface HeldTask {
  readonly offset: number;
  readonly list: ListState;
  readonly isRetrying: boolean;
  /** null if the record has no task id of its own. */
  readonly id: string | null;
  readonly attempts: number;
  /** When the task came into doubt, by the core's clock. */
  readonly inDoubtSince?: number | undefined;
  /** Computes what the task waits for. It is lazy, because most tasks are not shown. */
  readonly wait: () => Wait;
}

/** The tasks of one partition. They are read lazily from the core's state, which the core's next step changes. */
export interface HeldTasks {
  readonly partitionId: PartitionId;
  /** In the order of their offsets. */
  readonly tasks: Iterable<HeldTask>;
  /** The offsets [from, to) that this node has not fetched yet; null if the partition has moved to another node. */
  readonly unfetched: { readonly from: number; readonly to: number; readonly waitsFor: string } | null;
}

/** Returns the tasks that belong on the list `wanted`, in the order of the partition ids. */
export function heldTasks(member: MemberState, wanted: ListName, now: number): HeldTasks[] {
  const { partitions, revoked } = member;
  const finder = new WaitFinder(member, now);
  const ids = new Set([...partitions.keys(), ...(wanted === "running" ? revoked.partitions.keys() : [])]);
  return [...ids]
    .sort((a, b) => a - b)
    .map((partitionId) => {
      const partition = partitions.get(partitionId);
      if (partition === undefined) return { partitionId, tasks: stillRunning(member, partitionId), unfetched: null };
      const unfetched = {
        from: partition.fetchPosition,
        to: partition.log.end,
        waitsFor: describeUnfetchedWait(finder, partition),
      };
      return { partitionId, tasks: tasksInPartition(finder, partition, wanted), unfetched };
    });
}

function* tasksInPartition(finder: WaitFinder, partition: PartitionState, wanted: ListName): Generator<HeldTask> {
  for (let offset = partition.committable; offset < partition.fetchPosition; offset++) {
    const list = listOf(partition, offset);
    if (list === null || (list !== wanted && wanted !== "retrying")) continue;
    // The cell skips such a record when its turn comes. It is no task that waits.
    if (partition.requeued.passedBy.has(offset)) continue;
    const isRetrying = retryingSince(finder, partition, offset) !== null;
    if (wanted === "retrying" && !isRetrying) continue;
    yield {
      offset,
      list,
      isRetrying,
      id: partition.idOf(offset),
      attempts: partition.attemptsOf(offset),
      inDoubtSince: partition.doubts.get(offset)?.since,
      wait: () => describeWait(finder, partition, offset),
    };
  }
}

/** Returns the list on which the task belongs, or null if it is finished. */
export function listOf(partition: PartitionState, offset: number): ListState | null {
  const state = partition.stateOf(offset);
  if (state === LocalTaskState.absent || isFinal(state)) return null;
  if (state === LocalTaskState.executing) return "running";
  // Both may have run before. A doubtful task waits for the leader, and an adopted one for its check on this node.
  if (state === LocalTaskState.doubtful || state === LocalTaskState.adopted) return "in-doubt";
  return isDelayed(partition, offset) ? "delayed" : "waiting";
}

/** The handlers that still run here, although their partition has moved to another node. */
function stillRunning({ revoked }: MemberState, partitionId: PartitionId): HeldTask[] {
  return [...revoked.partitions.get(partitionId)!]
    .filter(([, { state }]) => state === LocalTaskState.executing)
    .map(([offset, { id, attempts, state }]) => ({
      offset,
      list: "running" as const,
      isRetrying: false,
      id,
      attempts,
      wait: () => describeRevokedWait(state, null),
    }))
    .sort((a, b) => a.offset - b.offset);
}
