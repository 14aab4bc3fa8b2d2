/**
 * Lists the records that outlive a cell's nodes. Each coordinator is a `RecordStore`, which keeps any of them. So a new
 * record is a `Stored` in `CELL_RECORDS`. `vouch move-cell` must also copy it (`zookeeper/cell-export.ts`).
 */
import type { InSyncRecord, TopicList, TopicRecord, Versioned, WatermarksRecord } from "./coordinator.ts";
import type { PausesRecord } from "./pauses-record.ts";
import * as records from "./records.ts";

export interface NamedRecord<T> {
  /** Other releases find the record by this name. */
  readonly name: string;
  readonly decode: (text: string) => T | null;
  readonly initial: T;
}

export interface Stored<T> extends NamedRecord<T> {
  /**
   * From when on ZooKeeper and the embedded coordinator have the record. Until then it reads as `initial`.
   * "after-start": a node creates it, but a command can meet an older cell without it. Kafka stores no initial values.
   */
  readonly exists: "always" | "after-start" | "after-change";
  /** All nodes follow the record. `change` writes it even unchanged, which proves that the result is up to date. */
  readonly isWatched?: true;
}

export interface RecordStore {
  /** `onChange` is for a watched record: see `Coordinator.readPauses`. */
  read<T>(stored: Stored<T>, onChange?: () => void): Promise<Versioned<T>>;
  /** Compare-and-set, repeated while others write at the same time. */
  change<T extends object>(stored: Stored<T>, change: (record: T) => T): Promise<T>;
}

export const IN_SYNC: Stored<InSyncRecord> = {
  name: "in-sync",
  decode: records.decodeInSync,
  initial: records.INITIAL_IN_SYNC,
  exists: "always",
};
export const WATERMARKS: Stored<WatermarksRecord> = {
  name: "watermarks",
  decode: records.decodeWatermarks,
  initial: records.INITIAL_WATERMARKS,
  exists: "always",
};
export const TOPIC_LIST: Stored<TopicList> = {
  name: "topic-list",
  decode: records.decodeTopicList,
  initial: records.INITIAL_TOPIC_LIST,
  exists: "after-start",
};
export const PAUSES: Stored<PausesRecord> = {
  name: "pauses",
  decode: records.decodePauses,
  initial: records.INITIAL_PAUSES,
  exists: "after-change",
  isWatched: true,
};

export const CELL_RECORDS: readonly Stored<object>[] = [IN_SYNC, WATERMARKS, TOPIC_LIST, PAUSES];
export const CREATED_AT_START: readonly Stored<object>[] = CELL_RECORDS.filter(
  ({ exists }) => exists !== "after-change",
);

/** With a topic's name, this is the name of its `TopicRecord`. */
export const TOPIC_PREFIX = "topic/";

export function mustWrite<T extends object>({ isWatched }: Stored<T>, before: T, text: string): boolean {
  return isWatched === true || text !== records.encodeRecord(before);
}

/** All records that outlive the nodes of a cell. */
export interface CellRecords {
  readonly uuid: string;
  readonly epoch: number;
  readonly inSync: InSyncRecord;
  readonly watermarks: WatermarksRecord;
  readonly topicList: TopicList;
  readonly pauses: PausesRecord;
  readonly topics: ReadonlyMap<string, TopicRecord>;
}

/** Returns the text of each record, by its name. */
export function encodeRecords({ inSync, watermarks, topicList, pauses, topics }: CellRecords): Map<string, string> {
  return new Map([
    [IN_SYNC.name, records.encodeInSync(inSync)],
    [WATERMARKS.name, records.encodeRecord(watermarks)],
    [TOPIC_LIST.name, records.encodeRecord(topicList)],
    [PAUSES.name, records.encodeRecord(pauses)],
    ...[...topics].map(([name, record]) => [TOPIC_PREFIX + name, records.encodeRecord(record)] as const),
  ]);
}
