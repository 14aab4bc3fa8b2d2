/**
 * Computes the ticks (the run times) of a cron expression in a time zone (R29). The library croner parses the
 * expression and finds the next matching wall time. Changes of the zone's offset (daylight saving time) are handled
 * here, so that all nodes find the same ticks, whatever moment they search from.
 *
 * In Berlin, "30 2 * * *" runs at 03:00 on the day on which 02:00 to 03:00 is skipped, and once, at the first 02:30, on
 * the day on which that hour is repeated. An expression that matches every hour, like "30 * * * *", follows the clock
 * instead: it has no tick in the skipped hour, and one in each pass of the repeated hour.
 */
import { Cron as Matcher, CronPattern } from "croner";

const SECOND_MS = 1_000;
/** No offset is larger, and no zone changes its offset twice within this time. */
const DAY_MS = 86_400_000;
const OFFSET = /GMT(?:([+-])(\d\d):(\d\d))?/;

/** Times are milliseconds since 1970. A wall time is what the zone's clocks show, read as if it were UTC. */
export class Cron {
  readonly #matcher: Matcher;
  readonly #offsetAt: (ms: number) => number;
  readonly #isHourly: boolean;
  /** Caches the last result of `after`. */
  #last = { afterMs: Number.NaN, tickMs: Number.NaN };

  /** @throws Error if the text or the zone is not valid */
  constructor(text: string, timeZone: string) {
    this.#isHourly = new CronPattern(text).hour.every((matches) => matches === 1);
    this.#matcher = new Matcher(text, { utcOffset: 0 });
    this.#offsetAt = runtimeZone(timeZone);
  }

  /** Returns the first tick after `ms`, or Infinity. */
  after(ms: number): number {
    if (ms !== this.#last.afterMs) this.#last = { afterMs: ms, tickMs: this.#search(ms) };
    return this.#last.tickMs;
  }

  /** Returns the last tick in (`afterMs`, `untilMs`], or null. It bisects, so many ticks in between cost no more. */
  newest(afterMs: number, untilMs: number): number | null {
    let tickMs = this.after(afterMs);
    if (tickMs > untilMs) return null;
    for (let noneAfterMs = untilMs; noneAfterMs - tickMs >= SECOND_MS;) {
      const middleMs = Math.floor((tickMs + noneAfterMs) / 2);
      const foundMs = this.#search(middleMs);
      if (foundMs <= untilMs) tickMs = foundMs;
      else noneAfterMs = middleMs;
    }
    return tickMs;
  }

  has(ms: number): boolean {
    return this.#search(ms - 1) === ms;
  }

  /** Returns the first tick after `ms`, or Infinity. See the top of the file for skipped and repeated times. */
  #search(ms: number): number {
    for (let wall = this.#wallAfter(ms + this.#offsetAt(ms)); wall < Infinity;) {
      const tickMs = this.#wallToInstant(wall);
      if (tickMs > ms && !this.#isHourly) return tickMs;
      const offset = this.#offsetAt(tickMs);
      if (tickMs > ms && tickMs + offset === wall) return Math.min(tickMs, this.#nextTickWithComingOffset(ms));
      // `wall` is skipped, or `ms` is in its second pass. Go on where the skipped or repeated time ends.
      wall = this.#wallAfter((tickMs > ms ? tickMs : this.#findOffsetChange(tickMs, ms)) + offset - 1);
    }
    return Infinity;
  }

  /**
   * Returns the first tick after `ms` that has the offset which the zone will have in a day, or Infinity. This finds a
   * tick in the second pass of a repeated hour.
   */
  #nextTickWithComingOffset(ms: number): number {
    const offset = this.#offsetAt(ms + DAY_MS);
    const fromMs = offset === this.#offsetAt(ms) ? ms : this.#findOffsetChange(ms, ms + DAY_MS) - 1;
    const tickMs = this.#wallAfter(fromMs + offset) - offset;
    return tickMs < Infinity && this.#offsetAt(tickMs) === offset ? tickMs : Infinity;
  }

  #wallAfter(wall: number): number {
    return this.#matcher.nextRun(new Date(wall))?.getTime() ?? Infinity;
  }

  /** Returns the first moment at which the clocks show `wall`, or a later time. */
  #wallToInstant(wall: number): number {
    const before = this.#offsetAt(wall - DAY_MS);
    const after = this.#offsetAt(wall + DAY_MS);
    if (before === after || this.#offsetAt(wall - before) === before) return wall - before;
    return this.#offsetAt(wall - after) === after ? wall - after : this.#findOffsetChange(wall - after, wall - before);
  }

  /** Returns the moment between `fromMs` and `toMs` at which the zone's offset changes to that of `toMs`. */
  #findOffsetChange(fromMs: number, toMs: number): number {
    const offset = this.#offsetAt(toMs);
    let low = Math.floor(fromMs / SECOND_MS);
    let high = Math.floor(toMs / SECOND_MS);
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2);
      if (this.#offsetAt(middle * SECOND_MS) === offset) high = middle;
      else low = middle;
    }
    return high * SECOND_MS;
  }
}

/** How far the zone's clocks are ahead of UTC at a moment, by the rules that the JavaScript runtime has. */
export function runtimeZone(timeZone: string): (ms: number) => number {
  const zone = new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
  return (ms) => {
    const [, sign, hours = 0, minutes = 0] = OFFSET.exec(zone.format(ms))!;
    return (sign === "-" ? -60_000 : 60_000) * (60 * Number(hours) + Number(minutes));
  };
}
