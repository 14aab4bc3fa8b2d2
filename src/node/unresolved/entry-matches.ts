/**
 * Finds the new rows of the journal that change an entry of `UnresolvedTaskIndex`. An entry is the record of a delayed,
 * dead or parked task in `<topic>.later`. A row changes it if, for example, it says that the task was executed or closed.
 *
 * This takes two steps, because the index keeps only a hash of each entry's task id in memory. `add` notes each row whose
 * id has such a hash as a *match*. The index then reads the matched entries from Kafka, and `findChange` compares the
 * full ids.
 *
 * Example: the entry at offset 7 is the dead task "pay-1", and a new row says that "pay-1" was executed. `add` notes the
 * match, the index reads offset 7, and `findChange` returns the update "executed". Had the row been about another id with
 * the same hash, `findChange` would return null.
 */
import type { UnresolvedTasksRecord } from "../../backends/coordinator/coordinator.ts";
import { type Decision, findDecidedRecord } from "../../core/protocol/decisions.ts";
import { type PartitionId, toPartitionId, topicIndexOf } from "../../core/protocol/identity.ts";
import { offsetAt } from "../../core/protocol/offsets.ts";
import { JournalOutcome } from "../../core/protocol/outcomes.ts";
import type { JournalEntry, JournalRows } from "../../core/protocol/rows.ts";
import { mayHaveRun } from "../../tasks/records/decision.ts";
import { CLOCKS_DIFFER_MS } from "../journal/journal-times.ts";
import { computeFlags, readCancelled, type UnresolvedEntry } from "./entry-records.ts";
import { type EntryTable, KEEPS_CHECKED } from "./entry-table.ts";
import { changesEntry, classifyRow, effectiveRows, JOURNAL_UPDATES, type JournalUpdate } from "./journal-updates.ts";

interface EntryMatchesOptions {
  readonly storedId: (taskId: string) => string;
  readonly formatPosition: (partitionId: PartitionId, offset: number) => string;
}

/** A row of the journal whose task id has the same hash as an entry's. */
interface Match {
  /** The offset of the entry in partition 0. */
  readonly entryOffset: number;
  readonly taskId: string;
  readonly update: JournalUpdate;
  readonly decision: Decision | undefined;
  /** Set only for the row of an operator's decision: the `origin` of the entries that the decision is about. */
  readonly origin: string | undefined;
  readonly row: Pick<JournalEntry, "offset" | "atMs">;
}

interface EntryChange {
  readonly update: JournalUpdate;
  /** The `vouch-checked` of the entry, if it is rewritten. */
  readonly checkedTo: number;
  /** The decision in the row that causes the update, if it has one. */
  readonly decision: Decision | undefined;
}

type Progress = Pick<UnresolvedTasksRecord, "checkedBelow" | "checkedTo">;

export class EntryMatches {
  readonly #options: EntryMatchesOptions;
  #matches: Match[] = [];
  #delayed = 0;

  constructor(options: EntryMatchesOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#matches.length;
  }

  /** How many of the matches are with entries of delayed tasks. */
  get delayed(): number {
    return this.#delayed;
  }

  clear(): void {
    this.#matches = [];
    this.#delayed = 0;
  }

  /** `row` is the journal record that has the rows. */
  add(row: JournalEntry, rows: JournalRows, table: EntryTable, { checkedBelow, checkedTo }: Progress): void {
    // `ends` has each row's `JournalOutcome`, and is empty if all tasks were executed.
    const { partitionId, hashes, ends, offsets } = rows;
    // One task id can have very many rows and very many entries, so equal updates are looked up only once.
    const seen = offsets.count > 1 ? new Set<string>() : null;
    for (let i = 0; table.size > 0 && 2 * i < hashes.length; i++) {
      const update = classifyRow(ends[i] ?? JournalOutcome.executed, rows.decision);
      if (update === null || !table.has(hashes[2 * i]!, hashes[2 * i + 1]!)) continue;
      // For the row of an operator's decision: the partition and the offset of the record that it is about.
      const answers = rows.decision && findDecidedRecord(rows.decision, partitionId, offsetAt(offsets, i));
      const origin =
        answers && this.#options.formatPosition(toPartitionId(topicIndexOf(partitionId), answers[0]), answers[1]);
      if (seen !== null) {
        const updateKey = `${update} ${origin} ${rows.ids[i]}`;
        if (seen.has(updateKey)) continue;
        seen.add(updateKey);
      }
      for (const entryOffset of table.find(hashes[2 * i]!, hashes[2 * i + 1]!)) {
        const entry = table.at(entryOffset)!;
        if (!changesEntry(entry, update)) continue;
        // An earlier round has compared this entry with this row.
        if (entryOffset < checkedBelow && row.offset < checkedTo) continue;
        if (entry.kind === "later") this.#delayed++;
        this.#matches.push({
          entryOffset,
          taskId: rows.ids[i] ?? "",
          update,
          decision: rows.decision,
          origin: update === "executed" ? undefined : origin,
          row: { offset: row.offset, atMs: row.atMs },
        });
      }
    }
  }

  /** Returns the matches by the offset of their entry, and forgets them. */
  take(): ReadonlyMap<number, readonly Match[]> {
    const byEntry = Map.groupBy(this.#matches, ({ entryOffset }) => entryOffset);
    this.clear();
    return byEntry;
  }

  /** Returns null if none of the entry's matches changes it. */
  findChange(entry: UnresolvedEntry, matches: readonly Match[]): EntryChange | null {
    const flags = computeFlags(entry);
    const about = matches.filter((match) => this.#concerns(match, entry));
    const own = effectiveRows(about, flags);
    const update = JOURNAL_UPDATES.find((each) => own.some((match) => match.update === each));
    if (update === undefined) return null;
    const { decision } = own.find((match) => match.update === update)!;
    // A rewritten entry points at the first row that concerns it, so that the leader's search finds that row.
    const checkedTo = (flags & KEEPS_CHECKED) === 0 ? own[0]!.row.offset : (entry.checkedTo ?? 0);
    return { update, checkedTo, decision };
  }

  /** True if the row is really about this entry's task, and is not older than the entry's `vouch-checked`. */
  #concerns({ taskId, origin, update, decision, row }: Match, entry: UnresolvedEntry): boolean {
    const { checkedTo, record } = entry;
    if (taskId !== this.#options.storedId(entry.taskId) || (origin ?? entry.origin) !== entry.origin) return false;
    // After a crash, a record that has died can end once more, in doubt, before the dismissal of its death is announced.
    if (decision?.action === "dismiss" && mayHaveRun(entry.reason)) return false;
    if (update === "marked" && readCancelled(entry) !== undefined) return false;
    // An entry without `vouch-checked` is compared by time instead.
    return checkedTo === null ? row.atMs >= record.timestampMs - CLOCKS_DIFFER_MS : row.offset >= checkedTo;
  }
}
