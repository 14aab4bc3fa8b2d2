/**
 * Builds the `Day` from the journal's records, and knows when its sum must be written again. It also has the last minute.
 *
 * A starting node reads only the newest records one by one: those after the last checkpoint that it uses, after the
 * snapshot, and with the newest task ids. It must find a `DaySum` among them. So a sum is due well before the last one
 * leaves any of these three ranges. A quiet cell needs none for days, because a start reads all its records anyway.
 */
import { TIMES_MAX } from "../../../core/journal/id-memory.ts";
import type { DecodedRecord } from "../format/journal-record.ts";
import type { DaySum, Tally } from "../format/journal-throughput.ts";
import { Day } from "./day.ts";
import { EndCounter } from "./end-counter.ts";

/** No checkpoint replaces the newest `TIMES_MAX` records. */
const RECORDS_PER_SUM = TIMES_MAX / 4;
/** A sum arrives within this time. It lacks the tallies and rows that were written meanwhile. */
const SUM_ARRIVES_MS = 30_000;
const MINUTE_MS = 60_000;

/** Tasks that have ended, according to the record at `offset`, which was written at `atMs`. */
interface Ends {
  readonly offset: number;
  readonly atMs: number;
  readonly topic: string;
  readonly step: number;
  readonly count: number;
}

export class ThroughputReader {
  readonly day = new Day();
  /** A starting node reads the records of twice `remember` task ids (`replay-start.ts`). */
  readonly #idsPerSum: number;
  readonly #endCounter = new EndCounter();
  /** Of the last one to two minutes. */
  #recentEnds: Ends[] = [];
  #prunedAtMs = 0;
  #recentTallies: { readonly node: string; readonly atMs: number; readonly tally: Tally }[] = [];
  /** The offset of the newest sum, and the count of task ids before it. The journal's beginning stands for an empty sum. */
  #sum: { readonly offset: number; readonly ids: number } | null = { offset: 0, ids: 0 };
  #offset = 0;
  #ids = 0;

  constructor(remember: number) {
    this.#idsPerSum = remember / 2;
  }

  get isSumDue(): boolean {
    const sum = this.#sum;
    return sum === null || this.#offset - sum.offset >= RECORDS_PER_SUM || this.#ids - sum.ids >= this.#idsPerSum;
  }

  /** By topic: the tasks that ended in the last minute, in the whole cell. */
  lastMinute(nowMs: number): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const { atMs, topic, count } of this.#recentEnds)
      if (atMs > nowMs - MINUTE_MS) counts.set(topic, (counts.get(topic) ?? 0) + count);
    return counts;
  }

  sum(nowMs: number): DaySum {
    return { ...this.day.sum(nowMs), lastOffset: this.#offset };
  }

  /** Call this for each record of the cell's group that is read, in order. A record may come again after a loss. */
  read(offset: number, record: DecodedRecord): void {
    const { node, atMs, rows, tally, day, closing, snapshot, formerOffset } = record;
    this.#offset = offset;
    this.#ids = Math.max(this.#ids, record.named);
    // A record that a repair has written again is old: tallies before it have covered its rows, and are not in its sum.
    const isNew = formerOffset === undefined;
    if (rows.length > 0 && isNew) {
      this.day.addRows(node, atMs);
      this.#countEnds(offset, record);
    }
    if (tally !== undefined) {
      this.day.addTally(node, tally, Date.now());
      if (closing !== null) this.day.addStop(node, tally);
      this.#recentTallies = this.#recentTallies.filter((each) => Math.abs(atMs - each.atMs) < SUM_ARRIVES_MS);
      this.#recentTallies.push({ node, atMs, tally });
    }
    const sumOffset = this.#sum?.offset ?? 0;
    const isReplaced = snapshot !== undefined && "parts" in snapshot && snapshot.to > sumOffset;
    if (isReplaced || offset < sumOffset) this.#sum = null;
    if (day !== undefined && isNew) this.#readSum(day);
  }

  #countEnds(offset: number, record: DecodedRecord): void {
    const [{ atMs }, nowMs] = [record, Date.now()];
    // A starting node reads old records, and a writer's clock can be ahead.
    const readToMs = Math.min(atMs, nowMs);
    if (readToMs >= this.#prunedAtMs + MINUTE_MS || nowMs < this.#prunedAtMs) {
      this.#recentEnds = this.#recentEnds.filter((each) => each.atMs > readToMs - MINUTE_MS);
      this.#prunedAtMs = readToMs;
    }
    for (const rows of record.rows)
      for (const [step, count] of this.#endCounter.count(record, rows)) {
        this.day.addEnds(rows.topic, step, count, nowMs);
        this.#recentEnds.push({ offset, atMs, topic: rows.topic, step, count });
      }
  }

  #readSum(sum: DaySum): void {
    const nowMs = Date.now();
    const summed = Day.of(sum, nowMs);
    for (const { node, tally } of this.#recentTallies) summed.addTally(node, tally, nowMs);
    for (const { offset, topic, step, count } of this.#recentEnds)
      if (offset > (sum.lastOffset ?? Infinity)) summed.addEnds(topic, step, count, nowMs);
    this.day.merge(summed, nowMs);
    this.#sum = { offset: this.#offset, ids: this.#ids };
  }

  /** Call this when the node passes over records. */
  skip(): void {
    this.day.markSkipped();
    this.#recentTallies = [];
    this.#sum = null;
  }
}
