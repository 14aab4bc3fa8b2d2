/**
 * The interface of the coordinator, and the shapes of its records. The coordinator elects the cell's leader, lists the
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
import { isCheckFindings } from "./check-findings.ts";
import type { PausesRecord } from "./pauses-record.ts";
import {
  areCounts,
  areTexts,
  type Checked,
  type Guard,
  isCount,
  isName,
  isOneOf,
  isText,
  listOf,
  namedRows,
  objectOf,
  orAbsent,
  valuesOf,
} from "../../util/shapes.ts";

/** Where a process runs, so that another process on the same machine can prove its death (R12). */
export type ProcessIdentity = Checked<typeof isProcessIdentity>;
const isProcessIdentity = objectOf({
  kernelBootId: isText,
  pidNamespace: isText,
  pid: isCount,
  startTime: isText, // field 22 of /proc/<pid>/stat, "" if unknown
});

/** A registered node. Its record disappears when the node's session ends. */
export type MemberInfo = Omit<MemberRecord, "suspects">;
/** A member's record as it is stored. */
export type MemberRecord = Checked<typeof isMemberRecord>;
export const isMemberRecord = objectOf({
  nodeId: isName,
  /** A random id of this process. With `nodeId` it makes an incarnation: one life of the node. */
  bootId: isText,
  peerAddress: isText,
  httpAddress: isText,
  httpTls: orAbsent(isOneOf(true, false)), // false if missing
  protocolVersion: isCount,
  /** Counts the compatible additions within one `protocolVersion`. */
  protocolRevision: orAbsent(isCount), // 0 if missing
  /** A promise: the node's isolation grace while it meets no partner (R12). */
  aloneGraceMs: orAbsent(isCount),
  /** Missing if the node has no cell secret. "if-possible": it also accepts peers without one. */
  seals: orAbsent(isText as Guard<"always" | "if-possible">),
  process: isProcessIdentity,
  /** The boot id of an earlier process of this node, which is proven dead (R12). */
  predecessor: orAbsent(isName),
  /** The epoch of a leader that this node has lost contact with. A majority of such nodes replaces it (R4). */
  suspects: orAbsent(isCount),
});

const isHex = (value: unknown): value is string => isText(value) && /^([0-9a-f]{2})+$/.test(value);

/** The credentials of a ZooKeeper session. With them, any process can resume or end that session. */
export type SessionTicket = Checked<typeof isSessionTicket>;
const isSessionTicket = objectOf({
  id: isHex,
  password: isHex,
  timeoutMs: isCount,
});

/** An earlier process of this node, which is proven dead. */
export type Predecessor = Omit<LockRecord, "kernelBootId" | "file">;
/** What a node writes into its lock file. A later process that gets the lock knows that this one is dead (R12). */
export type LockRecord = Checked<typeof isLockRecord>;
export const isLockRecord = objectOf({
  bootId: isName,
  kernelBootId: isName,
  /** The device and the inode of the file that was locked. */
  file: isName,
  /** The longest lease that this process can have granted as leader. */
  leaseMs: isCount,
  sessions: listOf(isSessionTicket),
});

/**
 * Passes a node's ZooKeeper sessions from one process to the next, so that a restart need not wait for their expiry.
 */
export interface Succession {
  readonly predecessor: Predecessor | null;
  /** Called at each connection, before the node writes anything in that session. */
  onSession(ticket: SessionTicket): void;
}

/** This record disappears when the leader's session ends, or when another node replaces it. */
export type LeaderInfo = Pick<LeaderRecord, "nodeId" | "bootId" | "epoch">;
/** The leader's record as it is stored. */
export type LeaderRecord = Checked<typeof isLeaderRecord>;
export const isLeaderRecord = objectOf({
  nodeId: isName,
  bootId: isText,
  epoch: (value): value is number => isCount(value) && value !== 0,
  /** The leader stops within `leaseMs` of a later election (R17). Without this promise, no node may replace it. */
  replaceable: orAbsent(objectOf({ leaseMs: isCount })),
  /** In ZooKeeper, for a leader that is not replaceable: the session that it was granted. */
  sessionMs: orAbsent(isCount),
});

