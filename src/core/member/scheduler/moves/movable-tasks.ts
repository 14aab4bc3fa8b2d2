/** Chooses the tasks of one topic that move to an idle node (R35). */
import { NO_KEY } from "../../../protocol/events.ts";
import { FAILURES_MIN } from "../../circuit-breaker.ts";
import type { PartitionState } from "../../partition/partition-state.ts";
import { Flag } from "../../partition/task-life.ts";
import { breakerKey } from "../keys/breaker-condition.ts";
import type { ReadyQueue } from "../ready-queue.ts";
import type { SharedState } from "../../shared-state.ts";

/** Kafka may refuse the copy of a larger record, which has more headers. */
const PAYLOAD_BYTES_MAX = 256 * 1_024;
/** One search looks at no more tasks than this. */
const SCAN_MAX = 2_000;
const KEYS_MAX = 10_000;
/** As many tasks as show on one node that their key fails (R23d). */
const CREDIT = FAILURES_MIN;

export class MovableTasks {
  /** The last search has passed a task that must stay. */
  hasMetStaying = false;
  readonly #state: SharedState;
  readonly #queue: ReadyQueue;
  /**
   * By key: how many more of its tasks may move. A receiver that hangs fills a node as a hot key does, and would take
   * the slots of the whole cell. But only successes earn credit.
   */
  readonly #credits = new Map<number, number>();

  constructor(state: SharedState, queue: ReadyQueue) {
    this.#state = state;
    this.#queue = queue;
  }

  /** Urgent tasks come first, and then the next ones of the longest queue. Call `moved` before taking another. */
  *find(): Generator<readonly [PartitionState, number]> {
    this.hasMetStaying = false;
    for (const task of this.#waiting().take(SCAN_MAX))
      if (mayMove(...task) && !this.#wouldLosePlace(...task) && this.#creditOf(breakerKey(...task)) > 0) yield task;
      else this.hasMetStaying = true;
  }

  moved(partition: PartitionState, offset: number): void {
    const key = breakerKey(partition, offset);
    if (key === NO_KEY) return;
    this.#credits.set(key, this.#creditOf(key) - 1);
    if (this.#credits.size > KEYS_MAX) this.#credits.delete(this.#credits.keys().next().value!);
  }

  /** An attempt has succeeded or failed on this node. */
  ended(partition: PartitionState, offset: number, isSuccess: boolean): void {
    if (this.#credits.size === 0) return;
    const key = breakerKey(partition, offset);
    const credit = this.#credits.get(key);
    if (credit === undefined) return;
    this.#credits.set(key, isSuccess ? Math.min(credit + CREDIT, CREDIT * this.#queue.topic.slotsMax) : 0);
  }

  /**
   * A duplicate that waits for the task would get its grant (J5), and start it only after the tasks between them. Until
   * then the moved record would keep a slot of the idle node empty.
   */
  #wouldLosePlace({ waits }: PartitionState, offset: number): boolean {
    return waits.awaited.has(offset) && this.#queue.waiting > 1;
  }

  #creditOf(key: number): number {
    return this.#credits.get(key) ?? CREDIT;
  }

  /** Leaves out the untried tasks that are about to start here. Their slots would otherwise wait for another commit. */
  *#waiting(): Generator<readonly [PartitionState, number]> {
    const state = this.#state;
    const queue = this.#queue;
    for (const partition of queue.partitionsIn("urgent"))
      for (const offset of partition.lanes.urgent) yield [partition, offset];
    const promised = queue.lanes.untried.front(queue.lanes.untried.promised);
    for (const partition of queue.partitionsIn("untried").sort((a, b) => b.lanes.untried - a.lanes.untried)) {
      const end = state.claimsEnd(partition);
      let starting = Math.max(partition.reservedOffsets.reserved, promised.get(partition) ?? 0);
      for (let at = partition.firstUntried; at < end; at = partition.lanes.nextUntried(at + 1, end))
        if (starting-- <= 0) yield [partition, at];
    }
  }
}

/** Only a task without a past moves. So none that may have killed a node does, and no operator waits for a move. */
function mayMove(partition: PartitionState, offset: number): boolean {
  const { waits, requeued, commits, fetching, partitionId } = partition;
  const mayHaveRun =
    partition.has(offset, Flag.mayHaveRun | Flag.checked) ||
    waits.wasTried(offset) ||
    waits.runs.has(offset) ||
    commits.unknownRuns.has(offset) ||
    requeued.earlierDeadLetters.has(offset);
  const isDecided = requeued.decisionAt(offset) !== undefined || requeued.decisions.has(offset);
  const isTick = partition.lanes.urgent.has(offset) && !partition.has(offset, Flag.urgent);
  if (mayHaveRun || isDecided || isTick || waits.failedMoves.has(offset)) return false;
  return (fetching.payloadBytesAt?.(partitionId, offset) ?? 0) <= PAYLOAD_BYTES_MAX;
}
