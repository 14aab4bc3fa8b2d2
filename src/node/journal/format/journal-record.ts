/**
 * Encodes and decodes the records of the journal, the topic in which a cell records how each task ended. The code in
 * `src/node/journal` writes and replays them. docs/reference/journal-format.md describes the format for users.
 *
 * A record is one msgpack map: a `JournalHead`, and either rows or one special field (a checkpoint, a part of a
 * snapshot, a pause, a tally or a shutdown marker). `journal-columns.ts` has the form of the rows.
 *
 * Invariants:
 * - The keys are a stored and public format. Some types here are encoded as they are, so renaming one of their
 *   properties changes the format. Older releases ignore new keys; any other change needs a new `JOURNAL_VERSION`.
 * - Any program may have written to the topic. Foreign or damaged bytes decode to null, and never exhaust the memory.
 * - A node must not skip a record of a newer version, because finished tasks would run again. So the replay uses
 *   `readJournalRecord`, which throws for one, and not `decodeJournal`.
 */
import { Encoder } from "@msgpack/msgpack";
import { areCounts, areTexts, isCount, isShaped, isText, listOf, tupleOf } from "../../../util/shapes.ts";
import { JournalOutcome } from "../../../core/protocol/outcomes.ts";
import { isRowKind } from "../../../core/protocol/row-kinds.ts";
import { NewerFormatError } from "../../../util/errors.ts";
import { type NamedRows, type PackedRows, packRows, unpackRows } from "./journal-columns.ts";
import { type JournalError, parseErrors } from "./journal-errors.ts";
import type { JournalStray } from "../../../core/protocol/runs.ts";
import { parseStrays } from "./journal-strays.ts";
import { type JournalPause, parsePause } from "./journal-pause.ts";
import { type SnapshotEnd, parseSnapshot, type SnapshotPart } from "./journal-snapshot.ts";
import { type DaySum, isDaySum, isTally, type Tally } from "./journal-throughput.ts";
import { decodeStored, readByteColumn, readWordColumn, writeColumn } from "./stored-value.ts";
import { truncateNotes } from "./journal-notes.ts";

const JOURNAL_VERSION = 1;
/** Brokers accept records of up to 1 MB by default. */
const RECORD_BYTES_MAX = 700_000;
/** An upper estimate of one row's size, without its id. */
const ROW_BYTES = 60;
/** Far more than a node writes. Rows without columns take no bytes, and readers go through them one by one. */
const ROWS_MAX = 2 ** 20;
/** An upper estimate of a decision's size, without the topic's name, the operator's words and the decision's id. */
const DECISION_BYTES = 256;

/** The fields that every record of the journal has. */
export interface JournalHead {
  readonly group: string; // consumer group of the cell
  readonly dedupEpoch: number;
  readonly node: string;
  readonly atMs: number; // milliseconds since 1970
  readonly hashing: string; // the algorithm and the seed of the hashes
  /** The writer's `PROTOCOL_REVISION`. Releases before 0.9.0 write none. */
  readonly revision?: number;
  /** About how many rows with a task id come before this record. A starting node uses it to find where to read from. */
  readonly named: number;
  /** The offset of the newest `Checkpoint` in the journal. */
  readonly newestList?: number;
  readonly window?: WindowStart;
  /** The boot id of the node's process. Set only in records with a row about a handler that hangs. */
  readonly boot?: string;
  /** Set if the journal lost this record and a node wrote it again: the offset that the record had before. */
  readonly formerOffset?: number;
  /** Only in some records (`identity-stamps.ts`), and in shutdown markers. Releases before 0.9.0 write none. */
  readonly identity?: JournalIdentity | undefined;
}

/**
 * For `vouch recover`: the cell's UUID, Kafka's id of the journal, Kafka's ids of the topics that this node's rows are
 * about from here on, and where the cell's records are (`cellLocationOf`). A text is "" if it is not known.
 */
export type JournalIdentity = readonly [
  uuid: string,
  journalId: string,
  topics: readonly TopicAndId[],
  location: string,
];
type TopicAndId = readonly [topic: string, id: string];

