/**
 * Finds the offset from which a starting node must read the journal to get the newest `remember` task ids. Each record
 * has a running count of the ids before it, so the journal can be bisected. If the journal says that the dedup window
 * begins earlier, the node reads more (`journal-window.ts`).
 */
import { endedElsewhere } from "../../core/protocol/outcomes.ts";
import { hasFirstRun, countTaskIds } from "../../core/protocol/rows.ts";
import { bisect } from "../../util/bisect.ts";
import type { LogEnds, DirectTopic } from "../../backends/task-log/task-log.ts";
import type { NamedRows } from "./format/journal-columns.ts";
import { noteAt } from "./format/journal-notes.ts";
import { decodeJournal } from "./format/journal-record.ts";

/** The core keeps up to 1.25 times `remember` task ids. Read more, because their count is not exact. */
const READ_FACTOR = 2;

export interface ReplayStart {
  readonly offset: number;
  readonly ends: LogEnds;
  readonly idCount: number; // about how many rows in the journal have a task id; 0 if unknown
}

export async function findReplayStart(topic: DirectTopic, group: string, remember: number): Promise<ReplayStart> {
  const ends = await topic.ends();
  const kept = READ_FACTOR * remember;
  const idCount = await readIdCountBefore(topic, group, ends.logEnd - 1);
  if (idCount <= kept) return { offset: ends.logStart, ends, idCount };
  const offset = await bisect(ends.logStart, ends.logEnd, async (at) => {
    const before = await readIdCountBefore(topic, group, at);
    return before > 0 && before <= idCount - kept;
  });
  return { offset, ends, idCount };
}

/**
 * Returns about how many task ids the journal has before `offset`. Each journal record contains this count. It is 0 if
 * its writer did not know the count yet.
 */
async function readIdCountBefore(topic: DirectTopic, group: string, offset: number): Promise<number> {
  if (offset < 0) return 0;
  for (const { value } of (await topic.read(offset, 0)).records) {
    const record = decodeJournal(value);
    // `named` is that count.
    if (record?.group === group && record.named > 0) return record.named;
  }
  return 0;
}

/** Counts the task ids in these rows. Leaves out rows about a task id that another row already has. */
export function countNewIds(rows: readonly NamedRows[]): number {
  let count = countTaskIds(rows);
  for (const { ends, hashes, notes } of rows) {
    // Duplicates, conflicts, and rows about a task that another node finished. But a coalesced task has its own id.
    const repeatsId = (end: number, i: number): boolean =>
      endedElsewhere(end) || (hasFirstRun(end) && noteAt(notes, i)?.coalesced !== true);
    if (hashes.length > 0) count -= ends.reduce((sum, end, i) => sum + Number(repeatsId(end, i)), 0);
  }
  return count;
}
