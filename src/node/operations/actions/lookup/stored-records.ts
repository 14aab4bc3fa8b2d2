/**
 * Finds the records of some task ids that Kafka has, and that may still run or wait for an operator. It serves read
 * requests, which cannot wait as long as an action. A search that runs out of time is continued by the next.
 */
import { carriesTask } from "../../../../core/protocol/decisions.ts";
import { type Operator, operatorOf } from "../../../../core/protocol/operator.ts";
import { DedupClass } from "../../../../core/protocol/outcomes.ts";
import type { PolledStatus } from "../../../../admin/api/polled-status.ts";
import { type NamedPosition, positionText } from "../../../../admin/api/task-end.ts";
import { DeadLetterHeader } from "../../../../tasks/records/dead-letter.ts";
import type { DecisionTarget } from "../../../../tasks/records/decision.ts";
import { readHeaderText } from "../../../../tasks/records/headers.ts";
import { isInBacklog, parseWaitingSince } from "../../../../tasks/records/later.ts";
import { reasonMeansMayHaveRun } from "../../../../tasks/records/redrive.ts";
import type { SeenRecord } from "../../../../admin/task-state/id-state.ts";
import { readFirstPark, readSinceMs, type UnresolvedEntry } from "../../../unresolved/entry-records.ts";
import { answerWithin } from "../../../../util/waiting.ts";
import { withoutCancelled } from "./earlier-decisions.ts";
import { type Commits, isUntouched, type TopicReaders } from "./unfinished-records.ts";

export interface SearchLimits {
  /** Of a longer backlog, only the start of each partition is searched. */
  readonly backlogMax?: number;
  readonly withinMs?: number;
}

export interface StoredQuestion extends SearchLimits {
  /** The ids to look for in the topic itself. */
  readonly inBacklog: readonly string[];
  /** The ids to look for in `<topic>.later`. */
  readonly inLater: readonly string[];
}

export interface StoredRecord extends SeenRecord {
  /** As the question has it. */
  readonly id: string;
  /** Only for a record in the topic itself. */
  readonly inBacklog?: NamedPosition;
  /** Who has set a cancel marker that covers it there. It is "cancelled" once that is confirmed, if it has not started. */
  readonly markedBy?: string | undefined;
  readonly markedWhy?: string | undefined;
  /** Only for the entry of a dead task: what a decision about it needs. */
  readonly failure?: DecisionTarget;
  /** Only for the entry of a parked task: see `readFirstPark`. */
  readonly firstPark?: string;
  /** Only for a task that waits in `<topic>.later`: see `DueRecord.originalPosition`. */
  readonly original?: NamedPosition;
  /** Only for such a task: the position of the record that was sent, and its last error or "". */
  readonly origin?: string;
  readonly error?: string;
  /** Only for such a task: who has stopped it with a confirmed cancel marker, or null if it can still start. */
  readonly stop?: Operator | null;
  /** Only for a task that waits there for its `run-at`, and has never been tried: when it is due. */
  readonly plannedForMs?: number;
}

/** A list is null if its search has failed, or has run out of time. */
export interface StoredRecords {
  readonly backlog: readonly StoredRecord[] | null;
  readonly later: readonly StoredRecord[] | null;
}

const SEARCH_MS = 2_000;

