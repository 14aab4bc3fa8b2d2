/**
 * Builds this node's response to `GET /task`, from its core's memory and from the journal. `RunningNode.task` calls
 * this too. `task-merge.ts` merges the responses of all nodes.
 */
import { DeadLetterHeader } from "../../../tasks/records/dead-letter.ts";
import { readHeaderText } from "../../../tasks/records/headers.ts";
import { parseRunAt } from "../../../tasks/records/later.ts";
import { readFailureOffset, readMoveOffset } from "../../unresolved/entry-records.ts";
import {
  LATER_FROM,
  partitionOf,
  type RecordPosition,
  toPartitionId,
  topicIndexOf,
} from "../../../core/protocol/identity.ts";
import { describeError } from "../../../util/errors.ts";
import type { Runner } from "../../handlers/runner.ts";
import { candidateTaskIds, type TaskName } from "../../../tasks/records/task-id.ts";
import {
  type AskedEnd,
  type NodeKnowledge,
  nodeTaskAnswer,
  type NodeTaskAnswer,
  type TaskQuestion,
} from "../../../admin/api/task-answer.ts";
import type { NamedPosition, TaskEnd } from "../../../admin/api/task-end.ts";
import type { IdInTopic, TaskQuery, TaskView } from "../../../admin/api/task-view.ts";
import { deriveIdState } from "../../../admin/task-state/id-state.ts";
import { answerWithin } from "../../../util/waiting.ts";
import type { SideTopicMonitor } from "../alarms/side-topic-monitor.ts";
import type { RowHints } from "../../journal/position-search.ts";
import type { PartitionNames } from "../../topics/partition-names.ts";
import { noteToDetails, mergeDetails, type TaskDetails } from "../../../admin/api/task-runs.ts";
import type { TaskNotes } from "../../handlers/task-notes.ts";
import type { Decisions } from "../actions/decisions.ts";
import type { LocalTopicView } from "../actions/lookup/topic-view.ts";
import type { NodeHandle, NodeWith, RuntimeServices } from "../node-handle.ts";
import type { TaskStates } from "../task-status/task-states.ts";
import { markOpenRows } from "./open-rows.ts";

/** Matches `topic:partition:offset`, and the default task id `topic@identity:partition:offset`. */
const POSITION = /^(?<topic>[^:@]+)(@[^:]+)?:(?<partition>\d{1,5}):(?<offset>\d{1,16})$/;
const PARTITION_MAX = 65_535;
const JOURNAL_MS = 2_500;
const LOCATE_MS = 1_000;
const HINTS_MS = 500;
export const ROWS_AT_MAX = 16;
/** Each unresolved record costs a search of the journal, and one task id can have very many. */
const UNRESOLVED_MAX = 4;
const UNFINISHED: readonly string[] = ["held", "asked", "granted", "executing", "adopted", "doubtful", "writing"];

/** A story searches the journal for a position once, and tells all nodes where the rows are. */
export interface LocatedQuestion extends TaskQuestion {
  readonly rowsAt?: readonly number[] | undefined;
}

interface Sources extends Pick<NodeHandle, "names" | "status">, Pick<RuntimeServices, "topics" | "hasher" | "journal"> {
  /** Both are undefined while the node starts. */
  readonly decisions: Pick<Decisions, "viewOf"> | undefined;
  readonly states: TaskStates | undefined;
  readonly notes: Pick<TaskNotes, "of">;
  readonly sideTopics: Pick<SideTopicMonitor, "isGone" | "entriesOf">;
  readonly query: (query: TaskQuery) => TaskView;
}

/** The search for one response. `details` collects the notes of its rows. */
type Search = Sources & Pick<LocatedQuestion, "rowsAt"> & { readonly details: TaskDetails[] };

export async function answerTask({ rowsAt, ...question }: LocatedQuestion, sources: Sources): Promise<NodeTaskAnswer> {
  await sources.journal.pace.catchUp();
  const details: TaskDetails[] = [];
  const query = taskQuery(question, sources);
  const view = sources.query(query);
  const found = await answerWithin(readJournal(query, view, { ...sources, rowsAt, details }), JOURNAL_MS).catch(
    (error: unknown) => ({
      view,
      journal: { ends: [], trouble: `the journal cannot be read: ${describeError(error)}` },
    }),
  );
  const answer = nodeTaskAnswer(question, sources.status(), found, new Date());
  // Add the notes that this node holds in memory. A former owner of the partition keeps them even after the task has
  // ended, because another node writes the row.
  const positions = [...answer.records, ...answer.journal.ends];
  for (const { topic, partition, offset } of positions) {
    const note = sources.notes.of(toPartitionId(sources.names.topics.indexOf(topic), partition), offset);
    if (note !== undefined) details.push(noteToDetails(note, topic, answer.nodeId));
  }
  details.push(...sources.journal.strays.detailsOf(positions));
  return details.length === 0 ? answer : { ...answer, details: mergeDetails(details) };
}

/**
 * A text can be a task id and the position of a record at the same time. These would be two tasks, so an id that the
 * cell knows comes first. A default id names its own record.
 */