/** Where a starting node must begin to read the journal, to rebuild the dedup window of the record's writer (J12). */
export interface WindowStart {
  readonly from: number; // an offset
  /**
   * The offset and the `atMs` of a record that the writer had read. If they do not match, the journal was copied to
   * another cluster, and `from` is meaningless.
   */
  readonly readOffset: number;
  readonly readMs: number;
  /** The offset of the newest `SnapshotEnd`. */
  readonly snapshot?: number;
}

/** A node that stops cleanly writes this as its last record. It shows that a copy of the journal is complete (J11). */
export interface ShutdownMarker {
  readonly incarnation: string;
  readonly others: readonly string[]; // the other incarnations that were still registered
}

/**
 * A summary of the task ids in the journal's records [from, to). A starting node reads it instead of many small
 * records. The stored format calls it a "list".
 */
export interface Checkpoint {
  readonly from: number;
  /** The columns of `ListedTopic`, one topic after the other. */
  readonly hashes: Uint32Array;
  readonly rows: Uint32Array;
  /** Checkpoints of release 0.1.0 lack it. */
  readonly details?: CheckpointDetails;
  readonly topicId: string; // the id of the journal's topic; "" if it has none
  readonly to: number;
  readonly toMs: number; // `atMs` of the record before `to`
  readonly contents: Contents;
  readonly earlier: readonly number[]; // the offsets of the checkpoints before this one
}

export interface CheckpointDetails {
  readonly topics: readonly (readonly [name: string, ids: number])[];
  readonly hangs: readonly number[]; // the offsets of the records with rows about handlers that hang
  readonly fromMs: number; // `atMs` of the first record
  readonly bytes: number; // of all records
  /** The `RowKind` of each row, or empty if each kind equals the class. Releases before 0.7.0 do not write it. */
  readonly kinds?: Uint8Array;
}

/**
 * Bounds of all rows in a part of the journal, so that a search can skip it. They may be too wide, never too narrow.
 */
export interface Contents {
  readonly ends: number; // which outcomes the rows have, one bit per `JournalOutcome`
  readonly firstMs: number;
  readonly lastMs: number;
  readonly offsets: readonly (readonly [partition: string, lowest: number, highest: number])[];
}

export interface DecodedRecord extends JournalHead {
  readonly rows: readonly NamedRows[];
  readonly closing: ShutdownMarker | null;
  readonly list: Checkpoint | null;
  readonly snapshot?: SnapshotPart | SnapshotEnd;
  readonly pause?: JournalPause;
  readonly errors?: readonly JournalError[];
  readonly strays?: readonly JournalStray[];
  /** Alone, or beside `closing`. */
  readonly tally?: Tally;
  readonly day?: DaySum;
}

export type SpecialFields = {
  readonly [Name in "closing" | "snapshot" | "pause" | "errors" | "strays" | "tally" | "day"]?: DecodedRecord[Name];
};

/** The msgpack map of a record. */
type Fields = Readonly<Record<string, unknown>>;

const encoder = new Encoder({ ignoreUndefined: true });

/**
 * Returns one or more records, each small enough for a broker. `onEncoded` gets each of them with what a reader would
 * decode from it, which is much cheaper to make here.
 */
export function encodeJournal(
  head: JournalHead,
  rows: readonly NamedRows[],
  onEncoded?: (bytes: Uint8Array, record: DecodedRecord | null) => void,
): Uint8Array[] {
  const records: Fields[] = [];
  // If a handler hangs, the record gets this process's boot id. Other nodes can then find out whether it has ended.
  const more = rows.some(({ ends }) => ends.includes(JournalOutcome.hanging)) ? { boot: head.boot } : {};
  let part: PackedRows[] = [];
  let bytes = 0;
  for (const some of rows) {
    const packed = packRows(some);
    const size =
      ROW_BYTES * some.offsets.count +
      (packed.ids?.length ?? 0) +
      (some.runs?.byteLength ?? 0) +
      (some.reranAfterUnknown?.byteLength ?? 0) +
      estimateDecisionBytes(some);
    if (part.length > 0 && bytes + size > RECORD_BYTES_MAX) {
      records.push(toFields(head, fitNotes(part, bytes), more));
      part = [];
      bytes = 0;
    }
    part.push(packed);
    bytes += size;
  }
  if (part.length > 0) records.push(toFields(head, fitNotes(part, bytes), more));
  return records.map((fields) => {
    const bytes = encoder.encode(fields);
    onEncoded?.(bytes, parseRecord(fields));
    return bytes;
  });
}

