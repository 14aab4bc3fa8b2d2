/**
 * Encodes and decodes the coordinator's records as JSON, for all coordinators. Another release or an operator may have
 * written a record. So every decoder checks the whole shape, and returns null if the shape is wrong. `coordinator.ts`
 * explains the fields.
 */
import { NewerFormatError, VouchError } from "../../util/errors.ts";
import { isObject, parseObjectOrEmpty } from "../../util/values.ts";
import type {
  CellTopic,
  UnresolvedTasksRecord,
  GrantEndsRecord,
  InSyncRecord,
  LeaderRecord,
  DeadLetterTopicRecord,
  MemberRecord,
  OldIds,
  Predecessor,
  ProcessIdentity,
  ProcessRecord,
  ScheduleRecord,
  SessionTicket,
  TopicList,
  TopicRecord,
  WatermarksRecord,
} from "./coordinator.ts";
import type { CancelMarker, LimitChange, PauseChange, PausesRecord } from "./pauses-record.ts";
import {
  areCounts,
  areTexts,
  type Check,
  isCount,
  isName,
  isOneOf,
  isShaped,
  isText,
  listOf,
  namedRows,
  orAbsent,
} from "./shapes.ts";

/** The field `vouch` of each record. A record without this field has version 1. */
const RECORD_VERSION = 1;

export const INITIAL_IN_SYNC: InSyncRecord = { epoch: 0, incarnations: [] };
export const INITIAL_PAUSES: PausesRecord = { topics: [], unwritten: [], confirmed: [] };
export const INITIAL_TOPIC_LIST: TopicList = { topics: [], known: [] };
export const INITIAL_WATERMARKS: WatermarksRecord = { clean: false, partitions: {} };

/**
 * Written in place of a record that is too large for one ZooKeeper node. The record itself is then in `count` pages.
 */
export interface WatermarkPages {
  readonly set: "a" | "b";
  readonly count: number;
}

const isStartAt = isOneOf("earliest", "latest", "committed", "wait");

function createDecoder<T>(checks: { readonly [Name in keyof Required<T>]: Check }): (text: string) => T | null {
  const isValid = isShaped<T>(checks);
  return (text) => {
    const { vouch = RECORD_VERSION, ...value } = parseObjectOrEmpty(text);
    return vouch === RECORD_VERSION && isValid(value) ? (value as T) : null;
  };
}

export function encodeRecord(record: object): string {
  return JSON.stringify({ vouch: RECORD_VERSION, ...record });
}

export const decodeMember = createDecoder<MemberRecord>({
  nodeId: isName,
  bootId: isText,
  peerAddress: isText,
  httpAddress: isText,
  httpTls: orAbsent(isOneOf(true, false)),
  protocolVersion: isCount,
  protocolRevision: orAbsent(isCount),
  aloneGraceMs: orAbsent(isCount),
  seals: orAbsent(isText),
  predecessor: orAbsent(isName),
  suspects: orAbsent(isCount),
  process: isShaped<ProcessIdentity>({ kernelBootId: isText, pidNamespace: isText, pid: isCount, startTime: isText }),
});

/** What a node writes into its lock file. A later process that gets the lock knows that this one is dead (R12). */
export interface LockRecord extends Predecessor {
  readonly kernelBootId: string;
  /** The device and the inode of the file that was locked. */
  readonly file: string;
}

const isHex: Check = (value) => typeof value === "string" && /^([0-9a-f]{2})+$/.test(value);

export const decodeLockRecord = createDecoder<LockRecord>({
  bootId: isName,
  kernelBootId: isName,
  file: isName,
  leaseMs: isCount,
  sessions: listOf(isShaped<SessionTicket>({ id: isHex, password: isHex, timeoutMs: isCount })),
});

export const decodeLeader = createDecoder<LeaderRecord>({
  nodeId: isName,
  bootId: isText,
  epoch: (value) => isCount(value) && value !== 0,
  replaceable: orAbsent(isShaped<NonNullable<LeaderRecord["replaceable"]>>({ leaseMs: isCount })),
  sessionMs: orAbsent(isCount),
});

