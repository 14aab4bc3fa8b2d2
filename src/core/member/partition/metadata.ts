/**
 * The metadata of a commit (R15a) is a text of at most 4,096 bytes:
 * `v3|<dedup epoch>|<topic generation>|<cluster uuid>|<epoch>|<from>|<log epoch>|<journal end>|<its time>|<base64>`.
 *
 * The last part holds variable-length numbers, relative to the position, and a bitmap:
 * - how far the log was read
 * - the ranges that may run until the next commit
 * - how many attempts were made of each task that will be tried again, plus 256 for each of its unknown runs, plus 65,536
 *   for each second from 1970 to its due time, if it has one. A release that does not know those keeps only the lowest byte.
 *   Two more entries give the bounds of the headroom, unless it is just what may run beyond the records that were read.
 *   Their count is a zero that takes two bytes. A release that does not know them reads tasks without an attempt.
 * - the bitmap of final offsets
 * - a zero byte, if the commit has untold copies. A release that does not know this reads it as a part of the bitmap.
 * - a second zero byte, if the times are `emptyTimes`, and not due times
 */
import { EPOCH_MAX } from "../../protocol/identity.ts";
import { NO_ROWS, type RowsEnd } from "../../protocol/rows.ts";
import { hull, intersect, NO_RANGES, RangeBuilder, type Ranges, rangesFrom, union } from "../../collections/ranges.ts";
import type { AssignedEvent } from "../../protocol/events.ts";

export interface FullCommitMetadata {
  readonly position: number;
  readonly dedupEpoch: number;
  readonly topicGeneration: number;
  readonly clusterUuid: string;
  readonly epoch: number;
  readonly from: number;
  /** The cell has read the log up to this offset. The newest record below this offset has the log epoch `logEpoch`. */
  readonly readTo: number;
  readonly logEpoch: number;
  readonly journal: RowsEnd;
  readonly mayRun: Ranges;
  /** R20: one range, in which `mayRun` names offsets only because they are headroom, or were that for a former owner. */
  readonly headroom?: Ranges;
  /**
   * `[offset, attempts, …]`, ascending: the tasks that were tried, or may have a letter. A task that does not fit is
   * left out, and its attempts are counted from 0 again.
   */
  readonly attempts: readonly number[];
  /** R23, by offset. These tasks get room before those that only `attempts` lists. */
  readonly unknownRuns?: ReadonlyMap<number, number>;
  /** R26, by offset: no start before this time of the cell. These get the room that is left, in whole seconds. */
  readonly dueTimes?: ReadonlyMap<number, number>;
  /**
   * R28: when the buckets of keys were empty, by the offset of each key's first open task. All other keys with open tasks
   * have full ones. So these are stored all or not at all, and only with untold copies and without due times.
   */
  readonly emptyTimes?: ReadonlyMap<number, number> | undefined;
  /** J6: tasks that `attempts` does not list may have a copy in `<topic>.later` too, or get one before the next commit. */
  readonly hasUntoldCopies?: boolean;
  readonly finals: Uint8Array; // bit i: offset position + i is final; the last byte is not zero
}

export type CommitMetadata = Omit<FullCommitMetadata, "dedupEpoch" | "topicGeneration" | "clusterUuid" | "epoch">;
type Packed = Omit<CommitMetadata, "position" | "from" | "logEpoch" | "journal">;

/** How many parts the text has in each version. */
const PARTS = new Map(Object.entries({ v1: 9, v2: 8, v3: 10 }));
export const METADATA_VERSION = 3;
export const METADATA_BYTES_MAX = 4_096;
/** In base64 this is 3,936 characters. The other fields need at most 157 characters. */
const PACKED_BYTES_MAX = 2_952;
export const MAY_RUN_RANGES_MAX = 64;
/** Each range needs two numbers of at most three bytes. The number of ranges needs one byte. */
const MAY_RUN_BYTES_MAX = 6 * MAY_RUN_RANGES_MAX + 1;
/** One byte is for the number of attempts, and three bytes are for `readTo`. */
export const BITMAP_BYTES_MAX = PACKED_BYTES_MAX - MAY_RUN_BYTES_MAX - 1 - 3;
/** How far above its position a commit can mark tasks as final. No task further up may start. */
export const OFFSETS_TOLD_MAX = 8 * BITMAP_BYTES_MAX;
const UNKNOWN_RUN = 256;
/** Three bytes for the offset, and two for the attempts. Unknown runs can need one more. */
const HINT_BYTES_MAX = 5;
const DUE_SECOND = 65_536;
/** With this time, in the year 2242, a hint still fits into `DUE_HINT_BYTES_MAX`. */
const DUE_SECONDS_MAX = 2 ** 33 - 1;
const DUE_HINT_BYTES_MAX = 10;
/** Marks a hint as a bound of the headroom. `pushNumber` writes no zero like this. */
const HEADROOM_BOUND = [0x80, 0];
/** Each bound has at most eight bytes for its offset. */
const HEADROOM_BYTES_MAX = 2 * (8 + HEADROOM_BOUND.length);

