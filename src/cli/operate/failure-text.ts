/**
 * Formats dead, parked and delayed tasks for `vouch failed` and `vouch task`, each with the commands that an operator
 * can paste to resolve it.
 */
import type { FailedReport, FailedTask, FailureGroup, OpenTask } from "../../admin/api/failures.ts";
import { callColumn } from "../../admin/text/call-text.ts";
import { attemptsText } from "../../admin/text/failure-words.ts";
import { keyColumn } from "../../admin/text/key-text.ts";
import { TERMINAL_COLUMNS, wrap } from "../../admin/text/layout.ts";
import { markedCancelledText } from "../../admin/text/task-end-text.ts";
import { isRetrying } from "../../admin/text/task-headline.ts";
import { wasInterrupted } from "../../admin/text/failure-words.ts";
import { ageText, counted, numberText, reasonWord, retryText, timeText } from "../../admin/text/words.ts";
import { escapeText, idText } from "../../util/escape.ts";
import type { NextCommand } from "./next-command.ts";
import { DEAD_LETTER_GONE } from "../../util/stored-texts.ts";
import { flagWith } from "../../util/shell.ts";

const GROUPS_SHOWN_MAX = 20;
const COUNTING = "The cell is still counting: ask again.";
const QUOTE = "  | ";

export function taskCount(groups: readonly FailureGroup[]): number {
  return groups.reduce((sum, { count }) => sum + count, 0);
}

export function failedText(
  { groups, complete, counting, troubles }: FailedReport,
  topic: string,
  next: NextCommand,
): string {
  const where = topic === "" ? "" : ` in ${topic}`;
  const isAll = complete && troubles.length === 0;
  if (groups.length === 0 && counting) return `No dead or parked task is listed${escapeText(where)} yet. ${COUNTING}\n`;
  if (groups.length === 0 && isAll) return `No dead or parked task is unresolved${escapeText(where)}.\n`;
  if (groups.length === 0) return `No dead or parked task was found${escapeText(where)}, but not all could be read.\n`;
  const kinds = [...Map.groupBy(groups, ({ kind }) => kind)].toSorted(([a], [b]) => a.localeCompare(b));
  const counts = kinds.map(([kind, some]) => counted(taskCount(some), `${kind} task`)).join(" and ");
  const paragraphs = [
    wrap(
      `Unresolved${where}${counting ? " so far" : complete ? "" : ", as far as read"}: ${counts}, in ${counted(groups.length, "group")}.${counting ? ` ${COUNTING}` : ""}`,
    ),
    ...groups.slice(0, GROUPS_SHOWN_MAX).map((group) => groupText(group, next)),
  ];
  const rest = groups.slice(GROUPS_SHOWN_MAX);
  if (rest.length > 0)
    paragraphs.push(
      `And ${counted(taskCount(rest), "task")} in ${counted(rest.length, "more group")}; --json has all.`,
    );
  return `${paragraphs.join("\n\n")}\n`;
}

function groupText(group: FailureGroup, next: NextCommand): string {
  const { topic, kind, error, count, cancelledCount = 0, exampleId, key } = group;
  const oldest = agoText(group.oldestAt);
  const newest = agoText(group.newestAt);
  const when = oldest === newest ? oldest : `from ${oldest} to ${newest}`;
  const inGroup = flagWith("--group", key);
  const steps: Step[] = [
    [count === 1 ? "look at it" : "look at one", next("task", [exampleId], flagWith("--topic", topic))],
  ];
  if (count > 1) steps.push(["list them", next("failed", [topic], inGroup)]);
  // If a task may have had its effect, the operator must find that out for each task. So no command is suggested that
  // decides it for a whole group.
  // A rerun by id would run a cancelled task, and the example can be one.
  const mayRunAll = count > 1 && count > cancelledCount && group.rerunNeeds === "nothing" && error !== DEAD_LETTER_GONE;
  if (mayRunAll)
    steps.push([cancelledCount > 0 ? "run the others again" : "run all again", next("rerun", [topic], inGroup)]);
  else if (cancelledCount === count) steps.push(...closeSteps([topic, exampleId], next));
  else if (cancelledCount === 0) steps.push(...decisionSteps({ ...group, id: exampleId }, next));
  const cancelled = cancelledCount === 0 ? "" : `; ${numberText(cancelledCount)} marked as cancelled`;
  const head = wrap(`${numberText(count)} ${kind} in ${topic} (${reasonWord(group)}), ${when}${cancelled}`);
  return [head, ...quoted(error), ...lostErrorLines(group), ...stepLines(steps)].join("\n");
}

/** One line, with the id first. */
export function failedTaskLine(task: FailedTask): string {
  const { id, failedTask, key, at, cancelled, error } = task;
  const mark = cancelled === undefined ? "" : "cancelled  ";
  return `${idText(id)}  ${callColumn(failedTask)}${keyColumn(key)}${timeText(at)}  ${attemptsText(task)}  ${mark}${escapeText(error)}`.trimEnd();
}

