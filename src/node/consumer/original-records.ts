/**
 * Checks for the core whether a dead letter or requeued record of an earlier dedup epoch still has its original record
 * in the log (J6).
 *
 * A task without an id of its own is identified by its position, such as orders:0:17. If the topic is only replayed,
 * the original record is still there, and a run of it makes the redriven dead letter a duplicate. If the log was lost,
 * an unrelated task can have that position. Only the record's content shows which is the case, so it is read here.
 *
 * A new dedup epoch makes the cell forget all task ids, as for a replay or after the loss of a log.
 */
import type { EffectOf } from "../../core/protocol/effects.ts";
import type { CoreEvent } from "../../core/protocol/events.ts";
import { type PartitionId, partitionOf, topicIndexOf } from "../../core/protocol/identity.ts";
import { describeError } from "../../util/errors.ts";
import type { RuntimeLog } from "../../util/log.ts";
import { PartitionReader } from "../../backends/task-log/partition-reader.ts";
import { type DirectTopic, type TaskLog, type TaskRecord, TASKS_POOL } from "../../backends/task-log/task-log.ts";
import { readHeaderText } from "../../tasks/records/headers.ts";
import { DeadLetterHeader } from "../../tasks/records/dead-letter.ts";
import type { BatchHasher } from "../hashing/batch-hasher.ts";
import type { PartitionNames } from "../topics/partition-names.ts";

export interface OriginalRecordComparerOptions {
  readonly taskLog: Pick<TaskLog, "journal">;
  readonly names: PartitionNames;
  readonly hasher: BatchHasher;
  /** Returns null if the record is committed, or its partition has moved. */
  readonly record: (partitionId: PartitionId, offset: number) => TaskRecord | null;
  readonly post: (event: CoreEvent) => void;
  readonly log: RuntimeLog;
}

/** `partitionId` and `offset` are the dead letter's position. `first` is where its original record was. */
type Request = EffectOf<"compare-original-record">;

const READ_AGAIN_MS = 1_000;

export class OriginalRecordComparer {
  readonly #options: OriginalRecordComparerOptions;
  readonly #topics = new Map<string, DirectTopic>();
  /** By the partition of the original records, so that a partition that cannot be read holds up no other. */
  readonly #queues = new Map<PartitionId, Set<Request>>();
  #isClosed = false;

  constructor(options: OriginalRecordComparerOptions) {
    this.#options = options;
  }

  /** Replies with the event "original-record-compared", unless the dead letter leaves this node before. */
  compare(request: Request): void {
    const { partitionId } = request.first;
    const isReading = this.#queues.has(partitionId);
    const queue = this.#queues.getOrInsert(partitionId, new Set());
    queue.add(request);
    if (!isReading) void this.#drainQueue(partitionId, queue);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#topics.values().map((topic) => topic.close()));
  }

  async #drainQueue(partitionId: PartitionId, queue: Set<Request>): Promise<void> {
    while (queue.size > 0 && !this.#isClosed) {
      try {
        await this.#read(partitionId, queue);
      } catch (error) {
        if (this.#isClosed) return;
        const message = `a redriven task of an earlier dedup epoch waits until its original record can be read`;
        this.#options.log("warn", `${message}: ${describeError(error)}`, { pid: partitionId });
        await Bun.sleep(READ_AGAIN_MS);
      }
    }
    this.#queues.delete(partitionId);
  }

  async #read(partitionId: PartitionId, queue: Set<Request>): Promise<void> {
    const { names, taskLog, record } = this.#options;
    for (const request of queue) if (record(request.partitionId, request.offset) === null) queue.delete(request);
    const pendingByOffset = Map.groupBy(queue, ({ first }) => first.offset);
    const answer = (offset: number, first: TaskRecord | null): void => {
      for (const request of pendingByOffset.get(offset)!) {
        this.#postResult(request, first);
        queue.delete(request);
      }
      pendingByOffset.delete(offset);
    };
    const name = names.topicOf(partitionId);
    // `taskLog.journal` opens any topic for reading by offset.
    const topic = this.#topics.getOrInsertComputed(name, () => taskLog.journal(name, TASKS_POOL));
    const options = { inBackground: true, mayEndEarly: true };
    const reader = new PartitionReader({ name, topic }, partitionOf(partitionId), options);
    for await (const part of reader.readOffsets([...pendingByOffset.keys()].sort((a, b) => a - b)))
      for (const [offset, first] of part) answer(offset, first);
    for (const offset of pendingByOffset.keys()) answer(offset, null); // beyond the end of the log
  }

  #postResult({ partitionId, offset, first: position }: Request, first: TaskRecord | null): void {
    const deadLetter = this.#options.record(partitionId, offset);
    if (deadLetter === null || this.#isClosed) return;
    const isSame =
      first !== null && isOriginalOfDeadLetter(first, deadLetter) && this.#isTaskWithoutId(position.partitionId, first);
    this.#options.post({ type: "original-record-compared", partitionId, offset, isSame });
  }

  /** Only such a record is identified by its position. Any other never gets a row with the dead letter's task id. */
  #isTaskWithoutId(partitionId: PartitionId, record: TaskRecord): boolean {
    const hashed = this.#options.hasher.hash(topicIndexOf(partitionId), partitionOf(partitionId), [record]);
    // `filtered` has the records that the definition's filter refuses, and `passedBy` those for another consumer group.
    return hashed.ids === null && !hashed.filtered?.size && !hashed.passedBy?.size;
  }
}

/** A record that is newer than the dead letter's original is another task, even if it has the same content. */
function isOriginalOfDeadLetter(first: TaskRecord, deadLetter: TaskRecord): boolean {
  const originalMs = Number(readHeaderText(deadLetter.headers, DeadLetterHeader.timestamp) || deadLetter.timestampMs);
  return (
    first.timestampMs <= originalMs && isEqual(first.key, deadLetter.key) && isEqual(first.value, deadLetter.value)
  );
}

function isEqual(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return a === null || b === null ? a === b : Buffer.compare(a, b) === 0;
}
