/** I14, I15 and I17: the replicas of the grant table and of the filter. */
import { partitionOf } from "../partition-numbers.ts";
import { LocalTaskState } from "../../../../src/core/member/partition/task-life.ts";
import { isFinalPhase } from "../../../../src/core/replica/partition-table.ts";
import type { Observer, Run, SimulatedNode, World } from "../observer.ts";
import { actingLeader, inSyncReplicas, keyOf, placeOf, statesOf, violated } from "./checker.ts";
import { releasedOf } from "./released.ts";

/** Comparing is costly. So `compare` runs only every `everyMs`, when the in-sync set changes, and at rest. */
function whenComparing(
  world: World,
  everyMs: number,
  compare: () => void,
): Required<Pick<Observer, "worldOnly" | "afterEvent" | "atRest">> {
  let nextAt = everyMs;
  let version = Number.NaN;
  return {
    worldOnly: true,
    afterEvent(process) {
      if (process !== null) return;
      if (version === world.inSyncVersion && world.now < nextAt) return;
      version = world.inSyncVersion;
      nextAt = world.now + everyMs;
      compare();
    },
    atRest: compare,
  };
}

/** I14: the filter of a node knows every task id that the node's index of the journal has. */
export function noFalseNegative(world: World): Observer {
  const released = releasedOf(world);
  const compare = (): void => {
    for (const inSyncNode of inSyncReplicas(world)) {
      const { ids } = inSyncNode.core!.replica;
      for (const [partitionId, partition] of released.partitions)
        for (const [offset, { hi, lo }] of partition.entries)
          if (ids.find(hi, lo).length > 0 && !ids.has(hi, lo))
            violated(
              "I14",
              `the filter of ${inSyncNode.name} does not know ${placeOf(partitionId, offset)} at ${world.now}`,
            );
    }
  };
  return whenComparing(world, 5_000, compare);
}

/** I15: a replica that has applied the leader's last delta has the same table as the leader. */
export function replicasAreEqual(world: World): Observer {
  const compare = (): void => {
    const leader = actingLeader(world);
    if (leader === null) return;
    const { state } = leader.core!.leader!;
    if (!state.replication.builder.empty) return;
    for (const inSyncNode of inSyncReplicas(world)) {
      const { replica } = inSyncNode.core!;
      if (inSyncNode === leader || replica.appliedEpoch !== state.epoch || replica.appliedSeq !== state.replication.seq)
        continue;
      compareTables(world, leader, inSyncNode);
    }
  };
  return whenComparing(world, 3_000, compare);
}

function compareTables(world: World, leader: SimulatedNode, inSyncNode: SimulatedNode): void {
  const theirs = inSyncNode.core!.replica.table;
  for (const [partitionId, table] of leader.core!.replica.table.partitions) {
    const other = theirs.partition(partitionId);
    const where = `partition ${partitionOf(partitionId)} at ${world.now}`;
    if (table.from < 0) continue;
    if (table.from !== other.from || table.watermark !== other.watermark || table.entries !== other.entries)
      violated(
        "I15",
        `${where}: ${leader.name} has [${table.from}, ${table.watermark}) and ${table.entries} entries, ` +
          `${inSyncNode.name} [${other.from}, ${other.watermark}) and ${other.entries}`,
      );
    for (let offset = table.watermark; offset < table.top; offset++) {
      const mine = JSON.stringify(table.read(offset));
      const its = JSON.stringify(other.read(offset));
      if (mine !== its)
        violated("I15", `${where}, offset ${offset}: ${leader.name} has ${mine}, ${inSyncNode.name} ${its}`);
    }
  }
}

/** I17: until the watermark passes an executed task, its node or every replica still knows that it was executed. */
export function executedIsKnown(world: World): Observer {
  let open: Run[] = [];
  const isKnown = (run: Run): boolean => {
    const node = world.nodes.get(run.node);
    if (node === undefined || node.process.pid !== run.pid || node.process.state === "dead" || node.core === null)
      return true;
    const partitionId = world.partitionIdOf(run.partition);
    const states = statesOf(node, partitionId, run.offset);
    if (states.includes(LocalTaskState.executed) || states.includes(LocalTaskState.executing)) return true;
    return inSyncReplicas(world).every((inSyncNode) => {
      const table = inSyncNode.core!.replica.table.partition(partitionId);
      return run.offset < table.watermark || isFinalPhase(table.phaseOf(run.offset));
    });
  };
  const passed = (run: Run): boolean => {
    const copies = inSyncReplicas(world);
    return (
      copies.length > 0 &&
      copies.every(
        (inSyncNode) =>
          run.offset < inSyncNode.core!.replica.table.partition(world.partitionIdOf(run.partition)).watermark,
      )
    );
  };
  return {
    onHistory(event) {
      if (event.type !== "handler-end" || event.outcome !== "success") return;
      const run = world.runs[event.run - 1]!;
      if (!run.hasWaited) open.push(run); // otherwise it ran in a partition of `<topic>.later`
    },
    everyMs: 1_000,
    afterEvent() {
      open = open.filter((run) => !passed(run));
      for (const run of open)
        if (!isKnown(run))
          violated(
            "I17",
            `${run.taskId} (${keyOf(run.partition, run.offset)}) was executed on ${run.node}, and nobody knows at ${world.now}`,
          );
    },
  };
}
