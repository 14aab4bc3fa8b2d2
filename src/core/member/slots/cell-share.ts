/**
 * This node's share of a topic's `limits`, which hold for all nodes together (R27). The node reports what it uses and
 * wants (`usage`), and the leader deals out slots for the limit of concurrency, and tokens for the rate (`take`). Each
 * start needs one slot of the share, and uses up one token.
 */
import type { Limit } from "../../protocol/settings.ts";
import { bucketCapacity, type NumberedLimit, type Share, type Usage } from "../../protocol/shares.ts";

export class CellShare {
  /** The limits in force: another node's definition may have smaller ones. Infinity if this node's has none. */
  concurrency: number;
  perSecond: number;
  /** The leader keeps some slots for silent nodes, which may still use them. This is only shown to operators. */
  isWithheld = false;
  /** How many more handlers and checks would start now, but for the limit of concurrency. */
  waitingForSlots = 0;
  /** How many would start soon, but for the rate. */
  waitingForTokens = 0;
  /** The topic's number in the cell. */
  readonly topic: number;
  /** The limits in this node's own definition. */
  readonly #defined: Limit;
  /** The smaller of those and an operator's. Infinity where neither has one. */
  #own: { readonly concurrency: number; readonly perSecond: number };
  #byOperator: NumberedLimit | undefined;
  /** The leader may have sent the next share before it knew of the operator's limit. */
  #isNextShareStale = false;
  /** The number of the last share from the present leader; 0 if there is none. */
  #number = 0;
  #slots = 0;
  #tokens = 0;
  #started = 0;
  #changed: Set<CellShare> | null = null;

  constructor(topic: number, defined: Limit) {
    this.topic = topic;
    this.#defined = defined;
    this.concurrency = defined.concurrency ?? Infinity;
    this.perSecond = defined.perSecond ?? Infinity;
    this.#own = { concurrency: this.concurrency, perSecond: this.perSecond };
  }

  /** False once an operator has cleared the topic's only limit. */
  get hasLimits(): boolean {
    return Math.min(this.concurrency, this.perSecond) < Infinity;
  }

  /**
   * Applies an operator's limit, or clears it, and returns whether that is a change (R27a).
   *
   * What the leader has allowed so far may exceed the new limit, so the node gives it up. Only one share is in flight
   * at a time. If the node has share 4, share 5 may be on its way, and its slots are ignored. The leader sends share 6
   * only after a report that confirms share 5, and that report has the new limit.
   */
  setOperatorLimit(limit: NumberedLimit | undefined): boolean {
    const { number, concurrency, perSecond } = this.#byOperator ?? {};
    if (limit?.number === number && limit?.concurrency === concurrency && limit?.perSecond === perSecond) return false;
    this.#byOperator = limit;
    this.concurrency = Math.min(this.#defined.concurrency ?? Infinity, limit?.concurrency ?? Infinity);
    this.perSecond = Math.min(this.#defined.perSecond ?? Infinity, limit?.perSecond ?? Infinity);
    this.#own = { concurrency: this.concurrency, perSecond: this.perSecond };
    this.#isNextShareStale = true;
    this.dropSlots();
    this.setWaiting(0, 0);
    this.markChanged();
    return true;
  }

  markChanged(): void {
    this.#changed?.add(this);
  }

  /** Whether the present leader has sent a share. */
  get isKnown(): boolean {
    return this.#number > 0;
  }

  get slots(): number {
    if (this.concurrency === Infinity) return Infinity;
    return this.isKnown ? this.#slots : 0;
  }

  get tokens(): number {
    return this.perSecond === Infinity ? Infinity : this.#tokens;
  }

  get lacksTokens(): boolean {
    return this.waitingForTokens > 0 && this.tokens === 0;
  }

  /**
   * Whether the limit of concurrency is what holds the topic back: all slots of the share are `used`, and more tasks
   * could start or this node uses the cell's whole limit.
   */
  lacksSlots(used: number): boolean {
    return used >= this.slots && (this.waitingForSlots > 0 || used >= this.concurrency);
  }

  /** How many tokens this node has, or may get within `ms`. */
  tokensIn(ms: number): number {
    return this.tokens + Math.floor((this.perSecond * ms) / 1_000);
  }

  take({ number, concurrency, perSecond, slots, tokens, isWithheld }: Share): void {
    if (this.concurrency < Infinity) this.concurrency = Math.min(this.#own.concurrency, concurrency || Infinity);
    if (this.perSecond < Infinity) this.perSecond = Math.min(this.#own.perSecond, perSecond || Infinity);
    this.isWithheld = isWithheld;
    this.#number = number;
    this.#slots = this.#isNextShareStale ? 0 : slots;
    this.#isNextShareStale = false;
    if (perSecond === this.perSecond) this.#tokens += tokens;
    this.markChanged();
  }

  started(count: number): void {
    this.#started += count;
    this.#tokens = Math.max(0, this.#tokens - count);
    this.markChanged();
  }

  /**
   * Records how many tasks wait for slots, and how many tokens are `wanted`. Tokens are not saved up: nodes that did so
   * would start many tasks at once.
   */
  setWaiting(forSlots: number, wanted: number): void {
    const forTokens = Math.min(wanted, Math.floor(bucketCapacity(this.perSecond, this.#defined.burst)));
    if (forSlots !== this.waitingForSlots || forTokens !== this.waitingForTokens) this.markChanged();
    this.waitingForSlots = forSlots;
    this.waitingForTokens = forTokens;
    if (forTokens === 0) this.dropTokens();
  }

  dropTokens(): void {
    if (this.#tokens > 0) this.markChanged();
    this.#tokens = 0;
  }

  dropSlots(): void {
    if (this.#slots > 0) this.markChanged();
    this.#slots = 0;
  }

  /**
   * The slots stay, because the next leader may confirm them. From now on the share adds itself to `changed` whenever
   * its usage must be reported.
   */
  leaderLost(changed: Set<CellShare>): void {
    this.#number = 0;
    this.#isNextShareStale = false;
    this.#changed = changed.add(this);
    this.dropTokens();
  }

  /** `isActive`: the node has a lease, and does not drain. In a `Usage`, a limit of 0 means none. */
  usage(used: number, isActive: boolean): Usage {
    const concurrency = this.#own.concurrency < Infinity ? this.#own.concurrency : 0;
    const perSecond = this.#own.perSecond < Infinity ? this.#own.perSecond : 0;
    const { burst } = this.#defined;
    return {
      topic: this.topic,
      number: this.#number,
      concurrency,
      perSecond,
      isActive,
      slots: this.#slots,
      used: this.hasLimits ? used : 0,
      slotsWanted: concurrency === 0 ? 0 : used + this.waitingForSlots,
      tokensWanted: Math.max(0, this.waitingForTokens - this.#tokens),
      started: this.#started,
      ...(burst !== undefined && { burst }),
      ...(this.#byOperator?.concurrency !== undefined && { limitNumber: this.#byOperator.number }),
    };
  }
}
