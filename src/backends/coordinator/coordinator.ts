/**
 * The interface of the coordinator, and the types of its records. The coordinator elects the cell's leader, lists the
 * registered nodes, and keeps the few records that must outlive all nodes. It is never asked about a single task.
 * `zookeeper/` implements it on ZooKeeper, `kafka/` on a topic, and `embedded/` on a SQLite file.
 *
 * Guarantees: an epoch has at most one leader, epochs only rise, and a write with an old epoch is refused ("fenced").
 *
 * The records are stored as JSON with these keys (see `records.ts`), and other releases read them. So a key must never
 * be renamed, and a new one must be optional.
 *
 * Two unrelated numbers are called epoch. `epoch` numbers a leader's term. `dedupEpoch` is a number that an operator
 * raises to make the cell forget all task ids. The journal is the Kafka topic that records how each task ended.
 */
import type { PausesRecord } from "./pauses-record.ts";

/** Where a process runs, so that another process on the same machine can prove its death (R12). */
export interface ProcessIdentity {
  readonly kernelBootId: string;
  readonly pidNamespace: string;
  readonly pid: number;
  readonly startTime: string; // field 22 of /proc/<pid>/stat, "" if unknown
}

/** A registered node. Its record disappears when the node's session ends. */
export interface MemberInfo {
  readonly nodeId: string;
  /** A random id of this process. With `nodeId` it makes an incarnation: one life of the node. */
  readonly bootId: string;
  readonly peerAddress: string;
  readonly httpAddress: string;
  readonly httpTls?: boolean; // false if missing
  readonly protocolVersion: number;
  /** Counts the compatible additions within one `protocolVersion`. */
  readonly protocolRevision?: number; // 0 if missing
  /** A promise: the node's isolation grace while it meets no partner (R12). */
  readonly aloneGraceMs?: number;
  /** Missing if the node has no cell secret. "if-possible": it also accepts peers without one. */
  readonly seals?: "always" | "if-possible";
  readonly process: ProcessIdentity;
  /** The boot id of an earlier process of this node, which is proven dead (R12). */
  readonly predecessor?: string;
}

/** The credentials of a ZooKeeper session. With them, any process can resume or end that session. */
export interface SessionTicket {
  readonly id: string;
  readonly password: string;
  readonly timeoutMs: number;
}

/** An earlier process of this node, which is proven dead. */
export interface Predecessor {
  readonly bootId: string;
  /** The longest lease that this process can have granted as leader. */
  readonly leaseMs: number;
  readonly sessions: readonly SessionTicket[];
}

/**
 * Passes a node's ZooKeeper sessions from one process to the next, so that a restart need not wait for their expiry.
 */
export interface Succession {
  readonly predecessor: Predecessor | null;
  /** Called at each connection, before the node writes anything in that session. */
  onSession(ticket: SessionTicket): void;
}

/** A member's record as it is stored. */
export interface MemberRecord extends MemberInfo {
  /** The epoch of a leader that this node has lost contact with. A majority of such nodes replaces it (R4). */
  readonly suspects?: number;
}

/** This record disappears when the leader's session ends, or when another node replaces it. */
export interface LeaderInfo {
  readonly nodeId: string;
  readonly bootId: string;
  readonly epoch: number;
}

/** The leader's record as it is stored. */
export interface LeaderRecord extends LeaderInfo {
  /** The leader stops within `leaseMs` of a later election (R17). Without this promise, no node may replace it. */
  readonly replaceable?: { readonly leaseMs: number };
  /** In ZooKeeper, for a leader that is not replaceable: the session that it was granted. */
  readonly sessionMs?: number;
}

/**
 * The in-sync set: the nodes that must acknowledge every decision (R3). Each incarnation is written as `nodeId/bootId`.
 */
export interface InSyncRecord {
  readonly epoch: number;
  readonly incarnations: readonly string[];
  readonly evicted?: readonly string[]; // nodes that were removed from the set and may still run a task
  /** The `epoch` of the grant ends that this leader took over, and erases before it grants. 0.4.0 leaves it out. */
  readonly keepsEndsOf?: number | undefined;
}

