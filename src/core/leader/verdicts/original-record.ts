/**
 * Finds out what has become of the records that a redriven or requeued record was made from (J6, J13). This is part of
 * step 4 in `settle.ts`. The headers of such a record name up to two positions:
 *
 * - `original` is the record with which the task began.
 * - `requeuedFrom` is the record that was requeued in `<topic>.later` (its "origin" in headers and messages). It is
 *   the original, unless the task was redriven or rescheduled in between.
 *
 * An operator can raise the "dedup epoch" to make the cell forget all task ids. A position from an earlier epoch may
 * hold another task today. So may a position from before the topic was created again (`mayBeOfOldTopic`).
 */
import { covers } from "../../collections/ranges.ts";
import { isDecisionRow } from "../../protocol/decisions.ts";
import { partitionOf, type RecordPosition } from "../../protocol/identity.ts";
import { GrantPhase, OriginalRecordMatch } from "../../protocol/messages.ts";
import { isDonePhase, isFinalPhase, type Entry } from "../../replica/partition-table.ts";
import type { PriorExecution } from "../dedup/dedup-lookup.ts";
import type { OverruledRow } from "../dedup/row-reader.ts";
import { isSamePosition } from "../dedup/task-rows.ts";
import { toFirstRun } from "./conflicts.ts";
import { isOverruled } from "./decisions.ts";
import type { Question } from "./question.ts";

/** "park": no check can decide, because the task's original record may still run. */
export type PriorOrPark = PriorExecution | "park";

/**
 * A redriven or requeued record waits until the original record of its task is finished; otherwise both could run. If
 * the task has no id of its own, the table knows it only by the position of that record.
 */
export function findPriorInOriginal(question: Question, overruled: readonly OverruledRow[]): PriorOrPark {
  const { leader, partitionId, offset, original, isFromEarlierDedupEpoch } = question;
  if (original === null || comesLater(original, question)) return "nothing";
  const prior = findPriorAtPosition(question, original, overruled);
  if (prior === "unknown" && question.originalMatch === OriginalRecordMatch.comparing) return "wait";
  if (prior !== "wait") return prior;
  const redriven = { partitionId, offset };
  if ((isFromEarlierDedupEpoch || mayBeOfOldTopic(question)) && leader.redriveWaits.closesCycle(redriven, original))
    return leader.redriveWaits.isWaitingRecord(original) ? "unknown" : "park";
  leader.redriveWaits.add(redriven, original);
  return "wait";
}

/**
 * J13: a requeued record or a cancel also waits for the record from which it was made, if that is not the original. For
 * example, offset 3 has no id and dies, and its dead letter is redriven to offset 46 with the id "tasks:0:3". If 46 is
 * requeued, the new record has `original` 3 and `requeuedFrom` 46. The latter has the task id, so the journal and the
 * table show how it has ended, unless it was skipped.
 */
export function findPriorInRequeuedFrom(question: Question): "wait" | "unknown" | "nothing" {
  const { requeuedFrom, original } = question;
  if (requeuedFrom === null || isSamePosition(requeuedFrom, original) || comesLater(requeuedFrom, question))
    return "nothing";
  if (findPriorAtPosition(question, requeuedFrom, []) === "wait") return "wait";
  return isSkippedRun(question, requeuedFrom) ? "unknown" : "nothing";
}

/**
 * The headers of a record do not name the topic's generation. Say that `orders:0:3` was delayed, and then the topic was
 * created again, in the same dedup epoch. The new record at offset 3 is another task, and its end says nothing about the
 * delayed one. Records of an earlier dedup epoch are compared with their originals instead.
 */
function mayBeOfOldTopic({ leader, partitionId, isFromEarlierDedupEpoch }: Question): boolean {
  return !isFromEarlierDedupEpoch && leader.ctx.topic(partitionId).topicGeneration > 1;
}

/** A record is younger than those that it was made from. So a later record of its own partition is another task. */
function comesLater(named: RecordPosition, asked: RecordPosition): boolean {
  return named.partitionId === asked.partitionId && named.offset > asked.offset;
}

/** R7: the record may have run, and got no row, because another tool has moved the committed offset past it. */
function isSkippedRun({ leader, decided }: Question, { partitionId, offset }: RecordPosition): boolean {
  return decided === null && covers(leader.owners.of(partitionId).skippedRuns, offset);
}