/**
 * The in-sync set: the nodes that must acknowledge every decision (R3). Each incarnation is written as `nodeId/bootId`.
 */
export type InSyncRecord = Checked<typeof isInSyncRecord>;
export const isInSyncRecord = objectOf({
  epoch: isCount,
  incarnations: areTexts,
  evicted: orAbsent(areTexts), // nodes that were removed from the set and may still run a task
  /** The `epoch` of the grant ends that this leader took over, and erases before it grants. 0.4.0 leaves it out. */
  keepsEndsOf: orAbsent(isCount),
});

/** For each partition, the offset from which no task can have had an effect (R15f). */
export type GrantEndsRecord = Checked<typeof isGrantEndsRecord>;
const isGrantEndsRecord = objectOf({
  /** The epoch of the leader that wrote this. */
  epoch: isCount,
  /** Keyed by `topic#partition`. */
  offsets: valuesOf(isCount),
});

/** The watermarks that the leader stores, so that they survive the loss of all nodes (R15b). */
export type WatermarksRecord = Checked<typeof isWatermarksRecord>;
export const isWatermarksRecord = objectOf({
  /**
   * True would mean that all nodes have drained. Only early 0.1.0 wrote that; now it is always false.
   */
  clean: isOneOf(true, false),
  /**
   * The epoch in which all nodes drained, with nothing left running in the topics with limits. The next leader then
   * need not wait for the old leases before it hands out these limits (R27).
   */
  idleEpoch: orAbsent(isCount),
  /** Keyed by `topic#partition`. */
  partitions: valuesOf(isWatermark),
  /** Stored beside the rows, not in them. */
  grantEnds: orAbsent(isGrantEndsRecord),
});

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

function isWatermark(row: unknown): row is WatermarkRecord {
  if (!Array.isArray(row) || row.length < 2 || row.length > 5) return false;
  const [from, watermark, dedupEpoch = 0, logEpoch = -1, generation = 1] = row;
  if (!isCount(from) || !isCount(watermark) || watermark < from) return false;
  return isCount(dedupEpoch) && (isCount(logEpoch) || logEpoch === -1) && isCount(generation);
}

const isStartAt = isOneOf("earliest", "latest", "committed", "wait");

/**
 * The saved progress of the node that owns partition 0 of `<topic>.later`. That partition holds a requeued record for
 * each delayed task, and an entry for each dead or parked one. The owner compares the requeued records with the
 * journal, so that a task that has ended meanwhile does not run again (J13). The next owner continues from here.
 */
export type UnresolvedTasksRecord = Checked<typeof isUnresolvedTasksRecord>;
const isUnresolvedTasksRecord = objectOf({
  topicId: orAbsent(isText),
  /** `waiting` tasks had their records in the offsets [first, end). Fewer on the next read means a loss. */
  end: isCount,
  first: isCount,
  waiting: isCount,
  /** The requeued records below `checkedBelow` were compared with the journal's rows below `checkedTo`. */
  checkedBelow: isCount,
  checkedTo: isCount,
  /** An exception: for the records in [from, to), the journal had already deleted its rows below `logStart`. */
  unchecked: orAbsent(
    (value): value is readonly [from: number, to: number, logStart: number] => areCounts(value) && value.length === 3,
  ),
  /** Another exception: a row has changed the tasks at these offsets, but Kafka refused their rewritten records. */
  refused: orAbsent(areCounts),
  /** Each dead or parked task in the journal's rows below this offset has its entry in the partition. */
  listedTo: isCount,
  /** How many waiting tasks were lost so far, and when the last loss was noticed. */
  gone: orAbsent(objectOf({ count: isCount, atMs: isCount })),
  /**
   * Points to a snapshot of the owner's index (`node/delay/snapshot-format.ts`). Its reader checks its shape, so that
   * a damaged pointer, or one of another release, does not make this record unreadable.
   */
  snapshot: () => true,
});

