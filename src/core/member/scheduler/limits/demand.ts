/**
 * Finds out what a topic could start on this node if the cell's limits allowed it (R27). It asks the same deal as the
 * starts do, so a pause, a failing topic or a key that is busy wants nothing that it cannot use.
 */
import { intersect } from "../../../collections/ranges.ts";
import { burstOf } from "../../../protocol/shares.ts";
import { State } from "../../partition/task-life.ts";
import type { PartitionWindow } from "../../partition/window.ts";
import type { SharedState } from "../../state/shared-state.ts";
import { Deal, type Supposed, type Taker } from "../deal.ts";
import type { Lane } from "../lanes.ts";
import { type Plan, untriedInReach } from "../plan.ts";
import type { TopicSlots } from "../slots.ts";
import { type Allowance, type CellShare, UNLIMITED } from "./cell-share.ts";

type Needs = Pick<SharedState, "ctx" | "slots">;

/** For this long after a task was ready or has started, the others count although they lack a grant or a commit. */
const READY_MS = 500;
/** A node asks for the tokens that it will use in this time. */
const AHEAD_MS = 200;

export class Demand {
  readonly topic: TopicSlots;
  readonly share: CellShare;
  readonly #state: Needs;
  #readyAt = -Infinity;

  constructor(state: Needs, topic: TopicSlots, share: CellShare) {
    this.#state = state;
    this.topic = topic;
    this.share = share;
  }

  /** `line`: the partitions of all topics that have waiting tasks. */
  measure(line: readonly PartitionWindow[]): void {
    const { topic, share } = this;
    const { now } = this.#state.ctx;
    const own = this.#own(line);
    this.#readyAt = Math.max(this.#readyAt, topic.startedAt);
    if (now - this.#readyAt >= READY_MS / 2 && own.some(hasReadyTask)) this.#readyAt = now;
    if (own.length === 0 || now - this.#readyAt >= READY_MS) {
      share.setWaiting(0, 0);
      return;
    }
    const forSlots = share.concurrency < Infinity ? this.#count(line, UNLIMITED, 0) : 0;
    const forTokens =
      share.perSecond < Infinity ? this.#count(line, { slots: share.slots, tokens: Infinity }, AHEAD_MS) : 0;
    share.setWaiting(forSlots, Math.min(forTokens, Math.floor(burstOf(share.perSecond))));
  }

  /**
   * A node without a share reserves one task, so that it can use a share at once. Otherwise the share could move on
   * before the commit is answered, again and again. This task takes no slot from other topics.
   */
  reserveOne(line: readonly PartitionWindow[], plan: Plan): void {
    const own = this.#own(line);
    if (own.length === 0 || own.some((window) => plan.of(window).count > 0)) return;
    const one: Allowance = { slots: this.topic.used + 1, tokens: 1 };
    new Deal(this.#state, own, plan, { moreSlots: this.#state.slots.concurrency, allowance: () => one }).dealFree();
  }

  #own(line: readonly PartitionWindow[]): PartitionWindow[] {
    return line.filter(({ partitionId }) => this.#state.slots.of(partitionId) === this.topic);
  }

  /** Supposes one more free slot. Otherwise topics without limits would take each slot of a full node first. */
  #count(line: readonly PartitionWindow[], allowance: Allowance, aheadMs: number): number {
    const supposed: Supposed = {
      moreSlots: 1,
      allowance: (topic) => (topic === this.topic ? allowance : (topic.share ?? UNLIMITED)),
    };
    const counter = new Counter(this.#state);
    const deal = new Deal(this.#state, line, counter, supposed);
    deal.dealFree();
    if (aheadMs > 0) deal.dealAhead(aheadMs);
    return this.#own(line).reduce((sum, window) => sum + counter.takenFrom(window), 0);
  }
}

/** Whether a task that could start now has its grant, and a commit that names it. */
function hasReadyTask(window: PartitionWindow): boolean {
  const { mayRun, lanes, committable, fetchPosition } = window;
  const named = intersect(mayRun.startable, [committable, fetchPosition]);
  for (let i = 0; i < named.length; i += 2)
    for (let at = named[i]!; at < named[i + 1]!; at++) {
      const isGranted = window.stateOf(at) === State.granted;
      if (isGranted ? lanes.isUntried(at) || lanes.retries.has(at) : lanes.checks.has(at)) return true;
    }
  return false;
}

class Counter implements Taker {
  readonly spreads = false;
  readonly #state: Needs;
  readonly #taken = new Map<PartitionWindow, Record<Lane, number>>();

  constructor(state: Needs) {
    this.#state = state;
  }

  has({ lanes }: PartitionWindow, lane: Lane): boolean {
    return lanes.sizeOf(lane) > 0;
  }

  take(window: PartitionWindow, lane: Lane, most: number): number {
    const taken = this.#taken.get(window) ?? { untried: 0, retries: 0, checks: 0 };
    this.#taken.set(window, taken);
    const { lanes, granted } = window;
    const size =
      lane === "untried"
        ? Math.max(untriedInReach(this.#state, window), Math.min(granted, lanes.untried))
        : lanes.sizeOf(lane);
    const count = Math.min(most, size - taken[lane]);
    taken[lane] += count;
    return count;
  }

  awaited(): number {
    return 0;
  }

  takenFrom(window: PartitionWindow): number {
    const { untried = 0, retries = 0, checks = 0 } = this.#taken.get(window) ?? {};
    return untried + retries + checks;
  }
}
