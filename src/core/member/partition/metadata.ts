/**
 * Writes and parses the metadata that Vouch attaches to each Kafka offset commit (R15a).
 *
 * A committed offset only says that everything below it is done. But tasks finish out of order, and after a crash of
 * all nodes nothing else knows what happened above it. With the position 100, the metadata might say: 102 and 103 are
 * final, 100 to 109 are reserved and so may have run, and 101 was tried twice. Everything from 110 on is then new.
 *
 * The text has at most 4,096 bytes, which is Kafka's default limit:
 * `v3|<dedup epoch>|<topic generation>|<cluster uuid>|<epoch>|<from>|<log epoch>|<journal end>|<its time>|<base64>`.
 * The last part holds varints, in which each offset is a distance from the one before or from the position:
 *
 * 1. How far the log was read.
 * 2. The number of reserved ranges, and their bounds.
 * 3. The number of **hints**, and each as an offset and a value. The value is the task's attempts, plus 256 for each
 *    run with an unknown outcome, plus 65,536 for each second from 1970 to its due time. Two more hints can give the
 *    bounds of the pre-reservation. Their value is a zero that takes two bytes.
 * 4. The bitmap of final offsets.
 * 5. A zero byte, if `hasUnlistedSideRecords`.
 * 6. A second zero byte, if the times in the hints are `emptyTimes`, and not due times.
 *
 * Invariant: the reserved ranges and the bitmap always fit, because safety rests on them. Hints get the room that is
 * left. `commits/commits.ts` formats the text, and `intake.ts` parses it when a partition is assigned.
 *
 * A *cell* is one cluster of nodes. The *pre-reservation* is the part of the reserved offsets that had no records yet.
 * `Ranges` are `[begin, end, begin, end, …]`, each without its end.
 */
import { EPOCH_MAX } from "../../protocol/identity.ts";
import { NO_ROWS, type RowsEnd } from "../../protocol/rows.ts";
import { hull, intersect, NO_RANGES, RangeBuilder, type Ranges, rangesFrom, union } from "../../collections/ranges.ts";
import type { AssignedEvent } from "../../protocol/events.ts";

