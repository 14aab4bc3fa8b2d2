/**
 * The interfaces of the task log: topics, partitions, consumer groups and commits, as in Kafka. `kafka/` implements
 * them on Kafka, `embedded/` on SQLite files, and the simulation in memory. The rest of Vouch uses only these.
 *
 * Within the current group generation, a commit is ACCEPTED even for a partition that the member does not own. So the
 * caller must commit only partitions that it owns.
 */
import type { Acl } from "./acls.ts";

/** Key and value are getters, so `{ ...record }` has neither. */
declare abstract class RecordBytes {
  get key(): Uint8Array | null;
  get value(): Uint8Array | null;
}

/** A log can offer these if they are cheaper than `value` and `headers`. */
interface RecordShortcuts {
  readonly valueText?: () => string;
  /** Returns the length of the value, or -1 if it does not fit. */
  readonly copyValue?: (target: Uint8Array) => number;
  /** In order, with repeated names. Consecutive records with the same names share one array. */
  readonly headerNames?: readonly string[];
  /** The value of the header at this index of `headerNames`; null unless it is ASCII. */
  readonly asciiHeader?: (index: number) => string | null;
  /** Like `headers`, but the caller may change the result. */
  readonly copyHeaders?: () => Readonly<Record<string, Buffer>>;
}

/** The bytes belong to the log: do not change them. */
export interface TaskRecord extends RecordBytes, RecordShortcuts {
  readonly offset: number;
  /** If a header's name repeats, this has only its last value. If a header's value is null, this has an empty array. */
  readonly headers: Readonly<Record<string, Uint8Array>>;
  readonly timestampMs: number;
  /**
   * The task id that `BatchHasher` read, or why the id is not valid. So the task gets the id that was hashed, even if
   * the user's `taskId` would return another one next time.
   */
  knownId?: string | { readonly message: string } | undefined;
  /** Why the definition's `filter` does not let this task run (rule J15). `BatchHasher` sets it. */
  refusal?: string;
  /** If the record has waited in `<topic>.later`: the position of the original record in the user's topic. */
  readonly origin?: { readonly partition: number; readonly offset: number };
  /** If the record has waited in `<topic>.later`: all headers that it has there. */
  readonly laterHeaders?: TaskRecord["headers"];
  /** Only in a due record of a rescheduled task: the position of its last reschedule. */
  readonly rescheduledAt?: string | undefined;
  /** All headers in order, with null values and repeated names. If absent, `headers` is complete. */
  readonly headerList?: () => readonly RecordHeader[];
}

export type RecordHeader = readonly [name: string, value: Uint8Array | null];

/** All records without headers share this object, so that one `===` recognises them. */
export const NO_HEADERS: Readonly<Record<string, Buffer>> = Object.freeze({});

/**
 * Covers the offsets [fetchedFrom, nextPosition), including offsets without a record. An empty range only reports the
 * new end of the log, and can come while the partition is paused.
 */
export interface RecordBatch extends TopicPartition {
  readonly generation: number;
  readonly fetchedFrom: number;
  readonly nextPosition: number;
  readonly leaderEpoch: number; // -1 if unknown
  /**
   * True unless the broker that sent these records is known to have written them, and the record before them, in one
   * leader epoch. If true, a commit that reserved these offsets before they were read does not count for them, and
   * their tasks wait for the next commit (rule C1).
   */
  readonly mayFollowElection?: boolean;
  readonly logEnd: number;
  readonly records: readonly TaskRecord[];
  readonly bytes: number; // memory that stays in use until all records are freed
  readonly garbageBytes?: number; // memory that was needed only to decompress them
  /**
   * Copies the records out of the broker's response, so that the response can be freed. Call this for records that
   * wait long.
   */
  readonly copyOutOfResponse?: () => void;
}

export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

export interface AssignedPartition extends GroupOffset {
  readonly topic: string;
  /** A topic that was deleted and created again has another id. Absent if the log has no topic ids. */
  readonly topicId?: string;
}

export interface Assignment {
  readonly generation: number;
  readonly memberId: string;
  readonly partitions: readonly AssignedPartition[];
}

/**
 * How far the caller has read a partition's log. The consumer reports "truncated" if the log no longer has all that.
 */
export interface KnownLog {
  readonly readTo: number;
  readonly logEpoch: number; // leader epoch of the last record below `readTo`, -1 when unknown
}

export const NOTHING_READ: KnownLog = { readTo: 0, logEpoch: -1 };

export interface PartitionPosition extends TopicPartition {
  readonly position: number;
  readonly paused: boolean;
  readonly known?: KnownLog;
}

