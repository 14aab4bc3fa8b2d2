/**
 * The exchange with the leader about the topics that have limits for the whole cell (R27). It passes the leader's
 * shares to each topic's `CellShare`, collects the usages for the next report, and gives the shares up when the lease
 * ends.
 *
 * A share is the slots and the rate tokens that the leader allows this node. A usage is what the node runs and wants.
 */
import { topicIndexOf } from "../../protocol/identity.ts";
import { type OperatorLimits, type Share, type Usage, USAGE_BYTES } from "../../protocol/shares.ts";
import type { SharedState } from "../shared-state.ts";
import { CellShare } from "../slots/cell-share.ts";

const NUMBER_BYTES = 9;

export class LimitedTopics {
  /** The newest change of the operators' limits that this node has reported to any leader (R27a). */
  reportedNumber = 0;
  readonly #state: SharedState;
  /** By topic. One whose limit is cleared stays here, because the leader goes on counting its shares. */
  readonly #shares = new Map<number, CellShare>();
  /** The newest change that this node obeys. */
  #limitNumber: number | undefined;
  #isNumberReported = true;
  readonly #changed = new Set<CellShare>();
  readonly #reported = new Map<CellShare, Usage>();
  readonly #unreported = new Map<CellShare, Usage>();
  #needsReport = false;
  #isActive = false;
  #isDrained = false;
  /** The number of the lease during which the clock jumped; -1 if it never has. */
  #jumpedIn = -1;

  constructor(state: SharedState) {
    this.#state = state;
    for (const { number, share } of state.slots.topics) if (share !== null) this.#shares.set(number, share);
  }

  takeOperatorLimits({ number, byTopic }: OperatorLimits): void {
    const { slots, partitions } = this.#state;
    if (number !== this.#limitNumber) this.#isNumberReported = false;
    this.#limitNumber = number;
    for (const topic of byTopic.keys()) {
      if (this.#shares.has(topic) || topic >= slots.topics.length) continue;
      const share = new CellShare(topic, {});
      share.leaderLost(this.#changed);
      this.#shares.set(topic, share);
    }
    for (const [topic, share] of this.#shares) {
      if (!share.setOperatorLimit(byTopic.get(topic))) continue;
      slots.topics[topic]!.shareChanged(share);
      for (const partition of partitions.values()) {
        if (topicIndexOf(partition.partitionId) !== topic) continue;
        // The next commit takes back what was reserved for the old pace. A crash would put all that in doubt.
        partition.commits.setChanged(true);
        partition.touch();
      }
    }
  }

  take(shares: readonly Share[]): void {
    for (const share of shares) {
      this.#shares.get(share.topic)?.take(share);
      this.#state.slots.topics[share.topic]?.touch();
    }
  }

  /**
   * Forgets the leader's shares, so that the next report has the usages of all topics. Call this before the first
   * leader too.
   */
  leaderLost(): void {
    for (const share of this.#shares.values()) share.leaderLost(this.#changed);
    this.#isNumberReported = this.#limitNumber === undefined;
  }

  /**
   * The machine may have slept for so long that the leader takes this node for stopped. So `expire` gives up the slots
   * as soon as the present lease is over.
   */
  clockJumped(): void {
    this.#jumpedIn = this.#state.lease.number;
  }

  /**
   * Gives up the slots before any leader can have given them to another node (R12). Call this before a lease is
   * renewed: the process may have stood still since the last pass.
   */
  expire(): void {
    const { ctx, lease, draining } = this.#state;
    if (lease.valid(ctx.now) && !draining) return;
    const isCutOff = ctx.now >= lease.isolationDeadline(ctx.settings) || lease.number === this.#jumpedIn;
    for (const share of this.#reported.keys()) {
      share.dropTokens();
      if (isCutOff || draining) share.dropSlots();
    }
  }

  /** Whether a usage has changed so much that the leader would deal out other shares. That is worth a report. */
  get needsReport(): boolean {
    const { ctx, lease, draining, drained, slots } = this.#state;
    const isActive = lease.valid(ctx.now) && !draining;
    if (isActive !== this.#isActive || drained !== this.#isDrained)
      for (const { share } of slots.topics) share?.markChanged();
    this.#isActive = isActive;
    this.#isDrained = drained;
    for (const share of this.#changed) {
      // What a drained node reports stays charged for its quarantine. Only a handler that hangs is worth that, and not
      // a check that has ignored its signal.
      const { running, used } = slots.topics[share.topic]!;
      const usage = share.usage(drained ? running : used, isActive);
      this.#changed.delete(share);
      this.#unreported.set(share, usage);
      this.#needsReport ||= differs(usage, this.#reported.get(share));
    }
    return this.#needsReport || !this.#isNumberReported;
  }

  /** For a report that also has the changed usages: the number of the newest limit, unless the leader has it. */
  takeLimitNumber(): number | undefined {
    if (this.#isNumberReported) return undefined;
    this.#isNumberReported = true;
    this.reportedNumber = this.#limitNumber!;
    return this.#limitNumber;
  }

  /** For a report: the usages that have changed since the last one, if any. */
  takeChangedUsages(): readonly Usage[] | undefined {
    if (!this.needsReport && this.#unreported.size === 0) return undefined;
    for (const [share, usage] of this.#unreported) this.#reported.set(share, usage);
    const usages = [...this.#unreported.values()];
    this.#unreported.clear();
    this.#needsReport = false;
    return usages;
  }

  /** The room in a report, in which every usage can have changed. */
  get bytesMax(): number {
    return this.#reported.size * USAGE_BYTES + (this.#isNumberReported ? 0 : NUMBER_BYTES);
  }
}

/** Whether the leader must hear of this usage at once. `number` confirms the last share that the node has taken. */
function differs(usage: Usage, reported: Usage | undefined): boolean {
  if (reported?.number !== usage.number || reported.isActive !== usage.isActive) return true;
  if (reported.concurrency !== usage.concurrency || reported.perSecond !== usage.perSecond) return true;
  if (reported.limitNumber !== usage.limitNumber || reported.tokensWanted !== usage.tokensWanted) return true;
  // A limit of 0 means none, so the slots do not matter.
  if (usage.concurrency === 0) return false;
  if (reported.slots !== usage.slots || reported.slotsWanted !== usage.slotsWanted) return true;
  return Math.max(reported.used, reported.slots) !== Math.max(usage.used, usage.slots);
}
