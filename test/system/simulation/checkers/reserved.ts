/** I31: a commit reserves few tasks that have not started. */
import { isLater, topicIndexOf, type PartitionId } from "../../../../src/core/protocol/identity.ts";
import { bitAt, parseMetadata } from "../../../../src/core/member/partition/metadata.ts";
import { LocalTaskState } from "../../../../src/core/member/partition/task-life.ts";
import { covers, NO_RANGES, type Ranges } from "../../../../src/core/collections/ranges.ts";
import type { Observer, SimulatedNode, World } from "../observer.ts";
import { partitionOf } from "../partition-numbers.ts";
import { type Commit, keyOf, LOSING_COMMITS, placeOf, reservedBy, violated } from "./checker.ts";

/** A node judges the pace of a topic by the handlers that ended in this time. */
const PACE_MS = 1_000;

interface Pace {
  readonly ended: { readonly at: number; readonly ms: number }[];
  running: number;
}

interface Reserving {
  /** By the topic's index. */
  readonly paces: Map<number, Pace>;
  /** What the commits of former owners reserved. */
  readonly carried: Map<PartitionId, Ranges>;
}

/**
 * I31: any commit can be the last one before all nodes are lost, and then the tasks that it reserves are in doubt. So
 * it reserves no more untouched tasks than the node has free slots, plus those that it can start in two commit
 * intervals.
 */
export function fewAreReserved(world: World): Observer {
  const nodes = new Map<string, Reserving>();
  /** Records that a node has started, checked, moved to a side topic or dropped. */
  const touched = new Set<string>();
  /** The ids of the tasks to which anything has happened since they were produced. */
  const mayBeFinished = new Set<string>();
  const of = ({ incarnation }: SimulatedNode): Reserving =>
    nodes.getOrInsertComputed(incarnation, () => ({ paces: new Map(), carried: new Map() }));
  const paceOf = (node: SimulatedNode, partitionId: PartitionId): Pace =>
    of(node).paces.getOrInsert(topicIndexOf(partitionId), { ended: [], running: 0 });

  /** How many tasks of the topic can start, if all handlers are as quick as the quickest recent one. */
  const mostOf = (node: SimulatedNode, partitionId: PartitionId): number => {
    const { concurrency, topicConcurrency, timing } = world.settings;
    if (node.core!.member.state.slots.paused.has(partitionId)) return 0;
    const { ended, running } = paceOf(node, partitionId);
    const slots = Math.min(concurrency, topicConcurrency);
    while (ended.length > 0 && ended[0]!.at < ended.at(-1)!.at - PACE_MS) ended.shift();
    const quickestMs = Math.max(1, Math.min(...ended.map(({ ms }) => ms)));
    return Math.max(0, slots - running) + Math.ceil((slots * 2 * timing.commitIntervalMs) / quickestMs);
  };

  const untouched = (
    node: SimulatedNode,
    partitionId: PartitionId,
    reserved: Ranges,
    isFinal: (offset: number) => boolean,
  ): number => {
    const partition = partitionOf(partitionId);
    const carried = of(node).carried.get(partitionId) ?? NO_RANGES;
    const partitionState = node.core?.member.state.partitions.get(partitionId);
    let count = 0;
    for (let i = 0; i < reserved.length; i += 2)
      for (let offset = reserved[i]!; offset < reserved[i + 1]!; offset++) {
        const exists = isLater(partitionId)
          ? world.taskIdOf(partition, offset) !== ""
          : world.log[partition]?.[offset]?.isGap === false;
        if (!exists || touched.has(keyOf(partition, offset))) continue;
        // A range can include tasks that the commit marks as final, and no crash puts those in doubt.
        if (isFinal(offset)) continue;
        // A record that the leader reports as finished is dropped without an effect, and stays reserved until it has
        // its row.
        const isDropped =
          partitionState?.stateOf(offset) === LocalTaskState.alreadyDone &&
          mayBeFinished.has(world.taskIdOf(partition, offset));
        if (!covers(carried, offset) && !isDropped) count++;
      }
    return count;
  };

  const judge = (node: SimulatedNode, { commits }: Commit): void => {
    const counts = new Map<number, number>();
    for (const { partitionId, position, metadata } of commits) {
      const read = parseMetadata(metadata, position);
      if (read === null) continue;
      const reserved = read.mayRun;
      const here = untouched(node, partitionId, reserved, (offset) => bitAt(read.finals, offset - position));
      if (here === 0) continue;
      const count = here + (counts.get(topicIndexOf(partitionId)) ?? 0);
      counts.set(topicIndexOf(partitionId), count);
      const most = mostOf(node, partitionId);
      if (count <= most) continue;
      const where = `up to partition ${partitionOf(partitionId)} (${reserved.join()})`;
      violated(
        "I31",
        `${node.name} reserves ${count} untouched tasks at ${world.now}, ${where}; ${most} can start soon`,
      );
    }
  };

  return {
    quietSteps: ["assigned", "results"],
    onHistory(event) {
      if ("taskId" in event && event.type !== "produced") mayBeFinished.add(event.taskId);
    },
    onStep(node, event, effects) {
      // After these faults a new owner reserves everything that may have run (rule C2).
      if (world.past.hadFault(...LOSING_COMMITS)) return;
      if (event.type === "assigned") {
        for (const { partitionId, committed, metadata } of event.partitions)
          of(node).carried.set(partitionId, reservedBy({ metadata, position: committed ?? 0 }));
      } else if (event.type === "results") {
        const pace = paceOf(node, event.partitionId);
        pace.running -= event.offsets.length;
        pace.ended.push({ at: world.now, ms: Math.min(...event.runMs) });
      }
      for (const effect of effects) {
        if (effect.type === "commit") judge(node, effect);
        else if (effect.type === "check" || effect.type === "side-topic-write")
          touched.add(placeOf(effect.partitionId, effect.offset));
        else if (effect.type === "execute" || effect.type === "no-run") {
          for (const offset of effect.offsets) touched.add(placeOf(effect.partitionId, offset));
          if (effect.type === "execute") paceOf(node, effect.partitionId).running += effect.offsets.length;
        }
      }
    },
  };
}
