/** The field types, with their valid ranges, that several messages of `schema.ts` share. */
import { EPOCH_MAX } from "../../../core/protocol/identity.ts";
import {
  EarlierDeadLetterKind,
  OriginalRecordMatch,
  PHASE_FLAGS,
  PHASE_MASK,
  GrantPhase,
  ClaimVerdict,
  LastRunEnd,
} from "../../../core/protocol/messages.ts";
import type { Offsets } from "../../../core/protocol/offsets.ts";
import * as field from "./fields.ts";
import { BATCH_TASKS_MAX, NODE_ID_LENGTH_MAX, OFFSET_MAX, TASK_ID_BYTES_MAX } from "./limits.ts";

const U32_MAX = 0xffff_ffff;
const PHASE_MAX = Math.max(...Object.values(GrantPhase));
export const VERDICT_MAX = Math.max(...Object.values(ClaimVerdict));

export const partitionId = field.integer(0, U32_MAX);
export const epoch = field.integer(0, EPOCH_MAX);
export const counter = field.integer(0, OFFSET_MAX);
export const offset = field.integer(0, OFFSET_MAX);
export const offsetOrNone = field.integer(-1, OFFSET_MAX);
export const generation = field.integer(-1, U32_MAX);
export const logEpoch = field.integer(-1, U32_MAX);
export const u32 = field.integer(0, U32_MAX);
export const byte = field.integer(0, 255);
export const incarnation = field.text(NODE_ID_LENGTH_MAX + 1 + 64);
export const taskId = field.exactText(TASK_ID_BYTES_MAX);
export const shortText = field.text(1024);
export const tasksMax = BATCH_TASKS_MAX;
export const flags = field.bytes(tasksMax, (each) => each <= 1, "0 or 1");
export const earlierDeadLetters = field.bytes(
  tasksMax,
  (each) => each <= EarlierDeadLetterKind.unclearInThisEpoch,
  "0 to 3",
);
export const firstRecords = field.bytes(tasksMax, (each) => each <= OriginalRecordMatch.same, "0, 1 or 2");
export const openRuns = field.bytes(tasksMax, (each) => each <= LastRunEnd.aborted, "0 to 3");
export const hashes = field.words32(2 * tasksMax);
export const counts = field.bytes(tasksMax);
export const phases = field.bytes(
  tasksMax,
  (each) => (each & PHASE_MASK) <= PHASE_MAX && (each & ~(PHASE_MASK | PHASE_FLAGS)) === 0,
  "a phase with its flags",
);

export const offsets = field.record<Offsets>(
  { base: offset, count: field.integer(0, tasksMax), deltas: field.words32(tasksMax) },
  (value) =>
    emptyOr(value.deltas.length, value.count) ? null : `${value.deltas.length} deltas for ${value.count} offsets`,
);

/** True if a column has the wanted length, or is empty because it was left out. */
export function emptyOr(length: number, wanted: number): boolean {
  return length === 0 || length === wanted;
}
