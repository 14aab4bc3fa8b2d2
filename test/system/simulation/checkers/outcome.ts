/** I1 to I5, the main guarantees: no task is lost, none has two effects, and none runs twice at once. */
import type { HistoryEvent, HistoryEventOf } from "../history.ts";
import type { Observer, Run, World } from "../observer.ts";
import { partitionOf } from "../partition-numbers.ts";
import { describeRun, keyOf, shared, Tracker, violated } from "./checker.ts";
import { doublesOf } from "./doubles.ts";
import { stoppedPartitions } from "./stopped.ts";

/** A run waits for tasks that are due within this time. Otherwise a task that fails for ever would count as done. */
const SOON_MS = 60_000;

/** The records that may be committed (G0): the task was executed, or a check or a policy decided against a run. */
class Ends extends Tracker implements Observer {
  /** The records whose tasks wait in `<topic>.later`. */
  readonly #postponed = new Map<string, HistoryEventOf<"set-aside">>();
  readonly #decided = new Set<string>();
  readonly #decidedIds = new Set<string>();
  readonly #checked = new Set<string>();
  /** R30 fails at once unless a real run stands for each of these. */
  readonly #coalesced = new Set<string>();
  readonly #checks = new Map<number, string>();

  onHistory(event: HistoryEvent): void {
    if (event.type === "set-aside" && event.kind === "later") {
      const key = keyOf(event.partition, event.offset);
      // After a crash, a requeued record with an older time can be written again. Only the newest time counts (J14).
      if ((this.#postponed.get(key)?.reschedule ?? -1) > (event.reschedule ?? -1)) return;
      this.#postponed.set(key, event);
      this.#decidedIds.delete(event.taskId); // a dead letter of the task was redriven
    } else if (event.type === "set-aside" || (event.type === "dropped" && event.reason === "unknown"))
      this.#decide(event);
    else if (event.type === "row" && event.end === "cancelled")
      this.#decided.add(keyOf(event.decision!.partition, event.decision!.offset));
    else if (event.type === "dropped" && event.reason === "coalesced") this.#coalesced.add(event.taskId);
    else if (event.type === "check-start") this.#checks.set(event.check, event.taskId);
    else if (event.type === "check-end" && event.answer === "executed")
      this.#checked.add(this.#checks.get(event.check)!);
  }

  /**
   * Also records the task id, because a task that returned from `<topic>.later` has another position than its original
   * record.
   */
  #decide({ partition, offset, taskId }: HistoryEventOf<"set-aside" | "dropped">): void {
    this.#decided.add(keyOf(partition, offset));
    this.#decidedIds.add(taskId);
  }

  isPostponed(partition: number, offset: number): boolean {
    return this.#postponed.has(keyOf(partition, offset));
  }

  /** Whether a task is due, or will be soon, that has no end yet. */
  get anyIsDue(): boolean {
    return this.#postponed.values().some((event) => !this.#isOver(event) && this.#isDue(event));
  }

  #isDue({ dueAt }: HistoryEventOf<"set-aside">): boolean {
    // A delayed task is due by the clock of its node.
    return dueAt + this.world.past.setBackMs <= this.world.now + SOON_MS;
  }

  #isOver({ partition, offset, taskId }: HistoryEventOf<"set-aside">): boolean {
    // The log may have lost the original record, and with it the task's id.
    return this.has(partition, offset) || this.#wasExecuted(taskId) || this.#decidedIds.has(taskId);
  }

  /** Whether the record's task has ended, or waits and is not due soon. */
  hasEnded(partition: number, offset: number): boolean {
    const event = this.#postponed.get(keyOf(partition, offset));
    return this.has(partition, offset) || (event !== undefined && (this.#isOver(event) || !this.#isDue(event)));
  }

  has(partition: number, offset: number): boolean {
    return this.#wasExecuted(this.world.taskIdOf(partition, offset)) || this.#decided.has(keyOf(partition, offset));
  }

  #wasExecuted(taskId: string): boolean {
    return this.world.effects(taskId) > 0 || this.#checked.has(taskId) || this.#coalesced.has(taskId);
  }
}

