/** What has become of one replay, according to the journal's rows of its id. */
import { LATER_FROM } from "../../../../core/protocol/identity.ts";
import {
  DedupClass,
  endedElsewhere,
  JournalOutcome,
  sideTopicForOutcome,
  toDedupClass,
} from "../../../../core/protocol/outcomes.ts";
import type { Row } from "./journal-rows.ts";

/** "closed": an operator has closed its failure, and not as happened. That would be "done". */
export type ReplayState = "none" | "unfinished" | "done" | "failed" | "delayed" | "taken back" | "closed" | "id taken";

/** `rows` are in the order of the journal. */
export function deriveReplayState(rows: readonly Row[]): ReplayState {
  const inVain = rows.filter(({ outcome }) => outcome === JournalOutcome.stale || outcome === JournalOutcome.tooLate);
  const isInVain = (row: Row): boolean =>
    inVain.some(({ partition, offset }) => partition === row.partition && offset === row.offset);
  if (rows.every(isInVain)) return "none";
  // A replay begins with an announcement in `<topic>.later`.
  if (rows[0]!.partition < LATER_FROM) return "id taken";
  if (rows.some(({ outcome }) => toDedupClass(outcome) === DedupClass.executed)) return "done";
  const counts = (row: Row): boolean =>
    row.outcome !== JournalOutcome.doubtKept && !endedElsewhere(row.outcome) && !isInVain(row);
  const outcome = rows.findLast(counts)?.outcome ?? JournalOutcome.decided;
  if (outcome === JournalOutcome.cancelled) return "taken back";
  if (outcome === JournalOutcome.notHappened || outcome === JournalOutcome.dismissed) return "closed";
  if (sideTopicForOutcome(outcome) === "later") return "delayed";
  return sideTopicForOutcome(outcome) !== undefined || outcome === JournalOutcome.dropped ? "failed" : "unfinished";
}

/** Whether a replay in this state may still run, by itself or in a rerun. */
export function isOpen(state: ReplayState): boolean {
  return state === "unfinished" || state === "delayed" || state === "failed";
}

/** Whether the replay's id is free for a new order: it has had no effect, and nothing of it is left. */
export function isFree(state: ReplayState): boolean {
  return state === "none" || state === "taken back" || state === "closed";
}
