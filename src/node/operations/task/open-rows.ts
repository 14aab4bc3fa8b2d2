/**
 * Sets `isOpen` in one node's response to `GET /task`. A cancel ends one record, so an id that was sent twice can outlive
 * it. Without the mark, a reader of that response would call such an id cancelled.
 */
import { LATER_FROM } from "../../../core/protocol/identity.ts";
import { type NamedPosition, positionText, type TaskEnd } from "../../../admin/api/task-end.ts";
import { deriveIdState } from "../../../admin/task-state/id-state.ts";
import { answerWithin } from "../../../util/waiting.ts";
import type { TaskStates } from "../task-status/task-states.ts";

export interface OpenRowSources {
  /** Undefined while the node starts. */
  readonly states: TaskStates | undefined;
  readonly readRowsAt: (position: NamedPosition) => Promise<readonly TaskEnd[]>;
}

const SEARCH_MS = 1_000;

/** Also adds the open rows that the dedup index has dropped. */
export async function markOpenRows(rows: readonly TaskEnd[], sources: OpenRowSources): Promise<TaskEnd[]> {
  const searches = [...Map.groupBy(rows, ({ topic, taskId }) => `${topic} ${taskId}`).values()]
    .filter((ofId) => ofId.some(({ end }) => end === "cancelled"))
    .filter((ofId) => ["cancelled", "parked"].includes(deriveIdState(ofId).state))
    .map((ofId) => answerWithin(findOpenRows(ofId, sources), SEARCH_MS).catch(() => []));
  const open = new Set((await Promise.all(searches)).flat());
  return [...open.difference(new Set(rows)), ...rows].map((row) => (open.has(row) ? { ...row, isOpen: true } : row));
}

/** Returns a row for each record that waits in `<topic>.later`, or else the row of the record that is still parked. */
async function findOpenRows(rows: readonly TaskEnd[], { states, readRowsAt }: OpenRowSources): Promise<TaskEnd[]> {
  const { topic, taskId } = rows[0]!;
  const found = await states?.find(topic, [taskId!], { wants: "records", skipsBacklog: true });
  const records = found?.get(taskId!)!.records ?? [];
  const { state, row } = deriveIdState(rows, records);
  if (state === "parked") return row?.outcome === "parked" ? [row] : [];
  const isMove = ({ outcome }: TaskEnd): boolean => outcome === "later";
  const originals = state === "cancelled" ? [] : records.flatMap(({ original }) => original ?? []);
  const moves = originals.map(
    async (original) =>
      rows.findLast((each) => isMove(each) && positionText(each) === positionText(original)) ??
      (await readRowsAt(original)).findLast(isMove) ??
      // The original record of a rerun has failed, and has never moved.
      rows.findLast((each) => isMove(each) && each.partition >= LATER_FROM),
  );
  return (await Promise.all(moves)).filter((move) => move !== undefined);
}