export interface PartitionCommit extends TopicPartition {
  readonly position: number; // the next offset to read, as in Kafka
  readonly metadata: string; // at most 4,096 bytes
}

/**
 * - committed: acknowledged. For the topics in `without` the outcome is unknown.
 * - refused: the group generation is over, and nothing was committed.
 * - unknown: the commit may or may not have been applied.
 * - fatal: the same commit can never succeed.
 */
export type CommitOutcome =
  | { readonly outcome: "committed"; readonly without?: readonly string[] }
  | { readonly outcome: "refused" | "unknown" | "fatal"; readonly reason: string };

/**
 * - out-of-range: the records at the position were deleted by age.
 * - truncated: records that were read are gone, and other records may have their offsets.
 * - replaced: the topic was deleted and created again.
 * - missing-topic: the topic does not exist. The partition is -1.
 * - unreadable: the data at the position is damaged or has an unsupported format.
 */
export type PartitionProblem = "out-of-range" | "truncated" | "replaced" | "missing-topic" | "unreadable";

/** `onRevoke` and `onAssign` must each end within a third of the group's session time-out. */
export interface ConsumerHandlers {
  /** The group has dropped this member. The consumer joins again as a new one, unless this callback calls `stop`. */
  onMembershipLost?(): void;
  /** Called before each join. Commits made during this call still count for the old group generation. */
  onRevoke(): Promise<void>;
  /** Called after each join. Must return a position for each assigned partition. */
  onAssign(assignment: Assignment): Promise<readonly PartitionPosition[]>;
  /** Must return at once. Never called between `onRevoke` and the end of `onAssign`. */
  onBatch(batch: RecordBatch): void;
  /** How much memory the next records of a partition may take. They exceed it by at most one record. Default: any. */
  roomOf?(topic: string, partition: number): number;
  /**
   * The consumer has paused the partition. `detail` describes what happened and what an operator can do.
   * @param logStart with "out-of-range": where the log begins now
   */
  onProblem(topic: string, partition: number, problem: PartitionProblem, detail?: string, logStart?: number): void;
  /**
   * The partition cannot be read at the moment, but the consumer keeps trying. `what` is the reason, or "" when the
   * partition can be read again.
   */
  onReadError(topic: string, partition: number, what: string): void;
  /** A dead-letter topic was deleted and created again, and the consumer goes on in the new one. */
  onRecreated?(topic: string): void;
  onWarning(message: string): void;
  onFatal(error: Error): void;
}

export interface TaskConsumer {
  /** The subscribed topics that did not exist when the consumer last joined. It joins again when one appears. */
  readonly missingTopics?: ReadonlySet<string>;
  start(handlers: ConsumerHandlers): Promise<void>;
  /** Joins the group again, and reads these topics from then on. `topics` must not be empty. */
  subscribe(topics: readonly string[]): void;
  /** `generation` must be the group generation in which the records were delivered. */
  commit(generation: number, commits: readonly PartitionCommit[]): Promise<CommitOutcome>;
  pause(topic: string, partition: number): void;
  resume(topic: string, partition: number): void;
  /** The next batch begins at `position`. Batches that were fetched before this call are dropped. */
  seek(topic: string, partition: number, position: number, known?: KnownLog): void;
  /** Sends heartbeats often for a few seconds, so that the consumer learns of a coming rebalance without delay. */
  expectRebalance?(): void;
  stop(): Promise<void>;
}

/** While a consumer expects a rebalance, it sends a heartbeat this often. */
export const QUICK_HEARTBEAT_MS = 25;
export const REBALANCE_EXPECTED_MS = 3_000;

/** The Kafka client id of a node. It identifies the node among the members of the consumer group. */
export function clientIdOf(nodeId: string): string {
  return `vouch-${nodeId}`;
}

export type OutgoingHeader = readonly [name: string, value: Uint8Array | string | null];

export interface OutgoingRecord {
  readonly partition?: number;
  /** The partition for a record without a key. Ignored if the topic has no such partition. */
  readonly preferredPartition?: number;
  /** If the key's partition has no leader, the record waits for one. Without this, it goes to another partition. */
  readonly needsKeyPartition?: boolean;
  readonly key?: Uint8Array | string | null;
  readonly value: Uint8Array | string | null;
  readonly headers?: Readonly<Record<string, Uint8Array | string>> | readonly OutgoingHeader[];
  readonly timestampMs?: number; // default: now
}

export function toHeaderList(headers: OutgoingRecord["headers"] = []): readonly OutgoingHeader[] {
  return Symbol.iterator in headers ? headers : Object.entries(headers);
}