/** Notes get only the room that the rows leave, so they never split a record or make it too large. */
function fitNotes(part: PackedRows[], rowBytes: number): PackedRows[] {
  const noted = part.filter(({ notes }) => notes !== undefined);
  const columns = truncateNotes(
    noted.map(({ notes }) => notes!),
    RECORD_BYTES_MAX - rowBytes,
  );
  for (const [i, packed] of noted.entries()) packed.notes = columns[i];
  return part;
}

function estimateDecisionBytes({ topic, decision }: NamedRows): number {
  if (decision === undefined) return 0;
  const { id, by, why = "" } = decision;
  return DECISION_BYTES + topic.length + 3 * (id.length + by.length + why.length);
}

/** Encodes a record without rows. A tally can stand beside a shutdown marker (`closing`). */
export function encodeSpecial(head: JournalHead, fields: SpecialFields): Uint8Array {
  return encoder.encode(toFields(head, [], fields));
}

function toFields(
  { group, dedupEpoch, node, atMs, hashing, revision, named, newestList, window, identity }: JournalHead,
  tasks: readonly PackedRows[],
  more: Fields,
): Fields {
  return {
    vouch: JOURNAL_VERSION,
    group,
    dedupEpoch,
    node,
    at: atMs,
    hashing,
    revision,
    named,
    newestList,
    window: window && packStart(window),
    identity,
    tasks,
    ...more,
  };
}

function packStart({ from, readOffset, readMs, snapshot }: WindowStart): number[] {
  return snapshot === undefined ? [from, readOffset, readMs] : [from, readOffset, readMs, snapshot];
}

function parseWindowStart(value: unknown): WindowStart | null {
  if (!Array.isArray(value) || value.length < 3 || !value.every(Number.isSafeInteger)) return null;
  const [from, readOffset, readMs, snapshot] = value as [number, number, number, number?];
  return snapshot === undefined ? { from, readOffset, readMs } : { from, readOffset, readMs, snapshot };
}

/** Encodes an old record again with only these rows, for a snapshot. */
export function encodeOldRecord(record: JournalHead, rows: readonly NamedRows[]): Uint8Array {
  const { group, dedupEpoch, node, atMs, hashing, boot, formerOffset } = record;
  const head = { group, dedupEpoch, node, atMs, hashing, named: 0 };
  return encoder.encode(toFields(head, rows.map(packRows), { boot, formerOffset }));
}

export function withFormerOffset(record: Uint8Array, formerOffset: number): Uint8Array {
  return encoder.encode({ formerOffset, ...decodeFields(record) });
}

/** True for a record that exists only for the dashboard's chart. */
export function isOnlyThroughput({ tally, day, closing, rows }: DecodedRecord): boolean {
  return (tally ?? day) !== undefined && closing === null && rows.length === 0;
}

export function encodeCheckpoint(head: JournalHead, { hashes, rows, contents, ...list }: Checkpoint): Uint8Array {
  const packed = { ...list, ...contents, hashes: writeColumn(hashes), rows: writeColumn(rows) };
  return encoder.encode(toFields(head, [], { list: packed }));
}

type PackedCheckpoint = Omit<Checkpoint, "hashes" | "rows" | "contents"> & Contents;

function areDetails(value: unknown, count: number): value is CheckpointDetails {
  const { topics, hangs, fromMs, bytes, kinds } = (value ?? {}) as Partial<CheckpointDetails>;
  if ((readByteColumn(kinds, count) ?? readByteColumn(kinds, 0))?.every(isRowKind) !== true) return false;
  if (!isCount(fromMs) || !isCount(bytes) || !areCounts(hangs)) return false;
  return listOf(tupleOf(isText, isCount))(topics) && topics!.reduce((sum, [, ids]) => sum + ids, 0) === count;
}

