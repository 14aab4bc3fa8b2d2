/**
 * Encodes and decodes the coordinator's records as JSON, for all coordinators. Another release or an operator may have
 * written a record. So every decoder checks the whole shape, and returns null if the shape is wrong. `coordinator.ts`
 * has the shapes, and explains the fields.
 */
import { NewerFormatError, VouchError } from "../../util/errors.ts";
import { parseObjectOrEmpty } from "../../util/values.ts";
import {
  type InSyncRecord,
  isInSyncRecord,
  isLeaderRecord,
  isLockRecord,
  isMemberRecord,
  isTopicList,
  isTopicRecord,
  isWatermarksRecord,
  type TopicList,
  type WatermarksRecord,
} from "./coordinator.ts";
import { isPausesRecord, type PausesRecord } from "./pauses-record.ts";
import { type Checked, type Guard, isCount, isOneOf, objectOf } from "../../util/shapes.ts";

/** The field `vouch` of each record. A record without this field has version 1. */
const RECORD_VERSION = 1;

export const INITIAL_IN_SYNC: InSyncRecord = { epoch: 0, incarnations: [] };
export const INITIAL_PAUSES: PausesRecord = { topics: [], unwritten: [], confirmed: [] };
export const INITIAL_TOPIC_LIST: TopicList = { topics: [], known: [] };
export const INITIAL_WATERMARKS: WatermarksRecord = { clean: false, partitions: {} };

/**
 * Written in place of a record that is too large for one ZooKeeper node. The record itself is then in `count` pages.
 */
export type WatermarkPages = Checked<typeof isWatermarkPages>;
const isWatermarkPages = objectOf({ set: isOneOf("a", "b"), count: isCount });

function createDecoder<T>(isValid: Guard<T>): (text: string) => T | null {
  return (text) => {
    const { vouch = RECORD_VERSION, ...value } = parseObjectOrEmpty(text);
    return vouch === RECORD_VERSION && isValid(value) ? value : null;
  };
}

export function encodeRecord(record: object): string {
  return JSON.stringify({ vouch: RECORD_VERSION, ...record });
}

export function encodeInSync({ epoch, incarnations, evicted = [], keepsEndsOf }: InSyncRecord): string {
  return encodeRecord({ epoch, incarnations, ...(evicted.length > 0 && { evicted }), keepsEndsOf });
}

export const decodeMember = createDecoder(isMemberRecord);
export const decodeLockRecord = createDecoder(isLockRecord);
export const decodeLeader = createDecoder(isLeaderRecord);
export const decodeInSync = createDecoder(isInSyncRecord);
export const decodeWatermarks = createDecoder(isWatermarksRecord);
export const decodePages = createDecoder(isWatermarkPages);
export const decodeTopic = createDecoder(isTopicRecord);
export const decodeTopicList = createDecoder(isTopicList);
export const decodePauses = createDecoder(isPausesRecord);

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