/** Writes records that can wait to one topic, and says how fast, so that they leave room in a write quota. */
export interface WritePacer {
  /** How long the caller should wait before the next `send`. */
  readonly waitMs: number;
  /** About how many bytes the next `send` should have. It may always have one record. */
  readonly bytesMax: number;
  /** Writes at once, like `TaskProducer.send`. */
  send(records: readonly OutgoingRecord[]): Promise<void>;
}

/** Gets those of a send's records that one partition has just acknowledged, and the offset of the first. */
export type OnAcknowledged = (records: readonly OutgoingRecord[], partition: number, offset: number) => void;

export interface TaskProducer {
  /**
   * Resolves when all replicas have acknowledged every record. A log whose sends can fail in part calls
   * `onAcknowledged` on the way, so that the caller need not repeat those records.
   */
  send(topic: string, records: readonly OutgoingRecord[], onAcknowledged?: OnAcknowledged): Promise<void>;
  /** For the copies of delayed tasks. Returns undefined if they need no pacing. */
  pacer?(topic: string): WritePacer | undefined;
  /** Connects and finds the topic, and writes nothing. It fails as `send` would. */
  prepare?(topic: string): Promise<void>;
  /** The partition that `send` chooses for this key, in a topic with so many partitions. */
  partitionOfKey?(key: string, partitions: number): number;
  /** Makes the running sends fail soon, so that `close` need not wait for their retries. */
  abort?(): void;
  close(): Promise<void>;
}

export interface LogEnds {
  readonly logStart: number;
  readonly logEnd: number; // the high watermark, not the last stable offset
  /** A topic that was deleted and created again has another id. Absent if the log has no topic ids. */
  readonly topicId?: string;
}

/**
 * What `DirectTopic.read` found. If the asked position is outside of [logStart, logEnd], `records` is empty. The
 * records share their memory: copy what you keep.
 */
export interface LogPart extends Omit<LogEnds, "topicId"> {
  readonly records: readonly TaskRecord[];
  readonly next: number; // the position for the next read
  /** The size of the response, if it can have more than `records`. */
  readonly fetchedBytes?: number;
  /**
   * The leader epoch of the last of these records. If it rises, the partition has a new leader, which may lack records.
   */
  readonly leaderEpoch?: number;
}

/**
 * Direct access to any topic: it is read by offset, without a consumer group. Calls refer to partition 0 unless they
 * name another.
 */
export interface DirectTopic {
  /** The same topic with Kafka's own offsets, if this one shifts them. See `recreated-topics.ts`. */
  readonly unshifted?: DirectTopic;
  /**
   * Writes the records in order. `values` must not be empty, and must not change before the call has ended. Resolves
   * when all in-sync replicas have the records (acks = all), with the offset after the last one. After an error, some
   * records can be in the log, or can still get there.
   * @throws VouchError; `retriable` says whether to try again
   */
  append(values: readonly Uint8Array[]): Promise<number>;
  /**
   * Reads from `position` on. If there is no record yet, waits up to `maxWaitMs` for one. To look up one record, use
   * `maxWaitMs` 0. Such a call does not wait behind other reads, and returns only a few later records.
   * @param bytesMax reads no more than this, except that the first batch of records always comes whole
   * @param recordsWanted a hint that spares decoding: the read may end after so many records, and `next` with it
   * @throws VouchError
   */
  read(
    position: number,
    maxWaitMs: number,
    bytesMax?: number,
    partition?: number,
    recordsWanted?: number,
  ): Promise<LogPart>;
  /**
   * Returns where the log begins and ends now. Every acknowledged record is below `logEnd`, unless the response comes
   * from a former leader of the partition that is cut off from its cluster.
   * @throws VouchError
   */
  ends(partition?: number): Promise<LogEnds>;
  /** The `logEnd` of `ends`, for partition 0. A log can offer this if it is cheaper. */
  end?(): Promise<number>;
  /** Waits for running appends. A `read` that waits for records fails. */
  close(): Promise<void>;
}

/**
 * The `pool` of `TaskLog.journal` for tasks and dead letters. Its reads leave out the records of aborted transactions,
 * as the consumer does, up to a partition's first open transaction. Other reads return every record, so that all nodes
 * see the same journal, whenever they read it.
 */
export const TASKS_POOL = "tasks";

/** What Kafka accepts as the name of a topic. */
export const TOPIC_NAME = /^(?!\.{1,2}$)[A-Za-z0-9._-]{1,249}$/;

export interface TopicDescription {
  readonly topic: string;
  readonly partitions: number;
}

