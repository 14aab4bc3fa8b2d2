/**
 * Tracks the partitions that have stopped with an alarm and wait for an operator. The checkers expect no progress
 * there. An alarm counts only after a fault that can cause it.
 */
import type { FaultKind, HistoryEvent } from "../history.ts";
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import type { CoreEvent } from "../../../../src/core/protocol/events.ts";
import type { PartitionState } from "../../../../src/core/member/partition/partition-state.ts";
import { isLater } from "../../../../src/core/protocol/identity.ts";
import type { Observer, SimulatedNode, World } from "../observer.ts";
import { partitionOf } from "../partition-numbers.ts";
import { shared, Tracker } from "./checker.ts";

/** After these faults, the log, the group's offsets and the coordinator can contradict each other. */
const MEDDLING: readonly FaultKind[] = ["foreign-commit", "offsets-lost", "truncation", "coordinator-wipe", "replay"];

const CAUSES_OF_STOP = new Map<string, readonly FaultKind[]>([
  ["position-below-from", MEDDLING],
  ["takeover-refused", MEDDLING],
  ["truncated", MEDDLING],
  ["out-of-range", [...MEDDLING, "retention"]],
  ["commit-fatal", ["fatal-commit"]],
]);

class StoppedPartitions extends Tracker implements Observer {
  readonly #partitions = new Set<number>();
  readonly quietSteps = [];
  /** The coordinator has recorded that the journal lacks rows. So nodes that start later know it too. */
  #isRecorded = false;

  onHistory(event: HistoryEvent): void {
    if (event.type === "alarm" && this.world.past.hadFault(...(CAUSES_OF_STOP.get(event.code) ?? [])))
      this.#partitions.add(event.partition);
  }

  /** The partitions that are stopped on their present owners. */
  get current(): ReadonlySet<number> {
    return new Set(this.#partitionStates().map(({ partitionId }) => partitionOf(partitionId)));
  }

  #partitionStates(): PartitionState[] {
    if (this.#partitions.size === 0) return [];
    return [...this.world.nodes.values()]
      .flatMap(({ core }) => [...(core?.member.state.partitions.values() ?? [])])
      .filter(({ partitionId, stopped }) => stopped !== "" && this.#partitions.has(partitionOf(partitionId)));
  }

  onStep(_node: SimulatedNode, _event: CoreEvent, effects: readonly CoreEffect[]): void {
    for (const effect of effects) if (effect.type === "journal-lacks") this.#isRecorded = effect.rows !== null;
  }

  /**
   * Whether the journal lacks rows that a commit refers to. If no node has these rows, tasks with an id wait until an
   * operator acts (J10). The leader or a partition's owner has the alarm.
   */
  get lacksRows(): boolean {
    if (!this.world.past.hadFault("journal-loss")) return false;
    const hasAlarm = ({ core }: SimulatedNode): boolean =>
      core !== null && (core.leader?.state.journalBarrier.hasLost === true || core.member.state.rows.lost.size > 0);
    return this.#isRecorded || this.world.nodes.values().some(hasAlarm);
  }

  has(partition: number): boolean {
    if (this.lacksRows) return true;
    if (this.#partitions.size === 0) return false;
    return (
      this.#partitions.has(partition) ||
      awaitsSuspectIds(this.world) ||
      waitsForStoppedPartition(this.world, this.#partitions, partition)
    );
  }

  /**
   * The ids of the tasks that cannot come back from `<topic>.later`: those that are not committed in a stopped partition
   * of it. With limits per key, the other tasks of their keys return through the same partition (R28).
   */
  heldTaskIds(): Set<string> {
    const world = this.world;
    const ids = this.#dueTaskIds();
    if (ids.size === 0 || world.settings.perKey === null) return ids;
    world.log.forEach((records, partition) => {
      const tasks = records.flatMap(({ key }, offset) =>
        key == null ? [] : { key: Buffer.from(key).toString(), id: world.taskIdOf(partition, offset) },
      );
      const keys = new Set(tasks.filter(({ id }) => ids.has(id)).map(({ key }) => key));
      for (const { key, id } of tasks) if (keys.has(key)) ids.add(id);
    });
    return ids;
  }

  #dueTaskIds(): Set<string> {
    const ids = new Set<string>();
    for (const { partitionId, committed, log } of this.#partitionStates()) {
      if (!isLater(partitionId)) continue;
      const idAt = (offset: number): string => this.world.taskIdOf(partitionOf(partitionId), offset);
      for (let offset = Math.max(0, committed); offset < log.end || idAt(offset) !== ""; offset++)
        ids.add(idAt(offset));
    }
    return ids;
  }
}

/**
 * Whether the first uncommitted record of `partition` has a task id that is also uncommitted in a stopped partition.
 */
export function waitsForStoppedPartition(
  { log, committed }: World,
  stopped: ReadonlySet<number>,
  partition: number,
): boolean {
  const taskId = log[partition]?.[committed[partition] ?? 0]?.taskId ?? "";
  if (taskId === "") return false;
  for (const other of stopped) {
    const records = log[other] ?? []; // a partition of `<topic>.later` is not in `log`
    for (let offset = committed[other] ?? 0; offset < records.length; offset++)
      if (records[offset]!.taskId === taskId) return true;
  }
  return false;
}

/**
 * After an unclean start, tasks with an id wait until the leader knows the ids of all tasks that may have run (R15e).
 * So one stopped partition can make all others wait.
 */
export function awaitsSuspectIds(world: World): boolean {
  for (const { core } of world.nodes.values()) {
    const state = core?.leader?.state;
    if (state?.active === true && state.coldStart.isUnclean && state.coldStart.hashedTopics === 0) return true;
  }
  return false;
}

export const stoppedPartitions = shared((world) => new StoppedPartitions(world));
