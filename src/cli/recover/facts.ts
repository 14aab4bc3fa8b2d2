/** What `vouch recover` has read from the servers (`read-facts.ts`), and decides from (`plan.ts`). */
import type { TaskType } from "../../tasks/definition/task-type.ts";
import type { NodeConfig } from "../../config/option-table.ts";
import type { TopicList, TopicRecord, UnresolvedTasksRecord } from "../../backends/coordinator/coordinator.ts";
import type { PausesRecord } from "../../backends/coordinator/pauses-record.ts";
import type { RowsEnd } from "../../core/protocol/rows.ts";
import type { GroupOffset, PartitionCommit } from "../../backends/task-log/task-log.ts";
import type { EndedRecords } from "./ended-records.ts";

export type Facts = KeptCellFacts | LostCellFacts;

interface SharedFacts {
  readonly config: NodeConfig;
  readonly operator: string;
  readonly nowMs: number;
  /** All commits of the group, in any topic. */
  readonly commits: readonly PartitionCommit[];
  /** The cell's topics, their `.later` topics, the journal, and the dead-letter topics that the plan names, if they exist. */
  readonly topics: ReadonlyMap<string, TopicFacts>;
  /** What the coordinator has now. In a lost cell, these are usually none. */
  readonly pauses: PausesRecord;
}

export interface TopicFacts {
  /** Absent on brokers before Kafka 2.8. */
  readonly id?: string | undefined;
  readonly partitions: readonly GroupOffset[];
}

/** The coordinator has the cell. */
export interface KeptCellFacts extends SharedFacts {
  readonly kind: "kept";
  readonly uuid: string;
  readonly topicList: TopicList;
  /** The coordinator's records of the listed topics and of the journal. */
  readonly records: ReadonlyMap<string, TopicRecord>;
  /** For each topic whose id has changed: the timestamp of the oldest record that the group has not passed. */
  readonly oldestMs: ReadonlyMap<string, number>;
  /** By topic: what the cell last knew about its `.later`. */
  readonly unresolved: ReadonlyMap<string, UnresolvedTasksRecord>;
}

/** The coordinator has no cell, or an empty one that a refused node has left. */
export interface LostCellFacts extends SharedFacts {
  readonly kind: "lost";
  readonly tasks: readonly TaskType[];
  readonly journal: Readonly<JournalSummary>;
  /** For the partitions without a commit, by `topic#partition`, except those with calls of `onFailed`. */
  readonly progress: ReadonlyMap<string, Progress>;
  /** The UUIDs of the other cells in ZooKeeper's root, by their folders. */
  readonly neighbours: ReadonlyMap<string, string>;
  /** For a cell of which no commit and no record of the journal has the UUID. */
  readonly spareUuid: string;
}

/** What the journal's records say about the cell that wrote them. Each field is absent if no record has it. */
export interface JournalSummary {
  uuid?: string;
  /** Where the cell had its records last (`cellLocationOf`). */
  location?: string;
  /** Kafka's id of the topic to which the newest such record was written. */
  topicId?: string;
  dedupEpoch?: number;
  /** Its newest record. */
  end?: RowsEnd;
  /** When its oldest record of the present dedup epoch was written, if there were records before that one. */
  sinceMs?: number;
  /** The topics with rows of the present dedup epoch. */
  readonly topics: Set<string>;
  /** The highest generation in the rows of each topic that has had more than one. */
  readonly generations: Map<string, number>;
  /** The topics whose newest rows are about an earlier topic of that name. */
  readonly recreated: Set<string>;
  /** The offsets of the calls of `onFailed` that have a row, by `topic#partition`, in no order. */
  readonly calls: Map<string, number[]>;
  /** For partitions without a commit, by `topic#partition`. */
  readonly ended: Map<string, EndedRecords>;
}

/** What the lost commit of a partition would say, as far as the journal shows it (`progress.ts`). */
export interface Progress {
  /** The first task that has not ended, or else the log's end. */
  readonly position: number;
  /** Bit i: the record at `position + i` has ended. */
  readonly finals: Uint8Array;
  /** How many records have no final row, at most. */
  readonly inDoubt: number;
  /** How many of them are older than the journal, so that it may have lost their rows. */
  readonly beforeJournal: number;
  /** A node has written rows about the very topic that Kafka has now. */
  readonly isSameTopic: boolean;
}
