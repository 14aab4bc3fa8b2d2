/**
 * Turns a fetched batch into what the core works with: the offsets, the task ids, and hashes of the ids, payloads and
 * keys. It also applies the definition's filter, and reads the headers of redriven and requeued records. `Consumption`
 * calls it for each batch, so its loops run once per task.
 *
 * A record without a task id is hashed by its delivery key: topic, topic generation, partition and offset. All nodes of
 * a cell must hash alike, so the handshake compares `KEY_FORMAT` (R19).
 */
import { KeyTag, type KeyHash } from "../../../native-ish/key-hash.ts";
import type { CellTopic } from "../../backends/coordinator/coordinator.ts";
import {
  type DeliveredBatch,
  type DueRequeuedRecord,
  type EarlierDeadLetter,
  NO_KEY,
  type PositionInTopic,
} from "../../core/protocol/events.ts";
import { usesKeys } from "../../core/protocol/settings.ts";
import { isRerun } from "../../core/protocol/decisions.ts";
import { isPlainRecord } from "../../tasks/records/headers.ts";
import { DueRecord } from "../../tasks/records/later.ts";
import type { KeptIdReader } from "../../tasks/records/first-release-id.ts";
import type { TaskIdFound, TaskType } from "../../tasks/definition/task-type.ts";
import { NO_LONGER_PASSES_FILTER } from "../../tasks/decoding/filter.ts";
import { isTickOffset } from "../../tasks/records/tick.ts";
import { parseRedriveHeaders } from "../../tasks/records/redrive.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import type { OpenedTopic } from "../topics/opened-topic.ts";
import { RedriveReader, type RedriveReaderOptions, type RedrivenTask } from "./redrive-reader.ts";

/** Change this text, and the protocol version, whenever the same record would get another hash. */
export const KEY_FORMAT = "xxh64-2";

export interface HashedTopic {
  readonly name: string;
  readonly generation: number;
  /** If `taskId` returns no text, the task is identified by the record's position. */
  readonly taskId: (record: TaskRecord) => TaskIdFound;
  readonly filter?: TaskType["filter"];
  /** Warns of records in a well-known form that the definition does not handle. */
  readonly hints?: TaskType["hints"];
  /** Set after an upgrade from the first release: some records keep the ids that they had there (`stored-data.ts`). */
  readonly keptId?: KeptIdReader | undefined;
  /** True with an order or limits per key. Only then does each batch carry the hashes of the keys. */
  readonly usesKeys?: boolean;
  /** Absent if this node has no handler for the topic. */
  readonly redriveReader?: RedriveReader;
}

/** Without a handler this node gets no records of the topic, only task ids of other nodes. */
export function hashedTopic(
  { topic: name, generation }: CellTopic,
  here?: { readonly own: readonly OpenedTopic[]; readonly cell: RedriveReaderOptions },
): HashedTopic {
  const task = here?.own.find((each) => each.task.topic === name)?.task;
  if (here === undefined || task === undefined) return { name, generation, taskId: () => null };
  const { taskId, filter, hints } = task;
  const redriveReader = new RedriveReader(task, here.cell);
  return { name, generation, taskId, filter, hints, usesKeys: usesKeys(task), redriveReader };
}

export type HashedBatch = Pick<
  DeliveredBatch,
  | "offsets"
  | "hashes"
  | "ids"
  | "payloads"
  | "keys"
  | "decisions"
  | "earlierDeadLetters"
  | "dueRecords"
  | "passedBy"
  | "filtered"
>;

const NO_BYTES = new Uint8Array(0);
/** A skipped record is identified by its position, so that its row in the journal concerns no task id. */
const NO_TASK: RedrivenTask = { id: null, secondId: null, earlier: null, decided: null };

type WasTask = (offset: number) => boolean;
const NEVER: WasTask = () => false;

export class BatchHasher {
  readonly #dedupEpoch: number;
  readonly #hash: KeyHash;
  readonly #topics: HashedTopic[] = [];
  readonly #deliveryKeys: Map<number, KeyHash>[] = [];
  readonly #deliveryKey: KeyHash;
  readonly #taskIds: KeyHash[] = [];
  readonly #payload: KeyHash;
  readonly #recordKey: KeyHash;
  readonly #keyPair = new Uint32Array(2);
  readonly #offset = new Uint8Array(8);
  readonly #offsetView = new DataView(this.#offset.buffer);

