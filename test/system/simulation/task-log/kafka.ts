/**
 * A simulated Kafka with everything that causes trouble in a real one: eager rebalances, lost answers, expired
 * sessions, gaps, retention, and logs that lose their newest records.
 */
import { ConfigurationError, VouchError } from "../../../../src/util/errors.ts";
import type { SideTopicKind } from "../../../../src/core/protocol/outcomes.ts";
import { readHeaderText } from "../../../../src/tasks/records/headers.ts";
import { WAITING_PARTITION } from "../../../../src/tasks/records/later.ts";
import { DeadLetterHeader } from "../../../../src/tasks/records/dead-letter.ts";
import { isTickOffset } from "../../../../src/tasks/records/tick.ts";
import type { ConsumerOptions, TaskLog } from "../../../../src/backends/task-log/task-log.ts";
import type { TopicPartition } from "../partition-numbers.ts";
import type { Random } from "../random.ts";
import type { SimulatedProcess, VirtualTime } from "../virtual-time.ts";
import { SimulatedAdmin } from "./admin.ts";
import { Brokers } from "./brokers.ts";
import { SimulatedConsumer } from "./consumer.ts";
import type { Group } from "./group.ts";
import { SimulatedDirectTopic } from "./direct-topic.ts";
import { SimulatedProducer } from "./producer.ts";
import { type KafkaSettings, kafkaSettings } from "./settings.ts";
import type { AppendedRecord, PartitionLog, StoredRecord } from "./topic-store.ts";

/** The journal of the simulated cell. */
export const JOURNAL = "vouch.journal";

interface SimulatedKafkaOptions {
  readonly topic: string;
  readonly partitions: number;
  /** A second topic. Its partitions are numbered after those of the first. */
  readonly second?: { readonly topic: string; readonly partitions: number };
  readonly settings?: Partial<KafkaSettings>;
}

interface CommittedTruth {
  readonly node: string;
  readonly pid: number;
  readonly partition: number;
  readonly position: number;
  readonly metadata: string;
  readonly before: number | null;
}

interface SideTopicWriteTruth {
  readonly kind: SideTopicKind;
  readonly reason: string;
  readonly partition: number; // partition and offset of the original record, not of the requeued one
  readonly offset: number;
  readonly process: SimulatedProcess;
  readonly letter: StoredRecord;
}

const decoder = new TextDecoder();
/**
 * The index of unresolved tasks writes entries for dead and parked tasks, and revises waiting records. These writes
 * move no task.
 */
function isOfTheSet(log: PartitionLog, stored: StoredRecord): boolean {
  const text = ({ headers }: StoredRecord, name: string): string => readHeaderText(headers, name);
  if (text(stored, DeadLetterHeader.due) === "") return true;
  const first = log.findFirst(stored.key!)!;
  return [DeadLetterHeader.due, DeadLetterHeader.reason].some((name) => text(first, name) !== text(stored, name));
}

const SIDE_TOPIC_KINDS = ["dead", "parked", "later"] as const;

export class SimulatedKafka {
  readonly settings: KafkaSettings;
  /** The index of these four arrays is the partition's number. */
  readonly topicPartitions: readonly TopicPartition[];
  readonly committed: (number | null)[];
  readonly metadata: string[];
  readonly logStart: number[];
  /** A power cut may have lost records, so other records may have their offsets now. */
  hadPowerCut = false;
  onCommitted: ((commit: CommittedTruth) => void) | null = null;
  onSideTopicWrite: ((record: SideTopicWriteTruth) => void) | null = null;
  /** A node has written into a due partition of `<topic>.later`. */
  onDue: ((topic: string, partition: number, record: StoredRecord) => void) | null = null;
  /** Called before `onSideTopicWrite`, for each record of a schedule's tick. */
  onTick: ((tick: SideTopicWriteTruth) => void) | null = null;
  readonly brokers: Brokers;
  readonly #time: VirtualTime;
  /** By `topic#partition`. */
  readonly #numbers: ReadonlyMap<string, number>;
  readonly #logs: readonly PartitionLog[];
  readonly #records: readonly (readonly StoredRecord[])[];
  #main: Group | null = null;
  #owners: (string | null)[];
  #ownersVersion = -1;

