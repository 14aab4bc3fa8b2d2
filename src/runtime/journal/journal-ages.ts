/** Knows roughly how old each place of the journal is, in the two units in which its retention counts. */

export interface Age {
  readonly bytes: number;
  readonly ms: number;
}

interface Mark {
  readonly offset: number;
  readonly bytesBefore: number;
  readonly atMs: number;
}

/** A new mark comes when the journal has grown by this part of what the marks cover. */
const STEP = 1 / 64;

export class JournalAges {
  #marks: Mark[] = [];
  #bytes = 0;

  /** Call this in the order of the journal. `bytes`: of the records from `offset` up to the next call. */
  add(offset: number, bytes: number, atMs: number): void {
    const [first, last] = [this.#marks[0], this.#marks.at(-1)];
    const isStep =
      first === undefined ||
      this.#bytes - last!.bytesBefore > STEP * (this.#bytes - first.bytesBefore) ||
      atMs - last!.atMs > STEP * Math.abs(atMs - first.atMs);
    if (isStep) this.#marks.push({ offset, bytesBefore: this.#bytes, atMs });
    this.#bytes += bytes;
  }

  /** The age of this offset, or a little more. Earlier offsets than the first known one get its age. */
  of(offset: number, nowMs: number): Age {
    const mark = this.#marks.findLast((each) => each.offset <= offset) ?? this.#marks[0];
    return mark === undefined ? { bytes: 0, ms: 0 } : this.#ageOf(mark, nowMs);
  }

  /** Returns an offset from which on the journal is younger than this; Infinity if no record is. */
  youngerThan({ bytes, ms }: Age, nowMs: number): number {
    const lastOld = this.#marks.findLastIndex((mark) => {
      const age = this.#ageOf(mark, nowMs);
      return age.bytes > bytes || age.ms > ms;
    });
    return this.#marks[lastOld + 1]?.offset ?? Infinity;
  }

  /** Forgets the part before this offset. */
  beginAt(offset: number): void {
    const kept = this.#marks.findLastIndex((mark) => mark.offset <= offset);
    this.#marks = this.#marks.slice(Math.max(0, kept));
  }

  /** Makes `of` exact for this offset, at which the journal ends now. */
  endAt(offset: number, nowMs: number): void {
    this.#marks.push({ offset, bytesBefore: this.#bytes, atMs: nowMs });
  }

  lostFrom(offset: number): void {
    this.#marks = this.#marks.filter((mark) => mark.offset < offset);
  }

  #ageOf({ bytesBefore, atMs }: Mark, nowMs: number): Age {
    return { bytes: this.#bytes - bytesBefore, ms: nowMs - atMs };
  }
}
