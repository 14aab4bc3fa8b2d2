/** Says how a dead or parked task has run, in the lists of the command line and the dashboard. */
import type { FailedTask } from "../api/failures.ts";
import { counted } from "./words.ts";

type Failure = Pick<FailedTask, "reason" | "error" | "deadLetterGone">;

/** The task may have run, and no handler has reported how that ended, as when its node was killed. */
export function wasInterrupted({ reason, error, deadLetterGone }: Failure): boolean {
  return reason === "unknown" && error === "" && deadLetterGone !== true;
}

/** An attempt is counted when it fails. So "0 attempts" would read as "never ran" for a task that a kill has cut off. */
export function attemptsText(task: Failure & Pick<FailedTask, "attempts">): string {
  if (task.attempts > 0) return `${counted(task.attempts, "attempt")}${wasInterrupted(task) ? ", interrupted" : ""}`;
  if (task.deadLetterGone) return "attempts not known";
  return task.reason === "invalid" || task.reason === "conflict" ? "not run" : "interrupted";
}