export interface GroupOffset {
  readonly partition: number;
  readonly committed: number | null;
  readonly metadata: string;
  readonly logStart: number;
  readonly logEnd: number;
}

/** How safely and how long a topic keeps its records. -1: no limit. null: this client cannot find out the value. */
export interface TopicDurability {
  readonly replicas: number | null;
  readonly minInSyncReplicas: number | null;
  readonly retentionMs: number | null;
  /** True if `retentionMs` is a limit that was set on the topic itself, and is not the brokers' default. */
  readonly hasOwnTimeLimit?: boolean;
  readonly retentionBytes: number | null;
  /** Only for a marked topic (`keeping-time.ts`): its cells delete the finished records that are older than this. */
  readonly keepsFinishedMs?: number;
  readonly cleanupPolicy: string | null; // "delete", "compact" or both, separated by a comma
  readonly recordBytesMax: number | null;
  /** True if a replica that lacks acknowledged records can become the leader. */
  readonly allowsUncleanElection?: boolean | null;
}

/** What a new topic needs. `replication.ts` decides its replicas. */
export interface DurableTopic {
  /**
   * The topics that its records come from. It is replicated at least as well as they are, if the cluster allows. It
   * accepts their largest records with some extra headers.
   */
  readonly like: readonly string[];
  /** The cell's journal. The topic is not created with fewer replicas than that has, up to three. */
  readonly journal?: string | undefined;
  /** The option that sets the topic's name, for the message if this name cannot be used. */
  readonly namedBy?: string;
  /** The fewest partitions with which the topic works, for a cluster that refuses the wanted number. Default: 1. */
  readonly partitionsMin?: number;
  /** Of all records with the same key, only the last one is kept. */
  readonly isCompacted?: boolean;
  /** A partition above this size deletes its oldest records. Default: no limit. */
  readonly partitionBytesMax?: number;
  /** The topic has the cluster's record size. The cluster's retention is its keeping time (`keeping-time.ts`). */
  readonly isTaskTopic?: boolean;
  /** Records are deleted in segments of this size, so a partition can exceed its limit by that much. */
  readonly segmentBytes?: number;
}

export const TASK_TOPIC: DurableTopic = { like: [], isTaskTopic: true };

export interface GroupMembers {
  /** Their `cellTag`; "" if there are none, if they are no nodes of Vouch, or during a rebalance. */
  readonly cellTag: string;
  readonly clientIds: readonly string[];
}

/** The offsets [logStart, end) of a partition, whose records are all older than the time that was asked for. */
export interface OldRecords {
  readonly logStart: number;
  readonly end: number;
  /** True if the broker has found no younger record, so that `end` is where the log ended. */
  readonly isWholeLog: boolean;
}

/** The requests with which a cell's leader deletes finished records (`node/trimming`). */
export interface TrimAdmin {
  /** Indexed by partition. Timestamps can be out of order, so old records can also follow `end`. */
  findOldRecords(topic: string, beforeMs: number): Promise<readonly OldRecords[]>;
  /** The consumer groups that this user may see. @throws VouchError if the list may lack some */
  listGroups(): Promise<readonly string[]>;
  /** The group's commits in all topics; none if this user may not see the group. */
  visibleCommits(groupId: string): Promise<readonly PartitionCommit[]>;
  /**
   * By partition: the offset at which the records up to the given log epoch end, or -1 if the log never had that epoch.
   * Leaves out a partition that is still in that epoch, and all if the broker cannot tell.
   */
  findEpochEnds(topic: string, logEpochs: ReadonlyMap<number, number>): Promise<ReadonlyMap<number, number>>;
  /** Deletes, for good, the records below these offsets, which are given by partition. */
  deleteRecords(topic: string, ends: ReadonlyMap<number, number>): Promise<void>;
}

