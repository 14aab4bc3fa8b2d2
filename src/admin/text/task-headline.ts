/**
 * The sentence with which a task's page and `vouch task` begin. It says what is the case, and what to do:
 *
 *     retrying after 2 failed attempts: it goes on by itself at 03:12:40.
 *
 * Its first word is for people, and can differ from the `state` in JSON. That is "later" both for a retry and for a
 * planned delay, "parked" also for a task that a kill has cut off, and "duplicate" also for a coalesced task.
 */
import type { OpenTask } from "../api/failures.ts";
import { findMainSend, type ToldTask } from "../api/sends.ts";
import type { TaskRecordReport } from "../api/task-answer.ts";
import type { TaskEnd } from "../api/task-end.ts";
import { idText } from "../../util/escape.ts";
import { wasInterrupted } from "./failure-words.ts";
import { statusWord } from "./story-events.ts";
import { AFTER_CRASH, movedToRetry } from "./task-end-text.ts";
import { ageText, counted, NO_FOLLOW_UP, reasonWord, timeText } from "./words.ts";
import { isWaitingDuplicate } from "../api/live-report.ts";

export interface Headline {
  /** What is the case, such as "retrying". */
  readonly word: string;
  /** Completes the sentence that `word` begins. */
  readonly rest: string;
  readonly tone: "good" | "warning" | "error" | "busy" | "plain";
}

const NOTHING_TO_DO = "there is nothing to do";
const FIND_OUT = "find out whether it had its effect, then close it or run it again";
const BY_ITSELF = "it goes on by itself";

/** For a task that waits in `<topic>.later`: whether it has failed or is in doubt, and was not just planned so. */
export function isRetrying({ error, reason }: OpenTask): boolean {
  return error !== "" || reason === "later-unclear";
}

/** Returns null if nothing is known but the story's own `text`. One task id can name a task in each topic. */
export function findHeadline(story: ToldTask, topic: string): Headline | null {
  const { state, record, open, sent } = findMainSend(story, topic);
  if (record?.state === state && record.live !== null) return ofLive(story, record);
  if (open !== undefined && (record === undefined || open.kind === (state === "later" ? "delayed" : state)))
    return ofUnresolved(open, record);
  if (record !== undefined) return ofEnded(story, record);
  // The story does not know whether a pause holds this record, so it cannot say that the task goes on by itself.
  return sent?.isUnread ? { word: "waiting", rest: " for a node to read it.", tone: "busy" } : null;
}

function ofLive({ nodes }: ToldTask, record: TaskRecordReport): Headline {
  const { runsOn, holder, attempts, ageMs, waitsFor } = record.live!;
  const waits = waitsFor === "" ? BY_ITSELF : `it waits for ${waitsFor}`;
  if (runsOn !== "") {
    const time = ageMs === null ? "" : ` for ${ageText(ageMs)}`;
    const attempt = attempts === 0 ? "" : `, as attempt ${attempts + 1}`;
    return { word: "running", rest: ` on ${runsOn}${time}${attempt}: wait for its end.`, tone: "busy" };
  }
  if (isWaitingDuplicate(record))
    return { word: "a duplicate that waits", rest: ` for the end of the first record: ${BY_ITSELF}.`, tone: "busy" };
  // Only the node with the grant knows whether the task has started.
  if (holder !== "" && !nodes.some(({ nodeId, answer }) => nodeId === holder && answer !== null))
    return { word: "in doubt", rest: `, because ${holder} has it and does not answer: ${waits}.`, tone: "warning" };
  if (record.stopped) return { word: "stopped", rest: `, with no further attempt: ${waits}.`, tone: "warning" };
  const isInDoubt = record.state !== "in-flight";
  const views = nodes.flatMap(({ answer }) => answer?.records ?? []).filter(({ topic }) => topic === record.topic);
  if (views.some(({ own }) => own?.isRetrying) || (!isInDoubt && attempts > 0)) {
    const why = attempts === 0 && isInDoubt ? ", since an earlier run may exist" : afterAttempts(attempts);
    return { word: "retrying", rest: `${why}: ${waits}.`, tone: "warning" };
  }
  if (isInDoubt) return { word: "in doubt", rest: `, since an earlier run may exist: ${waits}.`, tone: "warning" };
  return { word: "waiting", rest: waitsFor === "" ? `: ${BY_ITSELF}.` : ` for ${waitsFor}.`, tone: "busy" };
}

function ofUnresolved(task: OpenTask, record: TaskRecordReport | undefined): Headline {
  const { kind, reason, attempts, rerunNeeds } = task;
  if (kind === "delayed") return ofDelayed(task, record);
  const tone = kind === "dead" ? "error" : "warning";
  const say = (rest: string): Headline => ({ word: kind, rest, tone });
  if (task.cancelled) return say(", and marked as cancelled: find out whether it had its effect, then close it.");
  if (task.deadLetterGone) return say(", and its record is gone: find out whether it had its effect, then close it.");
  if (rerunNeeds === "new-id") return say(", because its record is not usable: send it with a new id, then close it.");
  const todo = rerunNeeds === "nothing" ? "run it again, which asks its check first, or close it" : FIND_OUT;
  if (kind === "parked" && wasInterrupted(task))
    return { word: "interrupted", rest: `, as by a crash of its node, and now parked: ${todo}.`, tone };
  if (reasonWord(task) === "aborted") return say(`, because an operator has aborted it: ${todo}.`);
  if (reasonWord(task) === "no follow-up")
    return say(`, because ${NO_FOLLOW_UP}: repair the check, then run it again.`);
  if (reason === "poison") return say(`, because its runs hung or killed their process: ${todo}.`);
  if (kind === "parked") return say(`, because it may have run: ${todo}.`);
  const why = reason === "failed-for-good" ? ", because its handler gave up" : afterAttempts(attempts);
  if (rerunNeeds !== "nothing") return say(`${why}, and it may have run: ${FIND_OUT}.`);
  return say(`${why}: fix the cause and run it again, or close it.`);
}

