/**
 * Reads records that lie scattered over a partition, in few round trips. A fetch has one offset for each partition, so
 * reading 100,000 records in turn would take 17 minutes at 10 ms each. Instead, records that lie close together share a
 * read, and the reads go out in waves.
 *
 * Example: the offsets 0, 5, 10, 900 and 5,000 are wanted. With records of 500 bytes, one wave has three reads: for 0 to
 * 10, for 900, and for 5,000. With records of 100 kB, the gaps cost more than a request, so it has five.
 *
 * A fetch is limited in bytes, and its first batch always comes whole. Neither the sizes of records nor those of batches
 * are known beforehand, so each wave is planned with the sizes that the last one has met. A wrong estimate never skips
 * a record: what a read has not reached is part of the next wave.
 *
 * Invariant: a wave asks for at most `WAVE_BYTES_MAX`. It gets more only if it meets larger batches than the last wave,
 * and then at most one such batch for each read.
 */
import { VouchError } from "../../util/errors.ts";
import { lowerBound } from "../../util/typed-arrays.ts";
import type { PartitionReader } from "./partition-reader.ts";
import { estimateRecordBytes } from "./split.ts";
import type { LogPart, TaskRecord } from "./task-log.ts";

const MIB = 1024 * 1024;
const READ_BYTES_MAX = MIB;
const WAVE_BYTES_MAX = 4 * MIB;
/** A record keeps its whole response in memory. So a call begins no further wave once it has fetched this much. */
const CALL_BYTES_MAX = 16 * MIB;
const OFFSETS_PER_CALL_MAX = 2_000;
const WAVE_READS_MAX = 64;
/** A wave has at most so many times the reads of the largest one before. */
const WAVE_GROWTH = 4;
/** Under a quota or on a slow link, the last reads of a large wave would time out. After a slow one, waves begin anew. */
const SLOW_WAVE_MS = 2_000;
/** One read covers several wanted records if at least one in so many of its offsets is wanted. */
const OFFSETS_PER_WANTED_MAX = 8;
/** A larger gap between two wanted records costs more than a request. */
const GAP_BYTES_MAX = 32 * 1024;
/** A read of several records asks for more than their size, because the broker cuts its last batch off. */
const SPARE_ROOM = 1.25;
/** What a record takes beside its value: the first guess, and what counts towards the `bytesMax` of a call. */
const OVERHEAD_BYTES = 256;

export interface ScatteredRecords {
  readonly records: TaskRecord[];
  /** The offsets whose records were deleted. */
  readonly missing: number[];
}

interface PlannedRead {
  readonly position: number;
  readonly bytesMax: number;
}

/** By offset. Null if the record was deleted. */
type Found = Map<number, TaskRecord | null>;

export class ScatteredReader {
  readonly #reader: Pick<PartitionReader, "read">;
  #readsMax = 1;
  #overheadBytes = OVERHEAD_BYTES;
  #bytesPerOffset = OVERHEAD_BYTES;
  /** The largest batch that came although its read had asked for less. */
  #batchBytes = 0;
  /** How many offsets such batches reached beyond the position of their reads, on average. */
  #batchReach = 0;

  constructor(reader: Pick<PartitionReader, "read">) {
    this.#reader = reader;
  }

  /**
   * Returns the first of these records, up to about `bytesMax`. That is at least one, unless the log ends before it.
   * `offsets` must rise.
   */
  async read(offsets: readonly number[], bytesMax: number = Infinity): Promise<ScatteredRecords> {
    const found: Found = new Map();
    for (let fetchedBytes = 0; fetchedBytes < CALL_BYTES_MAX;) {
      const unread = this.#firstWithin(bytesMax, offsets, found).filter((offset) => !found.has(offset));
      if (unread.length === 0) break;
      fetchedBytes += await this.#readWave(this.#plan(unread), offsets, found);
      if (!found.has(unread[0]!)) break; // the log ends there
    }
    const result: ScatteredRecords = { records: [], missing: [] };
    for (const offset of this.#firstWithin(bytesMax, offsets, found)) {
      const record = found.get(offset);
      if (record === undefined) break;
      if (record === null) result.missing.push(offset);
      else result.records.push(record);
    }
    return result;
  }

  /** Yields the records that still exist, in order. `offsets` must rise. @throws VouchError if the log ends before one */
  async *readAll(offsets: readonly number[]): AsyncGenerator<TaskRecord> {
    for (let from = 0; from < offsets.length;) {
      const { records, missing } = await this.read(offsets.slice(from, from + OFFSETS_PER_CALL_MAX));
      if (records.length + missing.length === 0)
        throw new VouchError("unavailable", `the log ends before offset ${offsets[from]}`);
      from += records.length + missing.length;
      yield* records;
    }
  }

