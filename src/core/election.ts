/**
 * Decides when this node competes for the leadership. The coordinator holds the election itself: the node
 * that creates the leader's record wins, and gets the next epoch. This class only emits the effects "compete" and
 * "resign". `core/node.ts` passes it the coordinator's events.
 *
 * A member of the last in-sync set (the nodes to which the previous leader replicated) that still has the grant table
 * (who may run which task) makes the best leader, so it competes at once. Other nodes first wait for one lease (R4).
 *
 * A node that still reads the journal makes a bad leader, because tasks with an id wait for it (J4). So it competes a
 * little later than the others. If it leads all the same, it resigns once another node has read the journal.
 */
import type { Context } from "./context.ts";
import type { IdMemory } from "./journal/id-memory.ts";
import { isSuccessor } from "./leader/leader-drain.ts";
import type { LeaderState } from "./leader/leader-state.ts";
import type { ProvenDeaths } from "./leader/replication/proven-deaths.ts";
import type { InSyncState, NamedLeader } from "./protocol/events.ts";

const COMPETE_AGAIN_MS = 500;
const RESIGN_AGAIN_MS = 1_000;
/** A node that still reads the journal competes so much later. If all nodes read, a failover takes so much longer. */
const REPLAY_BACKOFF_MS = 250;
/** Nodes that start together finish their reading within moments of each other. That is worth no election. */
const YIELD_AFTER_MS = 1_000;

export class Election {
  readonly #ctx: Context;
  readonly #deaths: ProvenDeaths;
  readonly #ids: Pick<IdMemory, "isReplaying">;
  /** The last in-sync set, while this node waits for one of its members to compete. */
  #awaited: InSyncState | null = null;
  /** The leader that the coordinator names; null if there is none. */
  leader: NamedLeader | null = null;
  /** Whether the coordinator has reported in this session who leads, or that no node does. */
  #knowsWhoLeads = false;
  noLeaderSince: number;
  #session: "connected" | "suspended" | "lost" = "lost";
  #competing = false;
  /** When this node competes next; Infinity if it does not plan to. */
  #competeAt = Infinity;
  #competeNotBefore = 0;
  #resignAgainAt = 0;
  #newestEpoch = 0;
  /** Until then, a leader that was replaced may still act (R17). */
  formerLeaderActsUntil = -Infinity;
  /** Since when enough nodes suspect the leader of this epoch. */
  #replaceable = { epoch: 0, since: 0 };
  /** Since when this node leads, although a possible successor has read the journal and it has not. */
  #outrunSince = Infinity;
  /** The nodes for which this one has resigned, until one of them leads. */
  #yieldedTo: readonly string[] = [];

  constructor(ctx: Context, deaths: ProvenDeaths, ids: Pick<IdMemory, "isReplaying">) {
    this.#ids = ids;
    this.#ctx = ctx;
    this.#deaths = deaths;
    this.noLeaderSince = ctx.now;
  }

  get connected(): boolean {
    return this.#session === "connected";
  }

  get candidate(): boolean {
    return this.leader === null && (this.#competing || this.#competeAt !== Infinity);
  }

  get #backoffMs(): number {
    return this.#ids.isReplaying ? REPLAY_BACKOFF_MS : 0;
  }

  sessionChanged(state: "connected" | "suspended" | "lost"): void {
    this.#session = state;
    if (state !== "lost") return;
    this.#knowsWhoLeads = false;
    this.#competeAt = Infinity;
  }

