/**
 * A **late cancel** records a forced cancel that has not ended its task, because the task had begun or ended (J16).
 *
 * Example: a bad deploy returns success for pay-7, without a charge. The customer leaves, and the application cancels
 * pay-7 with `force`. No record is left to stop. But a day later, an operator replays that afternoon, and the check
 * rightly finds no charge. Only the row of the late cancel tells the replay to leave pay-7 out.
 *
 * The row names the record that the cancel has stopped, because that one can still succeed afterwards. So a replay can
 * tell it from a new send of the id, for which the cancel does not hold.
 */
import type { TaskRow } from "../../../../core/leader/dedup/task-rows.ts";
import type { PositionInTopic } from "../../../../core/protocol/events.ts";
import { operatorOf } from "../../../../core/protocol/operator.ts";
import { lateCancelRecord } from "../../../../tasks/records/decision.ts";
import type { SelectedTask } from "../progress/decision-run.ts";
import type { CancelOrRescheduleOptions } from "./requested-tasks.ts";

export interface LateCancel {
  /** As the operator gave it. */
  readonly id: string;
  readonly storedId: string;
  readonly position: PositionInTopic;
  /** The record at `position` is dead or parked, and is to be marked as cancelled. */
  readonly closesDead?: boolean;
}

export function toLateCancelDecision(
  { view, request, whyOf }: CancelOrRescheduleOptions,
  { id, storedId, position, closesDead = false }: LateCancel,
): SelectedTask {
  const { topic, cell, node } = view;
  const checkedTo = Math.max(0, node.parts.journal.end);
  const target = { taskId: storedId, origin: view.positionText(position), checkedTo };
  const sender = { ...cell, topic, ...operatorOf({ by: request.by, why: whyOf(id) }), closesDead };
  return { id, entry: -1, decide: (due) => lateCancelRecord(target, { ...sender, partition: due }) };
}

/** Whether nothing has happened to the id since a late cancel that names these records. */
export function endsWithLateCancel(rows: readonly TaskRow[], origins: readonly PositionInTopic[]): boolean {
  const newest = rows.slice(rows.findLastIndex(({ decision }) => decision?.isForced !== true) + 1);
  const named = new Set(newest.map(({ decision }) => decision!.answers.join()));
  return named.size > 0 && origins.every((origin) => named.has(origin.join()));
}
