/**
 * Collects which records of one partition have a final row in the journal, so that the rows can stand in for a lost
 * commit. A row is written when a commit could pass its record (J2).
 *
 * Only the highest `SPAN` offsets matter, because no node ends a record further than that beyond an unfinished one. For
 * example, a row about offset 50,000 proves that all records up to about 29,500 have ended, even if the retention has
 * deleted their rows. So the memory is bounded, and one commit's bitmap has room for all that is left.
 */
import { BITMAP_OFFSETS_MAX } from "../../core/member/partition/metadata.ts";
import { offsetAt } from "../../core/protocol/offsets.ts";
import { JournalOutcome } from "../../core/protocol/outcomes.ts";
import type { NamedRows } from "../../node/journal/format/journal-columns.ts";

const SPAN = BITMAP_OFFSETS_MAX;

/** More can follow for the record of such a row. */
const NOT_FINAL: ReadonlySet<number> = new Set([
  JournalOutcome.decided,
  JournalOutcome.cancelling,
  JournalOutcome.rescheduled,
  JournalOutcome.doubtKept,
]);
const KNOWN: ReadonlySet<number> = new Set(Object.values(JournalOutcome));

/** The offsets of ended records. All offsets below `floor` count as ended. */
export class EndedOffsets {
  highest: number = -1;
  /** A ring: an offset's slot has the number of its round, from 1. */
  readonly #rounds = new Uint32Array(SPAN);

  get floor(): number {
    return Math.max(0, this.highest + 1 - SPAN);
  }

  add(offset: number): void {
    if (offset < this.floor) return;
    this.#rounds[offset % SPAN] = roundOf(offset);
    this.highest = Math.max(this.highest, offset);
  }

  has(offset: number): boolean {
    return offset < this.floor || this.#rounds[offset % SPAN] === roundOf(offset);
  }
}

function roundOf(offset: number): number {
  return Math.floor(offset / SPAN) + 1;
}

/** A final row of a task that was not executed: it has died, or was parked, cancelled or delayed. */
export interface UnexecutedRow {
  readonly offset: number;
  readonly taskId: string;
  readonly atMs: number;
}

export class EndedRecords {
  /** From the rows that are known to be about the very topic that Kafka has now; null without any such row. */
  proven: EndedOffsets | null = null;
  /** A ring like that of `EndedOffsets`. These rows count only if their records still have their task ids. */
  readonly #unexecuted = new Map<number, UnexecutedRow>();
  readonly #logEnd: number;

  constructor(logEnd: number) {
    this.#logEnd = logEnd;
  }

  /** Ascending. */
  get unexecuted(): readonly UnexecutedRow[] {
    return [...this.#unexecuted.values()].sort((a, b) => a.offset - b.offset);
  }

  /** `atMs`: when the rows were written. `isProven`: their writer has named the topic's present id. */
  add(rows: Pick<NamedRows, "offsets" | "ends" | "ids" | "decision">, atMs: number, isProven: boolean): void {
    const proven = isProven ? (this.proven ??= new EndedOffsets()) : null;
    for (let i = 0; i < rows.offsets.count; i++) {
      const [offset, outcome] = [offsetAt(rows.offsets, i), rows.ends[i] ?? JournalOutcome.executed];
      if (NOT_FINAL.has(outcome) || !KNOWN.has(outcome)) continue;
      proven?.add(offset);
      if (outcome === JournalOutcome.executed || offset >= this.#logEnd) continue;
      const taskId = rows.ids[i];
      if (taskId && offset >= (this.#unexecuted.get(offset % SPAN)?.offset ?? 0))
        this.#unexecuted.set(offset % SPAN, { offset, taskId, atMs });
    }
  }
}
