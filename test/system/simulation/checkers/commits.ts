/** I18, I19 and I25: the commits to Kafka, and the watermark that follows them. */
import { LATER_FROM, type PartitionId } from "../../../../src/core/protocol/identity.ts";
import { partitionOf } from "../partition-numbers.ts";
import { bitAt, parseMetadata } from "../../../../src/core/member/partition/metadata.ts";
import { covers } from "../../../../src/core/collections/ranges.ts";
import { Flag } from "../../../../src/core/member/partition/task-life.ts";
import type { Observer, Run, SimulatedNode, World } from "../observer.ts";
import { type Commit, describeRun, inSyncReplicas, keyOf, placeOf, violated } from "./checker.ts";

/** I18: within an epoch a partition's watermark (W) never falls, and it never passes the highest commit. */
export function watermarkFollowsCommits(world: World): Observer {
  const highest: number[] = [];
  const watermarks = new Map<number, Map<PartitionId, number>>();
  return {
    onHistory(event) {
      if (event.type === "committed")
        highest[event.partition] = Math.max(highest[event.partition] ?? 0, event.position);
    },
    onStep(node) {
      const state = node.core!.leader?.state;
      if (state === undefined || !state.active) return;
      const known = watermarks.getOrInsertComputed(state.epoch, () => new Map());
      for (const [partitionId, table] of node.core!.replica.table.partitions) {
        const before = known.get(partitionId) ?? 0;
        if (table.watermark === before) continue;
        const name = `${node.name} (epoch ${state.epoch}): the watermark of partition ${partitionOf(partitionId)}`;
        if (table.watermark < before)
          violated("I18", `${name} fell from ${before} to ${table.watermark} at ${world.now}`);
        known.set(partitionId, table.watermark);
        const partition = partitionOf(partitionId);
        if (partition >= LATER_FROM) continue; // the history has no commits of `<topic>.later`
        const limit = Math.max(highest[partition] ?? 0, world.logStart[partition] ?? 0);
        if (table.watermark > limit)
          violated("I18", `${name} is ${table.watermark} at ${world.now}; committed was ${limit} at most`);
      }
    },
  };
}

/**
 * I19: a node commits only partitions that it owns in its own view. The node may not know of the latest rebalance yet.
 */
export function commitsAreOwned(world: World): Observer {
  const positions = new Map<string, number>();
  const sent = new Map<string, Commit>();
  const judge = (node: SimulatedNode, commit: Commit): void => {
    const { state } = node.core!.member;
    const name = `commit ${commit.number} of ${node.name} at ${world.now}`;
    if (commit.generation !== state.group.generation)
      violated("I19", `${name} is of generation ${commit.generation}, joined is ${state.group.generation}`);
    if (state.group.standing !== "in" && state.group.standing !== "leaving")
      violated("I19", `${name} is sent while "${state.group.standing}"`);
    for (const { partitionId, position } of commit.commits) {
      const where = `${name}, partition ${partitionOf(partitionId)}, position ${position}`;
      const partition = state.partitions.get(partitionId);
      if (partition === undefined || partition.generation !== commit.generation) violated("I19", `${where}: not owned`);
      const known =
        positions.get(`${node.incarnation}|${partition.ownership}|${partitionId}`) ??
        partition.assignment.startPosition;
      if (position < known) violated("I19", `${where}: below ${known}, which is committed`);
      if (position > partition.committable && position > partition.committed)
        violated("I19", `${where}: ${partition.committable} is not finished`);
    }
  };
  return {
    quietSteps: ["commit-result"],
    onStep(node, event, effects) {
      if (event.type === "commit-result" && event.outcome === "committed") {
        const commit = sent.get(`${node.incarnation}|${event.number}`);
        const { partitions } = node.core!.member.state;
        for (const { partitionId, position } of commit?.commits ?? []) {
          const partition = partitions.get(partitionId);
          if (partition?.generation === commit!.generation)
            positions.set(`${node.incarnation}|${partition.ownership}|${partitionId}`, position);
        }
      }
      for (const effect of effects) {
        if (effect.type !== "commit") continue;
        sent.set(`${node.incarnation}|${effect.number}`, effect);
        judge(node, effect);
      }
    },
  };
}

/**
 * After these faults earlier runs are not judged: their offsets may hold other tasks now, or the commit that reserved
 * them is gone.
 */
const CLEARING: readonly string[] = ["truncation", "replay", "foreign-commit", "offsets-lost"];

/**
 * I25: when all nodes die, the next leader learns only from the stored commits which tasks may have run. So three
 * things must hold:
 * - The stored commit reserves each started task above its position, or marks it as final. Failed runs are exempt.
 * - A leader that starts without state has a table entry for each such task.
 * - A task with a dirty entry starts only after its check. Without a check, `onUnknown` or an operator must allow it.
 */
