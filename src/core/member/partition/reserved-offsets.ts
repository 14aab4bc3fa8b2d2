/**
 * Tracks which offsets of a partition are **reserved**, so that their tasks may start (rule C1).
 *
 * If all nodes die, the metadata of the last commit is the only record of what may have run. So each commit lists the
 * offsets that may run until the next commit, and all others count as new after a crash. But which commit is the last?
 * A later owner may read the last acknowledged one, the one in flight, or one whose connection broke and that Kafka
 * applied late. A task may start only if all of these reserve it:
 *
 *     acknowledged    10 to 19
 *     in flight       15 to 29     10 to 14 are no longer needed, perhaps because they have finished
 *     may start       15 to 19     20 to 29 follow when the commit in flight is acknowledged
 *
 * Invariant: the offsets that may start are the intersection of all commits that a later owner can read.
 *
 * `commits/commits.ts` calls `sent` and `answered` for each commit, and `starts.ts` asks `mayStart` for each task.
 * `Ranges` are `[begin, end, begin, end, …]`, ascending, each without its end.
 */
import { assert } from "../../assert.ts";
import { covers, intersect, NO_RANGES, type Ranges, countOffsets } from "../../collections/ranges.ts";
import { RESERVED_RANGES_MAX } from "./metadata.ts";

export class ReservedOffsets {
  /** How many of the tasks that the last commit reserved have not started. */
  reserved = 0;
  /**
   * When a commit last reserved fewer tasks than the scheduler wanted (`commits/over-reservation.ts`). Null if it fit.
   */
  cutAt: number | null = null;
  #acknowledged: Ranges = NO_RANGES;
  /** What the commit in flight reserves. Null if there is none. */
  #sent: Ranges | null = null;
  /** The offsets that all commits with an unknown outcome reserve. Null if there is no such commit. */
  #lost: Ranges | null = null;
  /** One commit was acknowledged since the last one with an unknown outcome. */
  #hasAckSinceLost = false;
  #startable: Ranges = NO_RANGES;

  /** The offset after the last task that may start; 0 if none may. */
  get end(): number {
    return this.#startable.at(-1) ?? 0;
  }

  /** Whether a commit whose outcome is unknown still limits what may start. */
  get isUncertain(): boolean {
    return this.#lost !== null;
  }

  /** Whether all these offsets may start. */
  allows(ranges: Ranges): boolean {
    const both = intersect(ranges, this.#startable);
    return both.length === ranges.length && both.every((offset, i) => offset === ranges[i]);
  }

  setCutAt(at: number | null): void {
    this.cutAt = at;
  }

  started(count: number): void {
    this.reserved = Math.max(0, this.reserved - count);
  }

  mayStart(offset: number): boolean {
    return covers(this.#startable, offset);
  }

  /** Begins with what the commit that was read at the assignment reserves. */
  inherit(reserved: Ranges): void {
    this.#acknowledged = reserved;
    this.#update();
  }

  /**
   * Lets a task wait for the next commit, although earlier ones reserve it, and returns whether any did. Those commits
   * lack something that a later owner needs: that this task may have a record in `.dead`, `.parked` or `.later` (J6),
   * or that its record was read at all (rules C1 and C3). Once there are many ranges, the tasks after it wait too.
   */
  withhold(offset: number): boolean {
    const readable = [this.#acknowledged, this.#sent ?? NO_RANGES, this.#lost ?? NO_RANGES];
    if (!readable.some((ranges) => covers(ranges, offset))) return false;
    if (readable.some((ranges) => ranges.length > 2 * RESERVED_RANGES_MAX)) this.withholdFrom(offset);
    else this.#keepOnly([0, offset, offset + 1, Infinity]);
    return true;
  }

  /** Like `withhold`, for all tasks from `offset` on. */
  withholdFrom(offset: number): void {
    this.#keepOnly([0, offset]);
  }

  #keepOnly(ranges: Ranges): void {
    this.#acknowledged = intersect(this.#acknowledged, ranges);
    this.#sent &&= intersect(this.#sent, ranges);
    this.#lost &&= intersect(this.#lost, ranges);
    this.#update();
  }

  /** A commit is sent that reserves these ranges. `count`: how many unstarted tasks the scheduler has put into them. */
  sent(reserved: Ranges, count: number): void {
    this.reserved = count;
    this.#sent = reserved;
    this.#update();
  }

  /**
   * A commit whose connection broke may still be applied later, but not after two later commits in a row were
   * acknowledged.
   */
  answered(outcome: "committed" | "refused" | "unknown" | "fatal"): void {
    const reserved = this.#sent;
    this.#sent = null;
    if (reserved === null) return;
    if (outcome === "committed") {
      this.#acknowledged = reserved;
      if (this.#hasAckSinceLost) this.#lost = null;
      this.#hasAckSinceLost = this.#lost !== null;
    } else if (outcome === "unknown") {
      this.#lost = this.#lost === null ? reserved : intersect(this.#lost, reserved);
      this.#hasAckSinceLost = false;
    }
    this.#update();
  }

  #update(): void {
    let startable = this.#acknowledged;
    if (this.#sent !== null) startable = intersect(startable, this.#sent);
    if (this.#lost !== null) startable = intersect(startable, this.#lost);
    this.#startable = startable;
  }

  /** Only tests and the simulation call this. */
  checkInvariants(): void {
    for (const reserved of [this.#acknowledged, this.#sent, this.#lost])
      assert(
        reserved === null || countOffsets(intersect(this.#startable, reserved)) === countOffsets(this.#startable),
        "a task may start only if every commit that a later owner can read reserves it",
      );
  }
}

/** The tasks of one partition that start next. */
export interface NextTasks {
  readonly ranges: Ranges;
  readonly count: number;
}

export const NOTHING_NEXT: NextTasks = { ranges: NO_RANGES, count: 0 };
