/**
 * Keeps each key of one topic within `limits.perKey` (R28). A task joins the queue of its key when only the limits keep
 * it from starting, and gets a turn when it can start. With an order, `key-turns.ts` gives the turns, and this class
 * only delays them until the rate allows a start.
 */
import { PlaceMap } from "../../../collections/place-map.ts";
import { type DeliveredBatch, type EventOf, NO_KEY } from "../../../protocol/events.ts";
import {
  isLater,
  LATER_FROM,
  type PartitionId,
  partitionOf,
  topicIndexOf,
  twinOf,
} from "../../../protocol/identity.ts";
import type { Limit, TopicSettings } from "../../../protocol/settings.ts";
import { PriorityQueue } from "../../../collections/priority-queue.ts";
import type { SharedState } from "../../shared-state.ts";
import type { PartitionWindow } from "../../partition/window.ts";
import { State } from "../../partition/task-life.ts";
import { type Backlog, PULL_MS } from "./backlog.ts";
import { FormerRuns } from "./former-runs.ts";
import type { KeyBrakes } from "./key-brakes.ts";
import { NO_OFFSET } from "../../partition/key-queues.ts";
import { KeyUse } from "./key-use.ts";
import { Overflow } from "./overflow.ts";

/** Why a task that is behind gets no turn. */
export type KeyLimitReason = "unread" | "former-owner" | "concurrency" | "rate" | "backlog" | "round";

/** A partition becomes full, and a pull stays unanswered, without an event of the key. */
const POLL_MS = 250;
const PORTION_MAX = 2_000;
/** A lane starts its lowest offsets first. So after this time, keys get no more turns before all others have used theirs. */
const ROUND_MS = 2_000;

interface Seat {
  readonly window: PartitionWindow;
  /** Since when no other node has started tasks of this partition. */
  readonly ownedSince: number;
  /** The former owner has said which of its waiting keys have used their rate, or had none. */
  readonly isTold: boolean;
  readonly former: FormerRuns;
  readonly overflow: Overflow;
  /** The present round is over when no task below this offset has a turn. */
  roundEnd: number;
  roundAt: number;
  /** The partitions that share the twin of this one, and that twin. Includes this one. */
  partners: readonly Seat[];
}

export class KeyLimits {
  readonly limit: Limit;
  readonly #state: SharedState;
  readonly #topic: TopicSettings;
  /** What a key can reach, also by the limits of its topic. */
  readonly #most: Record<"concurrency" | "perSecond", number>;
  #seats = new Map<PartitionId, Seat>();
  /** The seats with keys that have changed, or with tasks of a former owner. */
  readonly #busySeats = new Set<Seat>();
  readonly #endingRounds = new Set<Seat>();
  readonly #busy: Set<KeyLimits>;
  readonly #brakes: ReadonlyMap<number, KeyBrakes>;
  readonly #uses = new Map<number, KeyUse>();
  /** The keys with tasks that are behind, or with a backlog. */
  readonly #waiting = new Set<KeyUse>();
  /** The keys without work, the longest first. They are kept for their rate. */
  readonly #idle = new Set<KeyUse>();
  readonly #changed = new Set<KeyUse>();
  /** When each key that waits for its rate can start another task. */
  readonly #tokens = new PriorityQueue<number>();
  /** One entry for each handler and check. A check that became void can still run beside the next run of its task. */
  readonly #running = new PlaceMap<KeyUse[]>();
  #pollAt = 0;