export function coldStartIsSafe(world: World): Observer {
  const open: Map<number, Run>[] = world.log.map(() => new Map());
  /** The partitions whose stored commit is not from their owner, or was lost. They are not judged. */
  const foreign = new Set<number>();
  /**
   * By partition: nodes whose commits were accepted after the partition had moved. Their runs are not judged, because
   * the new owner's commits need not reserve them.
   */
  const misled = open.map(() => new Set<string>());
  const judged = new Set<string>();
  /** The records whose check a process has asked. */
  const checked = new Set<string>();
  const nameOf = ({ incarnation }: SimulatedNode, partitionId: PartitionId, offset: number): string =>
    `${incarnation}|${keyOf(partitionId, offset)}`;
  let read = 0;
  const readRuns = (): void => {
    for (; read < world.runs.length; read++) {
      const run = world.runs[read]!;
      if (run.hasWaited) continue; // it belongs to a record in `<topic>.later`
      open[run.partition]!.set(run.offset, run);
      judgeReserved(run.partition, run);
    }
  };
  const judgeReserved = (partition: number, run: Run): void => {
    const position = world.committed[partition] ?? 0;
    if (run.offset < position || run.outcome === "failure" || foreign.has(partition)) return;
    if (misled[partition]!.has(run.node)) return;
    const stored = parseMetadata(world.metadata[partition] ?? "", position);
    if (stored !== null && (covers(stored.mayRun, run.offset) || bitAt(stored.finals, run.offset - position))) return;
    const says = stored === null ? "nothing" : `that it reserves ${stored.mayRun.join()}`;
    violated("I25", `the stored commit of partition ${partition} at ${position} says ${says}: ${describeRun(run)}`);
  };
  const startsChecked = (node: SimulatedNode, partitionId: PartitionId, offset: number): void => {
    const partition = node.core!.member.state.partitions.get(partitionId);
    if (partition === undefined) return;
    const { hasCheck, onUnknown } = node.core!.ctx.topic(partitionId);
    const mayBeCleared = hasCheck
      ? checked.has(nameOf(node, partitionId, offset))
      : onUnknown === "execute" || partition.requeued.decisionAt(offset) !== undefined;
    if (mayBeCleared && partition.has(offset, Flag.checked)) return;
    const key = placeOf(partitionId, offset);
    for (const inSyncNode of inSyncReplicas(world))
      if (inSyncNode.core!.replica.table.partition(partitionId).isDirty(offset))
        violated(
          "I25",
          `${key} starts on ${node.name} at ${world.now} without a check; it is dirty at ${inSyncNode.name}`,
        );
  };
  const suspects = (node: SimulatedNode): void => {
    const state = node.core!.leader?.state;
    if (state === undefined || !state.active || !state.coldStart.isUnclean || state.epoch < world.epoch) return;
    for (const partitionId of state.coldStart.partitions) {
      const key = `${state.epoch}|${partitionId}`;
      // Without the journal's rows the watermark stays low. Then the table has no room for all tasks of the commit.
      if (judged.has(key) || foreign.has(partitionOf(partitionId)) || !state.journalBarrier.isComplete(partitionId))
        continue;
      judged.add(key);
      const table = node.core!.replica.table.partition(partitionId);
      for (const [offset, run] of open[partitionOf(partitionId)] ?? [])
        if (offset >= table.watermark && run.outcome !== "failure" && !table.has(offset) && offset >= table.lostEnd)
          violated("I25", `${node.name} lost its table and has no entry at ${world.now}: ${describeRun(run)}`);
    }
  };
  return {
    onHistory(event) {
      if (event.type === "batch-join") {
        // This start replaces the earlier run, even if the task is handed back before its batch begins.
        readRuns();
        open[event.partition]!.delete(event.offset);
      } else if (event.type === "committed") {
        const { partition, position, node } = event;
        if (node === world.owner[partition] && !world.past.hadFault("truncation")) {
          foreign.delete(partition);
          misled[partition]!.delete(node);
        } else {
          // This commit replaces the owner's commit, but does not reserve the tasks that the owner has started.
          foreign.add(partition);
          misled[partition]!.add(node);
          open[partition]!.clear();
        }
        for (const [offset, run] of open[partition]!) {
          if (offset < position) open[partition]!.delete(offset);
          else judgeReserved(partition, run);
        }
      } else if (event.type === "fault" && CLEARING.includes(event.kind)) {
        read = world.runs.length;
        for (const [partition, runs] of open.entries()) {
          runs.clear();
          foreign.add(partition);
        }
      }
    },
    onStep(node, _event, effects) {
      readRuns();
      for (const effect of effects)
        if (effect.type === "check") checked.add(nameOf(node, effect.partitionId, effect.offset));
        else if (effect.type === "execute")
          for (const offset of effect.offsets) startsChecked(node, effect.partitionId, offset);
      suspects(node);
    },
  };
}