function parseCheckpoint(value: unknown): Checkpoint | null {
  if (typeof value !== "object" || value === null) return null;
  const { topicId, from, to, toMs, ends, firstMs, lastMs, offsets, earlier, details } = value as PackedCheckpoint;
  if (typeof topicId !== "string" || ![from, to, toMs].every(isCount)) return null;
  if (![ends, firstMs, lastMs].every((each) => typeof each === "number")) return null;
  if (!areCounts(earlier) || !listOf(tupleOf(isText, isCount, isCount))(offsets)) return null;
  const columns = value as { readonly hashes?: unknown; readonly rows?: unknown };
  const count = columns.rows instanceof Uint8Array ? Math.floor(columns.rows.length / 4) : 0;
  const hashes = readWordColumn(columns.hashes, 2 * count);
  const rows = readWordColumn(columns.rows, count);
  if (hashes?.length !== 2 * count || rows === null) return null;
  const contents = { ends, firstMs, lastMs, offsets };
  const list = { from, hashes, rows, topicId, to, toMs, contents, earlier };
  return areDetails(details, count) ? { ...list, details } : list;
}

/**
 * Returns null if this is not a journal record. If `value` fills its buffer, the result shares its bytes, which must
 * not change. Otherwise they are copied, because a view would keep the whole fetch response in memory.
 * @throws NewerFormatError for a record of a later version. Without its rows, finished tasks would run again.
 */
export function readJournalRecord(value: Uint8Array | null): DecodedRecord | null {
  const fields = decodeFields(value, value?.length === value?.buffer.byteLength);
  const version = fields["vouch"];
  if (isCount(version) && version > JOURNAL_VERSION)
    throw new NewerFormatError("a record of the journal", version, JOURNAL_VERSION);
  return parseRecord(fields);
}

/** Decodes the msgpack map. Its columns are views of `value` if `isShared` is true, and otherwise of a copy. */
function decodeFields(value: Uint8Array | null, isShared: boolean = false): Fields {
  if (value === null) return {};
  const fields = decodeStored(isShared ? new Uint8Array(value.buffer) : new Uint8Array(value));
  return typeof fields === "object" && fields !== null ? (fields as Record<string, unknown>) : {};
}

/** Returns null if this is not a journal record, or if a later version wrote it in a new format. */
export function decodeJournal(value: Uint8Array | null): DecodedRecord | null {
  return parseRecord(decodeFields(value));
}

function parseRecord(record: Fields): DecodedRecord | null {
  if (record["vouch"] !== JOURNAL_VERSION) return null;
  const { group, dedupEpoch, node, at: atMs, hashing, named, tasks } = record;
  if (typeof group !== "string" || typeof dedupEpoch !== "number" || typeof node !== "string") return null;
  if (!isCount(atMs) || !isCount(named) || typeof hashing !== "string" || !Array.isArray(tasks)) return null;
  const rows = tasks.map(unpackRows);
  if (rows.reduce((count, some) => count + (some?.offsets.count ?? Infinity), 0) > ROWS_MAX) return null;
  const { closing, list, errors, strays, boot, newestList, formerOffset, identity, revision, tally, day } = record;
  return {
    group,
    dedupEpoch,
    node,
    atMs,
    hashing,
    named,
    rows: rows as NamedRows[],
    closing: isShutdownMarker(closing) ? closing : null,
    list: parseCheckpoint(list),
    snapshot: parseSnapshot(record["snapshot"]) ?? undefined,
    pause: parsePause(record["pause"]) ?? undefined,
    window: parseWindowStart(record["window"]) ?? undefined,
    errors: errors === undefined ? undefined : parseErrors(errors),
    strays: strays === undefined ? undefined : parseStrays(strays),
    tally: isTally(tally) ? tally : undefined,
    day: isDaySum(day) ? day : undefined,
    revision: isCount(revision) ? revision : undefined,
    newestList: isCount(newestList) ? newestList : undefined,
    boot: typeof boot === "string" ? boot : undefined,
    formerOffset: isCount(formerOffset) ? formerOffset : undefined,
    identity: hasIdentityShape(identity) ? (identity as JournalIdentity) : undefined,
  };
}

const hasIdentityShape = tupleOf(isText, isText, listOf(tupleOf(isText, isText)), isText);
const isShutdownMarker = isShaped<ShutdownMarker>({ incarnation: isText, others: areTexts });
