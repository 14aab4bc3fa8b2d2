/** A stand-in for the journal topic, which carries out the core's journal effects in memory. */
import type { CoreEffect } from "../../src/core/protocol/effects.ts";
import type { CoreEvent } from "../../src/core/protocol/events.ts";
import type { JournalEntry, JournalRows } from "../../src/core/protocol/rows.ts";
import { findRowsByLowHash } from "../../src/node/journal/journal-scan.ts";

type JournalEffect = Extract<CoreEffect, { type: "write-rows" | "find-journal-end" | "read-rows" | "search-rows" }>;

export function isForJournal(effect: CoreEffect): effect is JournalEffect {
  return ["write-rows", "find-journal-end", "read-rows", "search-rows"].includes(effect.type);
}

/** A journal in memory, for tests that run only the cores of nodes. */
export class MemoryJournal {
  readonly entries: JournalEntry[] = [];

  get end(): number {
    return this.entries.length;
  }

  rows(): readonly JournalRows[] {
    return this.entries.flatMap(({ rows }) => rows);
  }

  /** Carries out the effect, and returns the event that answers it. */
  take(effect: JournalEffect, atMs: number, writer = ""): CoreEvent {
    switch (effect.type) {
      case "write-rows":
        this.entries.push({ offset: this.end, atMs, rows: effect.rows, writer });
        return { type: "rows-written", number: effect.number, rows: { end: this.end, atMs } };
      case "find-journal-end":
        return { type: "journal-end", epoch: effect.epoch, end: this.end };
      case "read-rows":
        return { type: "rows-found", offset: effect.offset, entries: this.entries.slice(effect.offset) };
      case "search-rows": {
        const { number, from, to, lows } = effect;
        const rows = this.entries.slice(from, to).flatMap((entry) => findRowsByLowHash(new Set(lows), entry));
        return { type: "rows-searched", number, found: { rows, logStart: 0 } };
      }
      default:
        return effect satisfies never;
    }
  }

  /** Returns the event with all entries from offset `from` on. */
  readFrom(from: number): Extract<CoreEvent, { type: "journal-read" }> {
    return { type: "journal-read", entries: this.entries.slice(from), next: this.end };
  }
}
