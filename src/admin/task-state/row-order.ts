/**
 * Puts the journal rows of a task id in the order in which things happened. Their times cannot tell, because each is by
 * its writer's clock. Their order in the journal can, with one exception: a task that has moved to `<topic>.later` can go
 * on before the row of that move is written.
 *
 * Example: attempt 4 fails on n1, which moves the task and collects rows for 25 ms. On n2, whose clock is ahead, the task
 * is due at once, and dies. The journal gets "postponed" (attempt 3), "dead" (5), and "postponed" (4). One send can have
 * only one end, so the last row is late.
 *
 * If a move is wrongly taken for late, the id seems to have ended. The callers of `id-state.ts` then look for its records,
 * and find the one that waits. Nothing would correct the opposite mistake.
 */
import { MOVE_ROWS_MAX } from "../../core/journal/id-segment.ts";
import { isRerun } from "../../core/protocol/decisions.ts";
import { LATER_FROM } from "../../core/protocol/identity.ts";
import { JournalOutcome } from "../../core/protocol/outcomes.ts";
import { kindHasMoves, kindOfOutcome } from "../../core/protocol/row-kinds.ts";
import type { NodeTaskAnswer } from "../api/task-answer.ts";
import { type DisplayOutcome, positionText, type TaskEnd } from "../api/task-end.ts";

const ENDS: readonly DisplayOutcome[] = ["dead", "parked", "dropped", "cancelled"];

/**
 * Returns each row of the nodes once, in the journal's order. Each node has that order, but can lack rows: the newest if
 * it is behind, and older ones that its index has dropped. So a new row goes before the next one that is known already.
 */
export function mergeRows(journals: readonly NodeTaskAnswer["journal"][]): TaskEnd[] {
  const merged: TaskEnd[] = [];
  const behindFirst = journals.toSorted((a, b) => Number(a.trouble === "") - Number(b.trouble === ""));
  for (const { ends } of behindFirst) {
    let next = merged.length;
    for (const row of ends.toReversed()) {
      const known = merged.findIndex((other) => isSameRow(row, other));
      if (known < 0) merged.splice(next, 0, row);
      else next = Math.min(next, known);
    }
  }
  return merged;
}

function isSameRow(a: TaskEnd, b: TaskEnd): boolean {
  return a.offset === b.offset && a.end === b.end && a.at === b.at && positionText(a) === positionText(b);
}

/** Puts the newest end last if only late moves follow it. `history` has those of `rows` that have changed the id's state. */
export function withLateMovesInPlace(history: readonly TaskEnd[], rows: readonly TaskEnd[]): readonly TaskEnd[] {
  const index = history.findLastIndex(({ outcome, end }) => outcome !== "later" || end === "rescheduled");
  const last = history[index];
  const moves = history.slice(index + 1);
  if (moves.length === 0 || last === undefined || !isEnd(last) || !isRequeued(last)) return history;
  // With gaps, sends cannot be counted. But the newest two moves are there, so a lone one follows no new send or rerun,
  // unless a second rerun that came in vain has taken the place of the first one's announcement.
  const followsRerun = rows.slice(rows.indexOf(last) + 1, rows.indexOf(moves[0]!)).some(isOfRerun);
  const isLone = countRecords(moves) === 1 && isRequeued(moves[0]!) && !followsRerun;
  const areLate = mayHaveGaps(rows) ? isLone : haveAllEnded(history, rows);
  return areLate ? [...history.toSpliced(index, 1), last] : history;
}

/**
 * Returns the newest move that follows `end` in the journal. It is late, or else it is that of a rerun: any two rows
 * of its kind can evict a rerun's announcement from the dedup index.
 */
export function findMoveAfter(end: TaskEnd, rows: readonly TaskEnd[]): TaskEnd | undefined {
  const index = rows.findLastIndex((row) => isSameRow(row, end));
  return rows.slice(index + 1).findLast(({ outcome }) => outcome === "later");
}

/** Whether each send and each rerun has an end. */
function haveAllEnded(history: readonly TaskEnd[], rows: readonly TaskEnd[]): boolean {
  const sends = rows.filter((row) => !isRequeued(row) && row.end !== "conflict");
  const reruns = history.filter(isOfRerun);
  return countRecords(history.filter(isEnd)) >= countRecords([...sends, ...reruns]);
}

function mayHaveGaps(rows: readonly TaskEnd[]): boolean {
  const byKind = Map.groupBy(rows, ({ end }) => kindOfOutcome(JournalOutcome[end]));
  return byKind.entries().some(([kind, { length }]) => kindHasMoves(kind) && length >= MOVE_ROWS_MAX);
}

function countRecords(rows: readonly TaskEnd[]): number {
  return new Set(rows.map(positionText)).size;
}

function isEnd({ outcome }: TaskEnd): boolean {
  return ENDS.includes(outcome);
}

function isOfRerun({ action }: TaskEnd): boolean {
  return action !== undefined && isRerun(action);
}

function isRequeued({ partition }: TaskEnd): boolean {
  return partition >= LATER_FROM;
}
