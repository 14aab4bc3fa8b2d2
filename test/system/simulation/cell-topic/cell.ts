/**
 * The cell's topic in the simulated Kafka, as the coordinator of a simulation. Nodes run the product's code on it. For
 * the checkers, each record is applied once more, at the moment when it is stored.
 */
import type { Coordinator, LeaderInfo } from "../../../../src/backends/coordinator/coordinator.ts";
import { durableCellTopic } from "../../../../src/backends/coordinator/kafka/cell-topic.ts";
import { openKafkaCoordinator } from "../../../../src/backends/coordinator/kafka/kafka-coordinator.ts";
import { applyRecord, emptyState, sessionOf, versionOf } from "../../../../src/backends/coordinator/kafka/state.ts";
import { encodeStep } from "../../../../src/backends/coordinator/kafka/steps.ts";
import type { TaskAdmin } from "../../../../src/backends/task-log/task-log.ts";
import { CELL, type SimulatedCoordinator } from "../coordinator.ts";
import type { CellStep } from "../observer.ts";
import type { Random } from "../random.ts";
import { SimulatedAdmin } from "../task-log/admin.ts";
import type { Brokers } from "../task-log/brokers.ts";
import { type PartitionLog, RECORD_OVERHEAD_BYTES } from "../task-log/topic-store.ts";
import type { SimulatedProcess } from "../virtual-time.ts";
import { CELL_TOPIC, type CellPartition, CellTopicClient, type FormerLeader } from "./client.ts";

/** The smallest retention that a node accepts, in intervals between snapshots. */
const INTERVALS_KEPT = 64;

interface Options {
  readonly brokers: Brokers;
  readonly random: Random;
  readonly reaches: (process: SimulatedProcess) => boolean;
  /** The retention shrinks with it. Default: the product's interval and retention. */
  readonly snapshotEveryBytes: number | undefined;
}

export class CellInKafka implements SimulatedCoordinator, CellPartition {
  readonly brokers: Brokers;
  readonly random: Random;
  readonly reaches: (process: SimulatedProcess) => boolean;
  readonly retentionBytes: number;
  readonly steps: CellStep[] = [];
  readonly troubleChance = { answerLost: 0, requestLost: 0 };
  topicId = "first";
  health: CellPartition["health"] = "well";
  formerLeader: FormerLeader | null = null;
  readDelayMs = 0;
  /** The size of the records that the retention has not deleted. */
  keptBytes = 0;
  readonly #snapshotEveryBytes: number | undefined;
  /** By writer. */
  readonly #pids = new Map<string, number>();
  #state = emptyState();

  constructor({ brokers, random, reaches, snapshotEveryBytes }: Options) {
    this.brokers = brokers;
    this.random = random;
    this.reaches = reaches;
    this.#snapshotEveryBytes = snapshotEveryBytes;
    this.retentionBytes =
      snapshotEveryBytes === undefined ? durableCellTopic([]).partitionBytesMax! : INTERVALS_KEPT * snapshotEveryBytes;
  }

  open(process: SimulatedProcess, { sessionMs, leaseMs }: Parameters<SimulatedCoordinator["open"]>[1]): Coordinator {
    return openKafkaCoordinator({
      taskLog: {
        journal: (_topic, _pool, timeoutMs) => new CellTopicClient(this, process, timeoutMs),
        admin: (): TaskAdmin => new SimulatedAdmin(process, this.brokers, { retentionBytes: this.retentionBytes }),
      },
      topic: CELL_TOPIC,
      cell: CELL,
      sessionMs,
      leaseMs,
      machine: { nowMs: () => process.monotonicMs(), drawUuid: () => process.random.uuid() },
      snapshotEveryBytes: this.#snapshotEveryBytes,
    });
  }

  get epoch(): number {
    return this.#state.epoch;
  }

  get leader(): LeaderInfo | null {
    return this.#state.leader;
  }

  get inSyncVersion(): number {
    return versionOf(this.#state, "in-sync");
  }

  read(name: string): string {
    return this.#state.records.get(name)?.value ?? "";
  }

  readTopic(name: string): string {
    return this.read(`topic/${name}`);
  }

  isRegistered(nodeId: string): boolean {
    return this.#state.sessions.some((session) => session.nodeId === nodeId);
  }

  get isAvailable(): boolean {
    return this.health === "well" && !this.brokers.isJournalAway;
  }

  set isAvailable(isAvailable: boolean) {
    this.health = isAvailable ? "well" : this.random.pick(["refusing", "silent"] as const);
    if (isAvailable) this.#log?.leadAgain();
  }

  setStaleReads(isOn: boolean): void {
    this.formerLeader = isOn ? { logEnd: this.#log?.end ?? 0, serves: new WeakMap() } : null;
    this.#log?.leadAgain();
  }

  setWatchDelay(ms: number): void {
    this.readDelayMs = ms;
  }

  /** Writes what a node would write whose clock has raced ahead. */
  expireSessionOf(nodeId: string): void {
    const session = this.#state.sessions.find((each) => each.nodeId === nodeId);
    if (session === undefined) return;
    const { writer, lastOffset } = session;
    const header = { writer: "outsider", seq: 1, after: [0, ""] } as const;
    const value = encodeStep(header, { type: "expire", session: writer, lastOffset })[0]!;
    this.#log!.append({ value }, 0);
    this.#apply(value);
    this.#log!.wake();
    this.brokers.link.time.after(0, () => undefined); // the checkers must see this state before the next step is stored
  }

  /** The topic is created again, or its partition gets a leader that has no records. */
  wipe(): void {
    if (this.random.chance(0.5)) this.topicId = "second";
    this.#state = emptyState();
    this.keptBytes = this.#log!.start = 0;
    this.#log!.loseNewest(Infinity);
  }

  onStored(value: Uint8Array, { pid }: SimulatedProcess): void {
    const { time } = this.brokers.link;
    const { step, outcome } = this.#apply(value)!;
    // All clones have the same pid, so their steps cannot be told apart.
    if (pid > 0) {
      this.#pids.set(step.writer, pid);
      const counts = sessionOf(this.#state, step.writer)?.lastOffset === this.#state.next - 1;
      const expired = step.type === "expire" && outcome.result === "applied" ? this.#pids.get(step.session) : null;
      this.steps.push({ at: time.now, pid, number: step.seq, counts, expires: expired ?? null });
    }
    // One append can have several steps, and the checkers must see the state after each change.
    if (step.type !== "beat" && step.type !== "read") time.onEvent?.(null);
  }

  get #log(): PartitionLog | undefined {
    return this.brokers.topics.partition(CELL_TOPIC, 0);
  }

  /** Applies the log's newest record, and then the retention. */
  #apply(value: Uint8Array): ReturnType<typeof applyRecord> {
    const log = this.#log!;
    const applied = applyRecord(this.#state, { offset: log.end - 1, value });
    const bytesAt = (offset: number): number => log.records[offset]!.value!.length + RECORD_OVERHEAD_BYTES;
    this.keptBytes += bytesAt(log.end - 1);
    if (this.formerLeader !== null) return applied; // that broker deletes nothing, and both share these records
    while (this.keptBytes - bytesAt(log.start) >= this.retentionBytes) this.keptBytes -= bytesAt(log.start++);
    return applied;
  }
}
