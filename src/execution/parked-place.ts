import type { TaskType } from "../api/define.ts";
import type { EffectOf } from "../core/protocol/effects.ts";
import type { Place } from "../core/protocol/events.ts";
import { isLater, LATER_FROM, partitionOf } from "../core/protocol/identity.ts";
import type { TaskRecord } from "../task-log/task-log.ts";
import type { LetterContent } from "../tasks/letter.ts";
import { type Addressee, decisionOf, sentBackOf } from "../tasks/sent-back.ts";

/**
 * J8: a parked letter names its record. A dead letter keeps the decision that let its task run, because the row of the
 * parked record would put the task in doubt again.
 */
export function parkedOf(
  { kind, partitionId, offset }: EffectOf<"set-aside">,
  record: TaskRecord,
  type: TaskType,
  cell: Addressee,
): LetterContent["parked"] {
  const textOf = ([partition, at]: Place): string =>
    partition < LATER_FROM ? `${type.topic}:${partition}:${at}` : `${type.laterTopic}:${partition - LATER_FROM}:${at}`;
  if (kind === "parked")
    return isLater(partitionId) ? { at: textOf([partitionOf(partitionId), offset]), isDecided: false } : null;
  const decided = kind === "dead" ? decisionOf(sentBackOf(record.headers, type.topic), cell) : null;
  return decided === null ? null : { at: textOf(decided), isDecided: true };
}
