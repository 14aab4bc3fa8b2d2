/** Formats what `vouch task` prints below a task's state: its progress, log, record and runs, and related tasks. */
import type { ShownBytes } from "../../admin/api/failures.ts";
import { listMainRecords } from "../../admin/api/sends.ts";
import type { TaskActivity } from "../../admin/api/task-activity.ts";
import { lastLinesText, progressBarText } from "../../admin/text/activity-text.ts";
import { wrap } from "../../admin/text/layout.ts";
import {
  buildStoryEvents,
  failureCallsText,
  foldEvents,
  followUpsText,
  missingRunsText,
  repeatsText,
  waitText,
} from "../../admin/text/story-events.ts";
import type { RelatedTask } from "../../admin/api/task-runs.ts";
import type { FollowUpState, SentRecord, TaskStory } from "../../admin/api/task-story.ts";
import { withoutEscapes } from "../../admin/text/payload-text.ts";
import { counted, timeText, plainOutcome } from "../../admin/text/words.ts";
import { escapeText, idText } from "../../util/escape.ts";
import { quoted, stepLines } from "./failure-text.ts";
import type { NextCommand } from "./next-command.ts";

const SHOWN_LENGTH_MAX = 500;
const INDENTS_MAX = 6;

/** Returns paragraphs. */
export function storyTexts(story: TaskStory, next: NextCommand): string[] {
  const paragraphs = [
    ...(story.activity ?? []).map(activityLines),
    ...listMainRecords(story).map(recordLines),
    waitLines(story),
    runLines(story),
    relatedTaskLines(story, next),
    treeLines(`follow-ups: ${followUpsText(story)}`, "follow-up", story.followUpStates ?? [], next),
    treeLines(`onFailed: ${failureCallsText(story)}`, "call", story.onFailed ?? [], next),
  ];
  return paragraphs.filter((lines) => lines.length > 0).map((lines) => lines.join("\n"));
}

function activityLines(activity: TaskActivity): string[] {
  const { topic, node, progress, log, earlierLines } = activity;
  return [
    `running on ${node}, in ${topic}`,
    ...(progress === null ? [] : [`  ${progressBarText(progress)}`]),
    ...(earlierLines === 0 ? [] : [`  ${lastLinesText(activity)}:`]),
    ...log.map(({ at, level, text }) => `  ${timeText(at)}  ${level.padEnd(5)}  ${text}`),
  ].map(escapeText);
}

function recordLines({ topic, at, isUrgent, record }: SentRecord): string[] {
  const { key = null, value = null } = record ?? {};
  const facts = [
    `sent${isUrgent ? " as urgent" : ""} to ${topic}${at === null ? "" : ` at ${timeText(at)}`}`,
    ...(key === null ? [] : [`key ${idText(previewText(key))}`]),
    ...(value === null
      ? []
      : [`${value.encoding === "base64" ? "binary " : ""}payload of ${counted(value.bytes, "byte")}`]),
  ];
  return [
    wrap(facts.join(", ")),
    ...(value === null ? [] : quoted(previewText({ ...value, text: withoutEscapes(value.text) }))),
  ];
}

function previewText({ text, encoding }: ShownBytes): string {
  const cut = text.length > SHOWN_LENGTH_MAX ? "… (--json has more)" : "";
  return `${text.slice(0, SHOWN_LENGTH_MAX).toWellFormed()}${cut}${encoding === "base64" ? " (base64)" : ""}`;
}

function waitLines({ waits = [] }: TaskStory): string[] {
  return waits.map((wait) => `${waits.length > 1 ? `${wait.topic}: ` : ""}wait for its first start: ${waitText(wait)}`);
}

/** The time line. Without a failed run, a check or an operator's action there is none: the state says everything. */
function runLines(story: TaskStory): string[] {
  const { runs = [] } = story;
  const missing = missingRunsText(story);
  const hasOperator = story.timeline.some(({ kind }) => kind === "decision");
  if (
    !hasOperator &&
    story.strayErrors === undefined &&
    runs.every(({ kind, result }) => kind === "run" && result === "executed")
  )
    return missing === "" ? [] : [wrap(missing)];
  const events = buildStoryEvents(story);
  const hasSeveralTopics = events.some(({ topic }) => topic !== events[0]!.topic);
  const lines = foldEvents(events).flatMap((alike) => {
    const { at, topic, text, error = "" } = alike.at(-1)!;
    const since = alike[0]!.at === null ? "" : ` since ${timeText(alike[0]!.at)}`;
    const repeats = alike.length === 1 ? "" : ` (${repeatsText(alike)}${since})`;
    const line = `  ${at === null ? "now" : timeText(at)}  ${hasSeveralTopics ? `${topic}: ` : ""}${text}${repeats}`;
    return [wrap(line, "    "), ...quoted(error)];
  });
  return ["time line", ...lines, ...(missing === "" ? [] : [wrap(`  ${missing}`)])];
}

function relatedTaskLines(story: TaskStory, next: NextCommand): string[] {
  const step = (label: string, { topic, id }: RelatedTask) => [label, next("task", [id], ["--topic", topic])] as const;
  const steps = [
    ...listMainRecords(story).flatMap(({ parent, parentFailedTask }) => {
      if (parentFailedTask !== undefined) return [step("sent by onFailed of", parentFailedTask)];
      return parent === null ? [] : [step("sent by", parent)];
    }),
    ...listMainRecords(story).flatMap(({ failedTask }) => (failedTask ? [step("onFailed of", failedTask)] : [])),
  ];
  if (steps.length === 0) return [];
  return ["related tasks", ...stepLines(steps)];
}

/** `rootLabel` names the tasks of depth 1. All deeper ones are follow-ups. */
function treeLines(title: string, rootLabel: string, tasks: readonly FollowUpState[], next: NextCommand): string[] {
  const lines = tasks.flatMap(({ topic, id, depth, text, hasMoreFollowUps }) => {
    const indent = "  ".repeat(Math.min(depth, INDENTS_MAX));
    const more = hasMoreFollowUps ? "; it has sent more follow-ups" : "";
    return [
      `${indent}${depth === 1 ? rootLabel : "follow-up"}: ${next("task", [id], ["--topic", topic])}`,
      wrap(`${indent}  ${plainOutcome(text)}${more}`, `${indent}  `),
    ];
  });
  return lines.length === 0 ? [] : [wrap(title), ...lines];
}
