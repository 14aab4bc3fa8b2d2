/**
 * The tasks of one topic that start next on this node (R21): those that got a slot, and those for the slots that become
 * free soon. Only they start, claims ask for the first of them, and commits reserve them all.
 */
import { MAY_RUN_RANGES_MAX } from "../partition/metadata.ts";
import type { Next } from "../partition/may-run.ts";
import { State } from "../partition/task-life.ts";
import type { PartitionWindow } from "../partition/window.ts";
import type { SharedState } from "../shared-state.ts";
import { LaneQueue } from "./lane-queue.ts";
import type { Lane } from "../partition/lanes.ts";
import { both, nextOf, successorsOf, unfetchedOf, untriedInReach } from "./next-tasks.ts";
import type { TopicSlots } from "./slots.ts";

/** Starts up to `most` tasks of a lane that are granted and reserved, and returns how many. */
export type Start = (window: PartitionWindow, lane: Lane, most: number) => number;

/** R27: for this long after a task was ready or has started, the others count although they lack a grant or a commit. */
export const READY_MS = 500;
/** A node asks for the tokens that it will use in this time. */
const TOKENS_AHEAD_MS = 200;

export class ReadyQueue {
  readonly topic: TopicSlots;
  readonly #state: SharedState;
  readonly #untried: LaneQueue;
  readonly #retries: LaneQueue;
  readonly #checks: LaneQueue;
  readonly #lanes: readonly LaneQueue[];
  /** The partitions in which a tick waits to go first (R29). */
  readonly #withTicks = new Set<PartitionWindow>();
  /** How many untried tasks at the front are claimed. */
  #claimed = 0;
  #offeredAt = -Infinity;
  /** How many slots the topic will soon win from another one, or lose to it. */
  #gain = 0;
  #gainUntil = 0;
  #readyAt = -Infinity;
  /** During an offer: the slots in which nothing has started, and those of them for which no task waits. */
  #unused = 0;
  #unpromised = 0;

  constructor(state: SharedState, topic: TopicSlots) {
    this.#state = state;
    this.topic = topic;
    this.#untried = new LaneQueue("untried", state.active);
    this.#retries = new LaneQueue("retries", state.active);
    this.#checks = new LaneQueue("checks", state.active);
    this.#lanes = [this.#retries, this.#checks, this.#untried];
  }

  get waiting(): number {
    return this.#untried.waiting + this.#retries.waiting + this.#checks.waiting;
  }

  get awaited(): number {
    return this.#untried.awaited + this.#retries.awaited + this.#checks.awaited;
  }

  get hasOnlyUntried(): boolean {
    return this.waiting === this.#untried.waiting;
  }

  has(window: PartitionWindow): boolean {
    return this.#untried.has(window) || this.#retries.has(window) || this.#checks.has(window);
  }

