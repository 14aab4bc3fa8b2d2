const NONE: readonly number[] = [];

/** The time when each offset is due. Knows the earliest time, so that most turns do not look at every offset. */
export class DueTimes extends Map<number, number> {
  /** Not later than the earliest time. */
  #next = Infinity;

  override set(offset: number, at: number): this {
    if (at < this.#next) this.#next = at;
    return super.set(offset, at);
  }

  /** Removes the offsets that are due, and returns them. */
  take(now: number): readonly number[] {
    if (now < this.#next) return NONE;
    const due: number[] = [];
    this.#next = Infinity;
    for (const [offset, at] of this) {
      if (at <= now) due.push(offset);
      else if (at < this.#next) this.#next = at;
    }
    for (const offset of due) this.delete(offset);
    return due;
  }
}