function taskQuery({ id: text, topic }: TaskQuestion, { hasher, names, query }: Sources): TaskQuery {
  const isAsked = (name: string): boolean => topic === "" || topic === name;
  const ids = names.topics.flatMap((name, index) =>
    isAsked(name) ? candidateTaskIds(text).map((id) => idIn(hasher, index, id, true)) : [],
  );
  const record = parsePosition(text, names);
  if (record === null || !isAsked(names.topicOf(record.partitionId))) return { ids, record: null };
  const { journal, records } = query({ ids, record: null });
  return { ids, record: text.includes("@") || journal.length + records.length === 0 ? record : null };
}

/** `asked` is false for an id that the request did not name, but that was found through the position of a record. */
function idIn(hasher: Sources["hasher"], topic: number, id: string, asked: boolean): IdInTopic {
  const [hashHi, hashLo] = hasher.taskIdPair(topic, id);
  return { topic, id, hashHi, hashLo, asked };
}

function parsePosition(text: string, names: PartitionNames): RecordPosition | null {
  const groups = POSITION.exec(text)?.groups;
  if (groups === undefined) return null;
  const [name, partition, offset] = [groups["topic"]!, Number(groups["partition"]), Number(groups["offset"])];
  if (partition > PARTITION_MAX || !Number.isSafeInteger(offset)) return null;
  const partitionId = names.idOf(name, partition);
  if (partitionId !== null) return { partitionId, offset };
  // Logs and responses always write `<topic>.later`, even if the definition gives that topic another name.
  const index = names.topics.findIndex((topic) => name === `${topic}.later`);
  if (index < 0 || partition >= LATER_FROM) return null;
  return { partitionId: toPartitionId(index, LATER_FROM + partition), offset };
}

async function readJournal(query: TaskQuery, view: TaskView, sources: Search): Promise<NodeKnowledge> {
  const { hasher, journal, names, details, rowsAt } = sources;
  const { search, unread } = journal;
  const { record } = query;
  const hasEnded = record !== null && mayHaveEnded(record, view, sources);
  const here = record === null ? [] : await findAt(toPosition(record, names), sources, { hasEnded, details, rowsAt });
  // Also look for other records with the same task id, such as a duplicate or a redriven dead letter.
  const named = new Set(here.map(({ taskId }) => taskId));
  if (record !== null) named.add(view.records.find(({ asked }) => asked)?.taskId ?? null);
  const others = [...named].filter((id) => id !== null && id !== "" && !query.ids.some((known) => known.id === id));
  const ids = [...query.ids, ...others.map((id) => idIn(hasher, topicIndexOf(record!.partitionId), id!, false))];
  const all = others.length === 0 ? view : sources.query({ ids, record });
  const wanted = ids.map(({ topic, id }) => ({ topic: names.topics[topic]!, id }));
  // `all.journal` has the offsets of the journal records that the dedup window has for these ids.
  const offsets = all.journal.toSorted((a, b) => a - b);
  const remembered = await search.findByIds(offsets, wanted, details);
  const isAsked = ({ taskId }: TaskEnd): boolean => ids.some(({ id, asked }) => asked && id === taskId);
  const forgotten = wanted.filter(
    ({ topic }, i) => ![...here, ...remembered].some((end) => end.topic === topic && (isAsked(end) || !ids[i]!.asked)),
  );
  const marked = await markOpenRows(remembered, { states: sources.states, readRowsAt: (at) => findAt(at, sources) });
  const unresolved = (await Promise.all(forgotten.map((each) => findRowsOfUnresolved(each, sources)))).flat();
  const found = [...marked, ...unresolved];
  const ends = [
    ...here.map((end) => ({ ...end, asked: true })),
    ...found.map((end) => ({ ...end, asked: isAsked(end) })),
  ].map(search.origins.marker([...here, ...remembered, ...unresolved]));
  const trouble = unread === 0 ? "" : `has still to read ${unread} records of the journal, and may know more then`;
  return {
    view: all,
    journal: { ends: await Promise.all(ends.map((end) => markIfLost(end, ends, sources))), trouble },
  };
}

function findAt(
  position: NamedPosition,
  { journal, decisions }: Sources,
  { hasEnded = true, details, rowsAt }: Partial<Search> & { readonly hasEnded?: boolean } = {},
): Promise<readonly TaskEnd[]> {
  const findHints = decisions && (() => findRowHints(decisions.viewOf(position.topic), position));
  return journal.search.findByPosition(position, hasEnded, details, { findHints, rowsAt });
}

/**
 * Reads the record at a position, so that the search for its row in the journal knows its task id and its time. Returns
 * null if the record is gone, or is not read in time.
 */