  update(window: PartitionWindow, isWorking: boolean): void {
    if (window.lanes.size + this.waiting + this.#withTicks.size === 0) return;
    this.#untried.setWaiting(window, isWorking ? untriedInReach(this.#state, window) : 0);
    const { size, untried, ticks } = window.lanes;
    if (size > untried || !this.hasOnlyUntried || ticks.size + this.#withTicks.size > 0)
      this.#updateRetriesAndChecks(window, isWorking);
    // Duplicates leave their places to tasks that are not claimed.
    const hasRunOut =
      this.#untried.has(window) && window.firstUntried >= Math.max(window.claims.reach, window.nextHeld());
    this.#claimed = hasRunOut ? 0 : Math.min(this.#claimed, this.#untried.length);
    // In the headroom a task needs no commit, so the scheduler has nothing to do before its grant.
    const isNamed = window.headroom.size > 0 && window.mayRun.mayStart(window.fetchPosition);
    if (!(isNamed && isWorking && window.granted === 0 && window.lanes.untried > 0 && this.hasOnlyUntried))
      this.topic.touch();
  }

  #updateRetriesAndChecks(window: PartitionWindow, isWorking: boolean): void {
    this.#retries.setWaiting(window, isWorking ? window.lanes.retries.size : 0);
    if (isWorking && window.lanes.ticks.size > 0) this.#withTicks.add(window);
    else if (this.#withTicks.size > 0) this.#withTicks.delete(window);
    this.#checks.setWaiting(window, isWorking ? window.lanes.checks.size : 0);
    this.#state.slots.setHasChecks(this.topic, this.#checks.waiting > 0);
  }

  /**
   * Starts up to `count` tasks. Tasks that are not ready may wait for `unpromised` of these slots. Retries and checks get
   * their tenth, then untried tasks come, and then the rest of the retries and checks.
   */
  offer(count: number, unpromised: number, start: Start): void {
    const { topic } = this;
    const slots = Math.min(topic.used + count, topic.limit);
    this.#offeredAt = this.#state.ctx.now;
    this.#unused = Math.min(count, topic.room);
    this.#unpromised = Math.min(this.#unused, unpromised);
    if (this.awaited > 0) for (const queue of this.#lanes) queue.setAwaited(0);
    if (this.#withTicks.size > 0) this.#freeTicks();
    if (this.hasOnlyUntried) return this.#serve(this.#untried, Infinity, start);
    if (this.#withTicks.size > 0 && topic.health.breaker.letsTickGoFirst)
      this.#serve(this.#retries, Math.min(this.#unpromised, this.#withTicks.size), start);
    const again = topic.wasCheckLast ? [this.#retries, this.#checks] : [this.#checks, this.#retries];
    for (const queue of again) this.#serve(queue, Math.min(this.#unpromised, topic.shareOf(queue.lane, slots)), start);
    this.#serve(this.#untried, Infinity, start);
    // Tasks in doubt are always reserved. They must not take the slots of tasks that wait for a commit.
    for (const queue of again) this.#serve(queue, this.#unpromised, start);
  }

  /** If retries have all their slots and no untried task wants the others, ticks start sooner as untried tasks. */
  #freeTicks(): void {
    if (this.#untried.waiting > 0 || this.#state.slots.roomIn(this.topic, "retries") > 0) return;
    for (const window of this.#withTicks) {
      window.lanes.moveTicksToUntried();
      window.touch();
      this.update(window, true);
    }
  }

  /** `rival` comes after this topic, and takes each slot for which no task is ready here. */
  catchUpWith(rival: ReadyQueue | undefined): void {
    if (rival === undefined) return;
    const { used, pace } = rival.topic;
    const lead = Math.max(0, Math.min((used - this.topic.used) >> 1, this.topic.room, this.waiting));
    this.#gain = Math.min(lead, rival.topic.finishingIn(pace.horizonMs));
    rival.#gain = -this.#gain;
    rival.#gainUntil = this.#gainUntil = this.#state.ctx.now + pace.horizonMs;
  }

  #serve(queue: LaneQueue, share: number, start: Start): void {
    const { slots, poisonGuard } = this.#state;
    const { lane, runs } = queue;
    const room = slots.roomIn(this.topic, lane, this.#retries.awaited, this.#checks.awaited);
    const most = Math.min(share, room, this.#unused, queue.waiting - queue.awaited);
    if (most <= 0) return;
    const promised = Math.max(0, Math.min(most, this.#unpromised));
    queue.fill(queue.awaited + promised);
    const keptBefore = poisonGuard.slotsKept;
    let started = 0;
    for (let at = 0, left = most; at < runs.length && left > 0;) {
      const run = runs[at]!;
      const count = start(run.source.window, lane, Math.min(left, run.count));
      if (count > 0) queue.started(at, count);
      if (run.count > 0) at++;
      run.source.window.mayRun.started(count);
      started += count;
      left = most - started - (poisonGuard.slotsKept - keptBefore);
    }
    if (started > 0) slots.took(this.topic, lane, started);
    if (lane === "untried") this.#claimed = Math.max(0, this.#claimed - started);
    queue.setAwaited(queue.awaited + Math.max(0, promised - started));
    this.#unused -= started + poisonGuard.slotsKept - keptBefore;
    this.#unpromised -= Math.max(promised, started);
  }

  /** Whether a task that got a slot cannot start before another commit (rule C1). */
  get needsCommit(): boolean {
    const state = this.#state;
    for (const queue of this.#lanes)
      if (queue.awaited > 0)
        for (const [window, count] of queue.front(queue.awaited))
          if (!staysCut(state, window) && !window.mayRun.allows(nextOf(state, window, queue.lane, count).ranges))
            return true;
    return false;
  }

  /** How many tasks start within `ms`. A node without a share has one ready, or the share could move on unused (R27). */
  #startsIn(ms: number): number {
    const { topic, awaited } = this;
    const { ctx, slots } = this.#state;
    // If another topic has taken the slots, it will probably free some soon.
    const offered = ctx.now < this.#offeredAt + topic.pace.horizonMs ? awaited : Math.min(awaited, slots.free);
    const promised = offered + (ctx.now < this.#gainUntil ? this.#gain : 0);
    const free = Math.min(
      Math.max(0, topic.limit - topic.used),
      topic.isPaced ? Math.max(promised, slots.free) : promised,
    );
    const ending = topic.used + Math.min(slots.free, topic.limit) > 0 ? topic.finishingIn(ms) : 0;
    const least = topic.share !== null && topic.used < topic.most ? 1 : 0;
    const starts = Math.min(
      Math.max(free + ending, Math.min(offered, topic.room)),
      topic.share?.tokensIn(ms) ?? Infinity,
    );
    return Math.min(topic.attemptsAllowed(ms), Math.max(least, starts));
  }

  /** Divides `total` places among the lanes as an offer would. Returns the part of the untried tasks. */
  #fillAgain(total: number): number {
    if (this.hasOnlyUntried) return total;
    let left = total;
    let spare = Math.max(0, total - this.awaited);
    for (const queue of [this.#retries, this.#checks]) {
      const mayGrow = total > 1 || this.#state.slots.roomIn(this.topic, queue.lane) > 0;
      const part = mayGrow ? Math.max(Math.floor(spare / 10), spare - this.#untried.waiting) : 0;
      const length = Math.min(left, queue.waiting, queue.awaited + part);
      queue.trim(length);
      queue.fill(length);
      spare -= Math.max(0, length - queue.awaited);
      left -= length;
    }
    return left;
  }

  /** Says which untried tasks to claim: those that start within `ms`, as soon as half of the claimed ones have started. */
  claim(ms: number): void {
    const queue = this.#untried;
    if (this.waiting === 0) return;
    // Where a doubt is cheap, claims reach far ahead anyway, and each commit renews the estimate.
    const isAhead = this.#claimed > Math.max(this.#state.ctx.settings.limits.grantsMin, this.topic.grantsWanted / 2);
    if (!this.topic.fearsDoubts && isAhead && this.hasOnlyUntried && queue.awaited === 0) return;
    const total = this.#startsIn(ms);
    this.topic.wantGrants(total);
    if (this.#retries.length + this.#checks.length === 0) this.#fillAgain(total);
    if (this.#claimed >= Math.min(queue.waiting, Math.max(queue.awaited, total / 2))) return;
    queue.fill(total);
    this.#claimed = Math.min(total, queue.length);
    for (const [window, count] of queue.front(total)) {
      const next = nextOf(this.#state, window, "untried", count);
      if (!this.topic.health.breaker.isOpen) claimTo(window, next);
      else if (window.stateOf(next.ranges[0] ?? -1) === State.held) {
        window.claims.add(next.ranges[0]!);
        window.touch();
      }
    }
  }

  /**
   * Adds to `plan` what a commit reserves (rule C3). If the queue is too short, the rest goes to the tasks that will come
   * to it: from the queues of keys, at most `depth` of each, or from Kafka. `windows`: the partitions that are at work.
   */
  reserve(plan: Map<PartitionWindow, Next>, windows: readonly PartitionWindow[], depth: number): void {
    const [state, queue] = [this.#state, this.#untried];
    const { pace, health } = this.topic;
    for (const window of windows)
      if (window.mayRun.isUncertain || window.mayRun.cutAt !== null)
        for (const each of this.#lanes) each.sendBack(window);
    let left = this.#fillAgain(this.#startsIn(pace.horizonMs));
    // These tasks were offered no slots, and the commit must not take their offsets back.
    if (this.hasOnlyUntried && windows.some(({ headroom }) => headroom.size > 0))
      left = Math.max(left, Math.min(queue.waiting, this.topic.room, state.slots.free));
    queue.trim(left);
    queue.fill(left);
    this.#claimed = 0;
    this.topic.touch();
    const [awaited, queued] = [queue.front(queue.awaited), queue.front(left)];
    const all = new Set([...windows, ...queued.keys()]);
    const mayGrow = ({ keys, log, fetchPosition }: PartitionWindow): boolean =>
      !health.isSlowed && ((keys?.behind ?? 0) > 0 || log.end > fetchPosition);
    let growing = [...all].filter(mayGrow).length;
    left -= queue.length;
    for (const window of all) {
      const count = queued.get(window) ?? 0;
      const most = count + (mayGrow(window) ? Math.ceil(left / growing--) : 0);
      const behind = mayGrow(window) ? (window.keys?.behind ?? 0) : 0;
      let next = nextOf(state, window, "untried", behind > 0 ? (awaited.get(window) ?? 0) : count);
      if (behind > 0) next = both(next, successorsOf(state, window, { chosen: next.ranges, depth }, most - next.count));
      if (next.count >= window.lanes.untried + behind) next = both(next, unfetchedOf(state, window, most - next.count));
      if (behind > 0 && window.keys!.isOrdered) claimTo(window, next);
      left -= next.count - count;
      plan.set(window, next);
    }
    for (const again of [this.#retries, this.#checks])
      for (const [window, count] of again.front(Infinity))
        plan.set(window, both(plan.get(window), nextOf(state, window, again.lane, count)));
  }

  /** R27: tells the topic's share what would start in `free` slots of the node, but for the limits of the cell. */
  measureDemand(free: number): void {
    const { topic } = this;
    const { ctx, slots } = this.#state;
    const share = topic.share!;
    this.#readyAt = this.#isReady ? ctx.now : Math.max(this.#readyAt, topic.startedAt);
    if (ctx.now - this.#readyAt >= READY_MS) return share.setWaiting(0, 0);
    const count = (limit: number, ms: number): number => {
      const ending = topic.used === 0 ? 0 : topic.finishingIn(ms);
      const retries = Math.min(this.#retries.waiting, slots.roomIn(topic, "retries") + ending);
      const checks = Math.min(this.#checks.waiting, slots.roomIn(topic, "checks", retries));
      const room = Math.max(0, Math.min(limit - topic.used, free)) + ending;
      return Math.min(this.#untried.waiting + retries + checks, room, topic.attemptsAllowed(ms));
    };
    const forTokens = share.perSecond < Infinity ? count(topic.limit, TOKENS_AHEAD_MS) : 0;
    const forSlots = share.concurrency < Infinity ? count(topic.slowStart.limit, 0) : 0;
    share.setWaiting(forSlots, forTokens);
  }

  /** Whether the next task of some partition has its grant, and a commit that names it. */
  get #isReady(): boolean {
    return this.#lanes.some(({ lane, runs }) =>
      runs.some(({ source: { window } }) => {
        const offset = nextOf(this.#state, window, lane, 1).ranges[0] ?? -1;
        return window.mayRun.mayStart(offset) && window.stateOf(offset) >= State.granted;
      }),
    );
  }
}

/** A commit at once would reserve little more than the last one, because of its bystanders. */
function staysCut({ ctx }: SharedState, { mayRun: { cutAt }, running }: PartitionWindow): boolean {
  return cutAt !== null && (running >= MAY_RUN_RANGES_MAX || ctx.now < cutAt + ctx.settings.commitIntervalMs / 4);
}

function claimTo(window: PartitionWindow, { ranges }: Next): void {
  const end = ranges.at(-1) ?? 0;
  // A lone task is claimed anyway.
  if (end > Math.max(window.claims.reach, window.nextHeld()) && (window.held > 1 || end !== window.firstUntried + 1))
    window.touch();
  window.claims.reachTo(end);
}
