/**
 * Counts the delayed, dead and parked tasks of a topic that no node has a handler for. Nobody owns the index of such a
 * topic (`unresolved-task-index.ts`), so this reads its entries from partition 0 of `<topic>.later`. The count that the
 * last owner has stored would not do: it lacks the tasks that were delayed in that owner's last seconds.
 */
import { WAITING_PARTITION } from "../../tasks/records/later.ts";
import type { CellScope } from "../../tasks/records/redrive.ts";
import { backgroundReader, type NamedLog } from "../../backends/task-log/partition-reader.ts";
import { parseEntry } from "./entry-records.ts";
import { type EntryKind, EntryTable, hashEntryKey } from "./entry-table.ts";

export type EntryCounts = Readonly<Record<EntryKind, number>>;

export class EntryCounter {
  readonly #scope: CellScope;
  #table = new EntryTable();
  #position = 0;
  #topicId: string | undefined;

  constructor(scope: CellScope) {
    this.#scope = scope;
  }

  /** Reads only what is new since the last call. Another cell can share the topic, and keep writing to it. */
  async count(later: NamedLog): Promise<EntryCounts> {
    const { logStart, logEnd, topicId } = await later.topic.ends();
    if (topicId !== this.#topicId || logEnd < this.#position || logStart > this.#table.firstOffset) {
      this.#table = new EntryTable();
      this.#position = logStart;
      this.#topicId = topicId;
    }
    const table = this.#table;
    for await (const { records, next } of backgroundReader(later, WAITING_PARTITION).readRange(
      this.#position,
      logEnd,
    )) {
      for (const record of records) {
        const { offset } = record;
        const entry = parseEntry(record, this.#scope);
        if (entry === null) table.remove(table.deletedBy(record));
        else {
          // The hashes only serve to recognize an entry that was written again.
          const [lo, keyHash] = [Bun.hash.xxHash32(entry.taskId), hashEntryKey(record)];
          table.add({ offset, kind: entry.kind, flags: 0, hi: 0, lo, keyHash });
        }
        this.#position = offset + 1;
      }
      this.#position = next;
    }
    return { later: table.count("later"), dead: table.count("dead"), parked: table.count("parked") };
  }
}