async function findRowHints(view: LocalTopicView, { partition, offset }: NamedPosition): Promise<RowHints | null> {
  const { lazyIndex } = view;
  const isLater = partition >= LATER_FROM;
  const log = isLater ? lazyIndex.later : lazyIndex.open(view.topic);
  const read = log.topic.read(offset, 0, 1, isLater ? partition - LATER_FROM : partition);
  const part = await answerWithin(read, HINTS_MS).catch(() => null);
  const record = part?.records.find((each) => each.offset === offset);
  if (record === undefined) return null;
  const id = isLater
    ? lazyIndex.index.storedId(readHeaderText(record.headers, DeadLetterHeader.taskId))
    : view.idOf(record, partition);
  const offsets = view.locateRows(id).map((row) => row.offset);
  return { offsets: offsets.filter((each) => each >= 0).sort((a, b) => a - b), sentAtMs: record.timestampMs };
}

/** Adds `rowsAt` if the question can be about a position, and this node has read the journal. */
export async function locateRows(
  question: TaskQuestion,
  { names, parts }: NodeWith<"names", "journal">,
  decisions: Pick<Decisions, "viewOf">,
): Promise<LocatedQuestion> {
  const record = parsePosition(question.id, names);
  if (record === null) return question;
  const { journal } = parts;
  const position = toPosition(record, names);
  const locate = async (): Promise<number[] | undefined> => {
    await journal.pace.catchUp();
    if (journal.unread > 0) return undefined;
    return journal.search.locatePosition(position, () => findRowHints(decisions.viewOf(position.topic), position));
  };
  const rowsAt = await answerWithin(locate(), LOCATE_MS).catch(() => undefined);
  return rowsAt === undefined || rowsAt.length > ROWS_AT_MAX ? question : { ...question, rowsAt };
}

/** False if this node sees no end of the record's task, and would see one. */
function mayHaveEnded({ partitionId, offset }: RecordPosition, view: TaskView, { topics, names }: Sources): boolean {
  const { place, own, entry } =
    view.records.find((each) => each.partitionId === partitionId && each.offset === offset) ?? {};
  // `place` describes the record's partition. Its tasks below `watermark` are committed, and `from` is -1 if the node
  // knows nothing about it.
  if (place === undefined || place.from < 0) {
    const partition = partitionOf(partitionId);
    return partition >= LATER_FROM || partition < (topics.find(names.topicOf(partitionId))?.partitions ?? Infinity);
  }
  if (offset < place.watermark) return true;
  if (own) return !UNFINISHED.includes(own.state);
  return entry ? !UNFINISHED.includes(entry.phase) : false;
}

/**
 * Finds the rows of an unresolved task whose id the dedup window has forgotten. A task can be delayed, dead or parked
 * for longer than that. The entry in `<topic>.later` says where to look, unless the journal no longer has the row:
 *
 * - A failure's row is at the entry's `vouch-checked`.
 * - For a delayed task, that offset is the journal's end at its delivery. A task that waits for its `run-at` moves at once,
 *   but a snooze or a retry only after its run. Its entry then has the journal's end at the move too, unless an older
 *   release wrote it.
 * - An entry of another dedup epoch has only the record's position.
 */
async function findRowsOfUnresolved({ topic, id }: TaskName, sources: Search): Promise<readonly TaskEnd[]> {
  const { sideTopics, journal, names, details } = sources;
  const entries = (await sideTopics.entriesOf(topic, id)).slice(-UNRESOLVED_MAX);
  const searches = entries.map(async (entry) => {
    const rowOffset = readFailureOffset(entry);
    if (rowOffset !== null) {
      const movedAt = readMoveOffset(entry) ?? rowOffset;
      const near = await journal.search.findSoonAfter(movedAt, { topic, id }, details);
      const mayBeFar = entry.kind === "later" && entry.dueAtMs !== parseRunAt(entry.record);
      return near.length === 0 && mayBeFar ? journal.search.findMoveAfter(rowOffset, { topic, id }, details) : near;
    }
    const record = parsePosition(entry.origin, names);
    return record === null ? [] : findAt(toPosition(record, names), sources, { details });
  });
  const ends = await Promise.all(searches);
  return ends.flat().filter(({ taskId }) => taskId === id);
}

/** Sets `isGone` if the task's current row says that it waits in `<topic>.later`, and that topic has lost its record. */
async function markIfLost(end: AskedEnd, all: readonly AskedEnd[], { sideTopics }: Sources): Promise<AskedEnd> {
  const { topic, taskId, outcome, at } = end;
  if (outcome !== "later" || taskId === null) return end;
  const { row } = deriveIdState(all.filter((other) => other.topic === topic && other.taskId === taskId));
  if (row !== end) return end;
  return (await sideTopics.isGone(topic, taskId, Date.parse(at))) ? { ...end, isGone: true } : end;
}

function toPosition({ partitionId, offset }: RecordPosition, names: PartitionNames): NamedPosition {
  return { topic: names.topicOf(partitionId), partition: partitionOf(partitionId), offset };
}

/** Adds what only the runner knows about a handler that runs, such as for how long. */
export function withRunning(view: TaskView, runner: Runner): TaskView {
  const records = view.records.map((record) => {
    const { own, partitionId, offset } = record;
    const runs = own?.state === "executing" ? runner.attempts.findRun(partitionId, offset) : null;
    return own === null || runs === null ? record : { ...record, own: { ...own, ...runs } };
  });
  return { ...view, records };
}