  constructor(time: VirtualTime, random: Random, options: SimulatedKafkaOptions) {
    const { second } = options;
    const topics = second === undefined ? [options] : [options, second];
    this.topicPartitions = topics.flatMap(({ topic, partitions }) =>
      Array.from({ length: partitions }, (_, partition) => ({ topic, partition })),
    );
    this.#numbers = new Map(this.topicPartitions.map((place, number) => [keyOf(place), number]));
    this.#time = time;
    this.settings = { ...kafkaSettings(), ...options.settings };
    this.brokers = new Brokers(time, random, this.settings, (group) => this.#onGroup(group));
    for (const { topic, partitions } of topics) this.brokers.topics.create(topic, partitions);
    this.#logs = topics.flatMap(({ topic }) => this.brokers.topics.partitions(topic));
    this.#records = this.#logs.map(({ records }) => records);
    this.committed = this.#logs.map(() => null);
    this.metadata = this.#logs.map(() => "");
    this.logStart = this.#logs.map(() => 0);
    this.#owners = this.#logs.map(() => null);
  }

  taskLogOf(process: SimulatedProcess): TaskLog {
    return new SimulatedTaskLog(process, this.brokers, (...appended) => this.#append(...appended));
  }

  get log(): readonly (readonly StoredRecord[])[] {
    return this.#records;
  }

  /** Returns the id of a task that waited in `<topic>.later`. */
  laterTaskId({ topic, partition }: TopicPartition, offset: number): string {
    const record = this.brokers.topics.partition(`${topic}.later`, partition)?.records[offset];
    return decoder.decode(record?.headers[DeadLetterHeader.taskId] ?? new Uint8Array()).replace(/@[^:]+/, "");
  }

  dueInMs({ headers }: StoredRecord): number {
    return Date.parse(decoder.decode(headers[DeadLetterHeader.due])) - this.#wallMs();
  }

  journal(topic: string): readonly StoredRecord[] {
    return this.brokers.topics.partition(topic, 0)?.records ?? [];
  }

  /** The cell's journal gets a leader that lacks the newest records. */
  loseJournalEnd(records: number): void {
    this.brokers.topics.partition(JOURNAL, 0)?.loseNewest(records);
  }

  get generation(): number {
    return this.#main?.generation ?? 0;
  }

  get members(): readonly SimulatedProcess[] {
    if (this.#main?.state !== "stable") return [];
    return [...this.#main.members.values()].map(({ request }) => request.client.process);
  }

  get owner(): readonly (string | null)[] {
    const group = this.#main;
    if (group === null || group.version === this.#ownersVersion) return this.#owners;
    this.#ownersVersion = group.version;
    this.#owners = this.topicPartitions.map(({ topic, partition }) => {
      return group.ownerOf(topic, partition)?.request.client.process.name ?? null;
    });
    return this.#owners;
  }

  append(partition: number, record: AppendedRecord): number {
    return this.#appendTo(this.#log(partition), record);
  }

  /** Appends offsets that are never delivered, as compaction and transaction markers leave them. */
  gap(partition: number, count: number): void {
    const log = this.#log(partition);
    for (let left = count; left > 0; left--) log.appendGap(this.#wallMs());
    log.wake();
  }

  rebalance(): void {
    if ((this.#main?.members.size ?? 0) > 0) this.#main?.prepare();
  }

  move(partition: number, toNode: string): void {
    const place = this.topicPartitions[partition]; // undefined for `<topic>.later`, which is not moved
    if (place !== undefined) this.#main?.moves.set(keyOf(place), toNode);
    this.rebalance();
  }

  foreignCommit(partition: number, position: number): void {
    const group = this.#mainGroup();
    group.store(null, group.generation, { ...this.topicPartitions[partition]!, position, metadata: "" });
  }

  /** A group beside that of the simulated cell, which is the first. */
  otherGroup(groupId: string): Group {
    this.#mainGroup();
    return this.brokers.coordinator.group(groupId);
  }

  loseOffsets(): void {
    this.#main?.offsets.clear();
    this.committed.fill(null);
    this.metadata.fill("");
  }

  setLeaderless(partition: number, isLeaderless: boolean): void {
    const log = this.#log(partition);
    log.isLeaderless = isLeaderless;
    log.wake();
  }

  setBrokerAway(broker: number, isAway: boolean): void {
    if (broker === 0) {
      this.setGroupAway(isAway);
      this.brokers.isJournalAway = isAway;
    }
    for (const [partition, log] of this.#logs.entries()) {
      if (partition % this.settings.brokers !== broker) continue;
      if (isAway) this.setLeaderless(partition, true);
      else log.leadAgain();
    }
  }

  /** While the group is away, no member can join, commit or send heartbeats. */
  setGroupAway(isAway: boolean): void {
    this.brokers.coordinator.isAway = isAway;
  }

  flushLog(partition: number): void {
    this.#log(partition).flush();
  }

  flushOffsets(): void {
    this.#main?.flush();
  }

  /**
   * All brokers lose the records and commits that were not flushed. New records get the lost offsets again, with a
   * higher leader epoch. Journals lose nothing, because their records are flushed before they are acknowledged.
   */
  powerCut(): void {
    this.hadPowerCut = true;
    for (const [partition, log] of this.#logs.entries()) {
      log.losePower();
      this.logStart[partition] = log.start;
    }
    this.#main?.losePower();
    for (const [partition, place] of this.topicPartitions.entries()) {
      const offset = this.#main?.offsets.get(keyOf(place));
      this.committed[partition] = offset?.position ?? null;
      this.metadata[partition] = offset?.metadata ?? "";
    }
  }

  raiseLogStart(partition: number, offset: number): void {
    this.#log(partition).raiseStart(offset);
    this.logStart[partition] = this.#log(partition).start;
  }

  #log(partition: number): PartitionLog {
    const log = this.#logs[partition];
    if (log === undefined) throw new Error(`there is no partition ${partition}`);
    return log;
  }

  #mainGroup(): Group {
    return this.#main ?? this.brokers.coordinator.group("vouch");
  }

  #onGroup(group: Group): void {
    if (this.#main !== null) return;
    this.#main = group;
    group.onStored = (process, { position, metadata, ...place }, before) => {
      const partition = this.#numbers.get(keyOf(place));
      if (partition === undefined) return;
      this.committed[partition] = position;
      this.metadata[partition] = metadata;
      const [node, pid] = process === null ? ["", -1] : [process.name, process.pid];
      this.onCommitted?.({ node, pid, partition, position, metadata, before });
    };
  }

  #append(topic: string, partition: number, record: AppendedRecord, process: SimulatedProcess): void {
    const log = this.brokers.topics.partition(topic, partition);
    if (log === undefined) return;
    const stored = log.records[this.#appendTo(log, record)]!;
    const kind = SIDE_TOPIC_KINDS.find((each) => topic.endsWith(`.${each}`));
    if (kind === "later" && partition !== WAITING_PARTITION) this.onDue?.(topic, partition, stored);
    if (kind === undefined || (kind === "later" && (partition !== WAITING_PARTITION || stored.value === null))) return;
    if (kind === "later" && isOfTheSet(log, stored)) return;
    this.#moveToSideTopic(kind, stored, process);
  }

  #appendTo(log: PartitionLog, record: AppendedRecord): number {
    const offset = log.append(record, record.timestampMs ?? this.#wallMs());
    log.wake();
    return offset;
  }

  #moveToSideTopic(kind: SideTopicKind, letter: StoredRecord, process: SimulatedProcess): void {
    const { headers } = letter;
    const text = (header: string): string => decoder.decode(headers[header] ?? new Uint8Array());
    const [topic = "", first = "", offset = ""] = text(DeadLetterHeader.origin).split(":");
    const partition = this.#numbers.get(keyOf({ topic, partition: Number(first) })) ?? -1;
    const truth = { kind, reason: text(DeadLetterHeader.reason), partition, offset: Number(offset), process, letter };
    if (kind === "later" && isTickOffset(truth.offset)) this.onTick?.(truth);
    this.onSideTopicWrite?.(truth);
  }

  #wallMs(): number {
    return Math.floor(this.settings.wallMs(this.#time.now));
  }
}

function keyOf({ topic, partition }: TopicPartition): string {
  return `${topic}#${partition}`;
}

class SimulatedTaskLog implements TaskLog {
  readonly #process: SimulatedProcess;
  readonly #brokers: Brokers;
  readonly #onAppended: ConstructorParameters<typeof SimulatedProducer>[2];
  readonly #consumers = new Set<SimulatedConsumer>();
  readonly #others = new Set<{ close(): Promise<void> }>();
  #closed = false;

  constructor(
    process: SimulatedProcess,
    brokers: Brokers,
    onAppended: ConstructorParameters<typeof SimulatedProducer>[2],
  ) {
    this.#process = process;
    this.#brokers = brokers;
    this.#onAppended = onAppended;
  }

  consumer(options: ConsumerOptions): SimulatedConsumer {
    this.#assertOpen();
    if (options.groupId === "" || options.topics.length === 0)
      throw new ConfigurationError(["consumer: expected a group id and at least one topic"]);
    const consumer: SimulatedConsumer = new SimulatedConsumer(this.#process, this.#brokers, options, () => {
      this.#consumers.delete(consumer);
    });
    this.#consumers.add(consumer);
    return consumer;
  }

  producer(): SimulatedProducer {
    this.#assertOpen();
    const producer = new SimulatedProducer(this.#process, this.#brokers, this.#onAppended);
    this.#others.add(producer);
    return producer;
  }

  journal(topic: string, _pool?: string, timeoutMs?: number): SimulatedDirectTopic {
    this.#assertOpen();
    const journal = new SimulatedDirectTopic(topic, this.#process, this.#brokers, timeoutMs);
    this.#others.add(journal);
    return journal;
  }

  admin(): SimulatedAdmin {
    this.#assertOpen();
    const admin = new SimulatedAdmin(this.#process, this.#brokers);
    this.#others.add(admin);
    return admin;
  }

  async close(): Promise<void> {
    this.#closed = true;
    await Promise.all([...this.#consumers].map((consumer) => consumer.stop()));
    await Promise.all([...this.#others].map((other) => other.close()));
  }

  #assertOpen(): void {
    if (this.#closed) throw new VouchError("closed", "the task log was closed");
  }
}
