/**
 * Keeps handlers that compute from blocking the event loop for so long that the node is killed (R21). A topic begins
 * with few slots, gains more while the loop stays quick, and loses some when the loop was blocked. A pause of
 * the whole process is no stall here: fewer handlers would not have prevented it, and the tasks that became due
 * meanwhile need all slots.
 *
 * Each handler that ends earns a slot, as in TCP's slow start. Long handlers cannot wait for that, so the slots also
 * double on a timer. The timer is the risk, because a handler that waits first shows its cost late. Say that each
 * fetches for 5 s and then computes for 300 ms. If 100 have started by then, they block the loop for 30 s. So the timer
 * stops for a while at a plateau of 32 slots, and is slow after a stall or a crash.
 *
 * A topic whose runs have been short skips the plateau, because a run of 20 ms cannot have computed for longer. If its
 * handlers suddenly take long, a receiver probably hangs, and the tasks behind them need the slots.
 */
import type { EventOf } from "../../protocol/events.ts";

export type RunTimes = Pick<EventOf<"results">, "handlerMs" | "oldestRunMs">;

/** A loop that was blocked for this long has stalled. */
export const STALL_MS = 1_000;
const DOUBLE_MS = 500;
const PLATEAU_SLOTS = 32;
const PLATEAU_MS = 4_500;
/** 100 runs of this length block the loop for at most half of the time that the watchdog allows by default. */
const SHORT_RUN_MS = 75;
/** The timer's interval for `WARY_MS` after a stall. */
const WARY_DOUBLE_MS = 5_000;
const WARY_MS = 60_000;
/**
 * In a wary topic, a run earns only a fraction of a slot if it is shorter than this, or than a run that still goes on.
 * Beside a handler that has waited for 4 s, a run of 100 ms earns a fortieth. Otherwise the cheap tasks of a mixed topic
 * would earn all slots, and the costly ones would fill them before the first has shown its cost.
 */
const WARY_RUN_MS = 500;
const RUN_MS_MIN = 5;
/** A process is wary for this long for each crash before it. It may spend a minute waiting for its cell. */
const CRASH_WARY_MS = 120_000;
const CRASHES_MAX = 4;
/**
 * If stalls add up to this time soon after a crash, they have probably caused it too. The topic then gains only
 * `DAMPED_GAIN` of the usual slots, until `DAMPED_MS` have passed without a stall. Handlers that wait for 15 s would
 * otherwise get eight times the slots before they compute, again and again. One slow import must stay below this time.
 */
const DAMPING_STALLS_MS = 5_000;
const DAMPED_GAIN = 1 / 8;
const DAMPED_MS = 600_000;
/**
 * Nobody knows which topic has caused a stall. A stall below this length is no danger yet, so it costs a topic few
 * slots.
 */
const SHORT_STALL_MS = 2_500;
/** After a short stall, a topic keeps this part of the slots with which it has run without one. */
const KEPT = 0.9;
/** After a stall, ending handlers earn no slots for twice its length, up to this time. */
const HOLD_MS_MAX = 5_000;

export class SlowStart {
  /** How many handlers and checks of the topic may run at once. */
  limit: number;
  /** When the limit doubles next. Infinity while it is at its maximum, or at most half of it is used. */
  doubleAt = Infinity;
  readonly #most: number;
  #harmless = 0; // the most that ran when one of them ended in a calm time
  #heldUntil = -Infinity; // after a stall, handlers that end earn no slots until then
  /** The slots that ends have earned since the timer was set, and the fraction of a further one. */
  #earned = 0;
  /** Null while the limit is below the plateau. */
  #plateau: { readonly until: number; readonly hasSeenEnd: boolean } | null = null;
  /** The handlers that have ended since the topic last lost slots, and their total time. */
  #runs = 0;
  #totalRunMs = 0;
  #crashes = { count: 0, until: -Infinity };
  #totalStallMs = 0;
  #dampedUntil = -Infinity;

  constructor(first: number, most: number) {
    this.limit = Math.min(first, most);
    this.#most = most;
  }

  /** Whether the topic has lost slots within the last minute. */
  hasOverloadedLoop(now: number): boolean {
    return now < this.#heldUntil + WARY_MS;
  }

  /** `count` handlers have ended. `used` includes the slots that become free now. */
  handlersEnded(count: number, { handlerMs, oldestRunMs = 0 }: RunTimes, used: number, now: number): void {
    this.#runs += count;
    this.#totalRunMs += handlerMs;
    const fullRuns = Math.max(handlerMs, count * RUN_MS_MIN) / Math.max(WARY_RUN_MS, oldestRunMs);
    this.#earnSlots(count, Math.min(count, fullRuns), used, now);
  }

  /** A check says nothing about the cost of a handler. So it counts as a full run only while checks lack slots. */
  checksEnded(count: number, checksMax: number, used: number, now: number): void {
    this.#earnSlots(count, this.limit < checksMax ? count : (count * RUN_MS_MIN) / WARY_RUN_MS, used, now);
  }