export async function findStoredRecords(readers: TopicReaders, question: StoredQuestion): Promise<StoredRecords> {
  const { view, records } = readers;
  // Keeps the topic's index of unresolved tasks from being dropped meanwhile.
  using _ = view.lazyIndex.hold();
  const stop = new AbortController();
  // Read the markers before the commits. A task under a confirmed marker does not start any more, so if a later commit
  // shows it as untouched, it has never run.
  const markers = view.node.parts.pauses.markersOf(view.topic);
  const searchBacklog = async (commits: Commits): Promise<StoredRecord[]> => {
    const asked = view.lazyIndex.index.byStoredId(question.inBacklog);
    const found = await records.inBacklog(new Set(asked.keys()), shorten(commits, question.backlogMax), stop.signal);
    return found.map(({ id, partition, record }) => {
      const inBacklog = { topic: view.topic, partition, offset: record.offset };
      const stored = { id: asked.get(id)!, position: positionText(inBacklog), inBacklog };
      const marker = markers.findMarker(record, partition);
      const isCancelled = marker?.isConfirmed && isUntouched(records.statusOf([partition, record.offset], commits));
      return { ...stored, state: isCancelled ? "cancelled" : "waiting", markedBy: marker?.by, markedWhy: marker?.why };
    });
  };
  const commits = records.commits();
  const inTime = (search: Promise<StoredRecord[]>): Promise<StoredRecord[] | null> =>
    answerWithin(search, question.withinMs ?? SEARCH_MS).catch(() => null);
  const [backlog, later] = await Promise.all([
    inTime(commits.then((known) => (question.inBacklog.length === 0 ? [] : searchBacklog(known)))),
    inTime(searchLater(readers, question.inLater, commits, stop.signal)),
  ]);
  stop.abort();
  return { backlog, later };
}

export function stateOfEntry({ kind, reason, record }: UnresolvedEntry): PolledStatus["state"] {
  if (kind !== "later") return kind;
  if (readHeaderText(record.headers, DeadLetterHeader.error) !== "") return "retrying";
  const isDue = isInBacklog(record.headers) || parseWaitingSince(record.headers) !== null;
  return isDue || reasonMeansMayHaveRun(reason) ? "waiting" : "delayed";
}

function shorten(commits: Commits, backlogMax: number = Infinity): Commits {
  const share = Math.ceil(backlogMax / commits.topic.length);
  const topic = commits.topic.map((each) => ({
    ...each,
    logEnd: Math.min(each.logEnd, (each.committed ?? 0) + share),
  }));
  return { ...commits, topic };
}

async function searchLater(
  { view, records }: TopicReaders,
  ids: readonly string[],
  commits: Promise<Commits>,
  signal: AbortSignal,
): Promise<StoredRecord[]> {
  if (ids.length === 0) return [];
  const asked = view.lazyIndex.index.byStoredId(ids);
  const all = await Array.fromAsync(records.inLaterTopic(new Set(asked.keys()), commits, signal));
  const found = all.filter(({ unresolved }) => unresolved.reason !== "conflict");
  const waiting = found.flatMap(({ id, task }) => (task === null ? [] : id));
  const rows = await view.readRows(new Set(waiting), DedupClass.unknown);
  return (await withoutCancelled(view, found, rows)).map(({ id, unresolved, task, due }) => {
    const original = task?.originalPosition(view.topic);
    const mayStart = task !== null && (task.decision === null || carriesTask(task.decision.action));
    const marker = mayStart ? view.node.parts.pauses.markersOf(view.topic).findNeededMarker(task, 0) : undefined;
    const stored = {
      id: asked.get(id)!,
      state: stateOfEntry(unresolved),
      ...(mayStart && { stop: marker?.isConfirmed ? operatorOf(marker) : null }),
      ...(mayStart && {
        origin: view.positionText([task.origin.partition, task.origin.offset]),
        error: readHeaderText(task.laterHeaders, DeadLetterHeader.error),
      }),
      ...(original && { original: { topic: view.topic, partition: original[0], offset: original[1] } }),
    };
    if (due !== null) return { ...stored, position: view.positionText(due) };
    const entry = { ...stored, position: unresolved.origin, isEntry: true };
    if (entry.state === "delayed" && task?.attempts === 0 && task.runs === null)
      return { ...entry, plannedForMs: task.dueAtMs };
    const { taskId, reason, origin, checkedTo } = unresolved;
    if (unresolved.kind === "dead")
      return { ...entry, diedAtMs: readSinceMs(unresolved), failure: { taskId, reason, origin, checkedTo } };
    return unresolved.kind === "parked" ? { ...entry, firstPark: readFirstPark(unresolved) } : entry;
  });
}