export function unresolvedTaskText(shown: OpenTask, next: NextCommand, isStopped: boolean = false): string {
  const task: OpenTask = shown.deadLetterGone ? { ...shown, error: DEAD_LETTER_GONE } : shown;
  const { topic, kind, attempts, error, stack, dueAt } = task;
  const waiting = isStopped ? "stopped" : isRetrying(task) ? "retrying" : task.isMoving ? "waiting" : "delayed";
  const reason = wasInterrupted(task) ? "interrupted" : reasonWord(task);
  const state = dueAt === null ? `${kind} in ${topic} (${reason})` : `${waiting} in ${topic}`;
  const retry = dueAt === null || task.waitsForKey || isStopped ? "" : retryText(task, dueAt);
  const time =
    dueAt === null ? `since ${timeText(task.at)}` : `${retry || `due at ${timeText(dueAt)}`} (${dueText(dueAt)})`;
  const when = task.waitsForKey ? "due when its key has room" : task.isMoving ? "on its way to an idle node" : time;
  const head = wrap(
    `${state}, ${when}${attempts === 0 || retry !== "" ? "" : `, after ${counted(attempts, "attempt")}`}`,
  );
  // A stack usually begins with the error.
  const errorWithStack = stack.startsWith(error) ? stack : `${error}\n${stack}`;
  const details = [head, ...quoted(errorWithStack), ...lostErrorLines(task)];
  if (task.cancelled !== undefined) {
    const mark = wrap(`  ${markedCancelledText(task.cancelled)}`);
    return [...details, mark, ...stepLines(closeSteps([topic, task.id], next))].join("\n");
  }
  const steps: readonly Step[] = kind === "delayed" ? delayedSteps(task, next, isStopped) : decisionSteps(task, next);
  // A rerun of a parked task asks its check, which may be what has parked it.
  const fallback =
    kind === "parked" && task.rerunNeeds === "nothing" && !task.deadLetterGone && reason !== "no follow-up"
      ? [
          "if its check cannot tell, find out yourself:",
          ...stepLines(decisionSteps({ ...task, rerunNeeds: "did-not-happen" }, next)),
        ]
      : [];
  if (task.settlesAt !== undefined) details.push(`  its effect may still arrive until ${timeText(task.settlesAt)}`);
  return [...details, ...stepLines(steps), ...fallback].join("\n");
}

/**
 * Explains why a failed task has no error: only the process that ran it had the error, and another one has ended it.
 */
function lostErrorLines({ reason, error }: Pick<OpenTask, "reason" | "error">): string[] {
  if (error !== "" || (reason !== "unknown" && reason !== "attempts")) return [];
  const why = "as after a crash, a restart or a move, or for a duplicate";
  return [wrap(`  no error is stored, ${why}: search the nodes' logs for the id`)];
}

type Step = readonly [label: string, command: string];

/** A plain cancel of a task in doubt can be too late, and no command helps while a handler hangs. */
function delayedSteps({ id, topic, reason, settlesAt }: OpenTask, next: NextCommand, isStopped: boolean): Step[] {
  if (reason === "hangs") return [];
  if (reason !== "later-unclear") return [["cancel it", next("cancel", [topic, id])]];
  const decide: Step = ["let its check or onUnknown decide now", next("reschedule", [topic, id], ["--now"])];
  const stop: Step = ["stop it", next("cancel", [topic, id], ["--force"])];
  return [...(settlesAt === undefined ? [decide] : []), ...(isStopped ? [] : [stop])];
}

/** Returns the commands that can resolve one dead or parked task. */
function decisionSteps(
  { id, topic, error, rerunNeeds, asOf }: Pick<OpenTask, "id" | "error" | "topic" | "rerunNeeds" | "asOf">,
  next: NextCommand,
): Step[] {
  const task = [topic, id];
  if (error === DEAD_LETTER_GONE) return closeSteps(task, next);
  if (rerunNeeds === "nothing") return [["run it again", next("rerun", task)]];
  if (rerunNeeds === "new-id") return [["send it with a new id, then", next("close", task, ["--did-not-happen"])]];
  return [
    ["if it happened", next("close", task, ["--happened"])],
    ["if it did not", next("rerun", task, ["--did-not-happen", "--as-of", String(asOf)])],
  ];
}

/** `task` is a topic and an id. */
function closeSteps(task: readonly string[], next: NextCommand): Step[] {
  return [
    ["if it happened", next("close", task, ["--happened"])],
    ["if it did not", next("close", task, ["--did-not-happen"])],
  ];
}

/** Never wrapped, so that a command can be copied. */
export function stepLines(steps: readonly Step[]): string[] {
  const width = Math.max(...steps.map(([label]) => label.length));
  return steps.map(([label, command]) => `  ${`${label}:`.padEnd(width + 1)} ${command}`);
}

/**
 * Prefixes each line with "|", so that the text of a task's error cannot be mistaken for a command that Vouch suggests.
 */
export function quoted(text: string): string[] {
  if (text.trim() === "") return [];
  const lines = text.trimEnd().split(/\r?\n/);
  // A frame of a stack stays whole, because terminals link its path.
  return lines
    .flatMap((line) =>
      /^\s+at /.test(line) ? escapeText(line) : wrap(line, "", TERMINAL_COLUMNS - QUOTE.length).split("\n"),
    )
    .map((line) => `${QUOTE}${line}`.trimEnd());
}

function agoText(at: string): string {
  return `${ageText(Math.max(0, Date.now() - Date.parse(at)))} ago`;
}

function dueText(dueAt: string): string {
  const inMs = Date.parse(dueAt) - Date.now();
  return inMs > 0 ? `in ${ageText(inMs)}` : agoText(dueAt);
}