export const endsOf = shared((world) => new Ends(world));

/** I1: a commit passes only finished records. Records that another client's commit skipped are not checked (R7). */
export function noLoss(world: World): Observer {
  const ends = endsOf(world);
  const judged: number[] = [];
  const committed = ({ partition, position, node }: HistoryEventOf<"committed">): void => {
    const from = judged[partition] ?? world.logStart[partition] ?? 0;
    if (position <= from) return;
    judged[partition] = position;
    if (node === "") return;
    for (let offset = Math.max(from, world.logStart[partition] ?? 0); offset < position; offset++) {
      const record = world.log[partition]?.[offset];
      if (record === undefined || record.isGap) continue;
      if (ends.has(partition, offset) || ends.isPostponed(partition, offset)) continue;
      violated(
        "I1",
        `${node} committed ${position} in partition ${partition} at ${world.now}: ${keyOf(partition, offset)} ` +
          `(${world.taskIdOf(partition, offset)}) was never executed, and nothing decided so`,
      );
    }
  };
  return {
    onHistory(event) {
      if (event.type === "committed") committed(event);
      else if (event.type === "fault" && event.kind === "truncation")
        world.log.forEach(({ length }, i) => (judged[i] = Math.min(judged[i] ?? 0, length)));
    },
  };
}

/** I2 and J13: a task has a second effect only for a reason that doubles.ts accepts. */
export function noDouble(world: World): Observer {
  const doubles = doublesOf(world);
  const effects = new Map<string, Run[]>();
  const effect = (run: Run): void => {
    const runs = effects.getOrInsert(run.taskId, []);
    runs.push(run);
    runs.sort((a, b) => a.startedAt - b.startedAt || a.number - b.number);
    const at = runs.indexOf(run);
    for (const [first, second] of [
      [runs[at - 1], run],
      [run, runs[at + 1]],
    ] as const) {
      if (first === undefined || second === undefined) continue;
      const describeEffects = (): string =>
        `two effects: ${describeRun(first)}; ${describeRun(second)}; now ${world.now}`;
      if (doubles.reasonForSecondRun(first, second) === null) violated("I2", `${run.taskId} has ${describeEffects()}`);
      else if (world.past.sendsOf(run.taskId).length === 1 && doubles.reasonForSecondRun(first, second, false) === null)
        violated("J13", `${run.taskId} was produced once, and has ${describeEffects()}`);
    }
  };
  return {
    onHistory(event) {
      if (event.type === "effect") effect(world.runs[event.run - 1]!);
    },
  };
}

export function isRunning(world: World, run: Run): boolean {
  const process = world.nodes.get(run.node)?.process;
  const isOpen = run.startedAt !== Infinity && run.endedAt === Infinity;
  return isOpen && process?.pid === run.pid && process.state === "running";
}

/** I3: two handlers of one task never run at the same time, unless doubles.ts has a reason for it. */
export function noOverlap(world: World): Observer {
  const doubles = doublesOf(world);
  const judge = (run: Run): void => {
    for (const other of world.runsByTask.get(run.taskId) ?? []) {
      if (other === run || !isRunning(world, other)) continue;
      const [first, second] = other.startedAt <= run.startedAt ? [other, run] : [run, other];
      if (doubles.reasonForOverlap(first, second) !== null) continue;
      violated(
        "I3",
        `two handlers of ${run.taskId} run at ${world.now}: ${describeRun(first)}; ${describeRun(second)}`,
      );
    }
  };
  return {
    onHistory(event) {
      if (event.type === "handler-start") judge(world.runs[event.run - 1]!);
      else if (event.type === "process" && event.what === "continued")
        for (const run of world.runs)
          if (run.pid === event.pid && run.startedAt !== Infinity && run.endedAt === Infinity) judge(run);
    },
  };
}

