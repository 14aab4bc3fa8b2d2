/** Finds out what became of a task that the search by key has found. */
import type { TaskRecordReport } from "../../../admin/api/task-answer.ts";
import { positionText } from "../../../admin/api/task-end.ts";
import type { FoundTask } from "../../../admin/api/task-search.ts";
import type { TaskStatus } from "../../../admin/api/task-story.ts";
import { currentRecord, rowsOfNodes } from "../../../admin/task-state/task-merge.ts";
import { statusOfRecord, unreadStatus } from "../../../admin/task-state/task-status.ts";
import { isRepeat } from "../../../admin/text/story-events.ts";
import { timeText } from "../../../admin/text/words.ts";
import type { TaskLookUp } from "../task/cell-task.ts";
import type { KeyMatch } from "./searched-topic.ts";

/**
 * The status is that of the task, which may have gone on in other records, as after a retry or a rerun. But a duplicate
 * and a conflict have a status of their own: it was another record that ran. So has a record that was executed:
 * beyond the dedup window, its id can have run a second time.
 */
export async function statusOfMatch(
  match: KeyMatch,
  lookUp: TaskLookUp,
  nowMs: number,
): Promise<TaskStatus & Pick<FoundTask, "statusFrom">> {
  const { topic, id, isUncommitted, cancelledBy } = match;
  const place = positionText(match);
  const isOwn = (record: TaskRecordReport): boolean => positionText(record) === place;
  const { records: byId, nodes } = await lookUp.report({ topic, id });
  // The id finds no record that is unread, that the dedup window has forgotten, or that is one of many duplicates.
  const byPlace = byId.some(isOwn) ? null : await lookUp.report({ topic, id: place });
  const records = [...(byPlace?.records ?? []), ...byId];
  const rows = rowsOfNodes([...nodes, ...(byPlace?.nodes ?? [])]);
  const own = records.find(isOwn);
  const isUnread = isUncommitted && (own === undefined || (own.state === "unknown" && own.end === null));
  if (isUnread) return withDueTime(unreadStatus(cancelledBy), match, nowMs);
  const current =
    isRepeat(own) || own?.end?.end === "executed"
      ? own
      : currentRecord(
          records.filter((record) => !isRepeat(record)),
          rows,
        );
  if (current === undefined) return { state: "unknown", text: "unknown: the cell has no row of it" };
  const status = statusOfRecord(current);
  const { end, live } = current;
  // An unresolved task is always found by its id. So this one was resolved, and the row that says how is forgotten.
  const isOutdated = byId.length === 0 && live === null && end?.taskId === id && end.letterTopic !== "";
  if (isOutdated)
    return { state: "unknown", text: `unknown: the cell has forgotten its id. Its first row says: ${current.text}` };
  if (!isOwn(current)) return { ...status, statusFrom: positionText(current) };
  const isPlainWait = end?.moved === undefined && (live ?? end)?.attempts === 0;
  return isPlainWait ? withDueTime(status, match, nowMs) : status;
}

/** No row says when a plain delay ends, but the record does. */
function withDueTime(status: TaskStatus, { runAtMs }: KeyMatch, nowMs: number): TaskStatus {
  const waits = (status.state === "waiting" || status.state === "delayed") && runAtMs > nowMs;
  return waits ? { state: "delayed", text: `waits for its time, ${timeText(runAtMs)}` } : status;
}
