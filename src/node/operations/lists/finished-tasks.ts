/**
 * Serves `GET /list?state=finished` from the journal, the newest task first. A cursor is the offset of a journal
 * record, and how many of that record's rows are still to be listed.
 */
import { byTime } from "../../../admin/api/history.ts";
import type { ListedTask, ListRequest } from "../../../admin/api/task-list.ts";
import {
  isSecondHand,
  type DisplayOutcome,
  positionText,
  recordKey,
  type TaskEnd,
} from "../../../admin/api/task-end.ts";
import { endText } from "../../../admin/text/task-end-text.ts";
import { timeText } from "../../../admin/text/words.ts";
import { LATER_FROM } from "../../../core/protocol/identity.ts";
import { idMatcher } from "../../../tasks/records/task-id.ts";
import type { JournalSearch } from "../../journal/journal-search.ts";
import { type EndedTask, leavesUnresolved } from "./listed-failures.ts";
import type { PlacedPage } from "./listed-keys.ts";
import { type Cursor, cursorText, PAGE_BYTES, PAGE_MS, parseCursor } from "./paging.ts";

const FINISHED: readonly DisplayOutcome[] = [
  "executed",
  "checked",
  "closed",
  "cancelled",
  "parked",
  "dropped",
  "dead",
  "duplicate",
];

interface Row {
  readonly end: TaskEnd;
  readonly journalOffset: number;
}

export async function finishedTasks(
  search: JournalSearch,
  question: ListRequest,
  lookUpFailures: (tasks: readonly EndedTask[]) => Promise<ListedTask["failure"][]>,
): Promise<PlacedPage> {
  const { topic, prefix, from, limit } = question;
  const [lastOffset = Infinity, lastRow = 0] = parseCursor(from);
  const bytesMax = search.bytesRead + PAGE_BYTES;
  const endsAt = performance.now() + PAGE_MS;
  const found = new Map<string, Row>();
  let backTo = "";
  const page = async (next: Cursor | null): Promise<PlacedPage> => {
    const rows = [...found.values()].sort((a, b) => byTime(b.end, a.end));
    const failures = await lookUpFailures(rows.map(toEndedTask));
    return {
      rows: rows.map(({ end }, index) => ({ task: listed(end, failures[index]), position: end, end })),
      next: next && cursorText(next),
      searched: next === null ? `the whole journal${backTo && `, ${backTo}`}` : backTo || "a part of the journal",
      troubles: [],
    };
  };
  const wanted = { topic, outcomes: FINISHED, matches: idMatcher(prefix) };
  for await (const chunk of search.backwards(wanted, lastRow > 0 ? lastOffset + 1 : lastOffset)) {
    for (const { offset, atMs, ends } of chunk.records) {
      backTo = `back to ${timeText(atMs)}`;
      for (let row = Math.min(ends.length, offset === lastOffset ? lastRow : Infinity); row > 0; row--) {
        // After a rebalance, the new owner can repeat a row without its details.
        const end = ends[row - 1]!;
        const key = `${recordKey(end)} ${end.outcome}`;
        if (!found.has(key) && found.size === limit) return page([offset, row]);
        // A "second-hand" row, which lacks the details, never replaces another one.
        if (!found.has(key) || !isSecondHand(end)) found.set(key, { end, journalOffset: offset });
      }
    }
    if (search.bytesRead >= bytesMax || performance.now() >= endsAt) return page([chunk.from, 0]);
  }
  return page(null);
}

function toEndedTask({ end: row, journalOffset: offset }: Row): EndedTask {
  const { topic, taskId, outcome, partition } = row;
  const origin = partition < LATER_FROM ? positionText(row) : null;
  // Without an id, a task that is not found may still be unresolved.
  const id = taskId ? { id: taskId, offset } : { id: positionText(row) };
  return { topic, ...id, mayBeUnresolved: leavesUnresolved(outcome), origin, isConflict: row.end === "conflict" };
}

function listed(end: TaskEnd, failure: ListedTask["failure"]): ListedTask {
  const { topic, taskId, at, attempts, outcome } = end;
  const text = `${endText(end)}${failure === null ? "; resolved since" : ""}`;
  const id = taskId ?? positionText(end);
  return { topic, id, text, at, attempts, outcome, ...(failure !== undefined && { failure }) };
}