export function formatMetadata(metadata: FullCommitMetadata): string {
  const { dedupEpoch, topicGeneration, clusterUuid, epoch, from, logEpoch, journal } = metadata;
  const packed = pack(metadata).toBase64();
  return `v3|${dedupEpoch}|${topicGeneration}|${clusterUuid}|${epoch}|${from}|${logEpoch}|${journal.end}|${journal.atMs}|${packed}`;
}

function pack(metadata: FullCommitMetadata): Uint8Array {
  const { position, readTo, mayRun, finals, hasUntoldCopies, dueTimes, emptyTimes } = metadata;
  const bytes: number[] = [];
  pushNumber(bytes, readTo - position);
  pushNumber(bytes, mayRun.length / 2);
  let at = position;
  for (const offset of mayRun) {
    pushNumber(bytes, offset - at);
    at = offset;
  }
  const bitmap = finals.slice(0, BITMAP_BYTES_MAX);
  const hints: number[] = [];
  const free = PACKED_BYTES_MAX - bytes.length - bitmap.length - 3;
  const bounds = free >= HEADROOM_BYTES_MAX ? headroomBounds(metadata) : [];
  const boundCount = bounds.length;
  const room = boundCount > 0 ? free - HEADROOM_BYTES_MAX : free;
  let told = 0;
  at = position;
  const pushBoundsUpTo = (offset: number): void => {
    while (bounds.length > 0 && bounds[0]! <= offset) {
      pushNumber(hints, bounds[0]! - at);
      hints.push(...HEADROOM_BOUND);
      at = bounds.shift()!;
    }
  };
  const { attempts: counts, counted } = withUnknownRuns(metadata, Math.floor(room / (HINT_BYTES_MAX + 1)));
  const timesRoom = room - (counts.length / 2) * (HINT_BYTES_MAX + 1);
  const tellsRates =
    hasUntoldCopies === true && !dueTimes?.size && (emptyTimes?.size ?? Infinity) * DUE_HINT_BYTES_MAX < timesRoom;
  const attempts = withDueTimes(counts, position, tellsRates ? emptyTimes : dueTimes, timesRoom);
  for (let i = 0, left = counted; i < attempts.length; i += 2) {
    if (attempts[i + 1]! % DUE_SECOND >= UNKNOWN_RUN) left--;
    else if (hints.length + HINT_BYTES_MAX + left * (HINT_BYTES_MAX + 1) > room) continue;
    pushBoundsUpTo(attempts[i]!); // an older release keeps the last hint of an offset, so the bound comes first
    pushNumber(hints, attempts[i]! - at);
    pushNumber(hints, attempts[i + 1]!);
    at = attempts[i]!;
    told++;
  }
  pushBoundsUpTo(Infinity);
  pushNumber(bytes, told + boundCount);
  const mark = hasUntoldCopies === true || 2 * told < attempts.length ? [0] : [];
  return new Uint8Array(bytes.concat(hints, Array.from(bitmap), mark, tellsRates ? [0] : []));
}

/** What a commit without bounds means. So the headroom of a release that wrote none is known too. */
function impliedHeadroom(mayRun: Ranges, readTo: number): Ranges {
  return hull(rangesFrom(mayRun, readTo));
}