  constructor(hash: KeyHash, dedupEpoch: number, topics: readonly HashedTopic[]) {
    this.#hash = hash;
    this.#dedupEpoch = dedupEpoch;
    this.#deliveryKey = hash.withPrefix(KeyTag.deliveryKey, String(dedupEpoch));
    this.#payload = hash.withPrefix(KeyTag.plain, "payload");
    this.#recordKey = hash.withPrefix(KeyTag.plain, "key");
    for (const topic of topics) this.add(topic);
  }

  /** Add the topics in the order of their numbers. */
  add(topic: HashedTopic): void {
    this.#topics.push(topic);
    this.#deliveryKeys.push(new Map());
    this.#taskIds.push(this.#hash.withPrefix(KeyTag.taskId, `${this.#dedupEpoch}:${topic.name}`));
  }

  /**
   * `wasTask`: whether the cell has already treated the record at this offset as a task. Each hash takes two numbers in
   * the returned arrays.
   */
  hash(topicIndex: number, partition: number, records: readonly TaskRecord[], wasTask: WasTask = NEVER): HashedBatch {
    const topic = this.#topics[topicIndex]!;
    const taskIdHash = this.#taskIds[topicIndex]!;
    const keyHash = this.#keyHash(topicIndex, partition);
    const count = records.length;
    const offsets = new Float64Array(count);
    const hashes = new Uint32Array(2 * count);
    let ids: (string | null)[] | null = null;
    // All by offset. `decisions`: parked tasks that an operator has decided to run. `earlierDeadLetters`: tasks that
    // the journal may not know, but that may have run or are from an earlier dedup epoch. `dueRecords`: records from
    // `<topic>.later`. `passedBy`: records that this cell skips, mostly because they are for another consumer group.
    const decisions = new Map<number, PositionInTopic>();
    const earlierDeadLetters = new Map<number, EarlierDeadLetter>();
    const dueRecords = new Map<number, DueRequeuedRecord>();
    const passedBy = new Map<number, true>();
    const secondIds = new Map<number, string>();
    const filtered = applyFilter(topic, records, wasTask);
    for (let index = 0; index < count; index++) {
      const record = records[index]!;
      offsets[index] = record.offset;
      if (filtered.size > 0 && filtered.get(record.offset) === false) {
        this.#writeOffset(record.offset);
        keyHash.hashBytesInto(this.#offset, hashes, index);
        continue;
      }
      const kept = topic.keptId?.(record, partition);
      const found = kept?.stored ?? topic.taskId(record);
      const read = isPlainRecord(record) ? null : (topic.redriveReader?.read(record, partition, found) ?? null);
      if (read === "skipped") passedBy.set(record.offset, true);
      const redriven = read === "skipped" ? NO_TASK : read;
      const id = redriven === null ? found : redriven.id;
      // The handler gets this very id, because the user's `taskId` might return another one next time.
      if (id !== null) record.knownId = kept?.shown ?? id;
      if (typeof id !== "string") {
        this.#writeOffset(record.offset);
        keyHash.hashBytesInto(this.#offset, hashes, index);
        continue;
      }
      ids ??= Array<string | null>(count).fill(null);
      ids[index] = id;
      taskIdHash.hashInto(id, hashes, index);
      if (redriven === null) continue;
      if (redriven.earlier !== null) earlierDeadLetters.set(record.offset, redriven.earlier);
      if (redriven.dueRecord !== undefined) dueRecords.set(record.offset, redriven.dueRecord);
      if (redriven.decided !== null) decisions.set(record.offset, redriven.decided);
      if (redriven.secondId !== null) secondIds.set(index, redriven.secondId);
    }
    const payloads = ids === null ? null : this.#hashPayloads(records, ids);
    // If a redriven record's own id differs from the id in its header, that second id is mixed into the payload's hash.
    // So the record is a conflict, and is never dropped as a duplicate of the first id's task (J6).
    for (const [index, id] of secondIds)
      this.taskIdPair(topicIndex, id).forEach((word, half) => (payloads![2 * index + half]! ^= word));
    topic.hints?.delivered(records, filtered);
    const keys = topic.usesKeys === true ? this.#hashKeys(records) : null;
    return { offsets, hashes, ids, payloads, keys, decisions, earlierDeadLetters, dueRecords, passedBy, filtered };
  }

  /**
   * Two keys with one hash count as one key. That costs time, and breaks no order and no limit. `NO_KEY` is 0, so a key
   * whose hash is 0 gets 1.
   */
  hashKey(key: Uint8Array | null): number {
    if (key === null) return NO_KEY;
    this.#recordKey.hashBytesInto(key, this.#keyPair, 0);
    return this.#keyPair[0] === NO_KEY ? 1 : this.#keyPair[0]!;
  }

  #hashKeys(records: readonly TaskRecord[]): Uint32Array {
    const keys = new Uint32Array(records.length);
    for (let index = 0; index < records.length; index++) keys[index] = this.hashKey(records[index]!.key);
    return keys;
  }

  /**
   * Payloads have a loop of their own: in one loop with the ids, each hash would have to set its prefix again, which is
   * slow.
   */
  #hashPayloads(records: readonly TaskRecord[], ids: readonly (string | null)[]): Uint32Array {
    const payloads = new Uint32Array(2 * records.length);
    for (let index = 0; index < records.length; index++) {
      const record = records[index]!;
      // A deploy can change a schedule's payload between two sendings of one tick. So ticks get no payload hash, and
      // cannot be conflicts (R29).
      if (ids[index] === null || (record.origin !== undefined && isTickOffset(record.origin.offset))) continue;
      // `copyValue` is a fast path that copies the value straight into the hash's input. -1: it could not be used.
      const length = record.copyValue?.(this.#payload.input()) ?? -1;
      if (length >= 0) this.#payload.hashInputInto(length, payloads, index);
      else this.#payload.hashBytesInto(record.value ?? NO_BYTES, payloads, index);
    }
    return payloads;
  }

  /** Returns the two halves of a task id's hash. */
  taskIdPair(topicIndex: number, id: string): readonly [number, number] {
    const pair = this.#keyPair;
    this.#taskIds[topicIndex]!.hashInto(id, pair, 0);
    return [pair[0]!, pair[1]!];
  }

  /** Writes all 53 bits, so that no two offsets have the same bytes. */
  #writeOffset(offset: number): void {
    this.#offsetView.setUint32(0, Math.floor(offset / 2 ** 32));
    this.#offsetView.setUint32(4, offset >>> 0);
  }