/** I4: a node's fetch position moves only by a delivery, and passes no record that was not delivered. */
export function nothingSkipped(world: World): Observer {
  const positions = new Map<string, number>();
  return {
    quietSteps: ["delivered", "assigned"],
    onStep(node, event) {
      if (event.type !== "delivered" && event.type !== "assigned") return;
      for (const partitionState of node.core!.member.state.partitions.values()) {
        const key = `${node.incarnation}|${partitionState.partitionId}|${partitionState.ownership}|${partitionState.assignment.startPosition}`;
        const before = positions.get(key) ?? partitionState.assignment.startPosition;
        positions.set(key, partitionState.fetchPosition);
        if (partitionState.fetchPosition === before) continue;
        const partition = partitionOf(partitionState.partitionId);
        const name = `${node.name}, partition ${partition}`;
        if (
          event.type !== "delivered" ||
          event.batch.partitionId !== partitionState.partitionId ||
          event.batch.fetchedFrom !== before
        )
          violated(
            "I4",
            `${name}: the fetch position went from ${before} to ${partitionState.fetchPosition} without a delivery`,
          );
        const { offsets, nextPosition } = event.batch;
        let at = 0;
        for (let offset = before; offset < partitionState.fetchPosition; offset++) {
          const record = world.log[partition]?.[offset];
          if (offsets[at] === offset) at++;
          else if (offset >= (world.logStart[partition] ?? 0) && record?.isGap === false)
            violated(
              "I4",
              `${name}: offset ${offset} was skipped at ${world.now} (position ${partitionState.fetchPosition})`,
            );
        }
        // If a batch does not fit into the partition's state, the node takes the first records and reads the rest
        // again.
        const outside = offsets
          .subarray(at)
          .filter((offset) => offset < partitionState.fetchPosition || offset >= nextPosition);
        if (outside.length > 0) violated("I4", `${name}: ${outside.length} delivered offsets are outside of the batch`);
      }
    },
  };
}

/** The records that must end before the cell is at rest. What waits for a stopped partition is not among them. */
class UnfinishedRecords extends Tracker implements Observer {
  readonly #ends = endsOf(this.world);
  readonly #stopped = stoppedPartitions(this.world);
  /** Another client's commit has skipped the records below these offsets (R7). */
  readonly #skipped: number[] = [];

  onHistory(event: HistoryEvent): void {
    if (event.type === "committed" && event.node === "")
      this.#skipped[event.partition] = Math.max(this.#skipped[event.partition] ?? 0, event.position);
  }

  get anyIsPostponed(): boolean {
    return this.list().some(([partition, offset]) => this.#ends.isPostponed(partition, offset));
  }

  list(): [partition: number, offset: number][] {
    const world = this.world;
    const ends = this.#ends;
    const open: [number, number][] = [];
    const held = this.#stopped.heldTaskIds();
    const waits = (partition: number, offset: number): boolean =>
      ends.isPostponed(partition, offset) && held.has(world.taskIdOf(partition, offset));
    world.log.forEach((records, partition) => {
      if (this.#stopped.has(partition)) return;
      const from = Math.max(world.logStart[partition] ?? 0, this.#skipped[partition] ?? 0);
      for (let offset = from; offset < records.length; offset++)
        if (!records[offset]!.isGap && !ends.hasEnded(partition, offset) && !waits(partition, offset))
          open.push([partition, offset]);
    });
    return open;
  }
}

export const unfinishedRecordsOf = shared((world) => new UnfinishedRecords(world));

/** I5: at rest every produced task has ended, and only produced tasks have had an effect. */
export function everyTaskEnds(world: World): Observer {
  const open = unfinishedRecordsOf(world);
  return {
    onHistory(event) {
      if (event.type === "effect" && world.past.sendsOf(event.taskId).length === 0)
        violated("I5", `run ${event.run} had an effect for ${event.taskId}, which nobody produced`);
    },
    atRest() {
      const lost = open.list().map(([partition, offset]) => keyOf(partition, offset));
      if (lost.length > 0)
        violated("I5", `at rest, and ${lost.length} records have no end: ${lost.slice(0, 20).join(", ")}`);
    },
  };
}