  /** This object is in `busy` while it needs the next turn. */
  constructor(state: SharedState, topic: TopicSettings, busy: Set<KeyLimits>, brakes: ReadonlyMap<number, KeyBrakes>) {
    const { perKey = {}, ...cell } = topic.limits ?? {};
    this.#state = state;
    this.#topic = topic;
    this.#busy = busy;
    this.#brakes = brakes;
    this.limit = perKey;
    const concurrency = Math.min(cell.concurrency ?? Infinity, topic.concurrency, state.ctx.settings.concurrency);
    this.#most = {
      concurrency: Math.min(perKey.concurrency ?? Infinity, concurrency, topic.order === undefined ? Infinity : 1),
      perSecond: Math.min(perKey.perSecond ?? Infinity, cell.perSecond ?? Infinity),
    };
  }

  /** How many keys this node keeps in memory. */
  get size(): number {
    return this.#uses.size;
  }

  /** How many tasks of one key can start in two commit intervals, in which `inARow` handlers end one after another. */
  startsAhead(inARow: number): number {
    const { commitIntervalMs, uncommittedSpanMax } = this.#state.ctx.settings;
    const byRate = Math.floor((2 * commitIntervalMs * this.#most.perSecond) / 1_000);
    // `inARow` is rounded down, and the handlers that run may be nearly over.
    const rounds = inARow === 0 || this.limit.concurrency === undefined ? inARow : inARow + 1;
    return Math.min(rounds * this.#most.concurrency, byRate, uncommittedSpanMax);
  }

  /** `windows`: all that this node has of the topic now. */
  assigned(windows: readonly PartitionWindow[]): void {
    const before = this.#seats;
    const seats = windows.map((window): Seat => {
      const known = before.get(window.partitionId);
      if (known?.window === window) return known;
      window.keys!.limitBy(this.#topic.order === undefined ? null : (key) => this.#startsAt(window, key));
      const isKept = known !== undefined && known.window.generation >= window.generation - 1;
      const ownedSince = isKept ? known.ownedSince : window.assignment.hadCommit ? this.#state.ctx.now : -Infinity;
      const former = new FormerRuns(this.#state, window, () => this.#seats.get(window.partitionId)?.partners ?? []);
      const { read, readPosition } = window.assignment;
      const isTold = (isKept && known.isTold) || read?.emptyTimes !== undefined || (read?.readTo ?? 0) <= readPosition;
      return { window, ownedSince, isTold, former, overflow: new Overflow(), roundEnd: 0, roundAt: 0, partners: [] };
    });
    this.#seats = new Map(seats.map((seat) => [seat.window.partitionId, seat]));
    for (const partners of Map.groupBy(seats, ({ window }) => this.#twinOf(window.partitionId)).values())
      for (const seat of partners) seat.partners = partners;
    this.#endingRounds.clear();
    for (const use of this.#uses.values()) {
      use.closeBacklog(); // after a rebalance, a task of each backlog comes unasked
      if (use.windows.length > 0) this.touch(use);
    }
    if (this.#topic.order !== undefined) return;
    for (const seat of seats)
      seat.window.keys!.watch(() => {
        this.#busySeats.add(seat);
        this.touch();
      });
  }

  touch(use?: KeyUse): void {
    if (use !== undefined) this.#changed.add(use);
    this.#busy.add(this);
  }

  /** Returns when it must be touched, if nothing happens before. */
  turn(): number {
    const { now } = this.#state.ctx;
    let polls = now >= this.#pollAt;
    for (const seat of this.#busySeats) {
      const { window, former } = seat;
      const isOwned = this.#state.windows.get(window.partitionId) === window;
      const countsFormer = isOwned && this.limit.concurrency !== undefined;
      if (countsFormer && former.poll()) polls = true;
      if (!countsFormer || former.areOver) this.#busySeats.delete(seat);
      if (isOwned) for (const key of window.keys!.takeChanged()) this.#changed.add(this.#useIn(window, key));
    }
    for (const seat of this.#endingRounds)
      if (seat.window.firstUntried >= seat.roundEnd || now < seat.roundAt + ROUND_MS)
        polls = this.#endingRounds.delete(seat);
    while (this.#tokens.lowest <= now) this.#changed.add(this.#useOf(this.#tokens.pop()));
    if (polls) {
      this.#pollAt = now + POLL_MS;
      for (const use of this.#waiting) this.#changed.add(use);
      this.#forgetIdle();
    }
    for (const use of this.#changed) this.#serve(use, polls);
    this.#changed.clear();
    if (this.#busySeats.size === 0) this.#busy.delete(this);
    return this.#uses.size === 0 ? Infinity : Math.min(this.#pollAt, this.#tokens.lowest);
  }

  /** A handler or a check begins. A check and the handler after it take one token. */
  began(window: PartitionWindow, offset: number, takesToken: boolean): void {
    const key = window.keys!.keyOf(offset);
    if (key === NO_KEY) return;
    const use = this.#useOf(key);
    use.began(takesToken, this.#state.ctx.now);
    this.#idle.delete(use);
    window.keys!.standAside(offset);
    this.#running.set(window.partitionId, offset, this.#running.get(window.partitionId, offset)?.concat(use) ?? [use]);
  }

  ended(partitionId: PartitionId, offset: number): void {
    const uses = this.#running.get(partitionId, offset);
    if (uses === undefined) return;
    const use = uses.shift()!;
    if (uses.length === 0) this.#running.delete(partitionId, offset);
    use.ended();
    this.touch(use);
  }

  /** Call this after the window has taken the batch. */
  delivered({ partitionId, offsets, keys, waits }: DeliveredBatch): void {
    const window = this.#state.windows.get(partitionId);
    if (window === undefined || this.#topic.order !== undefined) return;
    const { now, cellMs } = this.#state.ctx;
    for (const [offset, at] of window.assignment.read?.emptyTimes ?? []) {
      const key = offset < offsets[0]! ? undefined : keys?.[offsets.indexOf(offset)];
      if (key === undefined || this.limit.perSecond === undefined) continue;
      this.#useOf(key).rate.emptyAt(now + Math.min(0, at - cellMs), now);
      this.touch(this.#useOf(key));
    }
    if (!isLater(partitionId)) return;
    for (const [i, offset] of offsets.entries())
      if (waits?.get(offset)?.isBacklog === true && offset < window.fetchPosition)
        this.#backlogOf(keys![i]!).came(window, offset, now);
  }

  /** Whether the next owner has a use for the keys' buckets, and this one knows them. */
  handsOnRates({ partitionId, committable, fetchPosition, assignment: { read } }: PartitionWindow): boolean {
    if (!this.#seats.has(partitionId) || (this.limit.perSecond ?? 1) >= 1 || this.#topic.order !== undefined)
      return false;
    return fetchPosition < (read?.readTo ?? 0) ? read!.emptyTimes !== undefined : committable < fetchPosition;
  }

  /** For the last commit before a rebalance. */
  emptyTimes(window: PartitionWindow): ReadonlyMap<number, number> | undefined {
    if (!this.handsOnRates(window)) return undefined;
    const { committable, fetchPosition, assignment, keys } = window;
    const { isTold, ownedSince } = this.#seats.get(window.partitionId)!;
    const { now, cellMs } = this.#state.ctx;
    const times = new Map(assignment.read?.emptyTimes?.entries().filter(([offset]) => offset >= fetchPosition));
    const seen = new Set([NO_KEY]);
    for (let offset = committable; offset < fetchPosition; offset++) {
      const key = keys!.keyOf(offset);
      if (seen.has(key)) continue;
      seen.add(key);
      const { rate } = this.#uses.get(key) ?? new KeyUse(key, this.limit);
      if (!isTold && offset < (assignment.read?.readTo ?? 0)) rate.emptyAt(ownedSince, now);
      if (!rate.isFull(now)) times.set(offset, Math.max(1, cellMs + rate.emptyTime(now) - now));
    }
    return times;
  }

  /** Call this before the window takes the result. */
  written({ partitionId, offset, acknowledged }: EventOf<"set-aside-result">): void {
    const window = this.#state.windows.get(partitionId);
    if (acknowledged && window?.writes.get(offset)?.isBacklog === true && window.keys!.keyOf(offset) !== NO_KEY)
      this.#backlogOf(window.keys!.keyOf(offset)).moved(true, this.#state.ctx.now);
  }

  #backlogOf(key: number): Backlog {
    this.touch(this.#useOf(key));
    return this.#useOf(key).openBacklog();
  }

  whyWaits(window: PartitionWindow, key: number): KeyLimitReason {
    const { concurrency = Infinity } = this.limit;
    const [seat, use] = [this.#seats.get(window.partitionId), this.#uses.get(key)];
    if (seat === undefined || this.#isUnread(seat)) return "unread";
    if (use !== undefined && this.#roomIn(window, use) > 0) return this.#endingRounds.has(seat) ? "round" : "backlog";
    const used = formerOf(seat, key) + (use === undefined ? 0 : use.running + turnsOf(use));
    if (used < concurrency && this.limit.perSecond !== undefined) return "rate";
    return formerOf(seat, key) > 0 ? "former-owner" : "concurrency";
  }

  #twinOf(partitionId: PartitionId): number {
    const partition = partitionOf(partitionId);
    return isLater(partitionId) ? partition - LATER_FROM : twinOf(partition, this.#topic.laterPartitions);
  }

  #useOf(key: number): KeyUse {
    let use = this.#uses.get(key);
    if (use === undefined) this.#uses.set(key, (use = new KeyUse(key, this.limit)));
    return use;
  }

  #useIn(window: PartitionWindow, key: number): KeyUse {
    const use = this.#useOf(key);
    if (use.windows.includes(window)) return use;
    use.windows.push(window);
    // A former owner may have used up the rate. Where that costs more than a second, only of keys that it has seen.
    const { first = Infinity, holder = NO_OFFSET } = window.keys!.lineOf(key) ?? {};
    const wasSeen = (holder === NO_OFFSET ? first : holder) < (window.assignment.read?.readTo ?? 0);
    const { isTold, ownedSince } = this.#seats.get(window.partitionId)!;
    if ((wasSeen && !isTold) || use.backlog !== null || this.limit.perSecond! >= 1)
      use.rate.emptyAt(ownedSince, this.#state.ctx.now);
    return use;
  }

  /** For a task with an order that has its turn. Returns 0 if it may start now. */
  #startsAt(window: PartitionWindow, key: number): number {
    const { now } = this.#state.ctx;
    const use = this.#useIn(window, key);
    this.touch(use);
    return use.rate.available(now) >= 1 ? 0 : use.rate.availableAt(1, now);
  }

  #serve(use: KeyUse, polls: boolean): void {
    const { windows, key } = use;
    for (let at = windows.length - 1; at >= 0; at--) {
      const window = windows[at]!;
      const isOwned = this.#state.windows.get(window.partitionId) === window;
      if (!isOwned || window.keys!.lineOf(key) === undefined) windows.splice(at, 1);
    }
    if (this.#topic.order === undefined) {
      this.#pull(use);
      this.#giveTurns(use);
      if (polls)
        for (const window of windows) this.#seats.get(window.partitionId)!.overflow.move(this.#state, window, use);
    }
    this.#idle.delete(use);
    if (use.running > 0 || use.backlog !== null || (windows.length > 0 && this.#topic.order === undefined)) return;
    if (use.rate.isFull(this.#state.ctx.now)) this.#uses.delete(key);
    else this.#idle.add(use);
  }

  #pull(use: KeyUse): void {
    const { ctx, slots } = this.#state;
    const { backlog, key, rate } = use;
    if (backlog === null || backlog.isOver(ctx.now)) return use.closeBacklog();
    const partitionId = this.#seats.keys().next().value!;
    if (rate.available(ctx.now, PULL_MS) < 1 || !this.#state.mayStart() || slots.paused.has(partitionId)) return;
    if (this.#brakes.get(topicIndexOf(partitionId))?.holds(key, ctx.now + PULL_MS) === true) return;
    const count = backlog.pull(Math.min(PORTION_MAX, ctx.settings.uncommittedSpanMax / 8), ctx.now);
    if (count > 0) ctx.emit({ type: "pull", partitionId, key, count });
  }

  /** Whether the untried task must wait for older ones of its key, or for the turns of other keys. */
  #yields(window: PartitionWindow, { key, backlog }: KeyUse): boolean {
    const { now } = this.#state.ctx;
    const seat = this.#seats.get(window.partitionId)!;
    const offset = window.keys!.lineOf(key)!.first;
    if (window.stateOf(offset) !== State.granted || window.waits.wasTried(offset)) return false;
    if (!isLater(window.partitionId) && backlog?.goesFirst(now) === true && !backlog.awaits(window.idOf(offset)))
      return true;
    if (window.firstUntried >= seat.roundEnd) [seat.roundEnd, seat.roundAt] = [window.nextHeld(), now];
    if (now < seat.roundAt + ROUND_MS || offset >= seat.roundEnd) return false;
    this.#endingRounds.add(seat);
    return true;
  }

  /** The partitions take turns, so that neither new tasks nor due ones starve. */
  #giveTurns(use: KeyUse): void {
    const { windows, key } = use;
    const { now } = this.#state.ctx;
    const waits = (window: PartitionWindow): boolean => (window.keys!.lineOf(key)?.waiting ?? 0) > 0;
    const isNext = (window: PartitionWindow): boolean =>
      waits(window) && this.#roomIn(window, use) > 0 && !this.#yields(window, use);
    const next = (): number => windows.findIndex(isNext);
    for (let at = next(); at >= 0; at = next()) {
      const window = windows.splice(at, 1)[0]!;
      const offset = window.keys!.lineOf(key)!.first;
      window.keys!.admit(offset);
      window.waits.lineUp(offset);
      windows.push(window);
    }
    if (!windows.some(waits) && use.backlog === null) return void this.#waiting.delete(use);
    this.#waiting.add(use);
    const at = use.rate.availableAt(turnsOf(use) + 1, now);
    if (at > now && at < Infinity) this.#tokens.set(key, at);
  }

  /** A turn takes its token only at the start. Otherwise tasks that have waited for slots would all start at once. */
  #roomIn(window: PartitionWindow, use: KeyUse): number {
    const seat = this.#seats.get(window.partitionId)!;
    if (window.stopped !== "" || this.#isUnread(seat)) return 0;
    const free = (this.limit.concurrency ?? Infinity) - use.running - formerOf(seat, use.key);
    return Math.max(0, Math.min(free, use.rate.available(this.#state.ctx.now)) - turnsOf(use));
  }

  #isUnread({ partners }: Seat): boolean {
    return this.limit.concurrency !== undefined && partners.some(({ former }) => !former.isKnown);
  }

  #forgetIdle(): void {
    const { now } = this.#state.ctx;
    for (const use of this.#idle) {
      if (!use.rate.isFull(now)) return;
      this.#idle.delete(use);
      if (!this.#changed.has(use)) this.#uses.delete(use.key);
    }
  }
}

/** A turn in a partition that has stopped is never used. */
function turnsOf({ windows, key }: KeyUse): number {
  let turns = 0;
  for (const { keys, stopped } of windows) if (stopped === "") turns += keys!.lineOf(key)?.turns ?? 0;
  return turns;
}

function formerOf({ partners }: Seat, key: number): number {
  let count = 0;
  for (const { former } of partners) count += former.countOf(key);
  return count;
}
