/**
 * Connects the core with the consumer of the task log. Fetched batches, assignments and revocations become events for
 * the core. The core's effects (join, seek, pause, commit and so on) become calls of the consumer, through
 * `node/lifecycle/effects.ts`. The core sees only offsets and hashes: the records stay here until the core releases them, and the
 * runner gets them through `record`.
 *
 * A rebalance is a handshake in which the consumer waits for the core:
 * - The consumer calls `onRevoke`, and the core gets "revoked". When the core is ready, `revokeDone` ends the wait.
 * - The consumer calls `onAssign`, and the core gets "assigned". Its effect `positions` says where to begin fetching.
 *
 * Invariant: the core gets a batch only if there was no rebalance and no seek since its fetch (R14). Example: a fetch
 * from offset 100 is in flight when the core seeks back to 80. The batch that begins at 100 is dropped, and counted in
 * `staleBatches`. A batch of group generation 7 that arrives in generation 8 is dropped too, because another node may
 * have run its tasks in between.
 *
 * Partition 0 of a `<topic>.later` is assigned like any other, but the core never sees it. It stays paused in the
 * consumer, and is handed to `LaterTopics`.
 */
import assert from "node:assert/strict";
import type { EffectOf } from "../../core/protocol/effects.ts";
import type { CoreEvent } from "../../core/protocol/events.ts";
import { topicIndexOf, type PartitionId } from "../../core/protocol/identity.ts";
import { describeError, toError } from "../../util/errors.ts";
import type { RuntimeLog } from "../../util/log.ts";
import type {
  AssignedPartition,
  Assignment,
  ConsumerHandlers,
  PartitionPosition,
  RecordBatch,
  TaskConsumer,
  TaskRecord,
  CommitOutcome,
} from "../../backends/task-log/task-log.ts";
import type { Coalescing } from "../coalescing/coalescing.ts";
import type { BatchHasher } from "../hashing/batch-hasher.ts";

import { DeliveredRecords } from "./delivered-records.ts";
import { FetchBudget } from "./fetch-budget.ts";
import { garbage } from "../../util/garbage.ts";
import type { LaterTopics } from "../delay/later-topics.ts";
import { LostCalls } from "../failure-calls/lost-calls.ts";
import { toFailureCall } from "../../tasks/records/failure-call.ts";
import { defaultIdPrefix } from "../../tasks/records/task-id.ts";
import { replacedText, type TopicIdentity } from "../topics/topic-identity.ts";
import { refuseNewerCommits } from "../start-guards/stored-data.ts";
import type { PartitionNames } from "../topics/partition-names.ts";
import { UnreadablePartitions, problemText } from "./unreadable-partitions.ts";

export interface ConsumptionOptions {
  readonly consumer: (topics: readonly string[]) => TaskConsumer;
  readonly names: PartitionNames;
  readonly hasher: BatchHasher;
  readonly later: Pick<
    LaterTopics,
    "own" | "pause" | "restoreRecords" | "computeWaits" | "findUrgent" | "deleteFinished"
  >;
  /** The dead-letter topics whose records are calls of `onFailed`. */
  readonly failureTopics?: ReadonlySet<string>;
  readonly coalescing?: Pick<Coalescing, "appliesTo" | "findCover" | "repeatsLastRun" | "gatheringIn">;
  readonly post: (event: CoreEvent) => void;
  /** Called while `record` still returns the records of the partitions that a rebalance takes away. */
  readonly beforeRevoke?: () => void;
  readonly onFatal: (error: Error) => void;
  /** Knows the recorded id of each topic, and so notices a topic that was deleted and created again. */
  readonly identity?: TopicIdentity;
  /** The missing topics that the consumer does not look for, because the cell has not begun to read them. */
  readonly missingNewTopics?: ReadonlySet<string>;
  readonly groupId?: string;
  readonly log: RuntimeLog;
  readonly recordBytesMax: number;
  /** Whether an operator has paused the topic. */
  readonly isPaused?: (topic: string) => boolean;
  /** Whether a node has treated this record as a task before, perhaps under another filter. */
  readonly wasTask?: (partitionId: PartitionId, offset: number) => boolean;
}

const RECORDS_PER_EVENT_MAX = 4_096;
/**
 * A record is a view into the broker's fetch response, and keeps all of it in memory. After this many fetched bytes,
 * records that still wait are copied out of their responses.
 */
const COPY_OUT_EVERY_BYTES = 32 * 1024 * 1024;
/** Larger records are copied at once, because even a few of them would keep much memory. */
const LARGE_RECORD_BYTES = 4 * 1024;

