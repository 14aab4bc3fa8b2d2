/** Lets the report about a delayed task say that a cancel has stopped it. An owner says that of a task in its memory. */
import type { Operator } from "../../../core/protocol/operator.ts";
import type { TaskReport } from "../../../admin/api/task-answer.ts";
import type { TaskName } from "../../../tasks/records/task-id.ts";
import { stoppedText } from "../../../admin/text/task-end-text.ts";
import { answerWithin } from "../../../util/waiting.ts";
import type { Decisions } from "../actions/decisions.ts";

const SEARCH_MS = 2_000;

export async function withStop(report: TaskReport, decisions: Pick<Decisions, "findStop">): Promise<TaskReport> {
  const [first, ...others] = report.records;
  if (first?.state !== "later" || !first.taskId) return report;
  const stop = await findStopText({ topic: first.topic, id: first.taskId }, decisions);
  return stop === null ? report : { ...report, text: stop.text, records: [{ ...first, ...stop }, ...others] };
}

/** Returns null unless a cancel has stopped the delayed task. */
export async function findStopText(
  { topic, id }: TaskName,
  decisions: Pick<Decisions, "findStop">,
): Promise<{ readonly text: string; readonly stopped: Operator } | null> {
  const stopped = await answerWithin(decisions.findStop(topic, id), SEARCH_MS).catch(() => undefined);
  if (stopped === undefined) return null;
  return { text: `${stoppedText(stopped)}; it waits in .later, and ends when it is due`, stopped };
}
