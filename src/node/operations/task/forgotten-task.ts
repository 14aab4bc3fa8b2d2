/** A task can be delayed, dead or parked for longer than the journal keeps its rows. Its entry then gives it its state. */
import type { OpenTask } from "../../../admin/api/failures.ts";
import type { TaskReport } from "../../../admin/api/task-answer.ts";
import { deriveIdState, type SeenRecord } from "../../../admin/task-state/id-state.ts";
import { entryText } from "../../../admin/text/entry-text.ts";
import type { Decisions } from "../actions/decisions.ts";
import { findStopText } from "./stopped-report.ts";

interface FoundInKafka {
  readonly open: readonly OpenTask[];
  /** The task's records in the backlog. */
  readonly unread: readonly SeenRecord[];
}

interface EntryState extends Pick<TaskReport, "state" | "text"> {
  readonly task: OpenTask;
}

/** Completes the report about a task that no node knows. Returns null unless an entry decides its state. */
export async function withEntries(
  report: TaskReport,
  { open, unread }: FoundInKafka,
  decisions: Pick<Decisions, "findStop">,
): Promise<TaskReport | null> {
  const found = stateOfEntries(open, unread);
  if (found === null) return null;
  const stop = found.state === "later" ? await findStopText(found.task, decisions) : null;
  return { ...report, state: found.state, text: (stop ?? found).text };
}

/** For a task without rows. Returns null unless an entry decides its state. */
export function stateOfEntries(open: readonly OpenTask[], unread: readonly SeenRecord[] = []): EntryState | null {
  // A conflict is about another payload.
  const entries = open
    .filter(({ reason }) => reason !== "conflict")
    .map((task) => ({ task, position: task.origin, state: task.kind, isEntry: true }));
  const { record } = deriveIdState<SeenRecord>([], [...unread, ...entries]);
  const task = entries.find((entry) => entry === record)?.task;
  if (task === undefined) return null;
  return { task, state: task.kind === "delayed" ? "later" : task.kind, text: entryText(task) };
}