export class Consumption {
  readonly #options: ConsumptionOptions;
  readonly #partitions = new Map<PartitionId, DeliveredRecords>();
  /**
   * The partitions that were added to a topic after the cell began to read it, and that this node was assigned before
   * their first commit. A new partition changes where keys go, so the alarm about order reads this.
   */
  readonly addedPartitions = new Set<PartitionId>();
  readonly lostCalls: LostCalls;
  readonly budget: FetchBudget;
  /**
   * By partition: the offset up to which it is fetched even beyond the memory limit, because other tasks wait for these
   * records (R15e).
   */
  readonly #mustReadTo = new Map<PartitionId, number>();
  #topics: readonly string[] = [];
  /** True while this node must join the group, but has no topic to read yet. */
  #joinsLater = false;
  #consumer: TaskConsumer | null = null;
  #leaving: Promise<void> | null = null;
  /** Group generation of the present assignment; -1 during a rebalance and outside of the group. */
  #generation = -1;
  /** The partitions 0 of `<topic>.later` that this node owns. The consumer does not read them. */
  #waitingPartitions: readonly AssignedPartition[] = [];
  /** These are set while the consumer waits for the core to handle a revocation or an assignment. */
  #revoked: PromiseWithResolvers<void> | null = null;
  #assigned: PromiseWithResolvers<readonly PartitionPosition[]> | null = null;
  #isClosed = false;
  staleBatches = 0;
  #fetchedBytes = 0;
  readonly #unreadable: UnreadablePartitions;
  readonly #keyAt = (partitionId: PartitionId, offset: number): number =>
    this.#options.hasher.hashKey(this.record(partitionId, offset)?.key ?? null);
  readonly #payloadBytesAt = (partitionId: PartitionId, offset: number): number =>
    this.record(partitionId, offset)?.value?.length ?? 0;
  /** The consumer's last warning since the last assignment; "" if there is none. */
  lastWarning = "";

