/**
 * Which letters wait for the first record of their task (J6). A letter is younger than that record, so these waits form
 * no circle. After the loss of a log they can: other records, and so other letters, have the places that letters name.
 */
import type { PartitionId, PlaceOf } from "../../protocol/identity.ts";

export class LetterWaits {
  /** The first letter that waits in each partition. If any letters wait for ever, some of these form a circle. */
  readonly #first = new Map<PartitionId, { readonly letter: PlaceOf; readonly original: PlaceOf }>();
  readonly #isFinished: (letter: PlaceOf) => boolean;

  constructor(isFinished: (letter: PlaceOf) => boolean) {
    this.#isFinished = isFinished;
  }

  add(letter: PlaceOf, original: PlaceOf): void {
    const known = this.#first.get(letter.partitionId)?.letter;
    if (known === undefined || letter.offset < known.offset || this.#isFinished(known))
      this.#first.set(letter.partitionId, { letter, original });
  }

  /** Whether a letter is known to have this place. Then no task's first record has it. */
  isLetter({ partitionId, offset }: PlaceOf): boolean {
    return this.#first.get(partitionId)?.letter.offset === offset;
  }

  /** A record counts as behind all earlier ones of its partition, because a partition is read only up to its span. */
  closesCircle(letter: PlaceOf, original: PlaceOf): boolean {
    let place = original;
    for (let steps = 0; steps <= this.#first.size; steps++) {
      if (place.partitionId === letter.partitionId) return place.offset >= letter.offset;
      const next = this.#first.get(place.partitionId);
      if (next === undefined || next.letter.offset > place.offset || this.#isFinished(next.letter)) return false;
      place = next.original;
    }
    return false;
  }
}
