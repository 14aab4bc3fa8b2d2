/**
 * Tracks the age of a topic's oldest delayed, dead and parked task, for the status. Each such task has an entry, a
 * record in partition 0 of `<topic>.later`. Entries are written in the order of their rows in the journal, so the first
 * entry of a kind is the oldest. Its record is read from Kafka only when another entry has become the first.
 */
import type { OpenAges } from "../../admin/api/topic-status.ts";
import { readSinceMs } from "./entry-records.ts";
import { type EntryKind, KINDS } from "./entry-table.ts";
import type { UnresolvedTaskIndex } from "./unresolved-task-index.ts";

export class OldestUnresolvedTasks {
  readonly #index: UnresolvedTaskIndex;
  readonly #oldest = new Map<EntryKind, { readonly offset: number; readonly sinceMs: number }>();

  constructor(index: UnresolvedTaskIndex) {
    this.#index = index;
  }

  /** As of the last `refresh`. The age is 0 if there is no such task. */
  agesAt(nowMs: number): OpenAges {
    const ageOf = (kind: EntryKind): number =>
      this.#index.count(kind) === 0 ? 0 : Math.max(0, nowMs - (this.#oldest.get(kind)?.sinceMs ?? nowMs));
    return { delayed: ageOf("later"), dead: ageOf("dead"), parked: ageOf("parked") };
  }

  async refresh(): Promise<void> {
    for (const kind of KINDS) {
      const [first = null] = this.#index.count(kind) === 0 ? [] : this.#index.table.list(kind, 0, 1);
      if (first === this.#oldest.get(kind)?.offset) continue;
      const [entry] = first === null ? [] : await this.#index.list(kind, { from: first, limit: 1 });
      if (entry === undefined) this.#oldest.delete(kind);
      else this.#oldest.set(kind, { offset: entry.record.offset, sinceMs: readSinceMs(entry) });
    }
  }
}
