/**
 * Sets `isOpen` in one node's response to `GET /task`. A cancel ends one record, so an id that was sent twice can outlive
 * it. Without the mark, a reader of that response would call such an id cancelled.
 */
import { LATER_FROM } from "../../../core/protocol/identity.ts";
import { type NamedPosition, positionText, type TaskEnd } from "../../../admin/api/task-end.ts";
import { deriveIdState } from "../../../admin/task-state/id-state.ts";
import { answerWithin } from "../../../util/waiting.ts";
import type { Decisions } from "../actions/decisions.ts";

export interface OpenRowSources {
  /** Undefined while the node starts. */
  readonly decisions: Pick<Decisions, "findStored"> | undefined;
  readonly readRowsAt: (position: NamedPosition) => Promise<readonly TaskEnd[]>;
}

const SEARCH_MS = 1_000;

/** Also adds the open rows that the dedup index has dropped. */
export async function markOpenRows(rows: readonly TaskEnd[], sources: OpenRowSources): Promise<TaskEnd[]> {
  const searches = [...Map.groupBy(rows, ({ topic, taskId }) => `${topic} ${taskId}`).values()]
    .filter(mayOutliveCancel)
    .map((ofId) => answerWithin(findOpenRows(ofId, sources), SEARCH_MS).catch(() => []));
  const open = new Set((await Promise.all(searches)).flat());
  return [...open.difference(new Set(rows)), ...rows].map((row) => (open.has(row) ? { ...row, isOpen: true } : row));
}

function mayOutliveCancel(rows: readonly TaskEnd[]): boolean {
  const cancel = rows.findLastIndex(({ end }) => end === "cancelled");
  if (cancel < 0) return false;
  const { state, row } = deriveIdState(rows);
  if (state === "parked") return rows.indexOf(row!) < cancel;
  if (state !== "cancelled") return false;
  // The move seems late, but can be that of a new send, if the index has forgotten the first.
  if (rows.slice(cancel).some(isMove)) return true;
  const sends = new Set(rows.filter(({ partition }) => partition < LATER_FROM).map(positionText));
  // The row of a second send can be missing, but a cancel that has left one record waiting says so.
  return sends.size > 1 || rows.some(({ end }) => end === "tooLate" || end === "parked");
}

/** Returns a row for each record that waits in `<topic>.later`, or else the row of the record that is still parked. */
async function findOpenRows(rows: readonly TaskEnd[], { decisions, readRowsAt }: OpenRowSources): Promise<TaskEnd[]> {
  const { topic, taskId } = rows[0]!;
  const records = (await decisions?.findStored(topic, { inBacklog: [], inLater: [taskId!] }))?.later ?? [];
  const { state, row } = deriveIdState(rows, records);
  if (state === "parked") return row?.outcome === "parked" ? [row] : [];
  const open: TaskEnd[] = [];
  for (const { original } of state === "cancelled" ? [] : records) {
    if (original === undefined) continue;
    const moves = rows.filter(isMove);
    // The original record of a rerun has failed, and has never moved.
    const move =
      moves.findLast((each) => positionText(each) === positionText(original)) ??
      (await readRowsAt(original)).findLast(isMove) ??
      moves.findLast(({ partition }) => partition >= LATER_FROM);
    if (move !== undefined) open.push(move);
  }
  return open;
}

function isMove({ outcome }: TaskEnd): boolean {
  return outcome === "later";
}
