/**
 * Keeps a close in force when the commit of its record is lost (R15d).
 *
 * Example: offset 5 waits for a retry, so the partition is committed up to 5. Offset 6 dies, and an operator closes it.
 * Then all nodes stop, and Kafka deletes the group's offsets. Offset 6 is now a suspect, its check finds no effect, and
 * it would run. Only the journal still knows that this very record has ended, and that a close came after that.
 *
 * An end alone is not enough. Its row can be that of a silent node, and another node may have run the record since.
 */
import { JournalOutcome, sideTopicForOutcome } from "../../protocol/outcomes.ts";
import { topicIndexOf } from "../../protocol/identity.ts";
import { isSamePosition, type TaskRow } from "../dedup/task-rows.ts";
import type { Question } from "./question.ts";

/** An end, the announcement of its close, and the result. */
const ROWS_OF_A_CLOSE = 3;

/** Whether the asked record has moved to a side topic, and its task was closed since without an effect. */
export function wasClosedSinceItsEnd(question: Question): boolean | "wait" {
  const { leader, asker, partitionId, hash, id, payload } = question;
  if (id === null || payload === null) return false;
  if (leader.replica.ids.find(hash.hi, hash.lo, topicIndexOf(partitionId)).length < ROWS_OF_A_CLOSE) return false;
  const rows = leader.dedup.listRows({ partitionId, hash, id }, asker.incarnation, 0);
  if (rows === null) return "wait";
  const end = rows.findLastIndex((row) => isSamePosition(row, question));
  const own = rows[end];
  // After the loss of a log, another record can have this position and this id.
  if (own === undefined || own.payloadHi !== payload.hi || own.payloadLo !== payload.lo) return false;
  return sideTopicForOutcome(own.outcome) !== undefined && rows.slice(end + 1).some(isClose);
}

function isClose({ outcome }: TaskRow): boolean {
  return outcome === JournalOutcome.notHappened || outcome === JournalOutcome.dismissed;
}
