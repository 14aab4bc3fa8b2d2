/** Decides from a task's journal rows whether it has ended, and how. This serves clients that wait or poll. */
import type { PolledStatus } from "../../http-api/polled-status.ts";
import type { TaskEnd } from "../../http-api/task-end.ts";
import { endText } from "../../text/task-end-text.ts";
import { reportsFromRows } from "./task-merge.ts";
import type { TaskResult } from "../../http-api/task-answer.ts";

const WITHOUT_SUCCESS = ["dead", "parked", "dropped", "cancelled", "closed"] as const;

/** `ends` are the rows of one task id, in the order of the journal. Returns null if the task has not ended. */
export function deriveResult(ends: readonly TaskEnd[]): TaskResult | null {
  // `outcome` is the coarse result that is shown, and `end` the exact `JournalOutcome`. With "happened", an operator
  // has closed the task as executed.
  const success = ends.find(
    ({ outcome, end }) => ["executed", "checked", "duplicate"].includes(outcome) || end === "happened",
  );
  if (success !== undefined) return { outcome: "executed", text: endText(success) };
  const row = currentRow(ends);
  const outcome = WITHOUT_SUCCESS.find((each) => each === row?.outcome);
  return outcome === undefined ? null : { outcome, text: endText(row!) };
}

/** Like `deriveResult`, but also tells the tasks apart that wait in `<topic>.later`. */
export function stateFromRows(ends: readonly TaskEnd[]): PolledStatus["state"] {
  if (ends.length === 0) return "unknown";
  const result = deriveResult(ends);
  if (result !== null) return result.outcome;
  const row = currentRow(ends);
  if (row?.end === "decided") return "waiting";
  if (row?.outcome !== "later") return "unknown";
  const reason = row.moved?.reason;
  if (reason === "snooze") return "delayed";
  if (row.attempts > 0 || row.runs !== undefined) return "retrying";
  return reason === undefined || reason === "reschedule" ? "delayed" : "waiting";
}

/** Returns the row that gives a task without a success its state. */
function currentRow(ends: readonly TaskEnd[]): TaskEnd | null {
  // A conflict and its dismissal are about another payload with the same id. A cancel that was too late changes
  // nothing.
  const own = ends.filter(({ end }) => end !== "conflict" && end !== "dismissed" && end !== "tooLate");
  if (own.at(-1)?.end === "decided") return own.at(-1)!; // a rerun or a close is announced, and has no result yet
  const asked = own.map((end) => ({ ...end, asked: true }));
  return reportsFromRows(asked, 0)[0]?.end ?? null;
}
