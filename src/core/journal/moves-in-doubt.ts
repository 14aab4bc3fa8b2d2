/**
 * Remembers when a task of each topic last moved to `<topic>.later` in doubt. The effect of such a task may still arrive,
 * and only the leader knows until when. So every node keeps this for the day when it takes over (R31).
 *
 * All times are those of the monotonic clock. A row counts from when this node reads it. Only the rows that a starting
 * node finds in the journal are dated by the wall clocks, or else every start would make old moves look new.
 *
 * A starting node skips the rows before its dedup window, and those that a snapshot lacks. Any of them may be such a
 * move. They are no younger than the record that follows them, so its time counts for all topics.
 */
import type { CoreEvent } from "../protocol/events.ts";
import { topicIndexOf } from "../protocol/identity.ts";
import { JournalOutcome } from "../protocol/outcomes.ts";

/** The wall clock of a row's writer may be this far behind this node's. */
const CLOCK_SKEW_MS = 5_000;

export class MovesInDoubt {
  /** By topic number. */
  readonly #lastAt = new Map<number, number>();
  /** The latest time of a row that this node has skipped; Infinity until it has read a later record. */
  #skippedAt = -Infinity;
  /** How far the wall clock is ahead of the monotonic one; null once the node has caught up with the journal. */
  #wallAheadMs: number | null = null;

  /** -Infinity if no task of the topic has moved in doubt. */
  lastAt(topic: number): number {
    return Math.max(this.#skippedAt, this.#lastAt.get(topic) ?? -Infinity);
  }

  setReplay(event: Extract<CoreEvent, { type: "journal-replay" }>, now: number): void {
    this.#wallAheadMs = event.wallMs === undefined ? null : event.wallMs - now;
  }

  read({ entries, listed, skipped }: Extract<CoreEvent, { type: "journal-read" }>, now: number): void {
    if (skipped === true) this.#skippedAt = Infinity;
    else if (this.#skippedAt === Infinity) {
      // A record that a repair has written again keeps its old time.
      const next = entries.find(({ formerOffset }) => formerOffset === undefined) ?? listed?.to;
      if (next !== undefined) this.#skippedAt = this.#toOwnClock(next.atMs, now);
    }
    for (const { rows, atMs } of entries)
      for (const { partitionId, ends } of rows)
        if (ends.some(mayBeMoveInDoubt)) this.#note(topicIndexOf(partitionId), atMs, now);
    // A list of task ids has no outcomes, so its last record may be such a move.
    if (listed !== undefined) for (const { topic } of listed.topics) this.#note(topic, listed.to.atMs, now);
  }

  #note(topic: number, writtenMs: number, now: number): void {
    this.#lastAt.set(topic, Math.max(this.#toOwnClock(writtenMs, now), this.#lastAt.get(topic) ?? -Infinity));
  }

  #toOwnClock(writtenMs: number, now: number): number {
    return this.#wallAheadMs === null ? now : Math.min(now, writtenMs + CLOCK_SKEW_MS - this.#wallAheadMs);
  }
}

/** If a node dies between a move and its row, the next owner writes a row without details (J2). */
function mayBeMoveInDoubt(end: number): boolean {
  return end === JournalOutcome.postponedUnclear || end === JournalOutcome.unclearElsewhere;
}
