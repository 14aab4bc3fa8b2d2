/**
 * Turns a `TaskStory` into one list of events (sends, attempts, checks and ends), for the dashboard and `vouch task`.
 */
import { LATER_FROM } from "../../core/protocol/identity.ts";
import { foldRepeats, withoutIds, withoutNumbers } from "./fold.ts";
import { counted, durationText, measuredText, plainOutcome } from "./words.ts";
import type { StrayError, TaskRun } from "../api/task-runs.ts";
import type { FirstWait, TaskEvent, TaskStatus, TaskStory } from "../api/task-story.ts";

export interface StoryEvent extends TaskEvent {
  readonly error?: string;
  /** Only for an attempt or a check: the same for those that have ended alike, on whichever node. */
  readonly likeness?: string;
}

type SentTasks = Pick<TaskStory, "followUpStates" | "hasMoreFollowUps">;

/** The end of a tick's id is its due time. */
const TICK_TIME = /:(\d{4}-\d\d-\d\dT[\d:.]{8,12}Z)$/;
const DUE_EVENT = /^(due$|was due$|attempt \d+ of \d+, next on )/;
const MOVE_DUE_TIME = /(?<=^later[^"]*, to wait until it is due) at [\d :.-]+ UTC/;

export function buildStoryEvents(story: TaskStory): StoryEvent[] {
  const { timeline, records, sent = [], runs = [], strayErrors = [], text } = story;
  // A replay always begins with its check, so that shows no doubt.
  const isReplay = records.some(({ end }) => end?.replay !== undefined);
  const sends = sent.map(({ at, topic, place, placeholder, isUrgent }, index) => {
    const isFirst = sent.findIndex((each) => each.topic === topic) === index;
    const how = `${isFirst ? "sent" : "sent again"}${isUrgent ? " as urgent" : ""}`;
    return { at, topic, kind: "skipped", text: `${how}: ${placeholder ?? place}` } as const;
  });
  // The timeline already has the run that succeeded.
  const calls = runs
    .filter(({ kind, result }) => kind === "check" || result !== "executed")
    .flatMap((run) => (!isReplay && beginsWithCheck(runs, run) ? [doubtEvent(run), runEvent(run)] : [runEvent(run)]));
  // While a task waits, only its last event names a due time. That of a move is from another source, and can differ.
  const waiting = new Set(timeline.filter((event) => DUE_EVENT.test(event.text)).map(({ topic }) => topic));
  const events: StoryEvent[] = timeline.map((event) => ({
    ...event,
    text: plainOutcome(waiting.has(event.topic) ? event.text.replace(MOVE_DUE_TIME, "") : event.text),
  }));
  // Insert each event by its time. The timeline is not sorted again, because it ends with the present state and the due
  // times, which must stay last.
  for (const event of [...sends.slice(1), ...calls, ...strayErrors.map(strayEvent)].reverse()) {
    const before = events.findLastIndex(({ at }) => at !== null && event.at !== null && at < event.at);
    events.splice(before + 1, 0, event);
  }
  const unread = sent.find(({ isUnread }) => isUnread);
  if (unread !== undefined || (timeline.length === 0 && sent.length > 0))
    events.push({ at: null, topic: (unread ?? sent[0]!).topic, kind: unread ? "waiting" : "decision", text });
  // The original record comes first, whatever the clock of its producer says.
  return [...sends.slice(0, 1), ...events];
}

/** Returns groups of events that are alike. Each decision of an operator stands alone. */
export function foldEvents(events: readonly StoryEvent[]): StoryEvent[][] {
  return foldRepeats(events, ({ topic, kind, text, likeness }, index) =>
    kind === "decision" ? String(index) : `${topic} ${likeness ?? withoutNumbers(text)}`,
  );
}

/** Counts a folded group: "3 attempts", "3 checks" or "3 times". Groups of one cycle can begin in the same second. */
export function repeatsText(alike: readonly StoryEvent[]): string {
  const { likeness } = alike[0]!;
  return counted(alike.length, likeness === undefined ? "time" : likeness.startsWith("check") ? "check" : "attempt");
}

/** Whether `run` is a check with no call before it. A node that dies leaves no note of the run that it had begun. */
function beginsWithCheck(runs: readonly TaskRun[], run: TaskRun): boolean {
  return run.kind === "check" && runs.find(({ topic }) => topic === run.topic) === run;
}

function doubtEvent({ at, topic }: TaskRun): StoryEvent {
  return { at, topic, kind: "waiting", text: "in doubt: an earlier run may exist, as after a crash or a rebalance" };
}

function strayEvent({ at, topic, attempt, node, error }: StrayError): StoryEvent {
  const run = attempt === 0 ? "check" : `attempt ${attempt}`;
  return { at, topic, error, kind: "failed", text: `${run}: something that it did not await has failed on ${node}` };
}

function runEvent({ at, topic, kind, attempt, node, tookMs, result, error }: TaskRun): StoryEvent {
  const where = `on ${node}${tookMs === 0 ? "" : ` after ${tookMs < 1_000 ? `${tookMs} ms` : durationText(tookMs)}`}`;
  const event = { at, topic, error, likeness: `${kind} ${result} ${withoutIds(error)}` };
  if (kind === "check" && error !== "") {
    const hasAnswered = result === "executed" || result === "not-executed";
    const text = hasAnswered ? `answered "${result}" ${where}, which was not enough` : `gave no answer ${where}`;
    return { ...event, kind: "failed", text: `check: ${text}` };
  }
  if (kind === "check") return { ...event, kind: "skipped", text: `check: answered "${result}" ${where}` };
  if (result === "snoozed") return { ...event, kind: "waiting", text: `attempt ${attempt}: snoozed ${where}` };
  const doubt = result === "unknown" ? ", and may have had its effect" : "";
  return { ...event, kind: "failed", text: `attempt ${attempt}: failed ${where}${doubt}` };
}

/** Returns a sentence about the runs that are counted but have no details; "" if there are none. */
export function missingRunsText({ records, runs }: TaskStory): string {
  if (runs === undefined) return "";
  // Take the highest count, because the row of a decision, or one that another node wrote, has no true count.
  const counts = records.map(({ end, live }) =>
    Math.max(live?.attempts ?? 0, end?.runs?.count ?? 0, end !== null && end.attempts > 1 ? end.attempts : 0),
  );
  const missing = Math.max(0, ...counts) - runs.filter(({ kind }) => kind === "run").length;
  if (missing <= 0) return "";
  return `${counted(missing, "more run")} cannot be shown: details are missing from the middle of a long series, and after a restart`;
}

/** If a schedule has made the story's task in this topic, returns the time in its id. Such a task has no original record. */
export function findScheduledTime({ id, records }: TaskStory, topic: string): string | undefined {
  const own = records.filter((record) => record.topic === topic);
  if (own.some(({ partition }) => partition < LATER_FROM)) return undefined;
  // If the cell keeps hashes, only the id that was asked for has the time.
  return (TICK_TIME.exec(own[0]?.taskId ?? "") ?? TICK_TIME.exec(id))?.[1];
}

/** "1.2 s", or "40 s so far, since it was due". */
export function waitText({ since, ms, hasStarted }: FirstWait): string {
  if (hasStarted) return `${measuredText(ms)}${since === "due" ? " after it was due" : ""}`;
  return `${measuredText(ms)} so far${since === "due" ? ", since it was due" : ""}`;
}

/** The one word for a status, such as "waiting" or "dead". */
export function statusWord(status: TaskStatus): string {
  const { state, outcome, isRetrying } = status;
  if (isRetrying && state !== "running") return "retrying";
  if (state === "in-doubt" && status.isDuplicate === true) return "waiting";
  return outcome === "checked" ? "executed" : (outcome ?? state);
}

/** Counts the follow-ups by what became of them, the worst first: "1 dead, 2 waiting, 5 executed". */
export function followUpsText(story: SentTasks): string {
  const counts = countWords((story.followUpStates ?? []).map(statusWord));
  return lacksFollowUps(story) ? `${counts}, more not looked up` : counts;
}

function countWords(words: readonly string[]): string {
  const rank = (word: string): number => (word === "executed" ? -2 : ["dropped", "parked", "dead"].indexOf(word));
  const ranked = words.toSorted((a, b) => rank(b) - rank(a));
  return [...Map.groupBy(ranked, (word) => word)].map(([word, { length }]) => `${length} ${word}`).join(", ");
}

/** Like `statusWord`, for a call of `onFailed`. Its success must not read like that of the failed task. */
export function callWord(call: TaskStatus): string {
  if (call.outcome === "passed-by") return "skipped";
  return call.outcome === "executed" ? "finished" : statusWord(call);
}

/** "1 finished; follow-ups: 1 executed" */
export function failureCallsText({ onFailed = [] }: TaskStory): string {
  const calls = onFailed.filter(({ depth }) => depth === 1);
  const followUpStates = onFailed.filter(({ depth }) => depth > 1);
  const sent = followUpsText({ followUpStates, hasMoreFollowUps: calls.some((call) => call.hasMoreFollowUps) });
  return `${countWords(calls.map(callWord))}${followUpStates.length === 0 ? "" : `; follow-ups: ${sent}`}`;
}

/** Whether the task, or one of its follow-ups, has sent follow-ups that the story does not list. */
export function lacksFollowUps({ followUpStates = [], hasMoreFollowUps }: SentTasks): boolean {
  return hasMoreFollowUps === true || followUpStates.some((each) => each.hasMoreFollowUps);
}
