/**
 * What a topic's slow start knows about the crashes before this process. Its predecessor may have died in a stall of the
 * event loop, or of any other cause, such as `kill -9`. Only the stalls of this process can tell which.
 *
 * If they add up to 5 s soon after the crash, the topic's growth is damped. Otherwise handlers that wait for 15 s would
 * get eight times the slots before they compute, and kill the node again and again.
 *
 * The stalls may also come from a report that blocks once a minute, beside calls that only wait. Fewer slots do not help
 * there. So the damping ends as soon as many runs have ended without a stall, and in any case ten minutes after the
 * wariness. Nothing renews it.
 */

/** A process is wary for this long for each crash before it. It may spend a minute waiting for its cell. */
const CRASH_WARY_MS = 120_000;
const CRASHES_MAX = 4;
/** One slow import must stay below this time. */
const DAMPING_STALLS_MS = 5_000;
const DAMPED_MS = 600_000;
/** Handlers that compute can manage half as many between two stalls, when their responses are spread out. */
const CALM_RUNS = 64;

export class AfterCrash {
  #crashes = 0;
  #waryUntil = -Infinity;
  #dampedUntil = -Infinity;
  #totalStallMs = 0;
  /** The runs that have ended since the last stall. */
  #calmRuns = 0;

  /** So many earlier processes of this node have crashed lately. */
  begin(crashes: number, now: number): void {
    this.#crashes = Math.min(CRASHES_MAX, crashes);
    this.#waryUntil = now + this.#crashes * CRASH_WARY_MS;
  }

  /** The crashes that still make the topic wary. */
  recentCrashes(now: number): number {
    return now < this.#waryUntil ? this.#crashes : 0;
  }

  /** Stalls have begun a damping, and no calm time has refuted them since. */
  get suspectsStalls(): boolean {
    return this.#dampedUntil > -Infinity;
  }

  isDamped(now: number): boolean {
    return now < this.#dampedUntil;
  }

  stalled(ms: number, now: number): void {
    this.#calmRuns = 0;
    this.#totalStallMs += ms;
    if (this.#totalStallMs >= DAMPING_STALLS_MS && now < this.#waryUntil) this.#dampedUntil = now + DAMPED_MS;
  }

  /** `runs` can be a fraction, because a short run says little about the long ones beside it. */
  runsEnded(runs: number): void {
    this.#calmRuns += runs;
    if (this.#calmRuns < CALM_RUNS) return;
    this.#totalStallMs = 0;
    this.#dampedUntil = -Infinity;
  }
}