  /** Earns `count` slots in calm times, and `fullRuns` in wary ones. */
  #earnSlots(count: number, fullRuns: number, used: number, now: number): void {
    if (now < this.#heldUntil) return;
    this.#harmless = Math.max(this.#harmless, used);
    // The first end on the plateau starts it anew, because the other handlers are about to show their cost.
    if (this.#plateau?.hasSeenEnd === false && now < this.#plateau.until) {
      this.#plateau = { until: now + PLATEAU_MS, hasSeenEnd: true };
      this.doubleAt = Math.max(this.doubleAt, this.#plateau.until);
    }
    if (!this.#isNeeded(used)) return;
    const before = Math.floor(this.#earned);
    this.#earned += this.#wariness(now) === 0 ? count : fullRuns * this.#gain(now);
    this.#raiseTo(this.limit + Math.floor(this.#earned) - before, now);
  }

  advance(used: number, now: number): void {
    const waryMs = this.#wariness(now) * WARY_DOUBLE_MS;
    const isDue = now >= this.doubleAt && this.#isNeeded(used);
    if (isDue) {
      // A wary topic does not double what it has just earned, or it would grow fourfold from one round to the next.
      const base = waryMs > 0 ? this.limit - Math.floor(this.#earned) : this.limit;
      const slots = base + Math.ceil(base * this.#gain(now));
      this.#raiseTo(now < (this.#plateau?.until ?? Infinity) ? Math.min(slots, PLATEAU_SLOTS) : slots, now);
    }
    if (this.limit >= this.#most || !this.#isNeeded(used)) this.doubleAt = Infinity;
    else if (isDue || this.doubleAt === Infinity) this.#setTimer(now + Math.max(DOUBLE_MS, waryMs));
  }

  /** So many earlier processes of this node have crashed lately, perhaps in a stall. Their start must not be repeated. */
  followsCrashes(crashes: number, now: number): void {
    const count = Math.min(CRASHES_MAX, crashes);
    this.#crashes = { count, until: now + count * CRASH_WARY_MS };
  }

  /**
   * The loop was blocked for `ms` while `used` slots were in use. Keeps as many as would block it for half of
   * `STALL_MS`.
   */
  stalled(ms: number, used: number, now: number): void {
    this.#totalStallMs += ms;
    const explainsCrash = this.#totalStallMs >= DAMPING_STALLS_MS && now < this.#crashes.until;
    if (explainsCrash || now < this.#dampedUntil) this.#dampedUntil = now + DAMPED_MS;
    const fitting = Math.round((used * STALL_MS) / 2 / ms);
    const kept = ms < SHORT_STALL_MS ? Math.floor(KEPT * Math.min(this.#harmless, this.limit)) : 0;
    this.#lowerTo(Math.max(fitting, kept), Math.min(HOLD_MS_MAX, 2 * ms), now);
  }

  /** Handlers queue in `context.yieldTurn()`, and `fitting` slots are enough to keep the loop busy. */
  crowded(fitting: number, now: number): void {
    this.#lowerTo(fitting, STALL_MS, now);
  }

  /** 0 in calm times, and 1 after a stall or a crash. Each further crash adds 1, and so slows the timer further. */
  #wariness(now: number): number {
    if (now < this.#dampedUntil) return 1;
    return now < this.#crashes.until ? this.#crashes.count : Number(this.hasOverloadedLoop(now));
  }

  #gain(now: number): number {
    return now < this.#dampedUntil ? DAMPED_GAIN : 1;
  }

  /** Slots that are not used prove nothing, so a quiet topic gains none. */
  #isNeeded(used: number): boolean {
    return 2 * used > this.limit;
  }

  #raiseTo(slots: number, now: number): void {
    this.limit = Math.min(this.#most, Math.max(this.limit, slots));
    if (this.limit < PLATEAU_SLOTS) return;
    this.#plateau ??= { until: this.#hasShortRuns ? now : now + PLATEAU_MS, hasSeenEnd: false };
  }

  /** It takes as many runs as the plateau would have shown. */
  get #hasShortRuns(): boolean {
    return this.#runs >= PLATEAU_SLOTS && this.#totalRunMs <= this.#runs * SHORT_RUN_MS;
  }

  #lowerTo(slots: number, holdMs: number, now: number): void {
    this.limit = Math.min(this.limit, Math.max(1, slots));
    if (this.limit < PLATEAU_SLOTS) this.#plateau = null;
    this.#runs = this.#totalRunMs = 0;
    this.#harmless = Math.min(this.#harmless, this.limit);
    this.#heldUntil = Math.max(this.#heldUntil, now + holdMs);
    this.#setTimer(now + this.#wariness(now) * WARY_DOUBLE_MS);
  }

  #setTimer(at: number): void {
    this.doubleAt = Math.max(at, this.#plateau?.until ?? at);
    this.#earned %= 1;
  }
}

/**
 * Takes slots from the topics that may have stalled the loop. If one of them is down to a single slot, a short stall is
 * taken for the work of that handler. Otherwise the other topics would lose their slots too, to no avail.
 */
export function blameStall(topics: readonly { used: number; slowStart: SlowStart }[], ms: number, now: number): void {
  const busy = topics.filter(({ used }) => used > 0);
  const single = ms < SHORT_STALL_MS ? busy.filter(({ slowStart }) => slowStart.limit === 1) : [];
  for (const { slowStart, used } of single.length > 0 ? single : busy) slowStart.stalled(ms, used, now);
}
