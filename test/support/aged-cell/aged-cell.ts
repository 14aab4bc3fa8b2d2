/**
 * Makes a cell look months old, in seconds: it writes what the nodes would have written, straight to their topics.
 * `past.ts` says which tasks that are. It works on Kafka and on the embedded log.
 *
 * The cell must have run once with all its topics, with the default names for their side topics, and must be stopped.
 * The first nodes that start afterwards write the snapshots that are due, of the journal and of `<topic>.later`. For a
 * small journal, `snapshot.ts` writes one.
 */
import type { Coordinator } from "../../../src/backends/coordinator/coordinator.ts";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { buildDeadLetter } from "../../../src/tasks/records/dead-letter.ts";
import { buildTombstone, WAITING_PARTITION } from "../../../src/tasks/records/later.ts";
import { hashedTaskId } from "../../../src/tasks/records/task-id.ts";
import { HASHED_SUFFIX } from "../../../src/node/journal/journal-topic.ts";
import { buildDeadLetterEntry } from "../../../src/node/unresolved/entry-records.ts";
import type { DirectTopic, OutgoingRecord, TaskLog } from "../../../src/backends/task-log/task-log.ts";
import { decodeJournal } from "../../../src/node/journal/format/journal-record.ts";
import { waitingRecord } from "../waiting-records.ts";
import { type CellHead, writeOldJournal } from "./old-journal.ts";
import { countLetters, endedAtMs, letter, type OldLetter, type Past, reminder, REMINDER_LEAD_MS } from "./past.ts";

export interface StoppedCell {
  readonly log: TaskLog;
  readonly coordinator: Pick<Coordinator, "visit">;
  readonly journalTopic: string;
  /** The nodes' `--remember`. */
  readonly remember: number;
}

const BATCH_RECORDS = 200;
const REMINDER_BYTES = 100;
const LETTER_BYTES = 1_000;
const ERROR = { name: "Error", message: "the card was declined", stack: "    at charge (tasks.ts:12:5)\n".repeat(10) };

export async function ageCell(cell: StoppedCell, past: Past): Promise<void> {
  await ageSideTopics(cell, past, await ageJournal(cell, past));
}

/** The first half of `ageCell`. Returns what the second needs. Nodes may run between the two. */
export async function ageJournal(cell: StoppedCell, past: Past): Promise<readonly number[]> {
  const head = await readHead(cell);
  const letterRows = await withTopic(cell, cell.journalTopic, (topic) =>
    writeOldJournal(topic, head, past, cell.remember),
  );
  await storeProgress(cell, past);
  return letterRows;
}

/** Writes the dead letters and the reminders. `letterRows`: the offset of each letter's row in the journal. */
export async function ageSideTopics(cell: StoppedCell, past: Past, letterRows: readonly number[]): Promise<void> {
  const head = await readHead(cell);
  await writeLetters(cell, past, head, letterRows);
  const { topics } = past;
  const writeReminders = (topic: string, first: number): Promise<void> =>
    send(cell, `${topic}.later`, { count: Math.ceil((past.reminders - first) / topics.length) }, (i) => {
      const { offset: n } = reminder(past, first + i * topics.length);
      const dueAtMs = past.untilMs + REMINDER_LEAD_MS + i;
      return [waitingRecord({ topic, group: head.group, n, dueAtMs, valueBytes: REMINDER_BYTES })];
    });
  await Promise.all(topics.map(writeReminders));
  await storeProgress(cell, past);
}

/**
 * Each letter has a record in `<topic>.dead`, and an entry in `<topic>.later`. A tombstone follows a closed one's. The
 * tasks died one by one, so an open letter has batches of its own. The closed ones share theirs, which saves time.
 */