  constructor(options: ConsumptionOptions) {
    this.#options = options;
    this.lostCalls = new LostCalls(options.log);
    this.#unreadable = new UnreadablePartitions(options.log);
    this.budget = new FetchBudget(options.recordBytesMax, {
      pause: (partitionId) => {
        const { topic, partition } = options.names.toTopicPartition(partitionId);
        this.#consumer?.pause(topic, partition);
      },
      resume: (partitionId) => {
        const { topic, partition } = options.names.toTopicPartition(partitionId);
        this.#consumer?.resume(topic, partition);
      },
      onFull: (partitionId, isFull) => options.post({ type: "memory-share", partitionId, isFull }),
      mustFetch: (partitionId) =>
        (this.#partitions.get(partitionId)?.position ?? Infinity) < (this.#mustReadTo.get(partitionId) ?? 0),
      isIdle: (partitionId) => options.isPaused?.(options.names.topicOf(partitionId)) ?? false,
    });
  }

  /** A message for each partition that cannot be read at the moment. */
  get unreadableMessages(): readonly string[] {
    return this.#unreadable.texts;
  }

  /** Lists only topics of tasks. A missing `<topic>.later` has an alarm of its own. */
  get missingTopics(): readonly string[] {
    const { names, missingNewTopics } = this.#options;
    return names.topics.filter((topic) => this.#consumer?.missingTopics?.has(topic) || missingNewTopics?.has(topic));
  }

  mustRead({ partitionId, end }: EffectOf<"must-read">): void {
    this.#mustReadTo.set(partitionId, end);
    this.budget.recheck();
  }

  get owned(): Iterable<PartitionId> {
    return this.#partitions.keys();
  }

  owns(partitionId: PartitionId): boolean {
    return this.#partitions.has(partitionId);
  }

  get joined(): boolean {
    return this.#generation >= 0;
  }

  /** Undefined unless this node owns the partition. */
  fetched(partitionId: PartitionId): Pick<DeliveredRecords, "ownership" | "position" | "get"> | undefined {
    return this.#partitions.get(partitionId);
  }

  /** Returns null if the record has been released, or this node no longer owns its partition. */
  record(partitionId: PartitionId, offset: number): TaskRecord | null {
    return this.#partitions.get(partitionId)?.get(offset) ?? null;
  }

  /** From now on this node reads these topics, and no others. */
  subscribe(topics: readonly string[]): void {
    this.#topics = topics;
    if (this.#joinsLater) this.join();
    else this.#consumer?.subscribe(topics);
  }

  join(): void {
    assert(this.#consumer === null, "joined twice");
    this.#joinsLater = this.#topics.length === 0;
    if (this.#joinsLater) return;
    const consumer = this.#options.consumer(this.#topics);
    this.#consumer = consumer;
    consumer.start(this.#handlers(consumer)).catch((error: unknown) => this.#onConsumerDied(consumer, toError(error)));
  }

  leave(): void {
    if (this.#joinsLater) this.#options.post({ type: "group-left" });
    this.#joinsLater = false;
    void this.#leave();
  }

  expectRebalance(): void {
    this.#consumer?.expectRebalance?.();
  }

  revokeDone(): void {
    this.#options.beforeRevoke?.();
    this.#forgetPartitions();
    this.#generation = -1;
    this.#revoked?.resolve();
    this.#revoked = null;
  }

  /** Takes the core's reply to "assigned", and lets the consumer begin to fetch. */
  positions(effect: EffectOf<"positions">): void {
    this.#partitions.clear();
    this.#mustReadTo.clear();
    this.budget.begin(effect.partitions);
    const positions: PartitionPosition[] = [];
    // `ownership` numbers this assignment of the partition. `known` says how far the partition was read, so that a
    // truncated log is noticed.
    for (const { partitionId, ownership, position, paused, known } of effect.partitions) {
      this.#partitions.set(partitionId, new DeliveredRecords(ownership, position));
      positions.push({ ...this.#options.names.toTopicPartition(partitionId), position, paused, known });
    }
    for (const { topic, partition, logStart } of this.#waitingPartitions)
      positions.push({ topic, partition, position: logStart, paused: true });
    this.#assigned?.resolve(positions);
    this.#assigned = null;
    if (this.#consumer !== null) this.#options.later.own(this.#waitingPartitions, this.#generation, this.#consumer);
  }

  seek({ partitionId, position, known }: EffectOf<"seek">): void {
    const { topic, partition } = this.#options.names.toTopicPartition(partitionId);
    const records = this.#partitions.get(partitionId);
    records?.seek(position);
    this.#consumer?.seek(topic, partition, position, known);
    this.budget.setBytes(partitionId, records?.bytes ?? 0);
  }

  /**
   * The commit is tried once, and exactly one "commit-result" event reports how it went. Whether to try again is the
   * core's decision (R14). `number` identifies the commit for the core. `generation` is the consumer group's generation.
   */
  async commit({ number, generation, commits }: EffectOf<"commit">): Promise<void> {
    const { names, post } = this.#options;
    const entries = commits.map(({ partitionId, position, metadata }) => ({
      ...names.toTopicPartition(partitionId),
      position,
      metadata,
    }));
    let result: CommitOutcome = { outcome: "refused", reason: "this node is not in the consumer group" };
    try {
      if (this.#consumer !== null) result = await this.#consumer.commit(generation, entries);
    } catch (error) {
      result = { outcome: "unknown", reason: describeError(error) };
    }
    if (result.outcome !== "committed")
      return post({ type: "commit-result", number, outcome: result.outcome, reason: result.reason });
    // A commit can succeed without some topics. The core must know that their partitions are not committed.
    const { outcome, without = [] } = result;
    const except = commits.filter((_, i) => without.includes(entries[i]!.topic)).map(({ partitionId }) => partitionId);
    post({ type: "commit-result", number, outcome, reason: "", ...(except.length === 0 ? {} : { except }) });
  }

  release({ partitionId, below }: EffectOf<"release-records">): void {
    const records = this.#partitions.get(partitionId);
    if (records === undefined) return;
    const released = records.release(below);
    if (released.length === 0) return;
    this.budget.setBytes(partitionId, records.bytes);
    this.#options.later.deleteFinished(partitionId, released);
  }

  /** Leaves the group without asking the core. Call `close` only after the core has stopped. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#revoked?.resolve();
    this.#assigned?.resolve([]);
    await this.#leave();
    this.#forgetPartitions();
  }

  #forgetPartitions(): void {
    this.#options.later.pause();
    this.#partitions.clear();
    this.budget.begin([]);
  }

  #handlers(consumer: TaskConsumer): ConsumerHandlers {
    const { log, names } = this.#options;
    return {
      onMembershipLost: () => this.#options.post({ type: "membership-lost" }),
      onRevoke: () => this.#onRevoke(),
      onAssign: (assignment) => this.#onAssign(assignment),
      onBatch: (batch) => this.#onBatch(batch),
      roomOf: (topic, partition) => this.budget.roomOf(names.idOf(topic, partition)),
      onProblem: (topic, partition, problem, detail = "", logStart) => {
        if (logStart !== undefined && this.#options.failureTopics?.has(topic) === true)
          return this.#skipDeletedCalls(topic, partition, logStart);
        if (problem === "replaced") detail = this.#replacedText(topic, detail);
        // The core logs the problem of a partition if there is a detail. Log every other problem here.
        else if (detail === "" || partition < 0) log("warn", problemText(topic, partition, problem), {});
        const partitionId = names.idOf(topic, partition);
        const known = { ...(detail !== "" && { detail }), ...(logStart !== undefined && { logStart }) };
        if (partitionId !== null) this.#options.post({ type: "partition-problem", partitionId, problem, ...known });
      },
      onRecreated: (topic) => this.lostCalls.recreated(topic),
      onReadError: (topic, partition, what) => this.#unreadable.set(`${topic}/${partition}`, what),
      onWarning: (message) => {
        this.lastWarning = message;
        log("warn", message, {});
      },
      onFatal: (error) => this.#onConsumerDied(consumer, error),
    };
  }

  #onRevoke(): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    this.#revoked ??= Promise.withResolvers();
    this.#options.post({ type: "revoked" });
    return this.#revoked.promise;
  }

  #onAssign(assignment: Assignment): Promise<readonly PartitionPosition[]> {
    if (this.#isClosed) return Promise.resolve([]);
    refuseNewerCommits(assignment.partitions);
    this.#generation = assignment.generation;
    this.lastWarning = "";
    this.#unreadable.clear();
    const checking = this.#options.identity?.check(assignment) ?? null;
    if (checking === null) return this.#postAssignment(assignment, new Map());
    return checking.then((replaced) => {
      // If the assignment was revoked while its topics were checked, the core must not get it any more.
      const isOver = this.#isClosed || this.#revoked !== null || this.#generation !== assignment.generation;
      return isOver ? [] : this.#postAssignment(assignment, replaced);
    });
  }

  /**
   * Posts the assignment to the core. `replaced` has the topics that were deleted and created again, each with a text.
   */
  #postAssignment(
    assignment: Assignment,
    replaced: ReadonlyMap<string, string>,
  ): Promise<readonly PartitionPosition[]> {
    this.#assigned = Promise.withResolvers();
    const { identity, names } = this.#options;
    this.#waitingPartitions = assignment.partitions.filter((each) => names.isWaitingPartition(each));
    const partitions = assignment.partitions.flatMap(({ topic, partition, ...rest }) => {
      if (names.isWaitingPartition({ topic, partition })) return [];
      const partitionId = names.idOf(topic, partition);
      assert(partitionId !== null, `assigned a partition of ${topic}, which was not asked for`);
      const { committed, metadata, logStart, logEnd } = rest;
      // `main` is the user's topic, also if `topic` is its `<topic>.later`. A partition that is `added` is read from
      // its beginning, whatever `startAt` says.
      const main = names.topicOf(partitionId);
      const named = identity === undefined ? {} : { idPrefix: defaultIdPrefix(main, identity.idOf(main)) };
      const added = main !== topic || identity?.addedSince(topic, partition) === true ? { added: true } : {};
      // If even partition 0 was added, the topic did not exist before, and no key has moved.
      const isGained = main === topic && "added" in added && committed === null && !identity!.addedSince(topic, 0);
      if (isGained) this.addedPartitions.add(partitionId);
      const startOffset = identity?.startOffsetOf(topic, partition);
      const start = startOffset === undefined ? {} : { startOffset };
      const what = replaced.get(topic);
      const stopped = what === undefined ? {} : { replaced: this.#replacedText(topic, what) };
      return [{ partitionId, committed, metadata, logStart, logEnd, ...named, ...added, ...start, ...stopped }];
    });
    this.#options.post({ type: "assigned", generation: assignment.generation, partitions });
    return this.#assigned.promise;
  }

  #replacedText(topic: string, what: string): string {
    return replacedText(topic, this.#options.groupId ?? "", what);
  }

  /** The core gets the deleted dead letters as offsets without records, as in a compacted topic, and reads on (R7). */
  #skipDeletedCalls(topic: string, partition: number, logStart: number): void {
    const fetchedFrom = this.#partitions.get(this.#options.names.idOf(topic, partition)!)?.position;
    if (fetchedFrom === undefined) return;
    this.#consumer?.resume(topic, partition);
    if (logStart <= fetchedFrom) return;
    this.lostCalls.deleted(topic, partition, logStart - fetchedFrom);
    this.#consumer?.seek(topic, partition, logStart);
    const gap = { fetchedFrom, nextPosition: logStart, logEnd: logStart, leaderEpoch: -1, records: [], bytes: 0 };
    this.#onBatch({ topic, partition, generation: this.#generation, ...gap });
  }

  #onBatch(batch: RecordBatch): void {
    const partitionId = this.#options.names.idOf(batch.topic, batch.partition);
    const records = partitionId === null ? undefined : this.#partitions.get(partitionId);
    if (partitionId === null || records === undefined || batch.generation !== this.#generation || this.#isClosed) {
      this.staleBatches++;
      return;
    }
    const { nextPosition, leaderEpoch: logEpoch, logEnd, mayFollowElection = false } = batch;
    const isLarge = batch.bytes > LARGE_RECORD_BYTES * batch.records.length;
    if (isLarge) batch.copyOutOfResponse?.();
    const copyOutLater = isLarge ? undefined : batch.copyOutOfResponse;
    const { later, hasher, failureTopics, coalescing } = this.#options;
    const all = failureTopics?.has(batch.topic)
      ? batch.records.map((letter) => toFailureCall(letter, batch.topic))
      : later.restoreRecords(partitionId, batch.records);
    const wasTask = (offset: number): boolean => this.#options.wasTask?.(partitionId, offset) ?? false;
    // A large batch is posted in several parts.
    let fetchedFrom = batch.fetchedFrom;
    for (let begin = 0; ; begin += RECORDS_PER_EVENT_MAX) {
      const end = begin + RECORDS_PER_EVENT_MAX;
      const last = end >= all.length;
      const part = begin === 0 && last ? all : all.slice(begin, end);
      const next = last ? nextPosition : all[end]!.offset;
      // The memory of the batch is free only when its last part is released, so the last part has all bytes.
      const isNext = records.add(fetchedFrom, next, part, last ? batch.bytes : 0, last ? copyOutLater : undefined);
      // This batch was fetched before the last seek. The core would answer it with another seek, and lose newer
      // records.
      if (!isNext && next > fetchedFrom) {
        this.staleBatches++;
        return;
      }
      const hashed = hasher.hash(topicIndexOf(partitionId), batch.partition, part, wasTask);
      const { ownership } = records;
      // For delayed and requeued tasks: how long each must still wait, and its earlier attempts.
      const waits = later.computeWaits(part, batch.topic, coalescing?.gatheringIn(partitionId));
      this.#options.post({
        type: "delivered",
        batch: {
          partitionId,
          ownership,
          fetchedFrom,
          nextPosition: next,
          ...hashed,
          keyAt: this.#keyAt,
          payloadBytesAt: this.#payloadBytesAt,
          findCover: coalescing?.appliesTo(partitionId) ? coalescing.findCover : undefined,
          repeatsLastRun: coalescing?.repeatsLastRun,
          logEpoch,
          logEnd,
          mayFollowElection,
          urgent: later.findUrgent(part, this.#options.names.topicOf(partitionId)),
          ...(waits === undefined ? {} : { waits }),
        },
      });
      if (last) break;
      fetchedFrom = next;
    }
    this.budget.setBytes(partitionId, records.bytes);
    const bytes = batch.bytes + (batch.garbageBytes ?? 0);
    // This counts the bytes towards the next garbage collection.
    garbage.fetched(batch.records.length, bytes);
    this.#fetchedBytes += bytes;
    if (this.#fetchedBytes < COPY_OUT_EVERY_BYTES) return;
    this.#fetchedBytes = 0;
    for (const each of this.#partitions.values()) each.copyOutOld();
  }

  async #leave(): Promise<void> {
    if (this.#consumer !== null) this.#leaving ??= this.#stopConsumer(this.#consumer);
    await this.#leaving;
  }

  async #stopConsumer(consumer: TaskConsumer): Promise<void> {
    try {
      await consumer.stop();
    } catch (error) {
      this.#options.log("warn", `the consumer group could not be left in order: ${describeError(error)}`, {});
    }
    this.#onGroupLeft(consumer);
  }

  #onGroupLeft(consumer: TaskConsumer): void {
    if (this.#consumer !== consumer) return;
    this.#consumer = null;
    this.#leaving = null;
    this.#generation = -1;
    this.#forgetPartitions();
    this.#options.post({ type: "group-left" });
  }

  #onConsumerDied(consumer: TaskConsumer, error: Error): void {
    if (this.#consumer !== consumer) return;
    this.#onGroupLeft(consumer);
    this.#options.onFatal(error);
  }
}
