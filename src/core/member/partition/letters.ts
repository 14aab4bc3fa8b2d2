/** What the letters among a partition's records say about their tasks. Each map's key is the letter's offset. */
import type { Decision } from "../../protocol/decisions.ts";
import type { DeliveredBatch, DueCopy, EarlierLetter, Place } from "../../protocol/events.ts";
import type { FirstRecord } from "../../protocol/messages.ts";
import { forgetBelow } from "./waits.ts";

export class Letters {
  /** Task ids of records without an id of their own begin with this; "" if it is not known. */
  readonly idPrefix: string;
  /** J8: letters with a person's decision to run the task. Value: the parked record. */
  readonly decisions = new Map<number, Place>();
  readonly earlier = new Map<number, EarlierLetter>();
  /** J6: only for earlier letters of tasks without an id, whose first records may have been replayed. */
  readonly firstRecords = new Map<number, FirstRecord>();
  readonly copies = new Map<number, DueCopy>();
  /** J6: letters that name another consumer group. */
  readonly passedBy = new Map<number, true>();
  /** J15: the records that are no tasks, as in `DeliveredBatch`. */
  readonly filtered = new Map<number, boolean>();

  constructor(idPrefix: string) {
    this.idPrefix = idPrefix;
  }

  /** J14: the person's decision that this record carries. */
  decisionAt(offset: number): Decision | undefined {
    return this.copies.get(offset)?.decision;
  }

  /** Adds to `toAsk` the offsets of the letters about which the leader must decide. */
  take(batch: DeliveredBatch, toAsk: number[]): void {
    takeBelow(batch.nextPosition, this.passedBy, batch.passedBy);
    takeBelow(batch.nextPosition, this.filtered, batch.filtered);
    takeBelow(batch.nextPosition, this.earlier, batch.earlierLetters, toAsk);
    takeBelow(batch.nextPosition, this.decisions, batch.decisions, toAsk);
    takeBelow(batch.nextPosition, this.copies, batch.copies, toAsk);
  }

  /** If `id` was made from the place of a record, returns this place. Letters can have such ids. */
  originalOf(id: string): Place | null {
    if (this.idPrefix === "" || !id.startsWith(this.idPrefix)) return null;
    const place = /^(\d{1,5}):(\d{1,16})$/.exec(id.slice(this.idPrefix.length));
    return place === null ? null : [Number(place[1]), Number(place[2])];
  }

  forgetBelow(base: number): void {
    for (const known of [this.decisions, this.earlier, this.firstRecords, this.copies, this.passedBy, this.filtered])
      forgetBelow(known, base);
  }
}

/** The window has no room yet for letters from `end` on. */
function takeBelow<T>(end: number, known: Map<number, T>, told?: ReadonlyMap<number, T>, taken?: number[]): void {
  told?.forEach((letter, offset) => {
    if (offset >= end) return;
    known.set(offset, letter);
    taken?.push(offset);
  });
}
