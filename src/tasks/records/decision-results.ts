/**
 * Finds the results of an operator's decisions (rerun, close, cancel, reschedule) in the rows of the journal (J14).
 * `src/node/operations/actions` sends the decision records, and then feeds the journal into this class until each has a result.
 *
 * A decision produces several rows, all at the position of its record in `<topic>.later`. The first row announces it,
 * and contains its id. A later row has the result. For a rerun, that is the ordinary row of the task's new run, which
 * has no decision id. So the class remembers the position of each announcement, and matches later rows by position.
 */
import { isAnnouncement, isDecisionRow } from "../../core/protocol/decisions.ts";
import { sideTopicForOutcome, DedupClass, toDedupClass, JournalOutcome } from "../../core/protocol/outcomes.ts";
import type { JournalRows } from "../../core/protocol/rows.ts";
import { isLater } from "../../core/protocol/identity.ts";
import { offsetAt } from "../../core/protocol/offsets.ts";

export interface DecisionResult {
  /** `Decision.id` */
  readonly id: string;
  /**
   * "checked": the rerun was not needed, because the check or the journal showed that the task was done. "too-late": a
   * cancel or a reschedule did not stop the task. "stale": the task has changed since the operator saw it.
   */
  readonly outcome:
    "executed" | "checked" | "failed" | "delayed" | "closed" | "cancelled" | "rescheduled" | "too-late" | "stale";
  /** The `JournalOutcome` in the row. It has more detail than `outcome`. */
  readonly end: number;
  readonly foundEffect?: true;
  /** The index of the row among the rows that were given to `applyRows`. */
  readonly index: number;
}

const RESULT_BY_OUTCOME: Partial<Record<number, DecisionResult["outcome"]>> = {
  [JournalOutcome.checked]: "checked",
  [JournalOutcome.duplicate]: "checked",
  [JournalOutcome.happened]: "closed",
  [JournalOutcome.notHappened]: "closed",
  [JournalOutcome.dismissed]: "closed",
  [JournalOutcome.stale]: "stale",
  [JournalOutcome.cancelled]: "cancelled",
  [JournalOutcome.tooLate]: "too-late",
};

export class DecisionResults {
  /**
   * The decisions without a result, by id. The value is the position of the first announcement, or null before it. A
   * producer that repeats a write stores the decision twice; the rows of the second record are ignored.
   */
  readonly #pending = new Map<string, string | null>();
  readonly #idByPosition = new Map<string, string>();
  /**
   * The ids of reschedules that the leader has accepted. Their result is held back until the row of the requeued
   * record comes, so that the operator's next decision can find that record.
   */
  readonly #acceptedReschedules = new Set<string>();

  /** How many decisions have no result yet. */
  get size(): number {
    return this.#pending.size;
  }

  /** Call this before the decision's record is sent. */
  expect(id: string): void {
    this.#pending.set(id, null);
  }

  /**
   * Call this with the journal's rows in order, starting where the journal ended before the decision records were sent.
   * Returns the results that these rows complete. Each result is returned once.
   */
  applyRows({ partitionId, offsets, ends, decision }: JournalRows): DecisionResult[] {
    const results: DecisionResult[] = [];
    // `isLater`: the rows are about records in `<topic>.later`. `ends` has each row's `JournalOutcome`, and is empty if
    // all tasks were executed.
    if (!isLater(partitionId) || (decision === undefined && this.#idByPosition.size === 0)) return results;
    for (let i = 0; i < offsets.count; i++) {
      const position = `${partitionId}:${offsetAt(offsets, i)}`;
      const end = ends[i] ?? JournalOutcome.executed;
      // A replay that is taken back gets the row "cancelled", with the id of the cancel marker.
      const id = isDecisionRow(end) && decision?.isMark !== true ? decision?.id : this.#idByPosition.get(position);
      const announced = id === undefined ? undefined : this.#pending.get(id);
      // Skip a row unless its decision is pending, and has not been announced at another position.
      if (id === undefined || announced === undefined || (announced ?? position) !== position) continue;
      if (end === JournalOutcome.rescheduled) this.#acceptedReschedules.add(id);
      if (isAnnouncement(end) || (this.#acceptedReschedules.has(id) && isDecisionRow(end))) {
        this.#pending.set(id, position);
        this.#idByPosition.set(position, id);
        continue;
      }
      this.#pending.delete(id);
      this.#idByPosition.delete(position);
      const outcome = this.#acceptedReschedules.delete(id) ? "rescheduled" : toResultOutcome(end);
      results.push({ id, outcome, end, index: i, ...(decision?.foundEffect && { foundEffect: true }) });
    }
    return results;
  }
}

function toResultOutcome(end: number): DecisionResult["outcome"] {
  if (sideTopicForOutcome(end) === "later") return "delayed";
  return RESULT_BY_OUTCOME[end] ?? (toDedupClass(end) === DedupClass.executed ? "executed" : "failed");
}