/** The watermarks that the leader stores, so that they survive the loss of all nodes (R15b). */
export interface WatermarksRecord {
  /**
   * True would mean that all nodes have drained. Only early 0.1.0 wrote that; now it is always false.
   */
  readonly clean: boolean;
  /**
   * The epoch in which all nodes drained, with nothing left running in the topics with limits. The next leader then
   * need not wait for the old leases before it hands out these limits (R27).
   */
  readonly idleEpoch?: number | undefined;
  /** Keyed by `topic#partition`. */
  readonly partitions: Readonly<Record<string, WatermarkRecord>>;
  /** Stored beside the rows, not in them. */
  readonly grantEnds?: GrantEndsRecord | undefined;
}

/** For each partition, the offset from which no task can have had an effect (R15f). */
export interface GrantEndsRecord {
  /** The epoch of the leader that wrote this. */
  readonly epoch: number;
  /** Keyed by `topic#partition`. */
  readonly offsets: Readonly<Record<string, number>>;
}

/**
 * All offsets in [from, watermark) are committed. `logEpoch` is the highest leader epoch of Kafka below the watermark,
 * or -1 if unknown. `generation` is the topic generation, 1 if absent.
 */
export type WatermarkRecord = readonly [
  from: number,
  watermark: number,
  dedupEpoch?: number,
  logEpoch?: number,
  generation?: number,
];

/** What the cell remembers about one topic. The same shape also stores the journal's state and `<topic>@copies`. */
export interface TopicRecord {
  readonly generation: number; // distinguishes a recreated topic from the earlier one with the same name
  /**
   * The generation that `vouch recover` gave the topic last, if it ever has. Requeued records and cancel markers carry
   * it, because a task of the earlier topic can still wait with the same origin as a new one (J6).
   */
  readonly renewal?: number;
  readonly dedupEpoch: number;
  /**
   * Where the cell begins to read. "wait": the topic had records when the cell first saw it, and no operator has chosen
   * yet where to begin.
   */
  readonly startAt: "earliest" | "latest" | "committed" | "wait";
  /** Only with "latest": the end of each partition when the cell decided to begin there. Older records lack it. */
  readonly startOffsets?: readonly number[];
  /** Kafka's id of the topic, and its number of partitions, when a node first read it. */
  readonly topicId?: string;
  readonly partitions?: number;
  /** Only in the journal's record: when the newest shutdown marker was written (J11). */
  readonly closedAtMs?: number;
  /** Only in the journal's record: the journal lost the record before this offset, and no node has it (J10). */
  readonly lacks?: { readonly end: number; readonly atMs: number };
  /**
   * What the cell stores about the topic's unresolved tasks. Only the record `<topic>@copies` has it. The key is stored
   * in the coordinator, so it keeps its name.
   */
  readonly copies?: UnresolvedTasksRecord;
}

/**
 * The saved progress of the node that owns partition 0 of `<topic>.later`. That partition holds a requeued record for
 * each delayed task, and an entry for each dead or parked one. The owner compares the requeued records with the
 * journal, so that a task that has ended meanwhile does not run again (J13). The next owner continues from here.
 */
export interface UnresolvedTasksRecord {
  readonly topicId?: string;
  /** `waiting` tasks had their records in the offsets [first, end). Fewer on the next read means a loss. */
  readonly end: number;
  readonly first: number;
  readonly waiting: number;
  /** The requeued records below `checkedBelow` were compared with the journal's rows below `checkedTo`. */
  readonly checkedBelow: number;
  readonly checkedTo: number;
  /** An exception: for the records in [from, to), the journal had already deleted its rows below `logStart`. */
  readonly unchecked?: readonly [from: number, to: number, logStart: number];
  /** Another exception: a row has changed the tasks at these offsets, but Kafka refused their rewritten records. */
  readonly refused?: readonly number[];
  /** Each dead or parked task in the journal's rows below this offset has its entry in the partition. */
  readonly listedTo: number;
  /** How many waiting tasks were lost so far, and when the last loss was noticed. */
  readonly gone?: { readonly count: number; readonly atMs: number };
  /**
   * Points to a snapshot of the owner's index (`node/delay/snapshot-format.ts`). Its reader checks its shape, so that
   * a damaged pointer, or one of another release, does not make this record unreadable.
   */
  readonly snapshot?: unknown;
}