function ofDelayed(task: OpenTask, record: TaskRecordReport | undefined): Headline {
  const { dueAt, reason, attempts, waitsForKey } = task;
  const when = waitsForKey || dueAt === null ? "when its key has room" : `at ${timeText(dueAt)}`;
  if (reason === "hangs") return HANGING;
  if (record?.stopped) return { word: "stopped", rest: `, with no further attempt: it ends ${when}.`, tone: "warning" };
  if (task.isMoving) return MOVING;
  if (!isRetrying(task)) return { word: "delayed", rest: `: it starts by itself ${when}.`, tone: "busy" };
  return { word: "retrying", rest: `${whyRetrying(attempts, record?.end)}: ${BY_ITSELF} ${when}.`, tone: "warning" };
}

const MOVING: Headline = { word: "waiting", rest: ` for its move to an idle node: ${BY_ITSELF}.`, tone: "busy" };

const HANGING: Headline = {
  word: "hanging",
  rest: ", because its handler did not end in its time: it goes on when the handler or its process ends.",
  tone: "warning",
};

function afterAttempts(attempts: number): string {
  return attempts === 0 ? "" : ` after ${counted(attempts, "failed attempt")}`;
}

/** `move`: the row with which the task has moved to `<topic>.later`. */
function whyRetrying(attempts: number, move: TaskEnd | null | undefined): string {
  return move?.moved?.reason === "crash" ? `${afterAttempts(attempts)}, ${AFTER_CRASH}` : afterAttempts(attempts);
}

function ofEnded(story: ToldTask, record: TaskRecordReport): Headline | null {
  const { state, end } = record;
  const plain = (word: string, rest: string): Headline => ({ word, rest, tone: "plain" });
  if (end?.isGone)
    return {
      word: "gone",
      rest: `, because ${end.letterTopic} has lost its record: find out whether it ran.`,
      tone: "error",
    };
  switch (state) {
    case "executed":
    case "checked":
      return ofSuccess(story, record, "executed", state === "checked" ? ", as its check has found" : "");
    case "closed":
      if (end?.end === "happened") return ofSuccess(story, record, "closed", " as happened");
      return plain("closed", " by an operator: to run it, send it again.");
    case "cancelled":
      return plain("cancelled", ": to run it, send it again.");
    case "duplicate":
      if (end?.coalesced) return plain("coalesced", ` into a run with the same key and payload, so ${NOTHING_TO_DO}.`);
      return plain("duplicate", ` of a record that was executed, so ${NOTHING_TO_DO}.`);
    case "passed-by":
      return plain("skipped", `, because its record is no task for this cell, so ${NOTHING_TO_DO}.`);
    case "finished":
      return plain("finished", ", but the journal does not say how.");
    case "decided":
      return { word: "decided", rest: " by an operator, and not carried out yet: ask again.", tone: "busy" };
    case "dropped":
    case "unclear":
      return { word: state, rest: ", and it may have run: find out whether it had its effect.", tone: "warning" };
    case "dead":
      return { word: state, rest: `${afterAttempts(end?.attempts ?? 0)}: it does not run by itself.`, tone: "error" };
    case "parked":
      if (end?.end !== "conflict") return { word: state, rest: `: ${FIND_OUT}.`, tone: "warning" };
      return { word: state, rest: ", because another task has its id: send it with a new id.", tone: "warning" };
    case "later":
      return ofMove(record);
    default:
      return null;
  }
}

/** For a task whose record in `<topic>.later` was not read. Its row says why it went there. */
function ofMove({ end }: TaskRecordReport): Headline {
  if (end?.end === "hanging") return HANGING;
  if (end?.moved?.reason === "slot") return MOVING;
  if (end === null || !movedToRetry(end)) return { word: "delayed", rest: `: ${BY_ITSELF}.`, tone: "busy" };
  return { word: "retrying", rest: `${whyRetrying(end.attempts, end)}: ${BY_ITSELF}.`, tone: "warning" };
}

/** A success must not hide a second run, or a replay or a follow-up that has failed. */
function ofSuccess(story: ToldTask, { topic }: TaskRecordReport, word: string, how: string): Headline {
  const but = (text: string): Headline => ({ word, rest: `, but ${text}.`, tone: "warning" });
  const replay = story.failedReplays?.findLast((each) => each.topic === topic);
  if (replay !== undefined) return but(`its replay is ${replay.state}: look at ${idText(replay.id)}`);
  if (story.records.some((each) => each.topic === topic && each.end?.reranAfterUnknown))
    return but("it may have run twice: look for a second effect");
  if (story.open?.some((each) => each.topic === topic && each.reason === "conflict"))
    return but("a record with its id and another payload is parked: send that one with a new id");
  const followUps = story.records[0]!.topic === topic ? (story.followUpStates ?? []) : [];
  const failed = followUps.filter((each) => ["dead", "parked", "dropped"].includes(statusWord(each))).length;
  if (failed > 0)
    return but(`${counted(failed, "follow-up")} did not succeed: look at ${failed === 1 ? "it" : "them"}`);
  return { word, rest: `${how}, so ${NOTHING_TO_DO}.`, tone: "good" };
}
