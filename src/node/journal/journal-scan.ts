/**
 * Reads a part of the journal again. The leader needs that for rows that may be older than the task ids in its memory,
 * the dedup window (J13). `UnresolvedTaskReconciler` needs it to compare the rows with the delayed, dead and parked
 * tasks. A row records how one task ended, and has the 64-bit hash of its task id as two halves, `hi` and `lo`.
 */
import type { EffectOf } from "../../core/protocol/effects.ts";
import { dedupClassAt } from "../../core/protocol/outcomes.ts";
import type { JournalEntry, SearchedRows } from "../../core/protocol/rows.ts";
import { bisect } from "../../util/bisect.ts";
import type { LogEnds, DirectTopic } from "../../backends/task-log/task-log.ts";
import { type DecodedRecord, decodeJournal } from "./format/journal-record.ts";
import type { RowTranslator } from "./journal-rows.ts";
import type { CellRecordReader } from "./journal-snapshot.ts";
import type { RecentRecords } from "./recent-records.ts";

interface JournalScanOptions {
  readonly topic: DirectTopic;
  /** An operator raises the dedup epoch to make the cell forget all task ids. Rows of earlier ones do not count. */
  readonly head: Pick<DecodedRecord, "group" | "dedupEpoch">;
  readonly records: CellRecordReader;
  readonly rows: RowTranslator;
  readonly recent: RecentRecords;
}

export class JournalScan {
  readonly #options: JournalScanOptions;

  constructor(options: JournalScanOptions) {
    this.#options = options;
  }

  /** The journal's first and end offset. (The `ends` of rows are something else: the outcomes of their tasks.) */
  ends(): Promise<LogEnds> {
    return this.#options.topic.ends();
  }

  /** On Kafka this takes one request, and `ends` three. */
  async end(): Promise<number> {
    return this.#options.topic.end?.() ?? (await this.ends()).logEnd;
  }

  /** Leaves out what the retention has deleted. To know whether it has, call `ends` afterwards. */
  async *between(from: number, to: number): AsyncIterable<JournalEntry> {
    const { recent, rows } = this.#options;
    let offset = from;
    for (let record; offset < to && (record = await recent.get(offset)); offset++) yield rows.toEntry(offset, record);
    yield* this.#read(offset, to);
  }

  async *#read(from: number, to: number): AsyncIterable<JournalEntry> {
    const { records, rows } = this.#options;
    for await (const { offset, record } of records.between(from, to)) yield rows.toEntry(offset, record);
  }

  /**
   * Finds the rows in [from, to) whose hashes have one of the lower halves `lows`. The returned `logStart` shows from
   * where on the result is complete.
   */
  async find(wanted: Pick<EffectOf<"search-rows">, "lows" | "from" | "to">): Promise<SearchedRows> {
    const lows = new Set(wanted.lows);
    const rows: SearchedRows["rows"][] = [];
    const epochStart = wanted.from === 0 ? await this.#findEpochStart() : 0;
    for await (const entry of this.#read(Math.max(wanted.from, epochStart), wanted.to)) {
      const found = findRowsByLowHash(lows, entry);
      if (found.length > 0) rows.push(found);
    }
    const { logStart } = await this.ends();
    // If the retention has deleted only records of earlier dedup epochs, no row is missing.
    return { rows: rows.flat(), logStart: logStart <= epochStart ? 0 : logStart };
  }

  /**
   * Returns an offset below which the journal has no record of this dedup epoch, or 0. Only a record of this group
   * proves that: another group that shares the journal has epochs of its own.
   */
  async #findEpochStart(): Promise<number> {
    const { group, dedupEpoch } = this.#options.head;
    if (dedupEpoch === 0) return 0;
    const { logStart, logEnd } = await this.ends();
    const lastOld = await bisect(logStart - 1, logEnd, async (offset) => {
      const [first] = (await this.#options.topic.read(offset, 0)).records;
      const record = decodeJournal(first?.value ?? null);
      return record?.group === group && record.dedupEpoch < dedupEpoch;
    });
    return lastOld < logStart ? 0 : lastOld + 1;
  }
}

/** Returns the rows whose hashes have one of these lower halves. */
export function findRowsByLowHash(lows: ReadonlySet<number>, { offset, rows }: JournalEntry): SearchedRows["rows"] {
  const found: SearchedRows["rows"][number][] = [];
  for (const { hashes, ends } of rows)
    for (let i = 0; 2 * i < hashes.length; i++)
      if (lows.has(hashes[2 * i + 1]!))
        found.push({ hi: hashes[2 * i]!, lo: hashes[2 * i + 1]!, offset, outcomeClass: dedupClassAt(ends, i) });
  return found;
}