/** What every node knows about each topic of the cell, even if the node has no handler for the topic. */
export interface CellTopic {
  /** The user's topic. `laterTopic` is the topic in which its delayed tasks wait, usually `<topic>.later`. */
  readonly topic: string;
  readonly laterTopic: string;
  readonly generation: number;
  /** Rises when `laterTopic` is created again, because its new records have the offsets of old ones. */
  readonly laterGeneration: number;
  readonly startAt: TopicRecord["startAt"];
  readonly partitions: number;
  readonly laterPartitions: number;
  /** How long an effect can still arrive after its handler has stopped. A check of the task waits this long. */
  readonly effectSettleMs: number;
  /** What happens to a record that has a known task id, but another payload. */
  readonly onConflict: "park" | "drop";
  /** The version of the list in which this entry is new or has changed. */
  readonly version: number;
}

/**
 * The topics of the cell, with some other cell-wide state. A topic's index in `topics` is its number on all nodes, so a
 * topic is never removed from the list.
 *
 * `known`: up to which version each node knew the topics when it last wrote the list. A node that is missing there must
 * read the list before it does anything else with the topics. `settleMs` is the node's own `effectSettleMs`, by topic
 * number. `handled` has the numbers of the topics for which it has a handler. Release 0.1.0 writes neither.
 */
export interface TopicList {
  readonly topics: readonly CellTopic[];
  readonly known: readonly (readonly [
    incarnation: string,
    version: number,
    settleMs?: readonly number[],
    handled?: readonly number[],
  ])[];
  readonly oldIds?: readonly (readonly [topic: string, ids: OldIds])[];
  readonly schedules?: readonly ScheduleRecord[];
  /**
   * The topics that have taken each topic's dead and parked tasks, the oldest first. The key is stored in the
   * coordinator, so it keeps its name.
   */
  readonly letterTopics?: readonly DeadLetterTopicRecord[];
  /** In the order of their starts. */
  readonly processes?: readonly ProcessRecord[];
  /** The dead-letter topics with calls of `onFailed` that were created again: Kafka's ids of each, the oldest first. */
  readonly recreated?: readonly (readonly [topic: string, ids: readonly string[]])[];
  /** The parked task whose payload a process decodes for `onFailed`, or was decoding when it died. */
  readonly decoding?: readonly (readonly [bootId: string, taskHash: string])[];
}

/** A node's process that has started, and has not stopped cleanly. */
export interface ProcessRecord {
  readonly incarnation: string;
  /** By the cell's clock: when a node found that the process is no longer registered. */
  readonly lostAtMs?: number;
  /** The process that has started in its place. */
  readonly successor?: string;
}

/**
 * From `sinceMs` on, a node wrote the dead letters of `topic` to the topic `name`. This is remembered because a deploy
 * can configure another topic, and the older dead letters stay where they are.
 */
export interface DeadLetterTopicRecord {
  readonly topic: string;
  readonly kind: "dead" | "parked";
  readonly name: string;
  readonly sinceMs: number;
}

/**
 * The progress of a schedule (R29). Times are by the cell's clock, in milliseconds since 1970. A tick is the task that
 * the schedule creates at one of its times.
 */
