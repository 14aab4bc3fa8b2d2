/**
 * Collects the rows of dead and parked tasks, for which `UnresolvedTaskIndex` writes entries.
 *
 * An id has one such entry, and a newer one replaces it. Example: "pay-7" loses its answer at pay:0:1, and is parked
 * with that error. It is sent again, and pay:0:2 is parked without a run, and so without an error. The new entry names
 * pay:0:1 as the first park, and passes that on to the next one. A rerun or a close ends the series.
 */
import { RecentMap } from "../../core/collections/recent-map.ts";
import type { PartitionId } from "../../core/protocol/identity.ts";
import { offsetAt } from "../../core/protocol/offsets.ts";
import { isDeadOrParked, JournalOutcome, sideTopicForOutcome } from "../../core/protocol/outcomes.ts";
import type { JournalEntry, JournalRows } from "../../core/protocol/rows.ts";
import { findRunsOfRow } from "../../core/protocol/runs.ts";
import { notesByRow } from "../journal/format/journal-notes.ts";
import { type DeadLetterRow, readFirstPark, type UnresolvedEntry } from "./entry-records.ts";

interface CollectedRow extends DeadLetterRow {
  readonly isParkedWithoutRun: boolean;
}

const RECENT_MAX = 10_000;

export class DeadLetterRows {
  readonly #formatPosition: (partitionId: PartitionId, offset: number) => string;
  /** Also has the announcements of reruns and closes. */
  #rows: CollectedRow[] = [];
  /** The first park by task id, or null if it is not parked. An entry is in the index only once it was read back. */
  readonly #recent = new RecentMap<string, string | null>(RECENT_MAX);

  constructor(formatPosition: (partitionId: PartitionId, offset: number) => string) {
    this.#formatPosition = formatPosition;
  }

  get size(): number {
    return this.#rows.length;
  }

  /** `hasUnread`: some entries were written, and are not in the index yet. */
  beginRound(hasUnread: boolean): void {
    if (!hasUnread) this.#recent.clear();
    this.#rows = [];
  }

  add({ offset, atMs }: JournalEntry, rows: JournalRows): void {
    let notes: ReturnType<typeof notesByRow> | undefined;
    for (let i = 0; i < rows.ends.length; i++) {
      const end = rows.ends[i]!;
      const resolves = end === JournalOutcome.decided && rows.decision?.action !== "dismiss";
      const taskId = (resolves || isDeadOrParked(end)) && rows.ids[i];
      if (!taskId) continue;
      const position = this.#formatPosition(rows.partitionId, offsetAt(rows.offsets, i));
      const payload = rows.payloads.subarray(2 * i, 2 * i + 2).join("-");
      const isParkedWithoutRun =
        end === JournalOutcome.parked && rows.attempts[i] === 0 && !findRunsOfRow(rows.runs, i)?.count;
      const { cancelled, letter } = (notes ??= notesByRow(rows.notes, rows.ends.length))[i] ?? {};
      this.#rows.push({ taskId, end, position, payload, offset, atMs, cancelled, letter, isParkedWithoutRun });
    }
  }

  /** Returns the rows that need an entry. `readEntries` gives the present entries of some task ids. */
  async take(readEntries: (taskIds: readonly string[]) => Promise<UnresolvedEntry[]>): Promise<DeadLetterRow[]> {
    const rows = this.#rows.splice(0);
    const repeats = rows.filter((row) => row.isParkedWithoutRun).map(({ taskId }) => taskId);
    const stored = new Map<string, string>();
    // An entry of another dedup epoch has no `checkedTo`, and its doubt is forgotten.
    for (const entry of repeats.length === 0 ? [] : await readEntries(repeats))
      if (entry.kind === "parked" && entry.reason !== "conflict" && entry.checkedTo !== null)
        stored.set(entry.taskId, readFirstPark(entry));
    return rows.flatMap((row): DeadLetterRow | [] => {
      const { taskId, end, position, isParkedWithoutRun } = row;
      if (end === JournalOutcome.conflict) return row;
      const recent = this.#recent.get(taskId);
      const earlier = recent === undefined ? stored.get(taskId) : recent;
      const firstPark = (isParkedWithoutRun && earlier) || position;
      this.#recent.set(taskId, sideTopicForOutcome(end) === "parked" ? firstPark : null);
      return end === JournalOutcome.decided ? [] : { ...row, firstPark };
    });
  }
}