export interface FullCommitMetadata {
  /** The committed offset. It is not a part of the text. */
  readonly position: number;
  /** An operator raises this number to make the cell forget all task ids. */
  readonly dedupEpoch: number;
  /** Distinguishes two topics that had the same name. */
  readonly topicGeneration: number;
  readonly clusterUuid: string;
  /** The epoch of the cell's leader when the commit was made. */
  readonly epoch: number;
  /** The offset at which the cell began to read this partition; -1 if unknown. */
  readonly from: number;
  /** The cell has read the log up to this offset. The newest record below this offset has the log epoch `logEpoch`. */
  readonly readTo: number;
  /** Kafka's partition leader epoch; -1 if unknown. */
  readonly logEpoch: number;
  /** The newest journal record that has rows with task ids of this partition. It shows if the journal loses it (J4). */
  readonly journal: RowsEnd;
  /** The reserved offsets: their tasks may run until the next commit, so a crash puts them in doubt. */
  readonly mayRun: Ranges;
  /**
   * One range, in which `mayRun` has offsets only because this owner or a former one pre-reserved them before their
   * records existed, or because a commit was lost. `onUnknown: "drop"` spares those tasks (R20).
   */
  readonly preReservation?: Ranges;
  /**
   * `[offset, attempts, …]`, ascending: the tasks that were tried, or may have a record in a side topic (`.dead`,
   * `.parked` or `.later`). A task that does not fit is left out, and its attempts are counted from 0 again.
   */
  readonly attempts: readonly number[];
  /**
   * By offset, how many runs ended with an unknown outcome. The count finds tasks that kill their process (R23g). These
   * get room before the entries of `attempts`.
   */
  readonly unknownRuns?: ReadonlyMap<number, number>;
  /**
   * By offset, for tasks with an order (`order: "key"`) that wait in their partition: no start before this time of the
   * cell's clock (R26). These get the room that is left, in whole seconds.
   */
  readonly dueTimes?: ReadonlyMap<number, number>;
  /**
   * When the token buckets of rate-limited keys were empty, by the offset of each key's first unfinished task (R28).
   * The bucket of a key that is not listed counts as full. So these are stored all or not at all, and only with
   * `hasUnlistedSideRecords` and without due times.
   */
  readonly emptyTimes?: ReadonlyMap<number, number> | undefined;
  /**
   * Tasks that `attempts` does not list may have a record in `<topic>.later` too, or get one before the next commit
   * (J6).
   */
  readonly hasUnlistedSideRecords?: boolean;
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
export const RESERVED_RANGES_MAX = 64;
/** Each range needs two numbers of at most three bytes. The number of ranges needs one byte. */
const RESERVED_BYTES_MAX = 6 * RESERVED_RANGES_MAX + 1;
/** One byte is for the number of attempts, and three bytes are for `readTo`. */
export const BITMAP_BYTES_MAX = PACKED_BYTES_MAX - RESERVED_BYTES_MAX - 1 - 3;
/** How far above its position a commit can mark tasks as final. No task further up may start. */
export const BITMAP_OFFSETS_MAX = 8 * BITMAP_BYTES_MAX;
/** What one run with an unknown outcome adds to the value of a hint. */
const UNKNOWN_RUN = 256;
/** Three bytes for the offset, and two for the attempts. Unknown runs can need one more. */
const HINT_BYTES_MAX = 5;
/** What one second of a due time adds to the value of a hint. */
const DUE_SECOND = 65_536;
/** With this time, in the year 2242, a hint still fits into `DUE_HINT_BYTES_MAX`. */
const DUE_SECONDS_MAX = 2 ** 33 - 1;
const DUE_HINT_BYTES_MAX = 10;
/** The value of a hint that is a bound of the pre-reservation: a zero in two bytes, which `pushNumber` never writes. */
const PRE_RESERVATION_BOUND = [0x80, 0];
/** Each bound has at most eight bytes for its offset. */
const PRE_RESERVATION_BYTES_MAX = 2 * (8 + PRE_RESERVATION_BOUND.length);

export function formatMetadata(metadata: FullCommitMetadata): string {
  const { dedupEpoch, topicGeneration, clusterUuid, epoch, from, logEpoch, journal } = metadata;
  const packed = Buffer.from(pack(metadata)).toString("base64");
  return `v3|${dedupEpoch}|${topicGeneration}|${clusterUuid}|${epoch}|${from}|${logEpoch}|${journal.end}|${journal.atMs}|${packed}`;
}

function pack(metadata: FullCommitMetadata): Uint8Array {
  const { position, readTo, mayRun, finals, hasUnlistedSideRecords, dueTimes, emptyTimes } = metadata;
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
  const bounds = free >= PRE_RESERVATION_BYTES_MAX ? preReservationBounds(metadata) : [];
  const boundCount = bounds.length;
  const room = boundCount > 0 ? free - PRE_RESERVATION_BYTES_MAX : free;
  let hintCount = 0;
  at = position;
  const pushBoundsUpTo = (offset: number): void => {
    while (bounds.length > 0 && bounds[0]! <= offset) {
      pushNumber(hints, bounds[0]! - at);
      hints.push(...PRE_RESERVATION_BOUND);
      at = bounds.shift()!;
    }
  };
  const { attempts: counts, counted } = withUnknownRuns(metadata, Math.floor(room / (HINT_BYTES_MAX + 1)));
  const timesRoom = room - (counts.length / 2) * (HINT_BYTES_MAX + 1);
  const hasEmptyTimes =
    hasUnlistedSideRecords === true &&
    !dueTimes?.size &&
    (emptyTimes?.size ?? Infinity) * DUE_HINT_BYTES_MAX < timesRoom;
  const attempts = withDueTimes(counts, position, hasEmptyTimes ? emptyTimes : dueTimes, timesRoom);
  for (let i = 0, left = counted; i < attempts.length; i += 2) {
    // Hints with unknown runs always go in. Any other hint must leave room for those of them that are still to come.
    if (attempts[i + 1]! % DUE_SECOND >= UNKNOWN_RUN) left--;
    else if (hints.length + HINT_BYTES_MAX + left * (HINT_BYTES_MAX + 1) > room) continue;
    pushBoundsUpTo(attempts[i]!);
    pushNumber(hints, attempts[i]! - at);
    pushNumber(hints, attempts[i + 1]!);
    at = attempts[i]!;
    hintCount++;
  }
  pushBoundsUpTo(Infinity);
  pushNumber(bytes, hintCount + boundCount);
  const marker = hasUnlistedSideRecords === true || 2 * hintCount < attempts.length ? [0] : [];
  return new Uint8Array(bytes.concat(hints, Array.from(bitmap), marker, hasEmptyTimes ? [0] : []));
}

/**
 * The pre-reservation of a commit without bounds: what it reserves beyond the records that were read. This also covers
 * the commits of releases that wrote no bounds.
 */
function impliedPreReservation(mayRun: Ranges, readTo: number): Ranges {
  return hull(rangesFrom(mayRun, readTo));
}

/** Returns no bounds if the pre-reservation is the implied one, and two equal bounds if there is none. */
function preReservationBounds({ position, readTo, mayRun, preReservation = NO_RANGES }: FullCommitMetadata): number[] {
  const preReserved = hull(intersect(mayRun, preReservation));
  const implied = impliedPreReservation(mayRun, readTo);
  if (preReserved[0] === implied[0] && preReserved[1] === implied[1]) return [];
  return preReserved.length > 0 ? [...preReserved] : [position, position];
}

/** Adds the `most` highest counts of unknown runs to the attempts. */
function withUnknownRuns(
  { position, attempts, unknownRuns }: FullCommitMetadata,
  most: number,
): { readonly attempts: readonly number[]; readonly counted: number } {
  if (unknownRuns === undefined || unknownRuns.size === 0 || most <= 0) return { attempts, counted: 0 };
  const unfinished = [...unknownRuns].filter(([offset, count]) => offset >= position && count > 0);
  const highest = unfinished.sort((a, b) => b[1] - a[1] || a[0] - b[0]).slice(0, most);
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
  const unfinished = dueTimes.entries().filter(([offset]) => offset >= position);
  const all = new Map<number, number>();
  for (const [offset, atMs] of unfinished.take(Math.floor(room / DUE_HINT_BYTES_MAX)))
    all.set(offset, DUE_SECOND * Math.min(Math.ceil(atMs / 1_000), DUE_SECONDS_MAX));
  return addHints(all, counts);
}

/** Returns `[offset, sum, …]`, ascending. */
function addHints(sums: Map<number, number>, hints: readonly number[]): readonly number[] {
  for (let i = 0; i < hints.length; i += 2) sums.set(hints[i]!, (sums.get(hints[i]!) ?? 0) + hints[i + 1]!);
  return [...sums].sort(([a], [b]) => a - b).flat();
}

/** Appends a varint: seven bits per byte, the lowest first. The high bit says that another byte follows. */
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
  // Version 1 has a ceiling before the log epoch: every task below it may have run. Only version 3 has journal fields.
  const ceiling = parts[0] === "v1" ? numbers.splice(4, 1)[0]! : null;
  const [dedupEpoch = 0, topicGeneration = 0, epoch = 0, from = 0, logEpoch = 0, end = 0, atMs = 0] = numbers;
  const ids = { position, dedupEpoch, topicGeneration, clusterUuid: parts[3]! };
  const content = ceiling === null ? unpack(packed, position) : belowCeiling(packed, position, ceiling);
  return content && { ...ids, epoch, from, logEpoch, journal: { end, atMs }, ...content };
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
  const hintCount = next();
  offset = position;
  for (let i = 0; i < hintCount && i < bytes.length; i++) {
    offset += next();
    const isBound = bytes[at] === PRE_RESERVATION_BOUND[0] && bytes[at + 1] === PRE_RESERVATION_BOUND[1];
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
  const isWhole = [readTo, ranges, hintCount, ...mayRun, ...attempts, ...bounds].every((each) =>
    Number.isSafeInteger(each),
  );
  if (!isWhole) return null;
  const hasEmptyTimes = at + 2 <= bytes.length && bytes.at(-1) === 0 && bytes.at(-2) === 0;
  const preReservation = bounds.length === 2 ? hull(intersect(mayRun, bounds)) : impliedPreReservation(mayRun, readTo);
  const lists: Omit<Packed, "finals"> = {
    readTo,
    mayRun,
    ...(preReservation.length > 0 && { preReservation }),
    attempts,
    ...(unknownRuns.size > 0 && { unknownRuns }),
    ...(hasEmptyTimes ? { emptyTimes: dueTimes } : dueTimes.size > 0 && { dueTimes }),
  };
  if (at === bytes.length || bytes.at(-1) !== 0) return { ...lists, finals: bytes.slice(at) };
  return { ...lists, finals: bytes.slice(at, hasEmptyTimes ? -2 : -1), hasUnlistedSideRecords: true };
}

/**
 * Reduces a commit from another dedup epoch or topic generation to what still counts (rule C4). The journal rows of its
 * final tasks are forgotten, and other records can have its offsets now. So its final tasks are in doubt too, like
 * those that it reserves.
 */
export function reduceToDoubts(commit: CommitMetadata, logEnd: number): CommitMetadata {
  const { position, finals, preReservation } = commit;
  const ended = new RangeBuilder(Infinity);
  for (let i = 0; i < 8 * finals.length; i++) if (bitAt(finals, i)) ended.add(position + i, position + i + 1, false);
  const mayRun = intersect(union(commit.mayRun, ended.ranges), [position, logEnd]);
  return { ...emptyCommit(position, position), mayRun, ...(preReservation && { preReservation }) };
}

export function emptyCommit(position: number, from: number): CommitMetadata {
  const finals = new Uint8Array(0);
  return { position, from, readTo: position, logEpoch: -1, journal: NO_ROWS, mayRun: NO_RANGES, attempts: [], finals };
}

/** The highest leader epoch in the commits that this cell has made in these partitions; 0 if there is none. */
export function highestEpoch(partitions: readonly AssignedEvent[], clusterUuid: string): number {
  let highest = 0;
  for (const { committed, metadata } of partitions) {
    const read = committed === null ? null : parseMetadata(metadata, committed);
    if (read?.clusterUuid === clusterUuid && read.epoch <= EPOCH_MAX) highest = Math.max(highest, read.epoch);
  }
  return highest;
}

function decodeBase64(text: string): Uint8Array | null {
  const bytes = Buffer.from(text, "base64"); // skips what is not Base64
  return bytes.toString("base64") === text ? bytes : null;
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