export interface ScheduleRecord {
  readonly topic: string;
  readonly name: string;
  readonly cron: string;
  readonly timeZone: string;
  /** A hash of the key and the payload. */
  readonly content: string;
  /** The incarnation that sends the ticks. The fields above are from its definition. */
  readonly node: string;
  /** No tick that is scheduled up to this time will be begun any more. This value never falls. */
  readonly throughMs: number;
  /** The scheduled time of the last tick that a node has begun to send. */
  readonly lastMs?: number;
  /** Since when the schedule has this cron text and zone. Releases before 0.10.0 did not write it. */
  readonly sinceMs?: number;
  /** The times of the last ticks that were not sent: after an outage or a pause, and for `overlap: "skip"`. */
  readonly missedMs?: readonly number[];
  readonly skippedMs?: readonly number[];
  /** The last outages and pauses, the oldest first: all ticks from `fromMs` to `toMs` were missed. */
  readonly outages?: readonly { readonly fromMs: number; readonly toMs: number }[];
  /** The times of the last ticks that an operator has triggered, in the order of the commands. */
  readonly triggeredMs?: readonly number[];
  /** Absent in dedup epoch 0. No tick that is scheduled after `atMs` was sent in an earlier epoch than this one. */
  readonly epochStart?: { readonly dedupEpoch: number; readonly atMs: number };
  /**
   * With `overlap: "skip"`: `count` ticks in a row were skipped, because the tick at `openMs` is unfinished. It holds
   * only while `lastMs` equals `afterMs`, so a tick that is sent voids it.
   */
  readonly skipped?: { readonly count: number; readonly openMs: number; readonly afterMs: number };
  /**
   * Present until Kafka has acknowledged the tick at `lastMs`: where the journal ended before any node sent that tick.
   * If the tick is sent again, the search for an earlier run of it begins there (J13).
   */
  readonly sending?: { readonly dedupEpoch: number; readonly end: number };
}

/**
 * After an upgrade from early 0.1.0: the records of a topic that it may have started, because its last commits reserved
 * them. They keep the task ids that they had in that release.
 */
export interface OldIds {
  readonly below: readonly number[]; // an offset for each partition
  readonly epoch: number; // the highest epoch in these commits
  readonly dedupEpoch: number;
  readonly generation: number;
}

export interface CellView {
  readonly members: readonly MemberInfo[];
  readonly leader: LeaderInfo | null;
}

export interface Versioned<T> {
  readonly value: T;
  readonly version: number;
}

/** "unknown": the write may or may not have been applied. Read the record again before the next change. */
export type WriteOutcome =
  | { readonly outcome: "written"; readonly version: number }
  | { readonly outcome: "refused"; readonly reason: "fenced" | "conflict" }
  | { readonly outcome: "unknown" };

export type ElectionOutcome =
  | { readonly outcome: "won"; readonly epoch: number }
  | { readonly outcome: "lost" } // another session holds the leader record
  | { readonly outcome: "unknown" };

/**
 * The states of a session:
 *
 * - connected: the node is registered. Events with the present members and leader follow.
 * - suspended: no server responds at the moment, but the session may still be alive.
 * - lost: the session is over. If this node was the leader, it leads no longer.
 */
export type CoordinatorEvent =
  | { readonly type: "session"; readonly state: "connected" | "suspended" | "lost" }
  | { readonly type: "members"; readonly members: readonly MemberInfo[] }
  | { readonly type: "leader"; readonly leader: LeaderInfo | null; readonly isReplaceable?: true }
  | { readonly type: "warning"; readonly message: string }
  | { readonly type: "failed"; readonly message: string }; // the cell's records are gone: an operator must restore them

export interface Coordinator {
  /**
   * Registers this node, and keeps trying while no server responds. After a lost session the node registers again, but
   * must win another election to lead. With ZooKeeper or Kafka, it ends the session of its predecessor instead of
   * waiting for it.
   * @throws VouchError "configuration" if the root cannot be used, "closed" if `close` is called first
   */
  start(self: MemberInfo, onEvent: (event: CoordinatorEvent) => void, succession?: Succession): Promise<void>;

  /** The random id that the cell got when its records were created. */
  clusterUuid(): string;

  /**
   * How long this node may still rely on its session. That time ends 2/3 of the session time-out after the node sent
   * the last request that the coordinator's quorum confirmed. Negative after that.
   */
  remainingMs(): number;