/** Returns no bounds if the headroom is the implied one, and two equal ones if there is no headroom. */
function headroomBounds({ position, readTo, mayRun, headroom = NO_RANGES }: FullCommitMetadata): number[] {
  const named = hull(intersect(mayRun, headroom));
  const implied = impliedHeadroom(mayRun, readTo);
  if (named[0] === implied[0] && named[1] === implied[1]) return [];
  return named.length > 0 ? [...named] : [position, position];
}

/** Adds the `most` highest counts of unknown runs to the attempts. */
function withUnknownRuns(
  { position, attempts, unknownRuns }: FullCommitMetadata,
  most: number,
): { readonly attempts: readonly number[]; readonly counted: number } {
  if (unknownRuns === undefined || unknownRuns.size === 0 || most <= 0) return { attempts, counted: 0 };
  const open = [...unknownRuns].filter(([offset, count]) => offset >= position && count > 0);
  const highest = open.sort((a, b) => b[1] - a[1] || a[0] - b[0]).slice(0, most);
  const all = new Map(highest.map(([offset, count]) => [offset, UNKNOWN_RUN * Math.min(count, 255)]));
  return { attempts: addHints(all, attempts), counted: highest.length };
}

/** Adds as many due times as fit into `room` bytes. */
function withDueTimes(
  counts: readonly number[],
  position: number,
  dueTimes: ReadonlyMap<number, number> | undefined,
  room: number,
): readonly number[] {
  if (dueTimes === undefined || dueTimes.size === 0 || room < DUE_HINT_BYTES_MAX) return counts;
  const open = dueTimes.entries().filter(([offset]) => offset >= position);
  const all = new Map<number, number>();
  for (const [offset, atMs] of open.take(Math.floor(room / DUE_HINT_BYTES_MAX)))
    all.set(offset, DUE_SECOND * Math.min(Math.ceil(atMs / 1_000), DUE_SECONDS_MAX));
  return addHints(all, counts);
}

/** Returns `[offset, sum, …]`, ascending. */
function addHints(sums: Map<number, number>, hints: readonly number[]): readonly number[] {
  for (let i = 0; i < hints.length; i += 2) sums.set(hints[i]!, (sums.get(hints[i]!) ?? 0) + hints[i + 1]!);
  return [...sums].sort(([a], [b]) => a - b).flat();
}

function pushNumber(bytes: number[], value: number): void {
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes.push((rest % 0x80) | 0x80);
  bytes.push(rest);
}

/** Returns the format's version, also of a later release. Returns 0 if another program wrote this text. */
export function metadataVersion(text: string): number {
  return Number(/^v(\d{1,4})\|/.exec(text)?.[1] ?? 0);
}

/** Returns null if another program, or a later release, wrote this text. */
export function parseMetadata(text: string, position: number): FullCommitMetadata | null {
  const parts = text.split("|");
  if (parts.length !== PARTS.get(parts[0]!)) return null;
  const numbers = [parts[1], parts[2], ...parts.slice(4, -1)].map((part) => (part === "" ? Number.NaN : Number(part)));
  const packed = decodeBase64(parts.at(-1)!);
  if (packed === null || !numbers.every(Number.isSafeInteger)) return null;
  // Release 5c06555 wrote a ceiling before the log epoch: every task below it may have run. Only v3 has journal fields.
  const ceiling = parts[0] === "v1" ? numbers.splice(4, 1)[0]! : null;
  const [dedupEpoch = 0, topicGeneration = 0, epoch = 0, from = 0, logEpoch = 0, end = 0, atMs = 0] = numbers;
  const ids = { position, dedupEpoch, topicGeneration, clusterUuid: parts[3]! };
  const told = ceiling === null ? unpack(packed, position) : belowCeiling(packed, position, ceiling);
  return told && { ...ids, epoch, from, logEpoch, journal: { end, atMs }, ...told };
}

function belowCeiling(finals: Uint8Array, position: number, ceiling: number): Packed {
  const mayRun = ceiling > position ? [position, ceiling] : NO_RANGES;
  return { readTo: position + bitsEnd(finals), mayRun, attempts: [], finals };
}

