/**
 * Keeps handlers that compute from blocking the event loop for so long that the node is killed (R21). A topic begins
 * with few slots, gains more while the loop stays quick, and loses some when the loop has stood still.
 */

/** The runtime tells the core when it could not run for this long. */
export const STALL_MS = 500;
/** Handlers that run for long cannot earn slots by ending. Their slots double after this time. */
const DOUBLE_MS = 500;
/** For a while after a stall the slots double more slowly: handlers that wait first show their cost late. */
const WARY_DOUBLE_MS = 5_000;
const WARY_MS = 60_000;
/** A single stall below this may be the work of another topic. It takes no slots that have done no harm before. */
const SHORT_STALL_MS = 3_000;
const HOLD_MS_MAX = 5_000;

export class SlowStart {
  /** How many handlers and checks of the topic may run at once. */
  limit: number;
  readonly #most: number;
  #harmless = 0; // how many ran when the last one ended in a calm time
  #doubleAt = 0;
  #heldUntil = -Infinity;

  constructor(first: number, most: number) {
    this.limit = Math.min(first, most);
    this.#most = most;
  }

  /** Whether the loop has stood still lately. */
  isWary(now: number): boolean {
    return now < this.#heldUntil + WARY_MS;
  }

  /** `used`: the slots in use, with those that become free now. */
  ended(count: number, used: number, now: number): void {
    if (now < this.#heldUntil) return;
    this.#harmless = used;
    if (this.#isNeeded(used)) this.limit = Math.min(this.#most, this.limit + count);
  }

  turn(used: number, now: number): void {
    if (this.limit >= this.#most) return;
    const isNeeded = this.#isNeeded(used);
    if (isNeeded && now < this.#doubleAt) return;
    if (isNeeded) this.limit = Math.min(this.#most, 2 * this.limit);
    this.#doubleAt = now + (this.isWary(now) ? WARY_DOUBLE_MS : DOUBLE_MS);
  }

  /** Slots that are not used prove nothing, so a quiet topic gains none. */
  #isNeeded(used: number): boolean {
    return 2 * used > this.limit;
  }

  stalled(ms: number, used: number, now: number): void {
    if (used === 0) return;
    const isSingle = ms < SHORT_STALL_MS && now >= this.#heldUntil;
    const fitting = Math.round((used * STALL_MS) / 2 / ms);
    this.limit = Math.min(this.limit, Math.max(1, fitting, isSingle ? this.#harmless : 0));
    this.#heldUntil = now + Math.min(HOLD_MS_MAX, 4 * ms);
    this.#doubleAt = now + WARY_DOUBLE_MS;
  }
}
