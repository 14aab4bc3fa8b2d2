/** Finds where tasks pile up on this node, and which setting holds them back. The overview's advice depends on both. */
import type { PartitionState } from "../../core/member/partition/partition-state.ts";
import { canMove } from "../../core/member/scheduler/moves/load.ts";
import type { NodeCore } from "../../core/node.ts";
import { formatPartition, partitionOf } from "../../core/protocol/identity.ts";
import type { Bottleneck, PartitionBacklog } from "../../admin/api/partition-backlog.ts";
import { countBacklog } from "./read-topics.ts";
import type { WaitReason } from "./wait-reasons.ts";
import { findOldestQueued, WaitFinder } from "./why-waits.ts";

const BOTTLENECKS: Readonly<Partial<Record<WaitReason, Bottleneck>>> = {
  "topic-slots": "concurrency",
  "node-slots": "concurrency",
  "retry-slots": "concurrency",
  turn: "concurrency",
  "cell-slots": "limits",
  "cell-rate": "limits",
  "turn-under-slots": "limits",
  "turn-under-rate": "limits",
  "key-rate": "limits.perKey",
  "key-concurrency": "limits.perKey",
  "key-backlog": "limits.perKey",
  "key-predecessor": "order",
  "key-rival": "order",
};

export function findBacklogs({ ctx, member: { state } }: NodeCore, now: number): PartitionBacklog[] {
  const finder = new WaitFinder(state, now);
  return [...state.partitions.values()].flatMap((partition) => {
    const waiting = countBacklog(partition) - partition.running;
    if (waiting <= 0) return [];
    const { name: topic, dueTaskPartitions } = ctx.topic(partition.partitionId);
    const name = formatPartition(topic, partitionOf(partition.partitionId), "/");
    const own = state.slots.of(partition.partitionId);
    const { concurrency } = ctx.settings;
    const leftByOthers = concurrency - (state.slots.running - own.running);
    const isCrowdedOut = leftByOthers < Math.min(own.slotsMax, concurrency / 2);
    const takersMax = canMove(state, own) ? dueTaskPartitions : undefined;
    return { topic, name, waiting, bottleneck: findBottleneck(finder, partition), isCrowdedOut, takersMax };
  });
}

function findBottleneck(finder: WaitFinder, partition: PartitionState): Bottleneck {
  const { keys, lanes, partitionId } = partition;
  let reason = finder.ofTopic([partition])?.reason;
  if (reason === undefined) return "other";
  // Between two tasks of a busy key, the next one waits only for its turn. The queue behind it shows the real cause.
  if (reason === "key" || (reason === "turn" && (keys?.queued ?? 0) > lanes.size))
    reason = finder.atKey(partition, findOldestQueued(partition)).reason;
  // Under a rate, a key has a token in hand every so often.
  const { used, slotsMax } = finder.state.slots.of(partitionId);
  if (reason === "turn" && keys?.isLimited === true && used + lanes.size < slotsMax) return "limits.perKey";
  return BOTTLENECKS[reason] ?? "other";
}
