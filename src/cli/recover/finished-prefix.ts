/**
 * Finds how far the journal proves a partition finished, so that it can stand in for a lost commit. A row is written
 * when a commit could pass its record (J2). So with rows for the offsets 0, 1, 2 and 4, a commit at 3 would be true.
 *
 * An offset without a row ends the proof, whatever the reason: an unfinished task, a row that the retention has deleted,
 * or a transaction's marker. The tasks from there on are in doubt.
 */
import { offsetAt } from "../../core/protocol/offsets.ts";
import { JournalOutcome } from "../../core/protocol/outcomes.ts";
import type { NamedRows } from "../../wire/journal-columns.ts";

/** More can follow for the record of such a row. */
const NOT_FINAL: ReadonlySet<number> = new Set([
  JournalOutcome.hanging,
  JournalOutcome.hangEnded,
  JournalOutcome.decided,
  JournalOutcome.notHappened,
  JournalOutcome.cancelling,
  JournalOutcome.rescheduled,
  JournalOutcome.doubtKept,
]);
const KNOWN: ReadonlySet<number> = new Set(Object.values(JournalOutcome));
/** No task starts this far beyond an unfinished one. So the gap before such a row never closes. */
const AHEAD_MAX = 65_536;

export class FinishedPrefix {
  /** The first offset without a final row. */
  end: number;
  readonly #ahead = new Set<number>();

  constructor(logStart: number) {
    this.end = logStart;
  }

  add({ offsets, ends }: Pick<NamedRows, "offsets" | "ends">): void {
    for (let i = 0; i < offsets.count; i++) {
      const [offset, outcome] = [offsetAt(offsets, i), ends[i] ?? JournalOutcome.executed];
      if (offset < this.end || offset > this.end + AHEAD_MAX || NOT_FINAL.has(outcome) || !KNOWN.has(outcome)) continue;
      this.#ahead.add(offset);
      while (this.#ahead.delete(this.end)) this.end++;
    }
  }
}