  /**
   * Tries to become the leader, in an epoch above `highestKnownEpoch`. After the outcome "unknown", call `compete`
   * again. If this node has won, the outcome is then "won" with the same epoch.
   *
   * `replaces`: if the leader of this epoch is replaceable, this node takes over from it. One transaction exchanges the
   * record and raises the epoch, so the cell is never seen without a leader while the old leases still run (R25).
   */
  compete(highestKnownEpoch: number, replaces?: number): Promise<ElectionOutcome>;

  /**
   * How long ago this node sent the last request which confirmed that the epoch it won last is the newest. It may lead
   * for one lease from then (R17). null if it did not win that election as a replaceable leader.
   */
  epochConfirmedAgoMs(): number | null;

  /**
   * How much longer than one lease a former leader can act after an election (R12). It follows from the longest session
   * among the leaders that this node has seen, and from its own, which stands for those that it has not.
   */
  quarantineDelayMs(): number;

  /** Sets `suspects` in this node's record, also in later sessions. null removes it. */
  suspect(epoch: number | null): void;
  /**
   * The records of all registered nodes. No event reports a change of `suspects`.
   * @throws VouchError "unavailable"
   */
  readMemberRecords(): Promise<readonly MemberRecord[]>;

  /** Gives up the leadership. Does nothing unless this node has won `epoch`. */
  resign(epoch: number): Promise<void>;

  /**
   * The result is at least as new as the last successful write of this node.
   * @throws VouchError "unavailable"
   */
  readInSync(): Promise<Versioned<InSyncRecord>>;
  readWatermarks(): Promise<Versioned<WatermarksRecord>>;

  /**
   * Refused as "fenced" if this node no longer leads in `epoch`, and as "conflict" if the record has another version.
   */
  writeInSync(epoch: number, record: InSyncRecord, version: number): Promise<WriteOutcome>;
  /**
   * Like `writeInSync`, but replaces any version of the record. A write with an unknown outcome must not take effect
   * after a later one: it could bring back a grant end that was erased (R15f).
   */
  writeWatermarks(epoch: number, record: WatermarksRecord): Promise<WriteOutcome>;

  /**
   * Returns the topic's record in the coordinator, after storing `initial` if there was none. Kafka is not involved.
   */
  ensureTopic(topic: string, initial: TopicRecord): Promise<TopicRecord>;
  replaceTopic(topic: string, record: TopicRecord): Promise<void>;

  /**
   * Reads the list, writes what `change` returns, and returns that. Calls `change` again if another node wrote at the
   * same time.
   */
  changeTopicList(change: (list: TopicList) => TopicList): Promise<TopicList>;

  /**
   * The result is at least as new as this node's registration, and as its last successful write. ZooKeeper and
   * Kafka call `onChange` at the next change, unless the connection ends first. Pass the same function each time.
   */
  readPauses(onChange?: () => void): Promise<PausesRecord>;
  /** Like `changeTopicList`, but writes even an unchanged record. The write proves that the result is up to date. */
  changePauses(change: (record: PausesRecord) => PausesRecord): Promise<PausesRecord>;

  /** Reads the members and the leader. Also works without `start`. With Kafka, they may then be long dead. */
  observe(): Promise<CellView>;

  /** With Kafka: the name of the cell's topic, if the last read has found that it does not exist. */
  missingTopic?(): string | undefined;
  /** For a command, which does not register. Returns null, and creates nothing, if there is no such cell. */
  visit<T>(use: (cell: VisitedCell & VisitedTopics) => Promise<T>): Promise<T | null>;

  close(): Promise<void>;
}

export interface VisitedCell extends Pick<Coordinator, "observe" | "readInSync" | "readPauses" | "changePauses"> {
  readTopicList(): Promise<TopicList>;
}

/** What `vouch recover` needs beyond that. Only while no node runs may it change the topics. */
export interface VisitedTopics extends Pick<Coordinator, "changeTopicList" | "replaceTopic"> {
  /** Returns null if the coordinator has no record of that name. */
  readTopic(topic: string): Promise<TopicRecord | null>;
}