/** What has become of the record at the position `original`, according to the watermark and the grant table. */
function findPriorAtPosition(
  question: Question,
  original: RecordPosition,
  overruled: readonly OverruledRow[],
): PriorExecution {
  const { leader, asker, partitionId, hash } = question;
  const table = leader.replica.table.partitions.get(original.partitionId);
  // The topic may have gained the partition since this node has started.
  const wasThere = partitionOf(original.partitionId) < leader.ctx.topic(partitionId).partitions;
  const untilRead = wasThere || leader.persisted.includes(original.partitionId) ? "wait" : "nothing";
  if (table === undefined) return untilRead;
  // If it was a suspect, a node from before the restart may still run it (R15d).
  if (isSkippedRun(question, original))
    return leader.coldStart.isUnclean && !leader.coldStart.mayBeAdopted(partitionId) ? "wait" : "unknown";
  if (table.from >= 0 && original.offset < table.watermark)
    return original.offset < table.from ? "nothing" : findPriorInCommitted(question, original);
  // Any program can write the header `vouch-task-id`, so it can name a record that does not exist. Only an owner
  // knows where the log ends.
  const { logEnd } = leader.owners.of(original.partitionId);
  if (original.offset >= Math.max(logEnd ?? 0, table.knownLog.readTo)) return logEnd === null ? untilRead : "nothing";
  const entry = table.read(original.offset);
  if (entry === null) return "wait";
  const { phase, holder } = entry;
  // Once the watermark has passed such an entry, the journal says by the task id whether it was this task.
  const mayBeOtherTask = mayBeOfOldTopic(question) && (entry.hashHi !== hash.hi || entry.hashLo !== hash.lo);
  if (isDonePhase(phase) && !mayBeOtherTask && isOriginalRecord(question, original, entry))
    return { executed: toFirstRun({ ...original, payloadHi: 0, payloadLo: 0 }) };
  if (phase === GrantPhase.recorded) {
    // Unlike the watermark, this phase does not wait until the index has the record's row.
    const prior = findPriorInCommitted(question, original);
    if (typeof prior === "object") return "wait"; // so a missing row proves nothing yet
    return prior === "unknown" && leader.journalBarrier.isBehind(original.partitionId) ? "wait" : prior;
  }
  // A dead original must be committed first. Otherwise it would look new after the loss of all nodes, and run too.
  if (isFinalPhase(phase) && phase !== GrantPhase.dead) {
    if (isOverruled(original, phase, question, overruled)) return "nothing";
    return mayBeOtherTask ? "wait" : "unknown";
  }
  if (leader.connected(holder))
    leader.waiting.waitFor(original.partitionId, original.offset, asker.incarnation, partitionId);
  return "wait";
}

/**
 * Whether the entry at `original` really belongs to this task. After the loss of a log, another task can have that
 * position. The hash shows that, unless the original had no id of its own, or the entry has no hash. Then the entry is
 * trusted within one dedup epoch. For a record of an earlier one, the asker must have compared the two records.
 */
function isOriginalRecord(question: Question, original: RecordPosition, { hashHi, hashLo }: Entry): boolean {
  const { hash, id, isFromEarlierDedupEpoch, originalMatch } = question;
  if (originalMatch === OriginalRecordMatch.same) return true;
  if (hashHi === hash.hi && hashLo === hash.lo) return true;
  const hadNoId = id!.endsWith(`:${partitionOf(original.partitionId)}:${original.offset}`);
  return !isFromEarlierDedupEpoch && (hadNoId || (hashHi === 0 && hashLo === 0));
}

/**
 * The original is committed, so the journal has its row. Normally the caller has found that row by the task id already.
 *
 * The exception is a dead letter from an earlier dedup epoch, whose original ran again in the new epoch (J6). If that
 * run failed, its row has the dead letter's id. If it succeeded, the row has no id. So the task was executed if the
 * journal never had a row with that id, and the record at that position is still the original. Rows of operators'
 * decisions do not show a run.
 */
function findPriorInCommitted(question: Question, original: RecordPosition): PriorExecution {
  const { leader, asker, partitionId, hash, id, isFromEarlierDedupEpoch, decided, originalMatch } = question;
  if (!isFromEarlierDedupEpoch || decided !== null) return "nothing";
  const rows = leader.dedup.listRows({ partitionId, hash, id: id! }, asker.incarnation, 0);
  if (rows === null) return "wait";
  if (rows.some(({ outcome }) => !isDecisionRow(outcome))) return "nothing";
  if (rows.length > 0 || originalMatch !== OriginalRecordMatch.same) return "unknown";
  const forgotten = leader.dedup.fallbackSearch.findForgotten(partitionId, hash, 0, asker.incarnation);
  if (forgotten === null) return "wait";
  if (forgotten.isCut || forgotten.rows.length > 0) return "unknown";
  return { executed: toFirstRun({ ...original, payloadHi: 0, payloadLo: 0 }) };
}
