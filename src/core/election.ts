import type { Context } from "./context.ts";
import type { ProvenDeaths } from "./leader/replication/proven-deaths.ts";
import type { InSyncState, NamedLeader } from "./protocol/events.ts";

const COMPETE_AGAIN_MS = 500;
const RESIGN_AGAIN_MS = 1_000;

export class Election {
  readonly #ctx: Context;
  readonly #deaths: ProvenDeaths;
  /** The last set, while this node waits for one of its members to compete. */
  #awaited: InSyncState | null = null;
  #leader: NamedLeader | null = null;
  #leaderHeard = false;
  #noLeaderSince: number;
  #session: "connected" | "suspended" | "lost" = "lost";
  #competing = false;
  #competeAt = Infinity;
  #competeNotBefore = 0;
  #resignAgainAt = 0;
  #newestEpoch = 0;
  #overlapEndsAt = -Infinity;

  constructor(ctx: Context, deaths: ProvenDeaths) {
    this.#ctx = ctx;
    this.#deaths = deaths;
    this.#noLeaderSince = ctx.now;
  }

  get leader(): NamedLeader | null {
    return this.#leader;
  }

  get noLeaderSince(): number {
    return this.#noLeaderSince;
  }

  /** Until then, a leader that was replaced may still act (R17). */
  get overlapEndsAt(): number {
    return this.#overlapEndsAt;
  }

  get connected(): boolean {
    return this.#session === "connected";
  }

  get candidate(): boolean {
    return this.#leader === null && (this.#competing || this.#competeAt !== Infinity);
  }

  session(state: "connected" | "suspended" | "lost"): void {
    this.#session = state;
    if (state !== "lost") return;
    this.#leaderHeard = false;
    this.#competeAt = Infinity;
  }

  named(leader: NamedLeader | null, leading: boolean): void {
    const { now } = this.#ctx;
    this.#leaderHeard = true;
    if (leader !== null) this.#elected(leader.epoch);
    if (leader !== null || this.#leader !== null) this.#noLeaderSince = now;
    this.#leader = leader;
    this.#awaited = null;
    if (leader === null) {
      this.#ctx.emit({ type: "read-in-sync", epoch: 0 });
      return;
    }
    this.#competeAt = Infinity;
    // The coordinator names this node, but the answer to its election was lost. Competing again returns the epoch.
    if (leader.incarnation === this.#ctx.incarnation && !leading)
      this.#competeAt = Math.max(now, this.#competeNotBefore);
  }

  /** A leader was replaced unless this node saw its record go. It knows nothing of an epoch that it has missed. */
  #elected(epoch: number): void {
    if (epoch <= this.#newestEpoch) return;
    const { now, settings } = this.#ctx;
    const hasMissedOne = this.#newestEpoch > 0 && epoch > this.#newestEpoch + 1;
    if (this.#leader !== null || hasMissedOne) this.#overlapEndsAt = now + settings.leaseMs;
    // The cell had a leader until now, so an unclean start is not due (R4).
    if (this.#leader !== null) this.#noLeaderSince = now;
    this.#newestEpoch = epoch;
  }

  /** Competes for the record of the leader of epoch `replaces`. */
  replace(replaces: number, highestKnownEpoch: number): void {
    if (this.#competing || !this.connected || this.#ctx.now < this.#competeNotBefore) return;
    this.#competing = true;
    this.#ctx.emit({ type: "compete", highestKnownEpoch, replaces });
  }

  /** R4: a member of the last in-sync set that has its state competes at once. Other nodes wait one lease for it. */
  lastSetRead(inSync: InSyncState | null, hasState: boolean, draining: boolean): void {
    if (this.#leader !== null) return;
    if (inSync === null) {
      this.#ctx.emit({ type: "read-in-sync", epoch: 0 });
      return;
    }
    const { leaseMs, electionBackoffMs, heartbeatMs } = this.#ctx.settings;
    const informed = inSync.incarnations.includes(this.#ctx.incarnation) && hasState;
    const unequal = inSync.incarnations.length > 0 && !informed ? leaseMs : 0;
    const waitMs = Math.max(unequal, draining ? 2 * heartbeatMs : 0);
    const jitterMs = informed && !draining ? 0 : electionBackoffMs * this.#ctx.random();
    this.#competeAt = Math.max(this.#competeNotBefore, this.#ctx.now + waitMs + jitterMs);
    this.#awaited = unequal > 0 && !draining ? inSync : null;
    this.hurryIfLastSetIsGone();
  }

  /** R4: waiting is of no use if no member of the last set can come. Call this again after each proof of a death. */
  hurryIfLastSetIsGone(): void {
    const last = this.#awaited;
    if (last === null || !(last.hasDrained || last.incarnations.every((each) => this.#deaths.has(each)))) return;
    this.#awaited = null;
    if (this.#competeAt !== Infinity) this.#competeAt = this.#ctx.now;
  }

  turn(epoch: number): void {
    this.#giveNodeBack(epoch);
    const { now } = this.#ctx;
    if (this.#competing || now < this.#competeAt || now < this.#competeNotBefore) return;
    if (!this.connected || !this.#leaderHeard) return;
    this.#competing = true;
    this.#competeAt = Infinity;
    this.#ctx.emit({ type: "compete", highestKnownEpoch: epoch });
  }

  /** Resigns again, because the coordinator may still name this node. Otherwise no other node could lead. */
  #giveNodeBack(epoch: number): void {
    const { now } = this.#ctx;
    const leader = this.#leader;
    if (leader?.incarnation !== this.#ctx.incarnation || leader.epoch > epoch) return;
    if (now < this.#resignAgainAt || !this.connected) return;
    this.#resignAgainAt = now + RESIGN_AGAIN_MS;
    this.#ctx.emit({ type: "resign", epoch: leader.epoch });
  }

  won(epoch: number): void {
    this.#elected(epoch);
    this.#competing = false;
  }

  notWon(): void {
    this.#competing = false;
    if (this.#leader === null || this.#leader.incarnation === this.#ctx.incarnation)
      this.#competeAt = this.#ctx.now + COMPETE_AGAIN_MS * (0.5 + this.#ctx.random());
  }

  cancelNext(): void {
    // This node has won, so cancel the further election that `named` may have planned.
    this.#competeAt = Infinity;
  }

  deposed(): void {
    this.#resignAgainAt = this.#ctx.now + RESIGN_AGAIN_MS;
  }

  resigned(): void {
    const { leaseMs, electionBackoffMs } = this.#ctx.settings;
    this.#competeNotBefore = this.#ctx.now + 2 * leaseMs + electionBackoffMs * this.#ctx.random();
  }
}