  /** The coordinator reports who leads; null if no node does. `leading`: this node is acting as the leader. */
  leaderReported(leader: NamedLeader | null, leading: boolean): void {
    const { now } = this.#ctx;
    this.#knowsWhoLeads = true;
    if (leader !== null) this.#elected(leader.epoch);
    if (leader !== null || this.leader !== null) this.noLeaderSince = now;
    this.leader = leader;
    this.#awaited = null;
    if (leader === null) {
      // The epoch 0 marks the read as a candidate's, so its result goes to `lastSetRead` and not to a leader.
      this.#ctx.emit({ type: "read-in-sync", epoch: 0 });
      return;
    }
    this.#competeAt = Infinity;
    if (this.#yieldedTo.includes(leader.incarnation)) this.#yieldedTo = [];
    // The coordinator names this node, but the answer to its election was lost. Competing again returns the epoch.
    if (leader.incarnation === this.#ctx.incarnation && !leading)
      this.#competeAt = Math.max(now, this.#competeNotBefore);
  }

  /**
   * Notes a new epoch. Unless this node saw the previous leader's record disappear, that leader may have been replaced
   * while alive, and may act for one more lease. The same must be assumed if this node has missed an epoch.
   */
  #elected(epoch: number): void {
    if (epoch <= this.#newestEpoch) return;
    const { now, settings } = this.#ctx;
    const hasMissedOne = this.#newestEpoch > 0 && epoch > this.#newestEpoch + 1;
    if (this.leader !== null || hasMissedOne) this.formerLeaderActsUntil = now + settings.leaseMs;
    // The cell had a leader until now. So the wait begins anew, after which a leader may start without the table (R4).
    if (this.leader !== null) this.noLeaderSince = now;
    this.#newestEpoch = epoch;
  }

  /** Competes to replace the suspected leader of epoch `replaces`, whose record still exists. */
  replace(replaces: number, highestKnownEpoch: number): void {
    const { now } = this.#ctx;
    if (this.#replaceable.epoch !== replaces) this.#replaceable = { epoch: replaces, since: now };
    if (now < this.#replaceable.since + this.#backoffMs) return;
    if (this.#competing || !this.connected || now < this.#competeNotBefore) return;
    this.#competing = true;
    this.#ctx.emit({ type: "compete", highestKnownEpoch, replaces });
  }

  /**
   * Plans when to compete. A member of the last in-sync set that has the grant table (`hasState`) competes at once.
   * Other nodes wait one lease for it (R4). `inSync` is null if the read has failed.
   */
  lastSetRead(inSync: InSyncState | null, hasState: boolean, draining: boolean): void {
    if (this.leader !== null) return;
    if (inSync === null) {
      this.#ctx.emit({ type: "read-in-sync", epoch: 0 });
      return;
    }
    const { leaseMs, electionBackoffMs, heartbeatMs } = this.#ctx.settings;
    const informed = inSync.incarnations.includes(this.#ctx.incarnation) && hasState;
    const waitForInformedMs = inSync.incarnations.length > 0 && !informed ? leaseMs : 0;
    const waitMs = Math.max(waitForInformedMs, draining ? 2 * heartbeatMs : 0);
    const jitterMs = informed && !draining ? 0 : electionBackoffMs * this.#ctx.random();
    this.#competeAt = Math.max(this.#competeNotBefore, this.#ctx.now + waitMs + jitterMs);
    this.#awaited = waitForInformedMs > 0 && !draining ? inSync : null;
    this.hurryIfLastSetIsGone();
  }

  /** R4: waiting is of no use if no member of the last set can come. Call this again after each proof of a death. */
  hurryIfLastSetIsGone(): void {
    const last = this.#awaited;
    if (last === null || !(last.hasDrained || last.incarnations.every((each) => this.#deaths.has(each)))) return;
    this.#awaited = null;
    if (this.#competeAt !== Infinity) this.#competeAt = this.#ctx.now;
  }

  /** Competes when the time has come. Called while this node does not lead, with the highest epoch that it knows. */
  advance(epoch: number): void {
    this.#resignAgainIfNamed(epoch);
    const { now } = this.#ctx;
    if (this.#competing || now < this.#competeAt + this.#backoffMs || now < this.#competeNotBefore) return;
    if (!this.connected || !this.#knowsWhoLeads) return;
    this.#competing = true;
    this.#competeAt = Infinity;
    this.#ctx.emit({ type: "compete", highestKnownEpoch: epoch });
  }

  /** Resigns again, because the coordinator may still name this node. Otherwise no other node could lead. */
  #resignAgainIfNamed(epoch: number): void {
    const { now } = this.#ctx;
    const leader = this.leader;
    if (leader?.incarnation !== this.#ctx.incarnation || leader.epoch > epoch) return;
    if (now < this.#resignAgainAt || !this.connected) return;
    this.#resignAgainAt = now + RESIGN_AGAIN_MS;
    this.#ctx.emit({ type: "resign", epoch: leader.epoch });
  }

  /**
   * Whether this leader should resign now for a node that has read the journal. It does so again only after such a node
   * has led: if that node cannot win, the others must not pass the leadership round.
   */
  yieldsTo({ active, peers }: LeaderState): boolean {
    if (!this.#ids.isReplaying || this.#yieldedTo.length > 0) return false;
    const { now } = this.#ctx;
    const better = active ? [...peers.values()].filter((peer) => isSuccessor(peer) && peer.hasReadJournal) : [];
    this.#outrunSince = better.length > 0 ? Math.min(this.#outrunSince, now) : Infinity;
    if (now - this.#outrunSince < YIELD_AFTER_MS) return false;
    this.#yieldedTo = better.map(({ incarnation }) => incarnation);
    this.#outrunSince = Infinity;
    return true;
  }

  won(epoch: number): void {
    this.#elected(epoch);
    this.#competing = false;
  }

  notWon(): void {
    this.#competing = false;
    if (this.leader === null || this.leader.incarnation === this.#ctx.incarnation)
      this.#competeAt = this.#ctx.now + COMPETE_AGAIN_MS * (0.5 + this.#ctx.random());
  }

  cancelNext(): void {
    // This node has won, so cancel the further election that `leaderReported` may have planned.
    this.#competeAt = Infinity;
  }

  /** This node has stopped leading. If the coordinator still names it a little later, `advance` resigns. */
  deposed(): void {
    this.#resignAgainAt = this.#ctx.now + RESIGN_AGAIN_MS;
  }

  /** A node that has resigned stays out of elections for two leases, so that another node wins. */
  resigned(): void {
    const { leaseMs, electionBackoffMs } = this.#ctx.settings;
    this.#competeNotBefore = this.#ctx.now + 2 * leaseMs + electionBackoffMs * this.#ctx.random();
  }
}
