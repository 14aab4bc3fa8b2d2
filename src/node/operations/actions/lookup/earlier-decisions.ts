/** What earlier decisions have done to a task's records, according to its journal rows (J14). */
import { isSamePosition, summarizeCancels, type TaskRow } from "../../../../core/leader/dedup/task-rows.ts";
import { isAnnouncement, isRerun } from "../../../../core/protocol/decisions.ts";
import type { PositionInTopic } from "../../../../core/protocol/events.ts";
import { topicIndexOf } from "../../../../core/protocol/identity.ts";
import { JournalOutcome } from "../../../../core/protocol/outcomes.ts";
import { isExecuted, mayHaveRun } from "./too-late.ts";
import type { LocalTopicView } from "./topic-view.ts";
import type { LaterRecord } from "./unfinished-records.ts";

/** How many journal records before an id's newest cancel are searched for its other cancels. */
const NEAR_RECORDS = 500;

export function isCancelled(view: LocalTopicView, rows: readonly TaskRow[], position: PositionInTopic): boolean {
  return summarizeCancels(rows, view.recordAt(position)).isCancelled;
}

/** Whether another decision came before this reschedule. Its record has no effect, but stays until the next commit. */
export function isLostReschedule(view: LocalTopicView, { task, due }: LaterRecord, rows: readonly TaskRow[]): boolean {
  if (task?.decision?.action !== "reschedule" || due === null) return false;
  const own = view.recordAt(due);
  const hasWon = rows.some((row) => row.outcome === JournalOutcome.rescheduled && isSamePosition(row, own));
  return !hasWon && isCancelled(view, rows, task.decision.answers);
}

/** Whether the task has not run, and all that is left of its records belongs to one reschedule. */
export function waitsAlone(view: LocalTopicView, ofId: readonly LaterRecord[], rows: readonly TaskRow[]): boolean {
  const { topic } = view;
  const left = ofId.filter(
    ({ task }) => task === null || task.decision !== null || !isCancelled(view, rows, task.originalPosition(topic)),
  );
  return (
    !mayHaveRun(rows) &&
    new Set(left.map(({ task }) => task?.rescheduledAt)).size === 1 &&
    left.every(({ task }) => task?.decision?.action !== "cancel")
  );
}

/**
 * Returns the stored ids that have a rerun which may still start, as in a pause. Neither a marker nor a decision reaches
 * it. A rerun's record stays until the next commit, so only its row shows in time that it has ended or moved.
 */
export async function findWaitingReruns(view: LocalTopicView, found: readonly LaterRecord[]): Promise<Set<string>> {
  const reruns = found.flatMap(({ id, task, due }) =>
    due !== null && task?.decision && isRerun(task.decision.action) ? { id, ...view.recordAt(due) } : [],
  );
  const rowsById = await view.readRows(new Set(reruns.map(({ id }) => id)));
  const waiting = reruns.filter((rerun) => {
    const rows = rowsById.get(rerun.id)!;
    return !isExecuted(rows) && !rows.some((row) => isSamePosition(row, rerun) && !isAnnouncement(row.outcome));
  });
  return new Set(waiting.map(({ id }) => id));
}

/**
 * A record that a cancel or a reschedule has ended stays in `<topic>.later` for some seconds (J13). Meanwhile a newer
 * decision about its id can push that row out of the dedup index, so the journal just before that one is read too.
 */
export async function withoutCancelled(
  view: LocalTopicView,
  found: readonly LaterRecord[],
  rowsById: ReadonlyMap<string, readonly TaskRow[]>,
): Promise<LaterRecord[]> {
  const unsure = new Map<LaterRecord, string>();
  const near = { from: Infinity, to: 0 };
  const left = found.filter((record) => {
    if (record.task === null) return true;
    const original = record.task.originalPosition(view.topic);
    const checkedTo = record.unresolved.checkedTo ?? 0;
    const rows = rowsById.get(record.id)!.filter(({ journalOffset }) => journalOffset >= checkedTo);
    if (isCancelled(view, rows, original)) return false;
    const newest = rows.findLast(({ outcome }) => isCancelResult(outcome));
    if (newest === undefined) return true;
    unsure.set(record, original.join());
    near.from = Math.min(near.from, checkedTo);
    near.to = Math.max(near.to, newest.journalOffset);
    return true;
  });
  if (unsure.size === 0) return left;

  const topic = view.topicIndex;
  const cancelled = new Set<string | undefined>();
  const records = view.node.parts.journal.scan.between(Math.max(near.from, near.to - NEAR_RECORDS), near.to);
  for await (const { rows } of records)
    for (const { partitionId, decision, ends } of rows)
      if (decision && !decision.isMark && topicIndexOf(partitionId) === topic && ends.some(isCancelResult))
        cancelled.add(decision.answers.join());
  return left.filter((record) => !cancelled.has(unsure.get(record)));
}

function isCancelResult(outcome: number): boolean {
  return outcome === JournalOutcome.cancelled || outcome === JournalOutcome.rescheduled;
}
