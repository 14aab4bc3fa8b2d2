/**
 * Writes this node's tallies into the journal: one at its start, and one after each minute in which it has worked. It
 * takes them from counters that the node has anyway. It also writes the day's sum when that is due.
 *
 * Invariant: nothing waits for these writes. They have a producer of their own, so they never queue before a row, and
 * `close` aborts them. A write that fails is repeated. What is unwritten at a stop goes into the shutdown marker.
 */
import type { TaskProducer } from "../../../backends/task-log/task-log.ts";
import { describeError, RecordRefusedError } from "../../../util/errors.ts";
import type { RuntimeLog } from "../../../util/log.ts";
import { encodeSpecial, type JournalHead } from "../format/journal-record.ts";
import { ALL_TOPICS, type Batch, type Tally, type TopicCount } from "../format/journal-throughput.ts";
import { packedBytes, stepAt } from "./step-counts.ts";
import type { ThroughputReader } from "./throughput-reader.ts";

const MINUTE_MS = 60_000;
const AGAIN_MS = 10_000;
/** Usually one node writes a sum, and the others have read it before their turn comes. */
const SUM_TURN_MS = 2_000;
/** With so many unwritten batches, new counts wait in the counters, and will be shown too early. */
const UNWRITTEN_MAX = 3;
/** Of one batch. That holds 1,000 topics with names of 45 characters. */
export const BATCH_BYTES_MAX = 64_000;

/** The topics that the node has counted, and their failed attempts since its start. */
export type ReadTotals = () => readonly { readonly topic: string; readonly failedAttempts: number }[];

export interface ThroughputWriterOptions {
  readonly node: string;
  readonly journalTopic: string;
  readonly producer: TaskProducer;
  readonly reader: ThroughputReader;
  /** Returns null while the node must not write. */
  readonly head: () => JournalHead | null;
  /** How many nodes come before this one in the turns to write a sum. */
  readonly rank: () => number;
  readonly log: RuntimeLog;
}

export class ThroughputWriter {
  readonly #options: ThroughputWriterOptions;
  readonly #startedMs = Math.floor(Date.now());
  /** By topic: the totals at `#countedToMs`. */
  readonly #counted = new Map<string, number>();
  #countedToMs = this.#startedMs;
  #lastBatch = 0;
  #unwritten: Batch[] = [];
  /** The `toMs` of the newest tally that is needed, and of the newest that was written. */
  #neededToMs = this.#startedMs;
  #writtenToMs: number | null = null;
  #sumDueSince: number | null = null;
  /** By the `now` of `poll`. Infinity during a write. */
  #writesAt = 0;
  #hasWarned = false;

  constructor(options: ThroughputWriterOptions) {
    this.#options = options;
  }

  /**
   * Call this after each step, so that a minute ends on time. A node that stops only counts: its record could follow another node's shutdown marker,
   * and only markers may be at the end of a journal that is copied (J11).
   */
  poll(totals: ReadTotals, now: number, isStopping: boolean): void {
    const { node, reader, head, rank } = this.#options;
    const nowMs = Math.floor(Date.now());
    const isNewMinute = Math.floor(nowMs / MINUTE_MS) !== Math.floor(this.#countedToMs / MINUTE_MS);
    if (isNewMinute && this.#unwritten.length < UNWRITTEN_MAX) {
      this.#count(totals, nowMs);
      if (this.#unwritten.length > 0 || reader.day.hasUncountedRows(node)) this.#neededToMs = nowMs;
    }
    this.#sumDueSince = reader.isSumDue ? (this.#sumDueSince ?? now) : null;
    if (isStopping || now < this.#writesAt) return;
    const needsTally = this.#writtenToMs !== this.#neededToMs;
    const needsSum = this.#sumDueSince !== null && now >= this.#sumDueSince + rank() * SUM_TURN_MS;
    const fields = needsTally || needsSum ? head() : null;
    if (fields === null) return;
    this.#writesAt = Infinity;
    (needsTally ? this.#writeTally(fields) : this.#writeSum(fields, now)).then(
      () => (this.#writesAt = 0),
      (error: unknown) => {
        this.#writesAt = now + AGAIN_MS;
        this.#warnIfRefused(error);
      },
    );
  }

  /** For the shutdown marker. */
  lastTally(totals: ReadTotals): Tally {
    this.#count(totals, Math.floor(Date.now()));
    return this.#tally();
  }

  async close(): Promise<void> {
    const { producer } = this.#options;
    producer.abort?.();
    await producer.close();
  }

  /** Makes a batch of what the counters have gained. */
  #count(totals: ReadTotals, nowMs: number): void {
    const gains: TopicCount[] = [];
    for (const { topic, failedAttempts } of totals()) {
      const gain = failedAttempts - (this.#counted.get(topic) ?? 0);
      if (gain <= 0) continue;
      gains.push([topic, 0, gain]);
      this.#counted.set(topic, failedAttempts);
    }
    if (gains.length > 0) this.#unwritten.push([++this.#lastBatch, stepAt(this.#countedToMs), withTotal(gains)]);
    this.#countedToMs = nowMs;
  }

  #tally(): Tally {
    return { startedMs: this.#startedMs, toMs: this.#countedToMs, batches: [...this.#unwritten] };
  }

  async #writeTally(head: JournalHead): Promise<void> {
    const [tally, neededToMs] = [this.#tally(), this.#neededToMs];
    await this.#send(encodeSpecial(head, { tally }));
    this.#unwritten = this.#unwritten.slice(tally.batches.length);
    this.#writtenToMs = neededToMs;
  }

  async #writeSum(head: JournalHead, now: number): Promise<void> {
    await this.#send(encodeSpecial(head, { day: this.#options.reader.sum(head.atMs) }));
    this.#sumDueSince = now + AGAIN_MS; // it stays due until this node has read it back
  }

  /** Other errors also hit the rows, and raise the journal's alarm. */
  #warnIfRefused(error: unknown): void {
    if (this.#hasWarned || !(error instanceof RecordRefusedError)) return;
    this.#hasWarned = true;
    this.#options.log("warn", `the dashboard's chart will have gaps: ${describeError(error)}`, {});
  }

  #send(value: Uint8Array): Promise<void> {
    return this.#options.producer.send(this.#options.journalTopic, [{ partition: 0, value }]);
  }
}

/** Returns the total of all topics, and as many topics as fit, the busiest first. */
function withTotal(gains: readonly TopicCount[]): TopicCount[] {
  const total = gains.reduce((sum, [, , failed]) => sum + failed, 0);
  const busiest = gains.toSorted((a, b) => b[2] - a[2]);
  let bytes = 0;
  const fitting = busiest.filter(([topic, ...counts]) => (bytes += packedBytes(topic, counts)) <= BATCH_BYTES_MAX);
  return [[ALL_TOPICS, 0, total], ...fitting];
}
