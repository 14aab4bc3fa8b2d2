/**
 * Finds the task that keeps each partition from being committed further: its lowest unfinished offset. The owner of the
 * partition knows which task that is, and the leader knows which other node may still be running it. The overview and
 * the alarm `order` use this.
 */
import { leaderView } from "./leader-view.ts";
import type { Leader } from "../../core/leader/leader.ts";
import { staysInPlace } from "../../core/member/partition/order.ts";
import { LocalTaskState } from "../../core/member/partition/task-life.ts";
import type { PartitionState } from "../../core/member/partition/partition-state.ts";
import type { NodeCore } from "../../core/node.ts";
import { nodeIdOf, type PartitionId } from "../../core/protocol/identity.ts";
import { describeWait } from "./task-waits.ts";
import { WaitFinder } from "./why-waits.ts";
import type { PartitionBlocker, BlockedPartition, NodeBlockers } from "../../admin/api/partition-blockers.ts";

/** A blocker is reported only after this time: runs and retries are ordinary work, but a doubt is usually brief. */
const NOTABLE_MS = 10_000;
const NOTABLE_DOUBT_MS = 1_000;
/** A key with at most this share of the queued tasks is not a hot key. */
const BACKLOG_SHARE = 0.1;

export function findBlockers(node: NodeCore, now: number): NodeBlockers {
  const partitions = [...node.member.state.partitions.values()];
  const finder = new WaitFinder(node.member.state, now);
  return {
    own: partitions.flatMap((partition) => findOwnBlocker(node, partition, finder) ?? []),
    leader: node.leader === null ? [] : findLeaderBlockers(node.leader, now),
  };
}

/** Returns null for a task that only waits to be scheduled. `topicWaits` gives one reason for all such tasks. */
function findOwnBlocker(node: NodeCore, partition: PartitionState, finder: WaitFinder): BlockedPartition | null {
  const { partitionId, committable: offset, commits } = partition;
  const forMs = Math.round(finder.now - commits.blockedSince);
  const isInDoubt = partition.doubts.has(offset);
  if (partition.stopped !== "" || forMs < (isInDoubt ? NOTABLE_DOUBT_MS : NOTABLE_MS)) return null;
  const state = partition.stateOf(offset);
  const isRetried = partition.lanes.timed.has(offset) && partition.waits.wasTried(offset);
  if (!isInDoubt && !isRetried && state !== LocalTaskState.executing && state !== LocalTaskState.writing) return null;
  const { waitsFor, withinMs } = describeWait(finder, partition, offset);
  const why =
    state === LocalTaskState.executing ? `it runs on ${nodeIdOf(node.incarnation)}` : `it waits for ${waitsFor}`;
  const { uncommittedSpanMax } = node.ctx.settings;
  // Large records can fill the memory before the read-ahead is used up.
  const isFull = partition.log.end > partition.fetchPosition && partition.lanes.untried === 0;
  const roomLeft = isFull ? 0 : Math.max(0, offset + uncommittedSpanMax - partition.log.end);
  const isPaused = node.member.state.slots.paused.has(partitionId);
  // A task with `order: "key"` cannot move to `<topic>.later`, so it stops the partition once the read-ahead is used
  // up. From half of that on, the report says how many more records fit.
  const room = staysInPlace(partition, offset) && !isPaused && 2 * roomLeft <= uncommittedSpanMax && { roomLeft };
  return { pid: partitionId, offset, id: partition.idOf(offset) ?? "", forMs, isInDoubt, why, withinMs, ...room };
}

/** One hot key of an ordered topic fills the read-ahead, so fetching pauses although slots are free (R26). */
export interface KeyBacklog {
  readonly partitionId: PartitionId;
  /** The offset of a task with that key. */
  readonly offset: number;
  /** How many fetched tasks are queued for the key. */
  readonly waiting: number;
  /** How many records of the partition are not fetched yet. */
  readonly unread: number;
}

export function keyBacklogs(node: NodeCore): KeyBacklog[] {
  const { partitions, slots } = node.member.state;
  return [...partitions.values()].flatMap(({ partitionId, keys, lanes, log, fetchPosition, stopped }) => {
    const unread = log.end - fetchPosition;
    if (keys?.isOrdered !== true || unread <= 0 || stopped !== "" || slots.paused.has(partitionId)) return [];
    const { slotsMax, used } = slots.of(partitionId);
    const line = lanes.size < Math.min(slotsMax - used, slots.free) ? keys.longestQueue() : null;
    if (line === null || line.queued <= BACKLOG_SHARE * keys.queued) return [];
    return [{ partitionId, offset: line.first, waiting: line.queued, unread }];
  });
}

/** Explains each partition's lowest unfinished grant, if it waits for another node or for a run's effect to settle. */
function findLeaderBlockers(leader: Leader, now: number): PartitionBlocker[] {
  return [...leader.state.replica.table.partitions].flatMap(([partitionId, table]) => {
    // The table's entries lie in [watermark, top).
    const [offset = -1] = table.openOffsets();
    const view = offset < 0 ? null : leaderView(leader, partitionId, offset, now);
    if (view === null) return [];
    const { suspect, settlesInMs, goneInMs, holderStanding, owner } = view;
    const holder = table.holderOf(offset);
    const because = (why: string, withinMs: number | null): PartitionBlocker[] => [
      { pid: partitionId, offset, why, withinMs },
    ];
    if (suspect) return because("a node may have run it before the cell lost its memory", goneInMs);
    if (settlesInMs !== null && settlesInMs > 0)
      return because("its last attempt ended unknown, and can still have an effect", settlesInMs);
    if (holderStanding === "silent") return because(`its node ${nodeIdOf(holder)} fell silent`, goneInMs);
    if (holderStanding === "dead")
      return because(`its node ${nodeIdOf(holder)} died, and its run can still have an effect`, goneInMs);
    if (holderStanding === "" || holder === owner) return [];
    return because(`${nodeIdOf(holder)} had the partition before, and may still run it`, null);
  });
}