  #firstWithin(bytesMax: number, offsets: readonly number[], found: Found): readonly number[] {
    const usualValueBytes = Math.max(0, this.#bytesPerOffset - this.#overheadBytes);
    let count = 0;
    for (let bytes = 0; count < offsets.length && bytes < bytesMax; count++) {
      const record = found.get(offsets[count]!);
      if (record !== null) bytes += OVERHEAD_BYTES + (record?.value?.length ?? usualValueBytes);
    }
    return offsets.slice(0, count);
  }

  #plan(offsets: readonly number[]): PlannedRead[] {
    const reads: PlannedRead[] = [];
    for (let first = 0, waveBytes = 0; first < offsets.length && reads.length < this.#readsMax;) {
      const position = offsets[first]!;
      const last = this.#lastOfRead(offsets, first);
      const bytesMax = last === first ? 1 : this.#bytesToRead(position, offsets[last]!);
      waveBytes += Math.max(bytesMax, this.#batchBytes, this.#bytesPerOffset);
      if (reads.length > 0 && waveBytes > WAVE_BYTES_MAX) break;
      reads.push({ position, bytesMax });
      // A second read within a large batch would fetch all of that batch again.
      first = Math.max(last + 1, lowerBound(offsets, offsets.length, position + this.#batchReach));
    }
    return reads;
  }

  /** Returns the index of the last offset that a read from `offsets[first]` should cover. */
  #lastOfRead(offsets: readonly number[], first: number): number {
    const position = offsets[first]!;
    for (let last = first; ; last++) {
      const next = offsets[last + 1] ?? Infinity;
      const isDense = next - position <= OFFSETS_PER_WANTED_MAX * (last + 1 - first);
      const isNear = (next - offsets[last]! - 1) * this.#bytesPerOffset <= GAP_BYTES_MAX;
      if (!isDense || !isNear || this.#bytesToRead(position, next) > READ_BYTES_MAX) return last;
    }
  }

  #bytesToRead(firstOffset: number, lastOffset: number): number {
    return Math.ceil((lastOffset + 1 - firstOffset) * this.#bytesPerOffset * SPARE_ROOM);
  }

  /** Adds the `wanted` offsets that the reads reach to `found`. Returns the bytes of the responses. */
  async #readWave(reads: readonly PlannedRead[], wanted: readonly number[], found: Found): Promise<number> {
    const beganAtMs = performance.now();
    const readsMax = Math.min(WAVE_READS_MAX, Math.max(this.#readsMax, WAVE_GROWTH * reads.length));
    this.#readsMax = 1; // stays if a read fails
    const parts = await Promise.all(reads.map(({ position, bytesMax }) => this.#reader.read(position, bytesMax)));
    if (performance.now() - beganAtMs < SLOW_WAVE_MS) this.#readsMax = readsMax;
    for (const [index, { records, next }] of parts.entries()) {
      const from = lowerBound(wanted, wanted.length, reads[index]!.position);
      for (const offset of wanted.slice(from, lowerBound(wanted, wanted.length, next))) found.set(offset, null);
      for (const record of records) if (found.has(record.offset)) found.set(record.offset, record);
    }
    return this.#learnSizes(reads, parts);
  }

  /** Returns the bytes of the responses. */
  #learnSizes(reads: readonly PlannedRead[], parts: readonly LogPart[]): number {
    const sample = parts.find(({ records }) => records.length > 0)?.records[0];
    if (sample === undefined) return 0;
    this.#overheadBytes = estimateRecordBytes({ key: sample.key, value: null, headers: sample.headers });
    const total = { recordBytes: 0, responseBytes: 0, offsets: 0, batchReach: 0 };
    this.#batchBytes = 0;
    for (const [index, { records, next, fetchedBytes }] of parts.entries()) {
      const { position, bytesMax } = reads[index]!;
      const recordBytes = records.reduce((sum, { value }) => sum + this.#overheadBytes + (value?.length ?? 0), 0);
      // A response also has the records of its first batch that lie before `position`. It may be compressed.
      const responseBytes = Math.max(recordBytes, fetchedBytes ?? 0);
      total.recordBytes += recordBytes;
      total.responseBytes += responseBytes;
      total.offsets += next - position;
      if (responseBytes <= SPARE_ROOM * bytesMax) continue;
      this.#batchBytes = Math.max(this.#batchBytes, responseBytes);
      total.batchReach += next - position;
    }
    this.#bytesPerOffset = total.recordBytes / total.offsets;
    this.#batchReach = total.batchReach / parts.length;
    return total.responseBytes;
  }
}
