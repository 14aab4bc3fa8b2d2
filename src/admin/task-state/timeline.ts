/**
 * Builds the timeline of a task's story: its journal rows by time, then what goes on now, then when the task is due.
 */
import type { OpenTask } from "../api/failures.ts";
import type { TaskRecordReport, TaskReport } from "../api/task-answer.ts";
import { isSecondHand, positionText, type DisplayOutcome, type TaskEnd } from "../api/task-end.ts";
import { endText, stoppedText, triggerText } from "../text/task-end-text.ts";
import type { TaskEvent } from "../api/task-story.ts";
import { mergeDetails, type TaskDetails } from "../api/task-runs.ts";
import { reasonWord, retryText } from "../text/words.ts";

const KINDS: Readonly<Record<DisplayOutcome, TaskEvent["kind"]>> = {
  executed: "done",
  checked: "done",
  parked: "failed",
  unclear: "failed",
  dropped: "failed",
  dead: "failed",
  duplicate: "skipped",
  "passed-by": "skipped",
  later: "waiting",
  closed: "decision",
  cancelled: "decision",
  decided: "decision",
};

/** Merges the attempts, checks and follow-ups that the nodes have reported. */
export function collectDetails(
  { records, nodes }: TaskReport,
  details: readonly TaskDetails[] = nodes.flatMap(({ answer }) => answer?.details ?? []),
): TaskDetails {
  return mergeDetails(
    details,
    records.flatMap(({ end }) => end ?? []),
  );
}

/** `open`: the task's unresolved records (dead, parked or delayed). `ends`: its journal rows. */
export function buildTimeline(
  { records, nodes }: TaskReport,
  open: readonly OpenTask[],
  nowMs: number,
  ends: readonly TaskEnd[] = nodes.flatMap(({ answer }) => answer?.journal.ends ?? []),
): TaskEvent[] {
  const rows = shownRows(ends).map(rowEvent);
  // The journal's retention may have deleted the row of a task that is still unresolved.
  const forgotten = open.filter(({ topic }) => !rows.some((row) => row.topic === topic)).map(unresolvedEvent);
  const past = [...triggerEvents(nodes, [...ends, ...open]), ...rows, ...forgotten].sort(
    (a, b) => Date.parse(a.at!) - Date.parse(b.at!),
  );
  const present = records.flatMap((record) => presentEvent(record, nowMs) ?? []);
  const future = open.flatMap((task): TaskEvent[] => {
    const { topic, dueAt, waitsForKey, isMoving } = task;
    const stopped = records.find((record) => record.topic === topic)?.stopped;
    if (stopped && dueAt !== null)
      return [{ at: dueAt, topic, kind: "decision", text: `${stoppedText(stopped)}, and ends at this time` }];
    if (dueAt === null || waitsForKey || isMoving) return [];
    const text = Date.parse(dueAt) > nowMs ? retryText(task, dueAt) || "due" : "was due";
    return [{ at: dueAt, topic, kind: "waiting", text }];
  });
  return [...past, ...present, ...future];
}

/** Returns the rows that the timeline shows: one for each thing that has happened to a record. */
function shownRows(ends: readonly TaskEnd[]): TaskEnd[] {
  return [...Map.groupBy(ends, positionText).values()].flatMap((ofRecord) => {
    const rows = preferFirstHand(ofRecord).filter((row) => !isMoveOfReschedule(row, ofRecord));
    return [...Map.groupBy(rows, whatHappened).values()].map(mostInformative);
  });
}

/**
 * A second-hand row lacks the details, because another node wrote it than the one that finished the task. One is kept
 * if the record has no other rows than those of decisions, which alone have `by`.
 */
function preferFirstHand(ofRecord: readonly TaskEnd[]): TaskEnd[] {
  const firstHand = ofRecord.filter((row) => !isSecondHand(row));
  const hasOwnRow = firstHand.some(({ by }) => by === undefined);
  return hasOwnRow ? firstHand : [...firstHand, ...ofRecord.filter(isSecondHand).slice(0, 1)];
}

/** A reschedule also moves its record to `.later`. That row would look like a retry. */
function isMoveOfReschedule({ end, isGone }: TaskEnd, ofRecord: readonly TaskEnd[]): boolean {
  return end === "postponed" && isGone !== true && ofRecord.some((row) => row.end === "rescheduled");
}

/** Two nodes can have run a record. Then both rows count, and only the later one is marked. */
function whatHappened({ end, reranAfterUnknown }: TaskEnd): string {
  return end === "executed" && reranAfterUnknown ? "executed again" : end;
}

/** Each node reports the same row, but not each may know what has become of its record in `.later`. */
function mostInformative(copies: readonly TaskEnd[]): TaskEnd {
  return copies.find(({ isGone }) => isGone === true) ?? copies.find(({ moved }) => moved !== undefined) ?? copies[0]!;
}

/** Each record of a triggered task names the operator: in its row, while it waits, or in the memory of its node. */
function triggerEvents(nodes: TaskReport["nodes"], stored: readonly (TaskEnd | OpenTask)[]): TaskEvent[] {
  const triggers = [
    ...stored.flatMap(({ topic, trigger }) => (trigger === undefined ? [] : { ...trigger, topic })),
    ...nodes.flatMap(({ answer }) => answer?.details?.triggers ?? []),
  ];
  const once = new Map(triggers.map((trigger) => [`${trigger.topic} ${trigger.at} ${trigger.by}`, trigger]));
  return [...once.values()].map((each) => ({
    at: each.at,
    topic: each.topic,
    kind: "decision",
    text: triggerText(each),
  }));
}

function rowEvent(end: TaskEnd): TaskEvent {
  const isRetry =
    end.moved === undefined
      ? end.outcome === "later" && end.end !== "rescheduled" && end.attempts > 0
      : end.moved.reason === "failure" || end.moved.reason === "service-down";
  const hasFailed = end.isGone === true || isRetry;
  return { at: end.at, topic: end.topic, kind: hasFailed ? "failed" : KINDS[end.outcome], text: endText(end) };
}

function unresolvedEvent({ topic, kind, reason, error, at }: OpenTask): TaskEvent {
  return {
    at,
    topic,
    kind: kind === "delayed" ? "waiting" : "failed",
    text: `${kind} (${reasonWord({ reason, error })})`,
  };
}

/** `live` is null unless the record is still being worked on. A record with a row (`end`) is in the past already. */
function presentEvent({ topic, state, live, end, text }: TaskRecordReport, nowMs: number): TaskEvent | null {
  if (live === null)
    return end === null ? { at: null, topic, kind: state === "finished" ? "done" : "waiting", text } : null;
  const at = live.ageMs === null ? null : new Date(nowMs - live.ageMs).toISOString();
  return { at, topic, kind: live.runsOn === "" ? "waiting" : "running", text };
}
