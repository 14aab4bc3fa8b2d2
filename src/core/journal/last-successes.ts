/** Remembers when a task of each topic last succeeded on any node. Every node reads that from the journal (R20). */
import { topicIndexOf } from "../protocol/identity.ts";
import { JournalOutcome } from "../protocol/outcomes.ts";
import type { JournalEntry } from "../protocol/rows.ts";

export class LastSuccesses {
  /** By topic number. The journal's order decides, so that a writer's wrong clock counts only until the next row. */
  readonly #atMs = new Map<number, number>();

  /** By the wall clock of the node that had the success; -Infinity if none is known. */
  atMs(topic: number): number {
    return this.#atMs.get(topic) ?? -Infinity;
  }

  read({ rows, plainRows = [], atMs, formerOffset }: JournalEntry): void {
    if (formerOffset !== undefined) return; // a repair has written an old record again
    for (const { partitionId, offsets, ends, agoMs } of [...rows, ...plainRows]) {
      // Without `ends`, all handlers have returned.
      const last = ends.length === 0 ? offsets.count - 1 : ends.findLastIndex(isSuccess);
      if (last >= 0) this.#atMs.set(topicIndexOf(partitionId), atMs - (agoMs[last] ?? 0));
    }
  }
}

/** A duplicate counts as executed too, but shows nothing about the service. */
function isSuccess(outcome: number): boolean {
  return outcome === JournalOutcome.executed || outcome === JournalOutcome.checked;
}