export interface TaskAdmin {
  /** True if a group refuses the nodes of a cell while it has members of another cell. */
  readonly hasExclusiveGroups?: boolean;
  /** Only for a log with servers. */
  readonly trimming?: TrimAdmin;
  /** Only for a log with servers. @throws ConfigurationError if they lack a request that a node needs */
  checkVersions?(): Promise<void>;
  /**
   * Only for a log with servers. Warns if they lack an optional request, or refuse `metadataBytes` of commit metadata.
   * @param topic an existing topic in which the group has no committed offset
   */
  warnOfLimits?(groupId: string, topic: string, metadataBytes: number): Promise<void>;
  /** Only for a log with users. Returns those of the ACLs that this user is known to lack, and changes nothing. */
  deniedAcls?(acls: readonly Acl[]): Promise<readonly Acl[]>;
  /** Returns the command with which an operator can create the topic. */
  howToCreate?(topic: string): string;
  describeTopic(topic: string): Promise<TopicDescription | null>;
  /** The result has an entry for each topic, even if the topic does not exist. */
  describeDurability(topics: readonly string[]): Promise<ReadonlyMap<string, TopicDurability>>;
  /**
   * Does nothing if the topic exists.
   * @param durable default: `TASK_TOPIC`, with no fewer than these partitions
   * @throws TooFewReplicasError
   */
  createTopic(topic: string, partitions: number, durable?: DurableTopic): Promise<void>;
  groupOffsets(groupId: string, topic: string): Promise<readonly GroupOffset[]>;
  /** Returns each partition's high watermark, indexed by partition. */
  logEnds(topic: string): Promise<readonly number[]>;
  /**
   * The group's commits in all topics. Unlike `groupOffsets`, this needs no leader of their partitions.
   * @param needed the result may leave out all other partitions
   */
  groupCommits(groupId: string, needed?: readonly TopicPartition[]): Promise<readonly PartitionCommit[]>;
  /** Only for a log with servers, which refuses it while the group has members. The position -1 removes a commit. */
  replaceCommits?(groupId: string, commits: readonly PartitionCommit[]): Promise<void>;
  /** Only for a log with servers. A killed consumer stays a member until its session expires. */
  groupMembers?(groupId: string): Promise<GroupMembers>;
  /**
   * Only for a log with servers. Ends the session of a node's consumer. Returns false if the group has no such member,
   * or if its members have another `cellTag` (see `ConsumerOptions`).
   */
  removeFromGroup?(groupId: string, nodeId: string, cellTag: string): Promise<boolean>;
  /**
   * Only for a log whose empty groups delay their first rebalance. Lets that delay begin now, before any consumer joins.
   * Never rejects: after a failure, the first join only takes longer.
   */
  beginInitialDelay?(group: CellGroup): Promise<void>;
  close(): Promise<void>;
}

export type CellGroup = Required<Pick<ConsumerOptions, "groupId" | "cellTag" | "sessionTimeoutMs">>;

/**
 * Each partition of `topic` must have the same owner as its co-partition: the partition of `laterTopic` through which
 * its delayed tasks return. One node then sees all tasks of a key, and can enforce limits per key (rule R28).
 */
export type CoPartitionedTopics = readonly [topic: string, laterTopic: string];

/** A user's topic, its `<topic>.later`, or a topic that is read for the calls of `onFailed`. */
export type TopicRole = "tasks" | "later" | "failures";
export type TopicRoles = ReadonlyMap<string, TopicRole>;

export interface ConsumerOptions {
  readonly groupId: string;
  readonly topics: readonly string[];
  readonly coPartitionedTopics?: readonly CoPartitionedTopics[];
  /** For a balanced assignment, if this member computes it. */
  readonly topicRoles?: TopicRoles;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  readonly maxWaitMs: number;
  readonly maxBytesPerPartition: number;
  /**
   * True if no other living node uses this client id. A group member with the same client id is then a killed
   * predecessor, and is removed from the group.
   */
  readonly replacesPredecessor?: boolean;
  /**
   * Names the cell and the kind of its coordinator. Kafka refuses a member whose tag differs from that of the group's
   * other members.
   */
  readonly cellTag?: string;
  /**
   * Checks that the group's commits do not belong to another cell. Called before the first join, and before each join
   * after Kafka has refused this member for its `cellTag`. A ConfigurationError ends the consumer.
   */
  readonly checkOwner?: () => Promise<void>;
}

export interface TaskLog {
  /** The log is a folder on this machine, and not Kafka. */
  readonly isEmbedded?: boolean;
  /** What slows all clients of this log at the moment, such as a quota. */
  readonly slowdowns?: readonly string[];
  /** Why new connections fail or soon will, if a certificate, a password or a token is the reason. */
  readonly loginErrors?: readonly string[];
  consumer(options: ConsumerOptions): TaskConsumer;
  producer(): TaskProducer;
  admin(): TaskAdmin;
  /**
   * Opens any topic for reading by offset. Topics that name the same `pool` are read over the same connections.
   * @param timeoutMs for a caller without a `pool` that retries by itself, and must get away from a silent server soon.
   * A request then fails after this time, and a failed append is not sent again.
   */
  journal(topic: string, pool?: string, timeoutMs?: number): DirectTopic;
  close(): Promise<void>;
}

/** For a task topic that is created without a number. */
export const DEFAULT_PARTITIONS = 6;
