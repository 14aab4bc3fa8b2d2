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
import { AfterCrash } from "./after-crash.ts";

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
/**
 * The same after a crash that stalls have probably caused. Costly runs may begin together, and then look no older than
 * the cheap ones. This slows no topic with long runs, and one with short runs soon has the calm time that ends it.
 */
const SUSPECT_RUN_MS = 5_000;
const RUN_MS_MIN = 5;
/** The part of the usual slots that a topic gains while it is damped. */
const DAMPED_GAIN = 1 / 8;
/**
 * Nobody knows which topic has caused a stall. A stall below this length is no danger yet, so it costs a topic few
 * slots.
 */
const SHORT_STALL_MS = 2_500;
/** A stall of this length comes too near to the watchdog's limit for a guess, so it costs every busy topic slots. */
const LONG_STALL_MS = 5_000;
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
  /** The handlers and checks that have ended since the last stall, less those that ran during it. */
  #endsSinceStall = 0;
  readonly #afterCrash = new AfterCrash();

  constructor(first: number, most: number) {
    this.limit = Math.min(first, most);
    this.#most = most;
  }

  /** Whether the topic has lost slots within the last minute. */
  hasOverloadedLoop(now: number): boolean {
    return now < this.#heldUntil + WARY_MS;
  }

  /** `count` handlers have ended. `used` includes the slots that become free now. */
  handlersEnded(count: number, times: RunTimes, used: number, now: number): void {
    this.#runs += count;
    this.#totalRunMs += times.handlerMs;
    // The runs that end right after a stall may have caused it.
    if (now >= this.#heldUntil) this.#afterCrash.runsEnded(countFullRuns(count, times, WARY_RUN_MS));
    const fullMs = this.#afterCrash.suspectsStalls ? SUSPECT_RUN_MS : WARY_RUN_MS;
    this.#earnSlots(count, countFullRuns(count, times, fullMs), used, now);
  }

  /** A check says nothing about the cost of a handler. So it counts as a full run only while checks lack slots. */
  checksEnded(count: number, checksMax: number, used: number, now: number): void {
    this.#earnSlots(count, this.limit < checksMax ? count : (count * RUN_MS_MIN) / WARY_RUN_MS, used, now);
  }

  /** Earns `count` slots in calm times, and `fullRuns` in wary ones. */
  #earnSlots(count: number, fullRuns: number, used: number, now: number): void {
    this.#endsSinceStall += count;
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
    this.#afterCrash.begin(crashes, now);
  }

  /**
   * Whether a stall is probably the work of one handler of this topic, so that fewer slots elsewhere would not shorten it.
   * For a short stall, it is enough that the topic is down to one slot. But a topic with `concurrency: 1` always is, and
   * must not hide the overload of another. So a longer stall takes the only run that has started since the last stall,
   * as with a report that blocks once a minute.
   */
  explainsStall(ms: number, used: number): boolean {
    if (ms < SHORT_STALL_MS) return this.limit === 1;
    const startsSinceStall = this.#endsSinceStall + used;
    return ms < LONG_STALL_MS && used === 1 && startsSinceStall === 1;
  }

  /** Another topic explains the stall. That is a guess, so this one waits for its slots if a stall may have killed before. */
  stalledByOther(ms: number, used: number, now: number): void {
    this.#countStall(ms, used, now);
    // The suspicion outlasts the damping. Otherwise the slots would then double twice a second, in a loop that stalls.
    const mayHaveKilled = this.#afterCrash.recentCrashes(now) > 0 || this.#afterCrash.suspectsStalls;
    if (mayHaveKilled) this.#lowerTo(this.limit, holdMsAfter(ms), now);
  }

  /**
   * The loop was blocked for `ms` while `used` slots were in use. Keeps as many as would block it for half of
   * `STALL_MS`.
   */
  stalled(ms: number, used: number, now: number): void {
    this.#countStall(ms, used, now);
    const fitting = Math.round((used * STALL_MS) / 2 / ms);
    const kept = ms < SHORT_STALL_MS ? Math.floor(KEPT * Math.min(this.#harmless, this.limit)) : 0;
    this.#lowerTo(Math.max(fitting, kept), holdMsAfter(ms), now);
  }

  #countStall(ms: number, used: number, now: number): void {
    this.#afterCrash.stalled(ms, now);
    this.#endsSinceStall = -used;
  }

  /** Handlers queue in `context.yieldTurn()`, and `fitting` slots are enough to keep the loop busy. */
  crowded(fitting: number, now: number): void {
    this.#lowerTo(fitting, STALL_MS, now);
  }

  /** 0 in calm times, and 1 after a stall or a crash. Each further crash adds 1, and so slows the timer further. */
  #wariness(now: number): number {
    if (this.#afterCrash.isDamped(now)) return 1;
    return this.#afterCrash.recentCrashes(now) || Number(this.hasOverloadedLoop(now));
  }

  #gain(now: number): number {
    return this.#afterCrash.isDamped(now) ? DAMPED_GAIN : 1;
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

/** A run counts as a fraction if it is shorter than `fullMs`, or than the oldest that still runs. */
function countFullRuns(count: number, { handlerMs, oldestRunMs = 0 }: RunTimes, fullMs: number): number {
  return Math.min(count, Math.max(handlerMs, count * RUN_MS_MIN) / Math.max(fullMs, oldestRunMs));
}

function holdMsAfter(stallMs: number): number {
  return Math.min(HOLD_MS_MAX, 2 * stallMs);
}

/** Takes slots from the topics that may have stalled the loop: all busy ones, unless some of them explain the stall. */
export function blameStall(topics: readonly { used: number; slowStart: SlowStart }[], ms: number, now: number): void {
  const busy = topics.filter(({ used }) => used > 0);
  const suspects = busy.filter(({ slowStart, used }) => slowStart.explainsStall(ms, used));
  for (const topic of busy)
    if (suspects.length === 0 || suspects.includes(topic)) topic.slowStart.stalled(ms, topic.used, now);
    else topic.slowStart.stalledByOther(ms, topic.used, now);
}