function unpack(bytes: Uint8Array, position: number): Packed | null {
  let at = 0;
  const next = (): number => {
    let value = 0;
    for (let scale = 1; at < bytes.length; scale *= 0x80) {
      const byte = bytes[at++]!;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
    return Number.NaN;
  };
  const mayRun: number[] = [];
  const attempts: number[] = [];
  const bounds: number[] = [];
  const unknownRuns = new Map<number, number>();
  const dueTimes = new Map<number, number>();
  const readTo = position + next();
  const ranges = next();
  let offset = position;
  for (let i = 0; i < 2 * ranges && i < bytes.length; i++) mayRun.push((offset += next()));
  const told = next();
  offset = position;
  for (let i = 0; i < told && i < bytes.length; i++) {
    offset += next();
    const isBound = bytes[at] === HEADROOM_BOUND[0] && bytes[at + 1] === HEADROOM_BOUND[1];
    const hint = next();
    if (isBound) {
      bounds.push(offset);
      continue;
    }
    const counts = hint % DUE_SECOND;
    if (hint > counts) dueTimes.set(offset, 1_000 * Math.min(Math.floor(hint / DUE_SECOND), DUE_SECONDS_MAX));
    attempts.push(offset, counts % UNKNOWN_RUN);
    if (counts >= UNKNOWN_RUN) unknownRuns.set(offset, Math.floor(counts / UNKNOWN_RUN));
  }
  const isWhole = [readTo, ranges, told, ...mayRun, ...attempts, ...bounds].every((each) => Number.isSafeInteger(each));
  if (!isWhole) return null;
  const tellsRates = at + 2 <= bytes.length && bytes.at(-1) === 0 && bytes.at(-2) === 0;
  const headroom = bounds.length === 2 ? hull(intersect(mayRun, bounds)) : impliedHeadroom(mayRun, readTo);
  const lists = {
    readTo,
    mayRun,
    ...(headroom.length > 0 && { headroom }),
    attempts,
    ...(unknownRuns.size > 0 && { unknownRuns }),
    ...(tellsRates ? { emptyTimes: dueTimes } : dueTimes.size > 0 && { dueTimes }),
  };
  if (at === bytes.length || bytes.at(-1) !== 0) return { ...lists, finals: bytes.slice(at) };
  return { ...lists, finals: bytes.slice(at, tellsRates ? -2 : -1), hasUntoldCopies: true };
}

/**
 * Rule C4: what counts of a commit from another dedup epoch or topic generation. Its rows are forgotten, and other
 * records can have its offsets now. So its final tasks are in doubt too.
 */
export function doubtsOf(commit: CommitMetadata, logEnd: number): CommitMetadata {
  const { position, finals, headroom } = commit;
  const ended = new RangeBuilder(Infinity);
  for (let i = 0; i < 8 * finals.length; i++) if (bitAt(finals, i)) ended.add(position + i, position + i + 1, false);
  const mayRun = intersect(union(commit.mayRun, ended.ranges), [position, logEnd]);
  return { ...emptyCommit(position, position), mayRun, ...(headroom && { headroom }) };
}

export function emptyCommit(position: number, from: number): CommitMetadata {
  const finals = new Uint8Array(0);
  return { position, from, readTo: position, logEpoch: -1, journal: NO_ROWS, mayRun: NO_RANGES, attempts: [], finals };
}

export function highestEpoch(partitions: readonly AssignedEvent[], clusterUuid: string): number {
  let highest = 0;
  for (const { committed, metadata } of partitions) {
    const read = committed === null ? null : parseMetadata(metadata, committed);
    if (read?.clusterUuid === clusterUuid && read.epoch <= EPOCH_MAX) highest = Math.max(highest, read.epoch);
  }
  return highest;
}

function decodeBase64(text: string): Uint8Array | null {
  try {
    return Uint8Array.fromBase64(text);
  } catch {
    return null;
  }
}

/** The index after the last bit that is set; 0 if none is set. */
export function bitsEnd(bits: Uint8Array): number {
  let bytes = bits.length;
  while (bytes > 0 && bits[bytes - 1] === 0) bytes--;
  return bytes === 0 ? 0 : 8 * bytes + 24 - Math.clz32(bits[bytes - 1]!);
}

export function setBit(bits: number[], index: number): void {
  while (bits.length <= index >> 3) bits.push(0);
  bits[index >> 3]! |= 1 << (index & 7);
}

export function bitAt(bits: Uint8Array, index: number): boolean {
  return index >= 0 && index >> 3 < bits.length && (bits[index >> 3]! & (1 << (index & 7))) !== 0;
}
