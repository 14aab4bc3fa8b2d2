/** For `prepareSideTopicWrite`: finds the position of the parked record that a dead letter must refer to (J8). */
import type { TaskType } from "../../tasks/definition/task-type.ts";
import type { EffectOf } from "../../core/protocol/effects.ts";
import type { PositionInTopic } from "../../core/protocol/events.ts";
import { isLater, LATER_FROM, partitionOf } from "../../core/protocol/identity.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import type { DeadLetterContent } from "../../tasks/records/dead-letter.ts";
import { type CellScope, findRunDecision, parseRedriveHeaders } from "../../tasks/records/redrive.ts";

/**
 * Returns a position, as `topic:partition:offset`, in two cases, and otherwise null:
 * - A requeued record is parked. The position is that of the requeued record itself.
 * - A task dies after an operator had redriven it from `.parked` with the decision to run it. The position is that of
 *   the record that was parked. Without this decision, that record's row in the journal would put the task in doubt
 *   again at its next redrive.
 */
export function findParkedReference(
  { kind, partitionId, offset }: EffectOf<"side-topic-write">,
  record: TaskRecord,
  type: TaskType,
  cell: CellScope,
): DeadLetterContent["parked"] {
  const formatPosition = ([partition, at]: PositionInTopic): string =>
    partition < LATER_FROM ? `${type.topic}:${partition}:${at}` : `${type.laterTopic}:${partition - LATER_FROM}:${at}`;
  if (kind === "parked")
    return isLater(partitionId) ? { at: formatPosition([partitionOf(partitionId), offset]), isDecided: false } : null;
  const decided = kind === "dead" ? findRunDecision(parseRedriveHeaders(record.headers, type.topic), cell) : null;
  return decided === null ? null : { at: formatPosition(decided), isDecided: true };
}
