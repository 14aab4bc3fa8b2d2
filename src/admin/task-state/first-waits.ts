/**
 * Computes how long a task waited for its first start, for its story. The wait begins when the task was sent or was
 * due, whichever is later, as in the metric `vouch_topic_wait_seconds`. Where a fact is missing, there is no figure.
 */
import { listMainRecords } from "../api/sends.ts";
import type { TaskRecordReport } from "../api/task-answer.ts";
import { positionText, type TaskEnd } from "../api/task-end.ts";
import type { FirstWait, TaskStory } from "../api/task-story.ts";
import { findScheduledTime, missingRunsText } from "../text/story-events.ts";

/** Returns at most one wait for each topic. `ends` are the task's journal rows. */
export function firstWaits(story: TaskStory, ends: readonly TaskEnd[], nowMs: number): FirstWait[] {
  const main = listMainRecords(story);
  return [...new Set([...main, ...story.records].map(({ topic }) => topic))].flatMap((topic): FirstWait[] => {
    const records = story.records.filter((record) => record.topic === topic);
    const sent = story.sent?.find((each) => each.topic === topic);
    const unread = main.find((each) => each.topic === topic && each.isUnread);
    const startMs = unread === undefined ? firstStartMs(story, records, nowMs) : null;
    if (Number.isNaN(startMs)) return [];
    const untilMs = startMs ?? nowMs;
    // An id can be sent again, as after a cancel. Then the wait is that of the record that came last before the start,
    // unless another has run and failed.
    const failed = new Set(ends.filter(({ runs }) => (runs?.count ?? 0) > 0).map(positionText));
    const candidates = [...(story.sent ?? []).filter(({ place }) => failed.has(place)), ...main];
    const original = unread ?? candidates.find((each) => each.topic === topic && toMs(each.at) <= untilMs) ?? sent;
    const sentMs = toMs(original?.at);
    const rows = ends.filter((end) => end.topic === topic && toMs(end.at) >= sentMs && toMs(end.at) <= untilMs);
    const tick = original === undefined ? findScheduledTime(story, topic) : undefined;
    const dueMs = rescheduledToMs(rows) || toMs(original?.runAt ?? tick);
    const sinceMs = Math.max(sentMs, dueMs);
    if (sinceMs === 0 || (startMs === null && sinceMs > nowMs)) return [];
    const since = dueMs > sentMs ? "due" : "sent";
    return [{ topic, since, ms: Math.max(0, Math.round(untilMs - sinceMs)), hasStarted: startMs !== null }];
  });
}

/** Returns null if the task still waits for its first start, and NaN if that is not known or will never be. */
function firstStartMs(story: TaskStory, records: readonly TaskRecordReport[], nowMs: number): number | null {
  const { topic, live = null, end = null, state } = records[0] ?? {};
  const first = story.runs?.find((run) => run.topic === topic && run.kind === "run");
  // Of a long series, the first runs are kept. But after a restart, the first that is known can be a later one.
  const lacksRuns = missingRunsText(story) !== "" || end?.reranAfterUnknown === true;
  if (first !== undefined)
    return first.attempt === 1 && (first.result !== "executed" || !lacksRuns) ? toMs(first.at) : NaN;
  const hasRun = records.some(
    (each) => (each.live?.attempts ?? 0) + (each.live?.unknownRuns ?? 0) > 0 || each.end?.runs !== undefined,
  );
  if (hasRun) return NaN;
  if (live !== null && live.runsOn !== "") return nowMs - (live.ageMs ?? NaN);
  return state === "in-flight" || (state === "later" && end?.end !== "postponedUnclear") ? null : NaN;
}

/** The due time that the last reschedule has set; 0 if there was none. "Run now" leaves only the time of its row. */
function rescheduledToMs(rows: readonly TaskEnd[]): number {
  const last = rows.filter(({ end }) => end === "rescheduled").sort((a, b) => toMs(b.at) - toMs(a.at))[0];
  if (last === undefined) return 0;
  const move = rows.find(
    ({ partition, offset, moved }) =>
      partition === last.partition && offset === last.offset && moved?.reason === "reschedule",
  );
  return toMs(move?.moved?.dueAt ?? last.at);
}

function toMs(at: string | null | undefined): number {
  return Date.parse(at ?? "") || 0;
}
