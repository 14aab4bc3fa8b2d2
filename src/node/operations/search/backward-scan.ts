/**
 * Scans many partitions from their ends, and returns the matching records of all of them, the newest first. `KeySearch`
 * makes one scan for each page. All partitions are read, because a key's partition depends on the producer's
 * partitioner, and on how many partitions the topic had at the time.
 *
 * Kafka reads only forwards. So a partition is read in steps, each of which ends where the last one began. The
 * partition whose unread records are the newest goes next. So all partitions go back in time together, however unequal
 * their traffic is, and one time says how far the scan has come.
 *
 * Example: partition 0 is read back to 10:05, and has a match at 10:07. Partition 1 is read back to 10:20, so it may
 * have a newer match. It is read until it has passed 10:07, and only then is the match returned.
 *
 * The invariant: each match from `below` on has been returned. A match that was read and not returned stays below
 * `below`, so the next page reads it again. Timestamps only choose the order: a wrong one loses no record.
 */
import { type NamedLog, PartitionReader } from "../../../backends/task-log/partition-reader.ts";
import type { TaskRecord } from "../../../backends/task-log/task-log.ts";

/** How far the scan of one partition has come. */
export interface ScanPosition {
  /** The task topic. `log` is that topic, or one of its side topics. */
  readonly topic: string;
  readonly log: NamedLog;
  readonly partition: number;
  /** The offsets below this one are left. */
  below: number;
  /** What is left is no newer than this, as far as timestamps rise with offsets. */
  atMs: number;
  /** How many offsets the next step covers. */
  step: number;
}

/** The fields of a `ScanPosition` before its first step. The time is later than that of any record. */
export const UNREAD = { atMs: 1e14, step: 512 } as const;

const STEP_BYTES = 1024 * 1024;
/** If the records are suddenly much larger, a step is given up at this size, and is repeated with fewer offsets. */
const STEP_BYTES_MAX = 4 * STEP_BYTES;
/** Records of aborted transactions are fetched but not seen, so the bytes alone would let a step grow without end. */
const STEP_READS = 16;
/** Stands for the headers of a record, which would be costly to measure. */
const RECORD_BYTES = 100;
/** A partition's time is the highest of this many timestamps, so that a few wrong ones do not send it to the back. */
const TIMES_COMPARED = 8;

/** The outcome of a step. Its matches are in the order of their offsets, and are taken from the end. */
interface Step<Match> {
  readonly matches: {
    readonly offset: number;
    readonly atMs: number;
    /** How many records the step has up to and including this one. */
    readonly records: number;
    readonly match: Match;
  }[];
  /** The position after the last match is taken. */
  readonly end: Pick<ScanPosition, "below" | "atMs">;
}

export class BackwardScan<Match> {
  /** The time of the oldest record that it has looked at; Infinity if none has a time. */
  oldestMs = Infinity;
  #recordsRead = 0;
  readonly #positions: Set<ScanPosition>;
  readonly #steps = new Map<ScanPosition, Step<Match>>();
  readonly #match: (record: TaskRecord, position: ScanPosition) => Match | null;

  /** The scan changes `positions`. What `match` returns must not keep the record, which holds a whole response. */
  constructor(positions: readonly ScanPosition[], match: (record: TaskRecord, position: ScanPosition) => Match | null) {
    this.#positions = new Set(positions.filter(({ below }) => below > 0));
    this.#match = match;
  }

  /** How many records it has passed. Those up to a match that is not taken yet count for the next page. */
  get records(): number {
    return this.#steps.values().reduce((left, { matches }) => left - matches.at(-1)!.records, this.#recordsRead);
  }

  /** The partitions that have records left. */
  get positions(): ScanPosition[] {
    return [...this.#positions];
  }

  /** The partition whose turn it is; undefined at the end of the scan. */
  get newest(): ScanPosition | undefined {
    let newest: ScanPosition | undefined;
    for (const each of this.#positions) if (newest === undefined || each.atMs > newest.atMs) newest = each;
    return newest;
  }

  /** Returns the partition's next match, or undefined if the partition must be read first. */
  take(position: ScanPosition): Match | undefined {
    const step = this.#steps.get(position);
    if (step === undefined) return undefined;
    const { match } = step.matches.pop()!;
    this.#advance(position, step);
    return match;
  }

  /** Gives up the rest of a partition. */
  drop(position: ScanPosition): void {
    this.#positions.delete(position);
  }

  /** Reads the partition's next step. @throws VouchError */
  async read(position: ScanPosition): Promise<void> {
    const { log, partition, below } = position;
    const from = Math.max(0, below - position.step);
    const reader = new PartitionReader(log, partition, { inBackground: true, mayEndEarly: true });
    const matches: Step<Match>["matches"] = [];
    const oldestTimes: number[] = [];
    const nowMs = Date.now();
    let isFirstKept = from === 0;
    let records = 0;
    let bytes = 0;
    let reads = 0;
    for await (const part of reader.readRange(from, below)) {
      isFirstKept ||= part.logStart >= from;
      reads++;
      for (const record of part.records) {
        records++;
        const atMs = Math.min(record.timestampMs, nowMs);
        if (atMs > 0 && oldestTimes.length < TIMES_COMPARED) oldestTimes.push(atMs);
        bytes += RECORD_BYTES + (record.key?.length ?? 0) + (record.value?.length ?? 0);
        const match = this.#match(record, position);
        if (match !== null) matches.push({ offset: record.offset, atMs, records, match });
      }
      if (bytes > STEP_BYTES_MAX && part.next < below) {
        position.step = Math.ceil(records / 4);
        return;
      }
    }
    this.#recordsRead += records;
    this.oldestMs = Math.min(this.oldestMs, ...oldestTimes);
    position.step = Math.min(below, Math.ceil((below - from) * Math.min(4, STEP_BYTES / bytes, STEP_READS / reads)));
    const atMs = oldestTimes.length > 0 ? Math.max(...oldestTimes) : position.atMs;
    this.#advance(position, { matches, end: { below: isFirstKept ? 0 : from, atMs } });
  }

  /** Moves the position to just above the step's next match, or else to the step's end. */
  #advance(position: ScanPosition, step: Step<Match>): void {
    const next = step.matches.at(-1);
    if (next !== undefined) {
      this.#steps.set(position, step);
      Object.assign(position, { below: next.offset + 1, atMs: Math.max(next.atMs, step.end.atMs) });
      return;
    }
    this.#steps.delete(position);
    Object.assign(position, step.end);
    if (position.below === 0) this.drop(position);
  }
}
