/**
 * Reads ranges and single offsets of one partition of a `DirectTopic`, such as the journal or a side topic. This is
 * the one place that decides what a response without records means:
 *
 * - `next` has moved: the offsets hold transaction markers, or compaction removed their records. Read on.
 * - The position is below `logStart`: the retention deleted it. Read on from there.
 * - The position is at the log's end. Only `ends` proves that, because a new leader's high watermark can lag.
 * - Otherwise the broker left out records that may exist. Try again, then fail. To skip them could lose a task.
 */
import { VouchError } from "../../util/errors.ts";
import { garbage } from "../../util/garbage.ts";
import { lowerBound } from "../../util/typed-arrays.ts";
import { yieldToEventLoop } from "../../util/waiting.ts";
import type { DirectTopic, LogEnds, LogPart, TaskRecord } from "./task-log.ts";

export interface NamedLog {
  readonly name: string;
  readonly topic: Pick<DirectTopic, "read" | "ends">;
}

export interface PartitionReaderOptions {
  /**
   * For long scans beside the node's tasks: each read first yields to the event loop, and its garbage is freed soon.
   */
  readonly inBackground?: boolean;
  /**
   * A range stops at the log's end. By default that is an error, because the log has lost records that the caller
   * expects.
   */
  readonly mayEndEarly?: boolean;
  /** An estimate of a record's size, by which the reads of a range are sized. */
  readonly recordBytes?: number;
}

const TRIES = 10;
/** Each retry waits this long for records. A new leader hides them until its followers have fetched from it. */
const RETRY_WAIT_MS = 250;
const RANGE_BYTES_MAX = 256 * 1024;
/** An estimate of a record's size, so that a background read fetches little more than it needs. */
const RECORD_BYTES = 2 * 1024;

export class PartitionReader {
  readonly #log: NamedLog;
  readonly #partition: number;
  readonly #options: PartitionReaderOptions;

  constructor(log: NamedLog, partition: number = 0, options: PartitionReaderOptions = {}) {
    this.#log = log;
    this.#partition = partition;
    this.#options = options;
  }

  /** `next` is beyond `position`, unless the log ends there and `mayEndEarly` is set. @throws VouchError */
  async read(position: number, bytesMax?: number, recordsWanted?: number): Promise<LogPart> {
    const { name, topic } = this.#log;
    const { inBackground = false, mayEndEarly = false } = this.#options;
    for (let tries = 0; tries < TRIES; tries++) {
      // The embedded log reads synchronously, and would starve the event loop.
      if (inBackground) await yieldToEventLoop();
      const part = await topic.read(
        position,
        tries === 0 ? 0 : RETRY_WAIT_MS,
        bytesMax,
        this.#partition,
        recordsWanted,
      );
      if (inBackground) garbage.scanned(part.records.length);
      const next = Math.max(part.next, part.logStart);
      if (next > position) return { ...part, next };
      if (mayEndEarly && position >= (await topic.ends(this.#partition)).logEnd) return part;
    }
    throw new VouchError("unavailable", `partition ${this.#partition} of ${name} gave no record at offset ${position}`);
  }

  /** Yields the records from offset `from` on and below `to`, one read at a time. */
  async *readRange(from: number, to: number): AsyncGenerator<LogPart> {
    for (let position = from; position < to;) {
      const part = await this.read(position, this.#bytesFor(to - position), to - position);
      if (part.next === position) return;
      yield partBefore(to, part);
      position = part.next;
    }
  }

  /** Yields each offset with its record, one read at a time; null if it was deleted. `offsets` must rise. */
  async *readOffsets(
    offsets: readonly number[],
  ): AsyncGenerator<(readonly [offset: number, record: TaskRecord | null])[]> {
    for (let i = 0; i < offsets.length;) {
      const first = offsets[i]!;
      const last = offsets[lowerBound(offsets, offsets.length, first + RANGE_BYTES_MAX / RECORD_BYTES) - 1]!;
      // To stop at a gap would save decoding, but a large batch would be fetched again for each of its offsets.
      const { records, next } = await this.read(first, this.#bytesFor(last + 1 - first), offsets.at(-1)! + 1 - first);
      if (next === first) return;
      const found = new Map(records.map((record) => [record.offset, record]));
      const covered = offsets.slice(i, lowerBound(offsets, offsets.length, next));
      yield covered.map((offset) => [offset, found.get(offset) ?? null]);
      i += covered.length;
    }
  }

  #bytesFor(records: number): number | undefined {
    const { inBackground, recordBytes = inBackground ? RECORD_BYTES : undefined } = this.#options;
    return recordBytes && Math.min(RANGE_BYTES_MAX, records * recordBytes);
  }
}

export function backgroundReader(log: NamedLog, partition: number): PartitionReader {
  return new PartitionReader(log, partition, { inBackground: true });
}

/**
 * Yields the ranges in which to search a log from its end, because Kafka reads only forwards. Each is twice as long as
 * the one before, so the cost depends on how far back the wanted records lie, and not on the log's size. For offsets 0
 * to 99 and a first length of 16, they are [84, 100), [52, 84) and [0, 52).
 */
export function* rangesBackwards(
  { logStart, logEnd }: LogEnds,
  firstLength: number,
): Generator<{ readonly from: number; readonly to: number }, void> {
  for (let to = logEnd, length = firstLength; to > logStart; to -= length, length *= 2)
    yield { from: Math.max(logStart, to - length), to };
}

/** Returns `part` without the records from offset `to` on. */
export function partBefore(to: number, part: LogPart): LogPart {
  return part.next <= to ? part : { ...part, next: to, records: part.records.filter(({ offset }) => offset < to) };
}
