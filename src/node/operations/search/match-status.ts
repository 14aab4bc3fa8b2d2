/** Finds out what became of a record that the search by key has found: of that send, and of no other with its id. */
import { originOf } from "../../../admin/api/sends.ts";
import type { TaskRecordReport, TaskReport } from "../../../admin/api/task-answer.ts";
import { positionText, type TaskEnd } from "../../../admin/api/task-end.ts";
import { END_FORGOTTEN, type FoundTask } from "../../../admin/api/task-search.ts";
import type { TaskStatus } from "../../../admin/api/task-story.ts";
import { deriveIdState } from "../../../admin/task-state/id-state.ts";
import { currentRecord, rowsOfNodes } from "../../../admin/task-state/task-merge.ts";
import { statusOfRecord, unreadStatus } from "../../../admin/task-state/task-status.ts";
import { collectDetails } from "../../../admin/task-state/timeline.ts";
import { stoppedText } from "../../../admin/text/task-end-text.ts";
import { retryText, timeText } from "../../../admin/text/words.ts";
import { isMadeUpOffset } from "../../../tasks/records/replay.ts";
import { candidateTaskIds } from "../../../tasks/records/task-id.ts";
import type { TaskLookUp } from "../task/cell-task.ts";
import { type OriginSource, withOrigins } from "../task/sent-records.ts";
import type { IdRecord, TaskStates } from "../task-status/task-states.ts";
import type { KeyMatch } from "./searched-topic.ts";

export interface StatusSources extends OriginSource {
  readonly lookUp: TaskLookUp;
  readonly states: TaskStates;
  readonly attemptsMaxOf: (topic: string) => number | undefined;
  readonly nowMs: number;
}

type MatchStatus = TaskStatus & Pick<FoundTask, "statusFrom" | "failure" | "dueAt">;

interface KnownId {
  readonly report: TaskReport;
  readonly records: readonly TaskRecordReport[];
  readonly rows: readonly TaskEnd[];
  /** The dedup window has forgotten the id since the match had its row. The id may have succeeded anew since. */
  readonly isForgotten: boolean;
}

const ERROR_LENGTH_MAX = 200;

export async function statusOfMatch(match: KeyMatch, sources: StatusSources): Promise<MatchStatus> {
  const place = positionText(match);
  const known = await lookUpId(match, sources);
  const records = known.records.filter((record) => originOf(record) === place);
  const own = records.find((record) => positionText(record) === place);
  const isUnread = match.isUncommitted && (own === undefined || (own.state === "unknown" && own.end === null));
  const current = isUnread ? undefined : newestOfSend(records, known.rows);
  if (current === undefined && !isUnread) return { state: "unknown", text: "unknown: the cell has no row of it" };
  const status = current === undefined ? unreadStatus(match.cancelledBy) : statusOfRecord(current);
  const { end = null, live = null } = current ?? {};
  // An unresolved task is always found by its id. So this one was resolved, and the row that says how is forgotten.
  if (known.isForgotten && live === null && end?.taskId === match.id && end.letterTopic !== "")
    return { state: "unknown", text: `unknown: the cell has forgotten its id. Its first row says: ${current!.text}` };

  const from = current === undefined || current === own ? {} : { statusFrom: positionText(current) };
  const { state, row: success } = deriveIdState(known.rows);
  if (state === "executed" && status.state !== "running") {
    const isFailure = status.outcome === "dead" || (status.outcome === "parked" && end?.end !== "conflict");
    if (isFailure) return { ...status, ...from, text: `${status.text}; resolved since`, failure: null };
    // As on the lists, where such a record is left out. Only an operator's rerun can still run.
    const text = `duplicate: ${positionText(success!)} was executed with the same task id, so this record does not run`;
    if (status.state !== "finished" && end?.outcome !== "decided")
      return { state: "finished", outcome: "duplicate", text };
  }
  const hasOtherSends = records.length < known.records.length;
  const stored =
    status.state === "delayed" && (hasOtherSends || status.isRetrying) ? await findDelayed(match, sources) : undefined;
  if (stored === null) return END_FORGOTTEN;
  if (stored?.stop) return { state: "delayed", text: `waits for its end; ${stoppedText(stored.stop)}`, ...from };
  const dueAt = live === null ? end?.moved?.dueAt : null;
  const marks = { ...from, ...(dueAt && status.state === "delayed" && { dueAt }) };
  if (status.isRetrying && status.state !== "running") {
    const lastRun = collectDetails(known.report).runs.findLast(({ kind }) => kind === "run");
    const error = ((stored ?? lastRun)?.error ?? "").slice(0, ERROR_LENGTH_MAX).toWellFormed();
    const next =
      dueAt && retryText({ attempts: end!.attempts, attemptsMax: sources.attemptsMaxOf(match.topic) }, dueAt);
    const text = dueAt ? `waits for ${next || `a retry at ${timeText(dueAt)}`}` : status.text;
    return { ...status, ...marks, text: error === "" ? text : `${text}, after ${error}` };
  }
  const isPlainWait = isUnread || (current === own && end?.moved === undefined && (live ?? end)?.attempts === 0);
  return { ...(isPlainWait ? withDueTime(status, match, sources.nowMs) : status), ...marks };
}

