/**
 * For `prepareSideTopicWrite`: finds the failure that a rerun keeps if it is parked again without a run (J14).
 *
 * Example: "pay-7" is parked with "no answer". It is rerun, and its check still cannot tell. Its new dead letter says
 * "no answer" too, even if the check has thrown another error meanwhile. So the same `--error` selects it again.
 */
import type { EffectOf } from "../../core/protocol/effects.ts";
import { DedupClass, toDedupClass } from "../../core/protocol/outcomes.ts";
import { DeadLetterHeader, RERUN_HEADER } from "../../tasks/records/dead-letter.ts";
import { readHeaderText } from "../../tasks/records/headers.ts";
import { DueRecord } from "../../tasks/records/later.ts";
import { readStamp, type RerunStamp } from "../../tasks/records/rerun-stamp.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import type { ErrorExchange } from "./failure-log.ts";

export function findKeptFailure(
  { partitionId, offset, reason, attempts, runs }: EffectOf<"side-topic-write">,
  record: TaskRecord,
  exchange: ErrorExchange | undefined,
): RerunStamp | null {
  if (reason !== "unknown" || !(record instanceof DueRecord)) return null;
  // The counts lack a run on the partition's former owner, but that node hands its error over.
  const hasRun = attempts > 0 || (runs?.count ?? 0) > 0 || exchange?.find(partitionId, offset) != null;
  const text = (name: string): string => readHeaderText(record.headers, name);
  if (hasRun || text(RERUN_HEADER) === "" || text(DeadLetterHeader.decision) === "run") return null;
  // A rerun that began without doubt is parked only after a run, which a crash can hide. An old error such as "declined"
  // would then suggest that nothing has happened.
  const stamp = readStamp(record);
  return stamp.outcome !== undefined && toDedupClass(stamp.outcome) === DedupClass.unknown ? stamp : null;
}
