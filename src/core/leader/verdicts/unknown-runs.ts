/**
 * Counts the unknown runs of a task: those that died with their process, or were aborted. At `unknownMax` the task is
 * parked as poison (R23g).
 *
 * One task can have many records: the original, duplicates, records in `<topic>.later`, and redriven dead letters. If
 * each had a count of its own, each would crash as many processes anew. And no single store has every death. The grant
 * table is lost when all nodes die, and the last commit before a rebalance leaves out the runs that go on.
 *
 * For example, a task has the offsets 7 and 40. Offset 7 has died twice, the second time with all nodes. Its new owner
 * reads 2 in the commit and reports that to the leader, whose table has 0. If offset 40 is adopted first, it begins
 * with 2, and its death makes 3. Then both records are parked.
 *
 * Invariant: the records of a task run one at a time (J5), and each begins with the count of all before it. So the
 * highest count is the sum, and a death that both the commit and the table know counts once.
 *
 * `settle.ts` calls `countUnknownRuns` before it grants a doubt, and writes the result into the record's entry. The
 * owner copies it from there into its commits (`member/state/poison-guard.ts`).
 */
import { sideTopicForOutcome, JournalOutcome } from "../../protocol/outcomes.ts";
import { DIRTY_FLAG, FREE_FLAG, HAS_ID_FLAG, GrantPhase } from "../../protocol/messages.ts";
import { isFinalPhase } from "../../replica/partition-table.ts";
import { isSuspect } from "../grants/cold-start.ts";
import { otherEntries, type Question } from "./question.ts";
import { isSamePosition, type TaskRow } from "../dedup/task-rows.ts";

/** `isIdInDoubt`: another record of the task may have run. "wait": a count that may be higher is not known yet. */
export function countUnknownRuns(question: Question, isIdInDoubt: boolean): number | "wait" {
  const { leader, partitionId, offset, table, id, committedRuns } = question;

  // This record, by the leader and by the last commit.
  let count = Math.max(table.unknownRunsOf(offset), committedRuns);
  if (id === null) return count;
  // A suspect may have run before all nodes went down. Another suspect, not read yet, may carry this task's count.
  if (isSuspect(table, offset) && leader.coldStart.awaitsCounts(partitionId)) return "wait";
  if (!isIdInDoubt) return count;

  // The records that the journal has. It stores no count, only that the task is poison.
  const rows = rowsSincePoison(question, id);
  if (rows === null) return "wait";
  const inheritsFromParked = !isRetryByOperator(question, rows);
  if (inheritsFromParked && showsPoison(rows.findLast(changesState)))
    count = Math.max(count, leader.ctx.settings.unknownMax);

  // The records in the grant table: unfinished ones, and parked ones that have no row yet.
  for (const [position, entry] of otherEntries(question)) {
    if (leader.holders.idOf(position.partitionId, position.offset)?.taskId !== id) continue;
    // That record's holder has just died, and the new owner of its partition is about to report the commit's count.
    if (entry.holder === "" && leader.holders.awaitsCount(position.partitionId, position.offset)) return "wait";
    const awaitsRow = entry.phase === GrantPhase.parked && !rows.some((row) => isSamePosition(row, position));
    if (!isFinalPhase(entry.phase) || (awaitsRow && inheritsFromParked)) count = Math.max(count, entry.unknownRuns);
  }
  return count;
}

/**
 * Puts the count of the last commit into the entry of a record that no node holds. The record may still have to wait,
 * and another record of its task must see the count if it is granted first.
 */
export function storeCommittedRuns({ leader, partitionId, offset, table, id, committedRuns }: Question): void {
  if (id === null || committedRuns <= table.unknownRunsOf(offset)) return;
  // While a node holds the entry, its death may yet add the run that the commit has counted in advance.
  if (!table.isFree(offset) || !table.isDirty(offset)) return;
  const entry = { ...table.read(offset)!, unknownRuns: committedRuns };
  leader.grants.rewrite(partitionId, entry, { flags: FREE_FLAG | DIRTY_FLAG | HAS_ID_FLAG });
}

/** The task's rows of the class unknown, and all its rows since it last became poison. Null: the asker waits. */
function rowsSincePoison({ leader, asker, partitionId, hash }: Question, id: string): readonly TaskRow[] | null {
  const asked = { partitionId, hash, id };
  const unknown = leader.dedup.listRows(asked, asker.incarnation, Infinity);
  const poison = unknown?.findLast(showsPoison);
  return poison === undefined ? unknown : leader.dedup.listRows(asked, asker.incarnation, poison.journalOffset);
}

/**
 * An aborted handler that hangs is parked only from `<topic>.later`, after its end. A duplicate that waits for the same
 * end can ask first, so the rows about the hang count already (R23h).
 */
function showsPoison(row: TaskRow | undefined): boolean {
  return row?.outcome === JournalOutcome.poison || row?.isAborted === true;
}

/**
 * Whether the row ends or begins a time as poison. The index keeps only the newest rows of a task, so a later dead
 * letter is taken as proof of the decision that has led to it.
 */
function changesState({ outcome }: TaskRow): boolean {
  // These two outcomes are rows of operators' decisions: an announced rerun or close, and "did not happen".
  if (outcome === JournalOutcome.decided || outcome === JournalOutcome.notHappened) return true;
  return outcome !== JournalOutcome.conflict && sideTopicForOutcome(outcome) !== undefined;
}

/**
 * A rerun (`decision`), or a parked record that was redriven, begins a new count. A redriven record names the parked
 * one (`decided`), or its headers state a doubt although it is not from `<topic>.later` (it has no `requeuedFrom`).
 *
 * If some records of this id are poisoned, the redriven record must name one of them. Example: offset 3 is dead, and
 * offset 9, with the same id, was aborted. To redrive the dead letter of 3 does not lift the abort of 9.
 */
function isRetryByOperator(question: Question, rows: readonly TaskRow[]): boolean {
  const { decision, decided, isInDoubtByHeader, requeuedFrom } = question;
  if (decision !== null) return true;
  if (decided === null) return isInDoubtByHeader && requeuedFrom === null;
  const poisoned = rows.filter(showsPoison);
  return poisoned.length === 0 || poisoned.some((row) => isSamePosition(row, decided));
}
