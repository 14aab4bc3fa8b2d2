/**
 * Estimates the age of a journal offset in the two units in which Kafka's retention counts: the bytes written since,
 * and the time. `JournalWindow` uses it to write a snapshot before the retention deletes rows.
 */

export interface Age {
  readonly bytes: number;
  readonly ms: number;
}

interface Sample {
  readonly offset: number;
  readonly bytesBefore: number;
  readonly atMs: number;
}

/**
 * A new sample is taken when the journal has grown by this fraction of the bytes or the time that the samples cover.
 */
const STEP = 1 / 64;

export class JournalAges {
  #samples: Sample[] = [];
  #bytes = 0;

  /**
   * Call this in the order of the journal. `bytes`: the size of the records from `offset` up to that of the next call.
   */
  add(offset: number, bytes: number, atMs: number): void {
    const first = this.#samples[0];
    const last = this.#samples.at(-1);
    const isStep =
      first === undefined ||
      this.#bytes - last!.bytesBefore > STEP * (this.#bytes - first.bytesBefore) ||
      atMs - last!.atMs > STEP * Math.abs(atMs - first.atMs);
    if (isStep) this.#samples.push({ offset, bytesBefore: this.#bytes, atMs });
    this.#bytes += bytes;
  }

  /** The age of this offset, or a little more. Earlier offsets than the first known one get its age. */
  ageAt(offset: number, nowMs: number): Age {
    const sample = this.#samples.findLast((each) => each.offset <= offset) ?? this.#samples[0];
    return sample === undefined ? { bytes: 0, ms: 0 } : this.#ageOf(sample, nowMs);
  }

  /** Returns an offset from which on the journal is younger than this; Infinity if no record is. */
  firstOffsetYoungerThan({ bytes, ms }: Age, nowMs: number): number {
    const lastOld = this.#samples.findLastIndex((sample) => {
      const age = this.#ageOf(sample, nowMs);
      return age.bytes > bytes || age.ms > ms;
    });
    return this.#samples[lastOld + 1]?.offset ?? Infinity;
  }

  /** Forgets the part before this offset. */
  beginAt(offset: number): void {
    const kept = this.#samples.findLastIndex((sample) => sample.offset <= offset);
    this.#samples = this.#samples.slice(Math.max(0, kept));
  }

  /** Adds a sample at the journal's present end, so that the age of this offset is exact. */
  endAt(offset: number, nowMs: number): void {
    this.#samples.push({ offset, bytesBefore: this.#bytes, atMs: nowMs });
  }

  /** Call this when the journal has lost its records from `offset` on. */
  lostFrom(offset: number): void {
    this.#samples = this.#samples.filter((sample) => sample.offset < offset);
  }

  #ageOf({ bytesBefore, atMs }: Sample, nowMs: number): Age {
    return { bytes: this.#bytes - bytesBefore, ms: nowMs - atMs };
  }
}