  /** Returns the hash function for the positions in this partition. It has nothing to do with a record's Kafka key. */
  #keyHash(topicIndex: number, partition: number): KeyHash {
    const { name, generation } = this.#topics[topicIndex]!;
    return this.#deliveryKeys[topicIndex]!.getOrInsertComputed(partition, () =>
      this.#deliveryKey.withPrefix(KeyTag.deliveryKey, `${name}@${generation}:${partition}`),
    );
  }
}

/**
 * Applies the definition's filter (J15). Returns the offsets of the records that it refuses: with false if the record
 * is no task, and with true if the cell has treated it as one before, under another filter.
 *
 * A record that cannot simply be skipped gets a `refusal`, so that it does not run: a known task, a redriven or
 * requeued record, and one for which the filter gave neither true nor false. The last two are not in the result.
 */
function applyFilter(
  { name, filter }: HashedTopic,
  records: readonly TaskRecord[],
  wasTask: WasTask,
): Map<number, boolean> {
  const filtered = new Map<number, boolean>();
  if (filter === undefined || filter === null) return filtered;
  for (const record of records) {
    if (neverRuns(record)) continue;
    const filterResult = filter(record);
    if (filterResult === true) continue;
    const isRedrivenOrRequeued =
      record.laterHeaders !== undefined || parseRedriveHeaders(record.headers, name)?.taskId !== undefined;
    const isTask = filterResult !== false || isRedrivenOrRequeued || wasTask(record.offset);
    if (isTask) record.refusal = filterResult === false ? NO_LONGER_PASSES_FILTER : filterResult;
    if (filterResult === false && !isRedrivenOrRequeued) filtered.set(record.offset, isTask);
  }
  return filtered;
}

/**
 * True for an operator's decision other than a rerun, such as a close or a cancel. The filter is not asked about these.
 */
function neverRuns(record: TaskRecord): boolean {
  return record instanceof DueRecord && record.decision !== null && !isRerun(record.decision.action);
}
