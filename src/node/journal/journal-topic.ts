/**
 * Opens the journal's topic when a node starts, and finds out whether it is the journal that this cell wrote.
 *
 * The journal is the topic that records how each task ended. If it lacks rows, duplicates could run, so tasks with an
 * id then wait. Raising the dedup epoch makes the cell forget all task ids, so that it needs no old rows.
 */
import type { Coordinator, TopicRecord } from "../../backends/coordinator/coordinator.ts";
import type { RowsEnd } from "../../core/protocol/rows.ts";
import { ConfigurationError, VouchError } from "../../util/errors.ts";
import { type NamedLog, PartitionReader } from "../../backends/task-log/partition-reader.ts";
import type { DurableTopic, LogEnds, DirectTopic, TaskAdmin } from "../../backends/task-log/task-log.ts";
import {
  type ShutdownMarker,
  isOnlyThroughput,
  readJournalRecord,
  type DecodedRecord,
} from "./format/journal-record.ts";

type RecordStore = Pick<Coordinator, "ensureTopic" | "replaceTopic">;

export interface JournalTopicOptions {
  readonly coordinator: Pick<Coordinator, "ensureTopic" | "replaceTopic" | "observe">;
  readonly admin: Pick<TaskAdmin, "describeTopic" | "createTopic">;
  readonly topic: DirectTopic;
  readonly name: string;
  readonly group: string;
  readonly journalIds: "readable" | "hashed";
  readonly dedupEpoch: number;
  /** How many task ids the cell remembers for deduplication. */
  readonly remember: number;
  /** The journal is created with the durability of these topics. */
  readonly taskTopics: readonly string[];
}

export interface JournalFound {
  /** What is wrong with the journal; "" if it is complete. */
  readonly lost: string;
  /** For `recordMove`. Set only if the cell has moved to another Kafka cluster with its whole journal (J11). */
  readonly moved: TopicRecord | null;
}

/** The coordinator keeps the journal's `TopicRecord` under this name. No topic can have this name. */
export const JOURNAL_RECORD_NAME = "#journal";
const FIRST_RECORD: TopicRecord = { generation: 1, dedupEpoch: 0, startAt: "earliest" };
/** The advice at the end of each message about a lost journal. */
const GIVE_UP_ADVICE =
  "If there is no copy, stop all nodes and start them with a higher --dedup-epoch: the cell then forgets all task ids";
const ROW_BYTES = 200;
/** How many of the last records are searched for the shutdown markers of all nodes. */
const TAIL_RECORDS = 256;
/** Generous, so that the tail of a busy cell's journal takes few reads. */
const TAIL_RECORD_BYTES = 64 * 1024;
/** After a loss, the nodes write the lost records again within this many records. */
const WRITTEN_AGAIN_WITHIN = 2_000;
/** If the cell hashes its task ids, the field `hashing` of each journal record ends with this. */
export const HASHED_SUFFIX = ":hashed";

/** Returns enough bytes for the rows of twice `remember` tasks. */
export function computeJournalBytes(remember: number): number {
  return Math.max(2 ** 30, 2 * remember * ROW_BYTES);
}

/** The settings with which the journal is created: as durable as the topics `like`, with a limit on its size. */
export function durableJournal(like: readonly string[], remember: number): DurableTopic {
  return {
    like,
    namedBy: "--journal-topic",
    partitionBytesMax: computeJournalBytes(remember),
  };
}

/**
 * @throws ConfigurationError if the topic is not the journal of this cell
 * @throws VouchError (retriable) if a server does not answer
 */
export async function openJournalTopic(options: JournalTopicOptions): Promise<JournalFound> {
  const { admin, coordinator, dedupEpoch, name, remember, taskTopics: like } = options;
  if ((await admin.describeTopic(name)) === null) await admin.createTopic(name, 1, durableJournal(like, remember));
  const { ends, tail } = await refuseForeignJournal(options);
  const { topicId } = ends;
  const record = { ...FIRST_RECORD, dedupEpoch, ...(topicId === undefined ? {} : { topicId }) };
  // `lacks` is set if a node has found that the journal lost a record, and no node could write it again.
  const { lacks, ...known } = await coordinator.ensureTopic(JOURNAL_RECORD_NAME, record);
  if (known.dedupEpoch < dedupEpoch) {
    // A new dedup epoch begins only when all nodes are stopped, as in `openTopics`.
    if ((await coordinator.observe()).leader !== null) {
      throw new VouchError(
        "unavailable",
        `dedup epoch ${dedupEpoch} begins when every node under dedup epoch ${known.dedupEpoch} is stopped`,
      );
    }
    await coordinator.replaceTopic(JOURNAL_RECORD_NAME, record);
    return { lost: "", moved: null }; // the new dedup epoch ignores old rows, so none is missing
  }
  if (lacks !== undefined && (await isMissing(options, lacks, ends))) {
    const when = new Date(lacks.atMs).toISOString();
    const lost =
      `the journal ${name} lost its record at offset ${lacks.end - 1}, written at ${when}. Tasks with an id wait, because ` +
      `nobody can tell whether they ran. Restore the topic, and restart the nodes. ${GIVE_UP_ADVICE}`;
    return { lost, moved: null };
  }
  if (lacks !== undefined) await recordLoss(coordinator, null);
  if (topicId === undefined || known.topicId === topicId) return { lost: "", moved: null };
  if (known.topicId === undefined) {
    await coordinator.replaceTopic(JOURNAL_RECORD_NAME, { ...known, topicId }); // older brokers had no topic ids
    return { lost: "", moved: null };
  }
  if (endsWithLastStop(tail, known.closedAtMs ?? 0)) return { lost: "", moved: record };
  const lost =
    `the journal ${name} is another topic than before, and not a complete copy (its topic id was ${known.topicId}, ` +
    `is ${topicId}). Tasks with an id wait. If this node's --kafka-group-id or --journal-topic is not that of its cell, ` +
    `correct it. Otherwise, restore the old topic. If the cell moves to another Kafka cluster, stop all ` +
    `nodes first and then copy the whole journal. ${GIVE_UP_ADVICE}`;
  return { lost, moved: null };
}