async function lookUpId(match: KeyMatch, sources: StatusSources): Promise<KnownId> {
  const { topic, id, partition, offset } = match;
  const place = positionText(match);
  const ids = candidateTaskIds(id);
  // An id can look like the position of another task.
  const isOfTask = (each: TaskRecordReport | TaskEnd): boolean =>
    ids.includes(each.taskId ?? "") || positionText(each) === place;
  const report = await sources.lookUp.report({ topic, id });
  const byId = report.records.filter(isOfTask);
  // The id finds no record that is unread, that the dedup window has forgotten, or that is one of many. With "@", a
  // position cannot be taken for an id. A made-up position finds nothing.
  const needsNoMore = isMadeUpOffset(offset) || byId.some((record) => positionText(record) === place);
  const byPlace = needsNoMore
    ? null
    : await sources.lookUp.report({ topic, id: `${topic}@any:${partition}:${offset}` });
  const records = new Map([...byId, ...(byPlace?.records ?? [])].map((record) => [positionText(record), record]));
  const rows = rowsOfNodes([...report.nodes, ...(byPlace?.nodes ?? [])]).filter(isOfTask);
  // The dedup index keeps the first rows of an id for as long as it knows the id.
  const ownMs = Date.parse(records.get(place)?.end?.at ?? "");
  const isBeforeAll = byId.every(({ end }) => end === null || Date.parse(end.at) > ownMs);
  return {
    report,
    records: await withOrigins([...records.values()], sources),
    rows,
    isForgotten: byId.length === 0 || (isBeforeAll && deriveIdState(rows).state === "executed"),
  };
}

/** A duplicate, a conflict and a dismissal leave the state of an id as it was, but each is the end of its own send. */
function newestOfSend(records: readonly TaskRecordReport[], rows: readonly TaskEnd[]): TaskRecordReport | undefined {
  const endedAs = (name: TaskEnd["end"]): TaskRecordReport | undefined => records.find(({ end }) => end?.end === name);
  const repeat = endedAs("conflict") ?? endedAs("duplicate");
  const current = currentRecord(
    records.filter(({ end }) => end?.end !== "conflict" && end?.end !== "duplicate"),
    rows,
  );
  if (current?.live?.runsOn || current?.state === "executed" || current?.state === "checked") return current;
  const hasEnded = current?.state === "closed" || current?.state === "cancelled";
  return endedAs("dismissed") ?? (hasEnded ? current : (repeat ?? current));
}

/**
 * Looks for the send in `<topic>.later`. The dedup index keeps only a few rows of an id, so a move can be the last that
 * it has of a send that has long ended. Returns null if the send is not there, and undefined if that is not known.
 */
async function findDelayed(
  match: KeyMatch,
  { states }: StatusSources,
): Promise<Pick<IdRecord, "error" | "stop"> | null | undefined> {
  const { topic, id } = match;
  const { records, gap, state } = (await states.find(topic, [id], { wants: "records", skipsBacklog: true })).get(id)!;
  const own = records.find(({ origin }) => origin === positionText(match));
  return own ?? (gap === null && state !== "executed" ? null : undefined);
}

/** No row says when a plain delay ends, but the record does. */
function withDueTime(status: TaskStatus, { runAtMs }: KeyMatch, nowMs: number): MatchStatus {
  const waits = (status.state === "waiting" || status.state === "delayed") && runAtMs > nowMs;
  if (!waits) return status;
  return { state: "delayed", text: `waits for its time, ${timeText(runAtMs)}`, dueAt: new Date(runAtMs).toJSON() };
}
