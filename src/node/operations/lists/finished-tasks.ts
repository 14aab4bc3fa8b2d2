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
import type { JournalSearch } from "../../journal/journal-search.ts";
import type { PlacedPage } from "./listed-keys.ts";
import { type Cursor, cursorText, idMatcher, PAGE_BYTES, PAGE_MS, parseCursor } from "./paging.ts";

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

export async function finishedTasks(search: JournalSearch, question: ListRequest): Promise<PlacedPage> {
  const { topic, prefix, from, limit } = question;
  const [lastOffset = Infinity, lastRow = 0] = parseCursor(from);
  const bytesMax = search.bytesRead + PAGE_BYTES;
  const endsAt = performance.now() + PAGE_MS;
  const found = new Map<string, TaskEnd>();
  let backTo = "";
  const page = (next: Cursor | null): PlacedPage => ({
    rows: [...found.values()].sort((a, b) => byTime(b, a)).map((end) => ({ task: listed(end), position: end })),
    next: next && cursorText(next),
    searched: next === null ? `the whole journal${backTo && `, ${backTo}`}` : backTo || "a part of the journal",
    troubles: [],
  });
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
        if (!found.has(key) || !isSecondHand(end)) found.set(key, end);
      }
    }
    if (search.bytesRead >= bytesMax || performance.now() >= endsAt) return page([chunk.from, 0]);
  }
  return page(null);
}

function listed(end: TaskEnd): ListedTask {
  const { topic, taskId, at, attempts, outcome } = end;
  return { topic, id: taskId ?? positionText(end), text: endText(end), at, attempts, outcome };
}