export const decodeInSync = createDecoder<InSyncRecord>({
  epoch: isCount,
  incarnations: areTexts,
  evicted: orAbsent(areTexts),
  keepsEndsOf: orAbsent(isCount),
});

export function encodeInSync({ epoch, incarnations, evicted = [], keepsEndsOf }: InSyncRecord): string {
  return encodeRecord({ epoch, incarnations, ...(evicted.length > 0 && { evicted }), keepsEndsOf });
}

export const decodeWatermarks = createDecoder<WatermarksRecord>({
  clean: isOneOf(true, false),
  idleEpoch: orAbsent(isCount),
  partitions: (value) => isObject(value) && Object.values(value).every(isWatermark),
  grantEnds: orAbsent(
    isShaped<GrantEndsRecord>({
      epoch: isCount,
      offsets: (value) => isObject(value) && areCounts(Object.values(value)),
    }),
  ),
});

/** Checks a `WatermarkRecord`. Its `logEpoch` is Kafka's partition leader epoch, or -1 if that is unknown. */
function isWatermark(row: unknown): boolean {
  if (!Array.isArray(row) || row.length < 2 || row.length > 5) return false;
  const [from, watermark, dedupEpoch = 0, logEpoch = -1, generation = 1] = row;
  if (!isCount(from) || !isCount(watermark) || watermark < from) return false;
  return isCount(dedupEpoch) && (isCount(logEpoch) || logEpoch === -1) && isCount(generation);
}

export const decodePages = createDecoder<WatermarkPages>({ set: isOneOf("a", "b"), count: isCount });

const isUnresolvedTasksRecord = isShaped<UnresolvedTasksRecord>({
  topicId: orAbsent(isText),
  end: isCount,
  first: isCount,
  waiting: isCount,
  checkedBelow: isCount,
  checkedTo: isCount,
  unchecked: orAbsent((value) => Array.isArray(value) && value.length === 3 && value.every(isCount)),
  refused: orAbsent(areCounts),
  listedTo: isCount,
  gone: orAbsent(isShaped<NonNullable<UnresolvedTasksRecord["gone"]>>({ count: isCount, atMs: isCount })),
  snapshot: () => true,
});

export const decodeTopic = createDecoder<TopicRecord>({
  generation: isCount,
  renewal: orAbsent(isCount),
  dedupEpoch: isCount,
  startAt: isStartAt,
  startOffsets: orAbsent(areCounts),
  topicId: orAbsent(isText),
  partitions: orAbsent(isCount),
  closedAtMs: orAbsent(isCount),
  lacks: orAbsent(isShaped<NonNullable<TopicRecord["lacks"]>>({ end: isCount, atMs: isCount })),
  copies: orAbsent(isUnresolvedTasksRecord),
});

const isCellTopic = isShaped<CellTopic>({
  topic: isName,
  laterTopic: isName,
  generation: isCount,
  laterGeneration: isCount,
  startAt: isStartAt,
  version: isCount,
  partitions: isCount,
  laterPartitions: isCount,
  effectSettleMs: isCount,
  onConflict: isOneOf("park", "drop"),
});

const isOldIds = isShaped<OldIds>({
  below: areCounts,
  epoch: isCount,
  dedupEpoch: isCount,
  generation: isCount,
});

const isSchedule = isShaped<ScheduleRecord>({
  topic: isName,
  name: isName,
  cron: isName,
  timeZone: isName,
  content: isText,
  node: isName,
  throughMs: isCount,
  lastMs: orAbsent(isCount),
  sinceMs: orAbsent(isCount),
  missedMs: orAbsent(areCounts),
  skippedMs: orAbsent(areCounts),
  outages: orAbsent(listOf(isShaped({ fromMs: isCount, toMs: isCount }))),
  triggeredMs: orAbsent(areCounts),
  epochStart: orAbsent(isShaped<NonNullable<ScheduleRecord["epochStart"]>>({ dedupEpoch: isCount, atMs: isCount })),
  skipped: orAbsent(
    isShaped<NonNullable<ScheduleRecord["skipped"]>>({ count: isCount, openMs: isCount, afterMs: isCount }),
  ),
  sending: orAbsent(isShaped<NonNullable<ScheduleRecord["sending"]>>({ dedupEpoch: isCount, end: isCount })),
});

