/**
 * A cancel ends the records of an id that wait, but closes no dead letter. So if an id has died, was sent again and was
 * cancelled, `vouch rerun --all` still runs it. The cancel's answer and the rerun's preview both warn of that.
 */
import { partitionOf } from "../../../../core/protocol/identity.ts";
import { DedupClass, isDeadOrParked, JournalOutcome } from "../../../../core/protocol/outcomes.ts";
import { parseAnyPosition } from "../../../../tasks/records/redrive.ts";
import { readCancelled, type UnresolvedEntry } from "../../../unresolved/entry-records.ts";
import type { Warning } from "../progress/tally.ts";
import { isExecuted } from "../lookup/too-late.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";
import type { LaterRecord } from "../lookup/unfinished-records.ts";

export const OPEN_DEAD_LETTER: Warning = {
  ofOne: "a dead letter of this id is still open, and a rerun would run it unless you close it",
  ofAll: "a dead letter is still open, and a rerun would run it unless you close it",
};
export const CANCELLED_SINCE: Warning = {
  ofOne: "a later send of this id was cancelled, but this dead letter is still open: close it if it must not run",
  ofAll: "a later send was cancelled, but the dead letter is still open (close it if it must not run)",
};

/**
 * Returns those of the stored `ids` that have a dead letter which a rerun can run. `found` has their records in
 * `<topic>.later`, whose list of unresolved tasks may still lack the failures from the journal offset `listedTo` on.
 */
export async function findOpenDeadLetters(
  view: LocalTopicView,
  ids: ReadonlySet<string>,
  { found, listedTo }: { readonly found: readonly LaterRecord[]; readonly listedTo: number },
): Promise<string[]> {
  const recordsById = Map.groupBy(found, ({ unresolved }) => view.lazyIndex.index.storedId(unresolved.taskId));
  const findListed = (id: string): UnresolvedEntry | undefined =>
    recordsById.get(id)?.find(({ task, unresolved }) => task === null && unresolved.reason !== "conflict")?.unresolved;
  // The only row of a plain delayed task is that of its move, and is not worth a read.
  const withPast = [...ids].filter((id) => view.locateRows(id).length > (recordsById.get(id)?.length ?? 0));
  const recent = await view.readRows(new Set(withPast), DedupClass.failed, listedTo);
  return [...ids].filter((id) => {
    const { dismissals = [], rows = [] } = Object.groupBy(recent.get(id) ?? [], ({ decision }) =>
      decision?.action === "dismiss" ? "dismissals" : "rows",
    );
    const last = rows.findLast(({ outcome }) => outcome === JournalOutcome.decided || isFailure(outcome));
    if (isExecuted(rows) || last?.outcome === JournalOutcome.decided) return false;
    const listed = findListed(id);
    const open = last
      ? [partitionOf(last.partitionId), last.offset]
      : listed && parseAnyPosition(listed.origin, view.topic);
    return open != null && !dismissals.some(({ decision }) => decision!.answers.join() === open.join());
  });
}

/** A conflict is another task with the same id. */
function isFailure(outcome: number): boolean {
  return outcome !== JournalOutcome.conflict && isDeadOrParked(outcome);
}

/** `checkedTo` is the journal offset of the failure's row. */
export async function wasCancelledSince(
  view: LocalTopicView,
  { taskId, checkedTo }: UnresolvedEntry,
): Promise<boolean> {
  const id = view.lazyIndex.index.storedId(taskId);
  const rows = await view.readRows(new Set([id]), DedupClass.unknown, (checkedTo ?? -1) + 1);
  return rows.get(id)!.some(({ outcome }) => outcome === JournalOutcome.cancelled);
}

/**
 * Whether a cancel with `closeDead` has marked this dead or parked task (J16). Its entry says so only some seconds after
 * the cancel has answered, so the newer rows of its id are read too. Most tasks have none.
 */
export async function isMarkedCancelled(view: LocalTopicView, entry: UnresolvedEntry): Promise<boolean> {
  if (readCancelled(entry) !== undefined) return true;
  const id = view.lazyIndex.index.storedId(entry.taskId);
  const rows = await view.readRows(new Set([id]), DedupClass.failed, (entry.checkedTo ?? -1) + 1);
  const position = parseAnyPosition(entry.origin, view.topic)?.join();
  return rows.get(id)!.some(({ decision }) => decision?.closesDead === true && decision.answers.join() === position);
}
