/** Describes a delayed, dead or parked task of which the journal has no row. */
import type { OpenTask } from "../api/failures.ts";
import type { TaskReport } from "../api/task-answer.ts";
import { deriveIdState, type SeenRecord } from "./id-state.ts";
import { storedRecordText } from "../text/task-text.ts";
import { timeText } from "../text/words.ts";

/** Returns null unless one of the entries decides the task's state. `unread` are its records in the backlog. */
export function stateOfEntries(
  open: readonly OpenTask[],
  unread: readonly SeenRecord[] = [],
): Pick<TaskReport, "state" | "text"> | null {
  // A conflict is about another payload.
  const entries = open
    .filter(({ reason }) => reason !== "conflict")
    .map((task) => ({ task, position: task.origin, state: task.kind, isEntry: true }));
  const { record } = deriveIdState<SeenRecord>([], [...unread, ...entries]);
  const task = entries.find((entry) => entry === record)?.task;
  return task === undefined ? null : { state: task.kind === "delayed" ? "later" : task.kind, text: entryText(task) };
}

function entryText({ kind, origin, dueAt, waitsForKey, isMoving }: OpenTask): string {
  if (kind !== "delayed") return storedRecordText({ state: kind, position: origin });
  if (isMoving) return `waiting: its record from ${origin} is on its way to an idle node`;
  const until = waitsForKey || dueAt === null ? "for its key" : `until ${timeText(dueAt)}`;
  return `later: its record from ${origin} waits ${until}`;
}
