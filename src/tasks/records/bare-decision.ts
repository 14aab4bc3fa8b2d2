/** Tells an operator's cancel or close from a task, among the records of a due partition. */
import { carriesTask } from "../../core/protocol/decisions.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { DueRecord } from "./later.ts";

/** Whether the record is a cancel or a close. Those pass through a due partition like tasks, but are not listed. */
export function isBareDecision(record: TaskRecord | null): boolean {
  return record instanceof DueRecord && record.decision !== null && !carriesTask(record.decision.action);
}