async function writeLetters(cell: StoppedCell, past: Past, head: CellHead, rows: readonly number[]): Promise<void> {
  const [topic] = past.topics as [string];
  const count = countLetters(past);
  const isAlone = (n: number): boolean => letter(past, n).isOpen;
  const { logEnd: firstLetter } = await withTopic(cell, `${topic}.dead`, (dead) => dead.ends());
  await send(cell, `${topic}.dead`, { count, isAlone }, (n) => [deadLetterOf(letter(past, n), past, head)]);
  let { logEnd: nextOffset } = await withTopic(cell, `${topic}.later`, (later) => later.ends());
  await send(cell, `${topic}.later`, { count, isAlone }, (n) => {
    const { id, offset, isOpen, isOfOlderRelease, before } = letter(past, n);
    const taskId = head.hashing.endsWith(HASHED_SUFFIX) ? hashedTaskId(id) : id;
    const row = { taskId, end: JournalOutcome.dead, position: `${topic}:0:${offset}`, payload: "0-0" };
    const batch = isOfOlderRelease ? undefined : ([0, firstLetter + n, 1] as const);
    const entry = buildDeadLetterEntry(
      { ...row, offset: rows[n]!, atMs: endedAtMs(past, before), letter: batch },
      head,
    );
    const records = isOpen ? [entry] : [entry, buildTombstone(Buffer.from(entry.key!), WAITING_PARTITION, nextOffset)];
    nextOffset += records.length;
    return records;
  });
}

function deadLetterOf({ topic, id, offset, before }: OldLetter, past: Past, head: CellHead): OutgoingRecord {
  const value = Buffer.from(`{"n":${offset}}`.padEnd(LETTER_BYTES));
  const headers = { "task-id": Buffer.from(id) };
  return buildDeadLetter({
    ...head,
    record: { offset, key: null, value, headers, timestampMs: endedAtMs(past, before) },
    topic,
    partition: 0,
    taskId: id,
    reason: "attempts",
    attempts: 1,
    error: ERROR,
    conflict: null,
    parked: null,
    // With an old time, Kafka's retention could delete the letter during the test.
    keepsTime: false,
  });
}

/** `recordsOf` is called with the numbers below `count`, in order. */
async function send(
  { log }: StoppedCell,
  topic: string,
  { count, isAlone }: { readonly count: number; readonly isAlone?: (n: number) => boolean },
  recordsOf: (n: number) => readonly OutgoingRecord[],
): Promise<void> {
  const producer = log.producer();
  for (let first = 0, length = 1; first < count; first += length, length = 1) {
    const mayJoin = (n: number): boolean => n < count && isAlone?.(n) !== true;
    while (length < BATCH_RECORDS && mayJoin(first) && mayJoin(first + length)) length++;
    await producer.send(topic, Array.from({ length }, (_, i) => recordsOf(first + i)).flat());
  }
  await producer.close();
}

/** Stores that all entries were compared with the journal (J13). Otherwise the next nodes would read it whole. */
export async function storeProgress(cell: StoppedCell, { topics }: Pick<Past, "topics">): Promise<void> {
  const { logEnd: journalEnd } = await withTopic(cell, cell.journalTopic, (topic) => topic.ends());
  await cell.coordinator.visit(async (visited) => {
    for (const topic of topics) {
      const { logEnd } = await withTopic(cell, `${topic}.later`, (later) => later.ends());
      const name = `${topic}@copies`;
      const record = await visited.readTopic(name);
      if (record?.copies === undefined) throw new Error(`expected a cell that has run with ${topic}, got no ${name}`);
      // `checkedBelow` counts only up to `end`.
      const progress = { end: logEnd, checkedBelow: logEnd, checkedTo: journalEnd, listedTo: journalEnd };
      const copies = { ...record.copies, ...progress };
      await visited.replaceTopic(name, { ...record, copies });
    }
  });
}

/** Even a cell that ran no task has the shutdown markers of its nodes. */
export async function readHead(cell: StoppedCell): Promise<CellHead> {
  const last = await withTopic(cell, cell.journalTopic, async (topic) => {
    const { logEnd } = await topic.ends();
    return logEnd === 0 ? null : decodeJournal((await topic.read(logEnd - 1, 0)).records[0]!.value);
  });
  if (last === null) throw new Error(`expected a cell that has run and stopped, got an empty ${cell.journalTopic}`);
  const { group, dedupEpoch, node, hashing, revision } = last;
  return { group, dedupEpoch, node, hashing, ...(revision !== undefined && { revision }) };
}

async function withTopic<T>({ log }: StoppedCell, name: string, use: (topic: DirectTopic) => Promise<T>): Promise<T> {
  const topic = log.journal(name);
  try {
    return await use(topic);
  } finally {
    await topic.close();
  }
}
