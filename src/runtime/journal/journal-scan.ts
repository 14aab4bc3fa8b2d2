/** Reads a part of the journal again, for rows that the duplicate window may have forgotten (J13). */
import type { EffectOf } from "../../core/protocol/effects.ts";
import { outcomeClassAt } from "../../core/protocol/outcomes.ts";
import type { JournalEntry, SearchedRows } from "../../core/protocol/rows.ts";
import type { JournalEnds, JournalTopic } from "../../task-log/task-log.ts";
import type { RowTranslator } from "./journal-rows.ts";
import type { OwnRecords } from "./journal-snapshot.ts";

export class JournalScan {
  readonly #topic: JournalTopic;
  readonly #records: OwnRecords;
  readonly #rows: RowTranslator;

  constructor(topic: JournalTopic, records: OwnRecords, rows: RowTranslator) {
    this.#topic = topic;
    this.#records = records;
    this.#rows = rows;
  }

  ends(): Promise<JournalEnds> {
    return this.#topic.ends();
  }

  /** Leaves out what the retention has deleted. So ask for the `ends` afterwards. */
  async *between(from: number, to: number): AsyncIterable<JournalEntry> {
    for await (const { offset, record } of this.#records.between(from, to)) yield this.#rows.entryOf(offset, record);
  }

  async find(wanted: Pick<EffectOf<"search-rows">, "lows" | "from" | "to">): Promise<SearchedRows> {
    const lows = new Set(wanted.lows);
    const rows: SearchedRows["rows"][] = [];
    for await (const entry of this.between(wanted.from, wanted.to)) {
      const found = rowsWith(lows, entry);
      if (found.length > 0) rows.push(found);
    }
    return { rows: rows.flat(), logStart: (await this.ends()).logStart };
  }
}

/** Returns the rows whose hashes have one of these lower halves. */
export function rowsWith(lows: ReadonlySet<number>, { offset, rows }: JournalEntry): SearchedRows["rows"] {
  const found: SearchedRows["rows"][number][] = [];
  for (const { hashes, ends } of rows)
    for (let i = 0; 2 * i < hashes.length; i++)
      if (lows.has(hashes[2 * i + 1]!))
        found.push({ hi: hashes[2 * i]!, lo: hashes[2 * i + 1]!, offset, outcomeClass: outcomeClassAt(ends, i) });
  return found;
}