/** What the cell remembers about one topic. The same shape also stores the journal's state and `<topic>@copies`. */
export type TopicRecord = Checked<typeof isTopicRecord>;
export const isTopicRecord = objectOf({
  generation: isCount, // distinguishes a recreated topic from the earlier one with the same name
  /**
   * The generation that `vouch recover` gave the topic last, if it ever has. Requeued records and cancel markers carry
   * it, because a task of the earlier topic can still wait with the same origin as a new one (J6).
   */
  renewal: orAbsent(isCount),
  dedupEpoch: isCount,
  /** Where the cell begins to read. "wait": the topic is new to the cell, and no node reads it yet. */
  startAt: isStartAt,
  /** Only with "wait": where the cell will begin, unless the topic has older records and no operator has chosen yet. */
  plannedStart: orAbsent(isOneOf("earliest", "latest", "committed")),
  /** Only with "latest": the end of each partition when the cell decided to begin there. Older records lack it. */
  startOffsets: orAbsent(areCounts),
  /** Kafka's id of the topic, and its number of partitions, when a node first read it. */
  topicId: orAbsent(isText),
  partitions: orAbsent(isCount),
  /** Only in the journal's record: when the newest shutdown marker was written (J11). */
  closedAtMs: orAbsent(isCount),
  /** Only in the journal's record: the journal lost the record before this offset, and no node has it (J10). */
  lacks: orAbsent(objectOf({ end: isCount, atMs: isCount })),
  /**
   * What the cell stores about the topic's unresolved tasks. Only the record `<topic>@copies` has it. The key is stored
   * in the coordinator, so it keeps its name.
   */
  copies: orAbsent(isUnresolvedTasksRecord),
});

/** What every node knows about each topic of the cell, even if the node has no handler for the topic. */
export type CellTopic = Checked<typeof isCellTopic>;
const isCellTopic = objectOf({
  /** The user's topic. `laterTopic` is the topic in which its delayed tasks wait, usually `<topic>.later`. */
  topic: isName,
  laterTopic: isName,
  generation: isCount,
  /** Rises when `laterTopic` is created again, because its new records have the offsets of old ones. */
  laterGeneration: isCount,
  startAt: isStartAt,
  partitions: isCount,
  laterPartitions: isCount,
  /** How long an effect can still arrive after its handler has stopped. A check of the task waits this long. */
  effectSettleMs: isCount,
  /** What happens to a record that has a known task id, but another payload. */
  onConflict: isOneOf("park", "drop"),
  /** The version of the list in which this entry is new or has changed. */
  version: isCount,
});

/** A node's process that has started, and has not stopped cleanly. */
export type ProcessRecord = Checked<typeof isProcessRecord>;
const isProcessRecord = objectOf({
  incarnation: isName,
  /** By the cell's clock: when a node found that the process is no longer registered. */
  lostAtMs: orAbsent(isCount),
  /** The process that has started in its place. */
  successor: orAbsent(isName),
});

/**
 * From `sinceMs` on, a node wrote the dead letters of `topic` to the topic `name`. This is remembered because a deploy
 * can configure another topic, and the older dead letters stay where they are.
 */
export type DeadLetterTopicRecord = Checked<typeof isDeadLetterTopicRecord>;
const isDeadLetterTopicRecord = objectOf({
  topic: isName,
  kind: isName as Guard<"dead" | "parked">,
  name: isName,
  sinceMs: isCount,
});

const areTickSpans = listOf(objectOf({ fromMs: isCount, toMs: isCount }));

/**
 * The progress of a schedule (R29). Times are by the cell's clock, in milliseconds since 1970. A tick is the task that
 * the schedule creates at one of its times.
 */
