/** Reduces what the cell knows of a task to one line, for the tasks of a key and for the follow-ups in a story. */
import type { TaskRecordReport } from "../api/task-answer.ts";
import type { TaskStatus } from "../api/task-story.ts";
import { endText, movedToRetry } from "../text/task-end-text.ts";
import { idText } from "../../util/escape.ts";
import { isWaitingDuplicate } from "../api/live-report.ts";

export function statusOfRecord(record: TaskRecordReport): TaskStatus {
  const { state, live, end, stopped } = record;
  const hasMovedToRetry = state === "later" && end !== null && stopped === undefined && movedToRetry(end);
  const isRetrying = live === null ? hasMovedToRetry : live.isRetrying === true;
  return { ...stateAndText(record), ...(isRetrying && { isRetrying }) };
}

function stateAndText({ state, text, live, end, stopped }: TaskRecordReport): TaskStatus {
  if (state === "doubtful" || state === "adopted")
    return { state: "in-doubt", text, isDuplicate: isWaitingDuplicate({ live }) };
  if (live !== null) {
    if (live.runsOn !== "") return { state: "running", text };
    return { state: "waiting", text: live.waitsFor === "" ? text : `waits for ${live.waitsFor}` };
  }
  if (end === null || state === "unknown") return { state: state === "finished" ? state : "unknown", text };
  if (state === "later" && end.moved?.reason === "slot" && !stopped) return { state: "waiting", text: endText(end) };
  if (state === "later") return { state: "delayed", text: stopped ? text : endText(end) };
  // An operator's decision has been announced, and has no result yet.
  if (end.end === "decided" || end.end === "cancelling") return { state: "waiting", text: endText(end) };
  return { state: "finished", outcome: end.outcome, text: endText(end) };
}

/** The status of a record that no node has fetched. `cancelledBy`: who has set a cancel marker that covers it. */
export function unreadStatus(cancelledBy: string | null): TaskStatus {
  return cancelledBy === null
    ? { state: "waiting", text: "waits in the backlog: no node has read its record yet" }
    : { state: "finished", outcome: "cancelled", text: `cancelled by ${idText(cancelledBy)}` };
}
