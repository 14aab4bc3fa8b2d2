/** What `FailureIndex` keeps of each dead or parked task, by the offset of its entry in partition 0 of `<topic>.later`. */
import { OffsetTable } from "../../offsets/offset-table.ts";
import { yieldToEventLoop } from "../../../util/waiting.ts";

/** A long scan yields to the event loop after this many entries. */
const STEPS_PER_YIELD = 10_000;
const COLUMNS = {
  row: Float64Array, // the offset of its row in the journal; -1 if that is of another dedup epoch
  atMs: Float64Array,
  key: Float64Array, // a hash of what the entry and its dead letter have in common
  idKey: Float64Array, // the same without the position, for older dead letters; 0 unless the task ended in `.later`
  end: Uint8Array, // the `JournalOutcome` of its row
  isCancelled: Uint8Array,
  group: Float64Array, // the number of its group; -1 until its dead letter was looked for
  deadLetter: Float64Array, // the packed position of its dead letter (see `LetterPositions`); -1 if there is none
  batchPartition: Uint32Array, // these three are the entry's `LetterBatch`; the count is 0 if it has none
  batchOffset: Float64Array,
  batchCount: Uint32Array,
};

export type FailureTable = OffsetTable<keyof typeof COLUMNS>;

interface GroupCount {
  count: number;
  cancelledCount: number;
  readonly firstEntry: number;
  oldestMs: number;
  newestMs: number;
  /** The highest journal offset among the rows of the group's tasks. */
  asOf: number;
}

export function createFailureTable(): FailureTable {
  return new OffsetTable(COLUMNS);
}

/** Counts the tasks whose entries lie below `end`. The result is indexed by the number of the group, and has holes. */
export function countGroups(table: FailureTable, end: number): GroupCount[] {
  const counts: GroupCount[] = [];
  for (let i = table.from(0); i >= 0 && table.offsetAt(i) < end; i = table.after(i)) {
    const number = table.columns.group[i]!;
    const atMs = table.columns.atMs[i]!;
    if (number < 0) continue;
    const firstEntry = table.offsetAt(i);
    const each = (counts[number] ??= {
      count: 0,
      cancelledCount: 0,
      firstEntry,
      oldestMs: atMs,
      newestMs: atMs,
      asOf: 0,
    });
    each.count++;
    each.cancelledCount += table.columns.isCancelled[i]!;
    each.oldestMs = Math.min(each.oldestMs, atMs);
    each.newestMs = Math.max(each.newestMs, atMs);
    each.asOf = Math.max(each.asOf, table.columns.row[i]!);
  }
  return counts;
}

/** Calls `visit` with each row, from the entry `from` on. */
export async function visitFailures(table: FailureTable, from: number, visit: (row: number) => void): Promise<void> {
  for (let i = table.from(from), steps = 1; i >= 0; steps++) {
    const entry = table.offsetAt(i);
    visit(i);
    const mustYield = steps % STEPS_PER_YIELD === 0;
    if (mustYield) await yieldToEventLoop();
    i = mustYield ? table.from(entry + 1) : table.after(i);
  }
}