export type ScheduleRecord = Checked<typeof isScheduleRecord>;
const isScheduleRecord = objectOf({
  topic: isName,
  name: isName,
  cron: isName,
  timeZone: isName,
  /** A hash of the key and the payload. */
  content: isText,
  /** The incarnation that sends the ticks. The fields above are from its definition. */
  node: isName,
  /** No tick that is scheduled up to this time will be begun any more. This value never falls. */
  throughMs: isCount,
  /** The scheduled time of the last tick that a node has begun to send. */
  lastMs: orAbsent(isCount),
  /** Since when the schedule has this cron text and zone. Releases before 0.10.0 did not write it. */
  sinceMs: orAbsent(isCount),
  /** The times of the last ticks that were not sent: after an outage or a pause, and for `overlap: "skip"`. */
  missedMs: orAbsent(areCounts),
  skippedMs: orAbsent(areCounts),
  /** The last outages and pauses, the oldest first: all ticks from `fromMs` to `toMs` were missed. */
  outages: orAbsent(areTickSpans),
  /** The missed ticks that nobody has made up. See `node/schedules/missed-ticks.ts`. */
  missed: orAbsent(
    objectOf({
      spans: areTickSpans, // the oldest first
      throughMs: isCount, // the spans cover the `outages` and `missedMs` up to this time
      sendingMs: areCounts, // the ticks of the spans that were triggered, and may not be in Kafka
      hasMore: isOneOf(true, false), // older spans may have been forgotten
    }),
  ),
  /** The times of the last ticks that an operator has triggered, in the order of the commands. */
  triggeredMs: orAbsent(areCounts),
  /** Absent in dedup epoch 0. No tick that is scheduled after `atMs` was sent in an earlier epoch than this one. */
  epochStart: orAbsent(objectOf({ dedupEpoch: isCount, atMs: isCount })),
  /**
   * With `overlap: "skip"`: `count` ticks in a row were skipped, because the tick at `openMs` is unfinished. It holds
   * only while `lastMs` equals `afterMs`, so a tick that is sent voids it.
   */
  skipped: orAbsent(objectOf({ count: isCount, openMs: isCount, afterMs: isCount })),
  /**
   * Present until Kafka has acknowledged the tick at `lastMs`: where the journal ended before any node sent that tick.
   * If the tick is sent again, the search for an earlier run of it begins there (J13).
   */
  sending: orAbsent(objectOf({ dedupEpoch: isCount, end: isCount })),
});

/**
 * After an upgrade from early 0.1.0: the records of a topic that it may have started, because its last commits reserved
 * them. They keep the task ids that they had in that release.
 */
export type OldIds = Checked<typeof isOldIds>;
const isOldIds = objectOf({
  below: areCounts, // an offset for each partition
  epoch: isCount, // the highest epoch in these commits
  dedupEpoch: isCount,
  generation: isCount,
});

/**
 * The topics of the cell, with some other cell-wide state. A topic's index in `topics` is its number on all nodes, so a
 * topic is never removed from the list.
 *
 * `known`: up to which version each node knew the topics when it last wrote the list. A node that is missing there must
 * read the list before it does anything else with the topics. `settleMs` is the node's own `effectSettleMs`, by topic
 * number. `handled` has the numbers of the topics for which it has a handler. Release 0.1.0 writes neither.
 */
export type TopicList = Checked<typeof isTopicList>;
export const isTopicList = objectOf({
  topics: listOf(isCellTopic),
  known: listOf(isKnownRow),
  oldIds: orAbsent(namedRows(isOldIds)), // by topic
  schedules: orAbsent(listOf(isScheduleRecord)),
  /**
   * The topics that have taken each topic's dead and parked tasks, the oldest first. The key is stored in the
   * coordinator, so it keeps its name.
   */
  letterTopics: orAbsent(listOf(isDeadLetterTopicRecord)),
  /** In the order of their starts. */
  processes: orAbsent(listOf(isProcessRecord)),
  /** The dead-letter topics with calls of `onFailed` that were created again: Kafka's ids of each, the oldest first. */
  recreated: orAbsent(namedRows(listOf(isName))),
  /** The parked task whose payload a process decodes for `onFailed`, or was decoding when it died. */
  decoding: orAbsent(namedRows(isName)), // the hash of the task, by boot id
  checks: orAbsent(namedRows(isCheckFindings)), // by topic
});

type KnownRow = readonly [
  incarnation: string,
  version: number,
  settleMs?: readonly number[],
  handled?: readonly number[],
];

function isKnownRow(row: unknown): row is KnownRow {
  if (!Array.isArray(row)) return false;
  const [incarnation, version, settleMs = [], handled = []] = row;
  return isName(incarnation) && isCount(version) && areCounts(settleMs) && areCounts(handled);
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
