/**
 * The leader's books on one node's part of a topic's cell-wide limits (R27): the usage that the node last reported, and
 * the share of slots (concurrent handlers) that it was sent. `topic-limit.ts` keeps one account per node.
 */
import type { Share, Usage } from "../../protocol/shares.ts";
import type { Peer } from "../replication/peer.ts";

/**
 * If there are fewer slots than nodes, the nodes take turns. A turn lasts this long, and while its first start waits
 * for a token of the topic's rate limit.
 */
const TURN_MS = 250;

export class NodeAccount {
  peer: Peer;
  usage: Usage;
  heardAt = 0;
  /** The share that the node has, or will have when the last message arrives. */
  slots = 0;
  /** When the node last got more slots. */
  raisedAt = -Infinity;
  /** The number of the last handout of tokens in which the node got some. */
  served = 0;
  /** The last share that was sent on this connection. */
  sent: Share | null = null;
  #charged = 0;
  /** The node's count of starts when its share was last raised. */
  #startedBefore = -1;
  /** Since when more runs on the node than its share allows. */
  #overSince = Infinity;

  constructor(peer: Peer, usage: Usage) {
    this.peer = peer;
    this.usage = usage;
  }

  /**
   * Whether the node has received the last share. Only one is in flight at a time, so its report is then up to date.
   */
  get isConfirmed(): boolean {
    return this.usage.number === (this.sent?.number ?? 0);
  }

  /**
   * An upper bound: no more handlers than this run on the node, now or later, unless the leader raises its share. A node
   * that has drained may stop before it confirms its last share, but it will not use it. Only what hangs there counts.
   */
  get charged(): number {
    const hasDrained = this.peer.runsNothing && !this.usage.isActive;
    return hasDrained ? Math.min(this.#charged, this.usage.used) : this.#charged;
  }

  reported(peer: Peer, usage: Usage, now: number): void {
    // A node ignores shares that were sent on a former connection.
    if (peer !== this.peer) this.sent = null;
    this.peer = peer;
    this.usage = usage;
    this.heardAt = now;
    // `usage.slots` is the share that the node has, and `usage.used` how many handlers and checks run there.
    const held = Math.max(usage.slots, usage.used);
    this.#charged = this.isConfirmed ? held : Math.max(this.#charged, held);
    if (this.isConfirmed) this.slots = usage.slots;
    this.#overSince = usage.used > usage.slots ? Math.min(this.#overSince, now) : Infinity;
  }

  /** A report without this topic repeats its last usage. */
  catchUp(): void {
    if (this.peer.reportedAt > this.heardAt) this.reported(this.peer, this.usage, this.peer.reportedAt);
  }

  send(share: Share, now: number): void {
    if (share.slots > this.slots) {
      this.raisedAt = now;
      this.#startedBefore = this.usage.started;
    }
    this.sent = share;
    this.slots = share.slots;
    this.#charged = Math.max(this.#charged, share.slots);
  }

  serve(handout: number): void {
    this.served = handout;
  }

  /** The node has certainly stopped (R12). */
  release(): void {
    this.slots = 0;
    this.#charged = 0;
  }

  /** Its share was lowered a turn ago, and its handlers have not made room yet. */
  isOverdue(now: number): boolean {
    return now >= this.#overSince + TURN_MS;
  }

  /** When time alone will next change `isOverdue` or `hasTurn`. */
  changesAt(now: number): number {
    return Math.min(...[this.#overSince + TURN_MS, this.raisedAt + TURN_MS].filter((at) => at > now));
  }

  /** Whether the node got more slots so recently that it should keep them. */
  hasTurn(now: number): boolean {
    const { started, tokensWanted } = this.usage;
    return now < this.raisedAt + TURN_MS || (started === this.#startedBefore && tokensWanted > 0);
  }
}