const isDeadLetterTopic = isShaped<DeadLetterTopicRecord>({
  topic: isName,
  kind: isName,
  name: isName,
  sinceMs: isCount,
});

export const decodeTopicList = createDecoder<TopicList>({
  letterTopics: orAbsent(listOf(isDeadLetterTopic)),
  processes: orAbsent(
    listOf(isShaped<ProcessRecord>({ incarnation: isName, lostAtMs: orAbsent(isCount), successor: orAbsent(isName) })),
  ),
  recreated: orAbsent(namedRows(listOf(isName))),
  decoding: orAbsent(namedRows(isName)),
  schedules: orAbsent(listOf(isSchedule)),
  oldIds: orAbsent(namedRows(isOldIds)),
  topics: listOf(isCellTopic),
  known: listOf(isKnownRow),
});

/** Checks one node's row of `TopicList.known`. */
function isKnownRow(row: unknown): boolean {
  if (!Array.isArray(row)) return false;
  const [incarnation, version, settleMs = [], handled = []] = row;
  return isName(incarnation) && isCount(version) && areCounts(settleMs) && areCounts(handled);
}

const isPauseChange = isShaped<PauseChange>({
  topic: isName,
  action: isOneOf("pause", "resume"),
  by: isText,
  why: isText,
  atMs: isCount,
  number: isCount,
});

const isLimitChange = isShaped<LimitChange>({
  topic: isName,
  concurrency: orAbsent((value) => isCount(value) && value !== 0 && Number(value) < 2 ** 32),
  perSecond: orAbsent((value) => Number.isFinite(value) && Number(value) > 0),
  by: isText,
  atMs: isCount,
  number: isCount,
});

const arePositions = listOf((position) => Array.isArray(position) && position.length === 2 && areCounts(position));

const isCancelMarker = isShaped<CancelMarker>({
  id: isName,
  topic: isName,
  by: isText,
  why: orAbsent(isText),
  atMs: isCount,
  since: isCount,
  dedupEpoch: isCount,
  generation: isCount,
  renewal: orAbsent(isCount),
  below: orAbsent(areCounts),
  delayed: orAbsent(isOneOf(true)),
  closesDead: orAbsent(isOneOf(true)),
  rerunsUntilMs: orAbsent(isCount),
  reruns: orAbsent((value) => value === "all" || areTexts(value)),
  key: orAbsent(isText),
  places: orAbsent(arePositions),
  earlier: orAbsent(
    isShaped<NonNullable<CancelMarker["earlier"]>>({ below: orAbsent(areCounts), places: orAbsent(arePositions) }),
  ),
  obeyedBy: orAbsent(areTexts),
});

export const decodePauses = createDecoder<PausesRecord>({
  topics: listOf(isPauseChange),
  unwritten: namedRows(isPauseChange),
  confirmed: namedRows(isCount),
  marks: orAbsent(listOf(isCancelMarker)),
  limits: orAbsent(listOf(isLimitChange)),
  limitsConfirmed: orAbsent(namedRows(isCount)),
});

/** The epoch is stored as a plain number, without a format version, so that an operator can edit it. */
export function decodeEpoch(text: string): number | null {
  return /^\d{1,15}$/.test(text) ? Number(text) : null;
}

/** Decodes a record, or throws an error that names it by `where`. */
export function decodeOrThrow<T>(where: string, text: string, decode: (text: string) => T | null): T {
  const value = decode(text);
  if (value !== null) return value;
  throw detectNewerFormat(where, text) ?? new VouchError("protocol", `${where} is unreadable: ${text.slice(0, 200)}`);
}

/** Returns null unless a later release wrote this record. */
export function detectNewerFormat(where: string, text: string): NewerFormatError | null {
  const { vouch } = parseObjectOrEmpty(text);
  return isCount(vouch) && Number(vouch) > RECORD_VERSION
    ? new NewerFormatError(where, Number(vouch), RECORD_VERSION)
    : null;
}