/**
 * Whether the journal still lacks the record that `lacks` describes. False if the record is there, if a node wrote it
 * again soon after its loss, or if the topic's retention deleted it.
 */
async function isMissing(journal: NamedLog, lacks: RowsEnd, { logStart, logEnd }: LogEnds): Promise<boolean> {
  const offset = lacks.end - 1;
  if (offset < logStart) return false;
  const to = Math.min(logEnd, offset + WRITTEN_AGAIN_WITHIN);
  for await (const part of new PartitionReader(journal).readRange(offset, to)) {
    if (offset < part.logStart) return false;
    for (const { offset: at, value } of part.records) {
      const record = readJournalRecord(value);
      if (record?.atMs === lacks.atMs && (record.formerOffset ?? at) === offset) return false;
    }
  }
  return true;
}

/**
 * Stores in the coordinator which record the journal has lost, so that nodes that start later know it (J10). `lacks` is
 * null when the journal has the record again.
 */
export async function recordLoss(coordinator: RecordStore, lacks: RowsEnd | null): Promise<void> {
  const { lacks: _, ...record } = await coordinator.ensureTopic(JOURNAL_RECORD_NAME, FIRST_RECORD);
  await coordinator.replaceTopic(JOURNAL_RECORD_NAME, lacks === null ? record : { ...record, lacks });
}

/** Records that the cell has moved to another Kafka cluster, and that the copied topic is its journal now. */
export async function recordMove(coordinator: Pick<Coordinator, "replaceTopic">, moved: TopicRecord): Promise<void> {
  await coordinator.replaceTopic(JOURNAL_RECORD_NAME, moved);
}

/**
 * Stores the time of this node's shutdown marker. A copy of the journal counts as complete only with that marker (J11).
 */
export async function recordShutdown(coordinator: RecordStore, closedAtMs: number): Promise<void> {
  const record = await coordinator.ensureTopic(JOURNAL_RECORD_NAME, FIRST_RECORD);
  await coordinator.replaceTopic(JOURNAL_RECORD_NAME, { ...record, closedAtMs });
}

type TailRecord = DecodedRecord | null;

type Owner = Pick<JournalTopicOptions, "topic" | "name" | "group" | "dedupEpoch" | "journalIds">;

/**
 * Returns the last records. Writes nothing.
 * @throws ConfigurationError if they are not of this cell
 */
export async function refuseForeignJournal(
  owner: Owner,
): Promise<{ readonly ends: LogEnds; readonly tail: readonly TailRecord[] }> {
  const ends = await owner.topic.ends();
  const reader = new PartitionReader(owner, 0, { recordBytes: TAIL_RECORD_BYTES });
  const last = reader.readRange(Math.max(ends.logStart, ends.logEnd - TAIL_RECORDS), ends.logEnd);
  const tail = (
    await Array.fromAsync(last, ({ records }) => records.map(({ value }) => readJournalRecord(value)))
  ).flat();
  if (tail.length === 0) return { ends, tail };
  const { name, group, dedupEpoch, journalIds } = owner;
  const own = tail.findLast((record) => record?.group === group);
  if (own == null) {
    const other = tail.find((record) => record !== null)?.group;
    const what = other === undefined ? "other records" : `the journal of consumer group ${other}`;
    throw new ConfigurationError([
      `journal-topic: ${name} has ${what}, expected an empty topic or the journal of ${group}: each cell needs its own`,
    ]);
  }
  if (own.hashing.endsWith(HASHED_SUFFIX) && own.dedupEpoch >= dedupEpoch && journalIds === "readable") {
    throw new ConfigurationError([
      `journal-ids: expected "hashed", as in the journal of this cell, got "readable": hashed ids stay hashed. ` +
        `To change it, stop all nodes and start them with a higher --dedup-epoch, which forgets all task ids`,
    ]);
  }
  return { ends, tail };
}

/**
 * Whether a copied journal is complete (J11): only shutdown markers follow the one of `closedAtMs`, and every node that
 * these list as still running has written its own. A shutdown marker (`closing`) is the record that a node writes when
 * it stops cleanly. A tally does not count, because nobody waits for its write, and so it can arrive late.
 */
function endsWithLastStop(tail: readonly TailRecord[], closedAtMs: number): boolean {
  const at = tail.findIndex((record) => record?.closing != null && record.atMs === closedAtMs);
  if (at < 0) return false;
  const closings = (records: readonly TailRecord[]): ShutdownMarker[] =>
    records.flatMap((record) => (record?.closing == null ? [] : [record.closing]));
  const closed = new Set(closings(tail).map(({ incarnation }) => incarnation));
  const last = tail.slice(at).filter((record) => record === null || !isOnlyThroughput(record));
  return (
    closings(last).length === last.length &&
    closings(last).every(({ others }) => others.every((other) => closed.has(other)))
  );
}
