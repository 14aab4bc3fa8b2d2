/**
 * One connection of a node to the cell's topic. It has all troubles of a journal's connection, and also those that the
 * faults of the coordinator switch on.
 */
import type { LogEnds } from "../../../../src/backends/task-log/task-log.ts";
import type { Random } from "../random.ts";
import type { Brokers } from "../task-log/brokers.ts";
import { SimulatedDirectTopic } from "../task-log/direct-topic.ts";
import type { Question, Served } from "../task-log/requests.ts";
import type { PartitionLog } from "../task-log/topic-store.ts";
import type { SimulatedProcess } from "../virtual-time.ts";

export const CELL_TOPIC = "vouch.cell";

/** A step can be stored this long after it was sent. That is longer than any session. */
const LATE_MS_MAX = 8_000;

/** A broker that has led the partition, and is cut off from its cluster. It still answers reads. */
export interface FormerLeader {
  readonly logEnd: number;
  /** Whether each connection has stayed with this broker, or has found it again. */
  readonly serves: WeakMap<object, boolean>;
}

/** The partition of the cell's topic, as its connections meet it. */
export interface CellPartition {
  readonly brokers: Brokers;
  readonly random: Random;
  readonly topicId: string;
  /** "refusing": the brokers say that the partition has no leader. "silent": its leader is frozen. */
  readonly health: "well" | "refusing" | "silent";
  readonly formerLeader: FormerLeader | null;
  readonly readDelayMs: number;
  readonly troubleChance: { readonly answerLost: number; readonly requestLost: number };
  reaches(process: SimulatedProcess): boolean;
  onStored(value: Uint8Array, process: SimulatedProcess): void;
}

export class CellTopicClient extends SimulatedDirectTopic {
  readonly #partition: CellPartition;
  readonly #process: SimulatedProcess;

  constructor(partition: CellPartition, process: SimulatedProcess, timeoutMs?: number) {
    super(CELL_TOPIC, process, partition.brokers, timeoutMs);
    this.#partition = partition;
    this.#process = process;
  }

  protected override request<T>(question: Question<T>, isWrite: boolean): Promise<T> {
    const partition = this.#partition;
    const { random, troubleChance, brokers } = partition;
    const passes = (lossChance: number): boolean =>
      partition.reaches(this.#process) && partition.health !== "silent" && !random.chance(lossChance);
    const serve = (answer: (served: Served<T>) => void): void => {
      const respond = (served: Served<T>): void => {
        const lateMs = (served.lateMs ?? 0) + (isWrite ? 0 : random.next() * partition.readDelayMs);
        if (passes(troubleChance.answerLost)) answer({ ...served, lateMs });
      };
      if (!passes(troubleChance.requestLost) || (isWrite && this.#formerLeader() !== null)) return;
      const trouble = isWrite && random.chance(troubleChance.answerLost) ? random.pick(["late", "twice"]) : null;
      if (trouble !== "late") question.serve(respond);
      if (trouble === null) return;
      const afterMs = random.below(random.pick([50, LATE_MS_MAX]));
      brokers.link.time.after(afterMs, () => question.serve(trouble === "late" ? respond : () => undefined));
    };
    return super.request({ ...question, serve }, isWrite);
  }

  protected override get isAway(): boolean {
    return super.isAway || this.#partition.health !== "well";
  }

  protected override endsOf({ start, end }: PartitionLog): LogEnds {
    const logEnd = Math.min(end, this.#formerLeader()?.logEnd ?? end);
    return { logStart: start, logEnd, topicId: this.#partition.topicId };
  }

  protected override onStored(value: Uint8Array): void {
    this.#partition.onStored(value, this.#process);
  }

  /** Returns null unless this connection leads to a former leader. */
  #formerLeader(): FormerLeader | null {
    const { formerLeader, random } = this.#partition;
    return formerLeader?.serves.getOrInsertComputed(this, () => random.chance(0.4)) === true ? formerLeader : null;
  }
}
