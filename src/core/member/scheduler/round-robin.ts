/**
 * Decides who gets the next start when starts are scarce: a free slot, a token of a rate, or the one probe of a circuit
 * breaker (R21). The contenders are the lanes of partitions. A topic's ready queue has one of these, and so has a key
 * whose tasks are throttled. It knows nothing about tasks: its owner says who waits, and what has started.
 *
 * Lanes share the starts by weight. Each start adds its cost to the debt of its lane, and the lane with the least debt
 * is next. If a retry costs nine times as much as an untried task, and both always wait, the starts are
 *
 *     retry, 9 untried, retry, 9 untried, ...
 *
 * Within a lane, the partition whose last start is oldest is next.
 *
 * Only a start costs anything. A contender that cannot start now, because it lacks a grant or a commit or has reached a
 * limit, is passed over and stays at the front. It saves up nothing meanwhile, so it gets no burst when it comes back.
 *
 * The bound on waiting, for contenders that can start: between two starts of lane A, lane B gets at most
 * `cost(A) / cost(B) + 1`. Between two starts of a partition, each other partition of its lane gets at most one. After
 * a batch, `cost(A)` is the highest cost of any lane.
 *
 * A lane is a kind of task: untried, retries, checks, or urgent.
 */
import type { Lane } from "../partition/lanes.ts";

/** While untried tasks wait, one start in ten is a retry. While urgent ones wait, one in ten is an untried one. */
export const NINE_TO_ONE = 9;
const URGENT_COST = 1;
const UNTRIED_COST = NINE_TO_ONE * URGENT_COST;

/**
 * What one start costs in a lane. With few `slots` each start takes long, so retries and checks wait for fewer of them.
 * Urgent tasks get every third probe. They can come faster than those of a circuit breaker, which must search the whole
 * backlog, and the retry of one may itself be what a service refuses.
 */
export function startCost(lane: Lane, slots: number, isProbe = false): number {
  if (lane === "untried") return UNTRIED_COST;
  if (lane === "urgent") return isProbe ? 2 * UNTRIED_COST : URGENT_COST;
  return UNTRIED_COST * Math.min(NINE_TO_ONE, Math.max(1, slots - 1));
}

export interface Contender<Partition> {
  readonly partition: Partition;
  readonly lane: Lane;
}

interface Entry<Partition> extends Contender<Partition> {
  /** The number of its last turn; 0 if it has had none. */
  lastTurn: number;
  isWaiting: boolean;
}

interface Line<Partition extends object> {
  readonly lane: Lane;
  debt: number;
  /** Sorted by `lastTurn`. */
  readonly waiting: Entry<Partition>[];
  /**
   * Also of the partitions that have stopped waiting, so that one with few tasks does not begin at the back each time.
   */
  readonly entries: WeakMap<Partition, Entry<Partition>>;
}

/** What a lane gets of a batch. */
export interface Part {
  readonly lane: Lane;
  readonly count: number;
}

interface GrowingPart extends Part {
  count: number;
  debt: number;
  readonly cost: number;
  readonly most: number;
}

const NOBODY: readonly never[] = [];

export class RoundRobin<Partition extends object> {
  readonly #cost: (lane: Lane) => number;
  /** The lanes that have ever waited. The one whose last start is oldest comes first, and wins a tie. */
  readonly #lines: Line<Partition>[] = [];
  #turns = 0;

  /** `cost` may change over time. A lane whose starts cost nothing goes first, so the owner must limit it. */
  constructor(cost: (lane: Lane) => number) {
    this.#cost = cost;
  }

  /** Says whether the partition has tasks in this lane. To repeat it changes nothing. */
  setWaiting(partition: Partition, lane: Lane, isWaiting: boolean): void {
    if (!isWaiting && this.waitingIn(lane).length === 0) return;
    const line = this.#line(lane);
    const entry = getOrCreateEntry(line, partition);
    if (entry.isWaiting === isWaiting) return;
    entry.isWaiting = isWaiting;
    const { waiting } = line;
    if (!isWaiting) return remove(waiting, entry);
    let at = waiting.length;
    for (; at > 0 && waiting[at - 1]!.lastTurn > entry.lastTurn; at--) waiting[at] = waiting[at - 1]!;
    waiting[at] = entry;
  }

  /** The partition waits in no lane any more. */
  remove(partition: Partition): void {
    for (const { lane } of this.#lines) this.setWaiting(partition, lane, false);
  }

  /** Those that wait in the lane, the next one first. `setWaiting` and `charge` change this array. */
  waitingIn(lane: Lane): readonly Contender<Partition>[] {
    for (const line of this.#lines) if (line.lane === lane) return line.waiting;
    return NOBODY;
  }

  /** Who gets the next start among those that `canStart`. That function must not change who waits. */
  next(canStart: (partition: Partition, lane: Lane) => boolean): Contender<Partition> | null {
    let next: Contender<Partition> | null = null;
    let least = Infinity;
    this.#forgive(0);
    for (const line of this.#lines) {
      const { lane, waiting } = line;
      const debt = this.#effectiveDebt(line);
      if (debt >= least) continue;
      const first = waiting.find(({ partition }) => canStart(partition, lane));
      if (first === undefined) continue;
      next = first;
      least = debt;
    }
    if (next !== null) this.#forgive(least);
    return next;
  }

  /**
   * Divides a batch of `count` starts among the lanes, as so many calls of `next` would. No lane gets more than its
   * `demand`. Returns the lanes that get any, the next one first. Nothing is charged yet.
   */
  divide(count: number, demand: (lane: Lane) => number): Part[] {
    this.#forgive(0);
    const parts: GrowingPart[] = [];
    for (const line of this.#lines) {
      const { lane } = line;
      const most = count > 0 ? demand(lane) : 0;
      if (most > 0) parts.push({ lane, count: 0, debt: this.#effectiveDebt(line), cost: this.#cost(lane), most });
    }
    parts.sort((a, b) => a.debt - b.debt);
    this.#forgive(parts[0]?.debt ?? 0);
    for (let left = count; left > 0;) {
      let next: GrowingPart | undefined;
      let wanting = 0;
      for (const part of parts) {
        if (part.count >= part.most) continue;
        wanting++;
        if (next === undefined || part.debt < next.debt) next = part;
      }
      if (next === undefined) break;
      const starts = wanting === 1 ? Math.min(left, next.most - next.count) : 1;
      next.count += starts;
      next.debt += starts * next.cost;
      left -= starts;
    }
    return parts.filter((part) => part.count > 0);
  }

  /** `count` tasks have started. The partition goes to the back of its lane, also if that is none. */
  charge(partition: Partition, lane: Lane, count: number): void {
    const line = this.#line(lane);
    const entry = getOrCreateEntry(line, partition);
    entry.lastTurn = ++this.#turns;
    if (entry.isWaiting) moveToBack(line.waiting, entry);
    if (count === 0) return;
    line.debt += count * this.#cost(lane);
    moveToBack(this.#lines, line);
  }

  /**
   * Takes `amount` off all debts, or more, so that none exceeds the cost of the dearest start. Otherwise a lane would
   * pay later for a batch that nobody else wanted. No debt falls below zero: that is why a lane saves up nothing.
   */
  #forgive(amount: number): void {
    let highestDebt = 0;
    let highestCost = 0;
    for (const { lane, debt } of this.#lines) {
      highestDebt = Math.max(highestDebt, debt);
      highestCost = Math.max(highestCost, this.#cost(lane));
    }
    const forgiven = Math.max(0, amount, highestDebt - highestCost);
    for (const line of this.#lines) line.debt = Math.max(0, line.debt - forgiven);
  }

  /** A lane whose starts cost nothing comes before one without debt, whatever it owes from a time when they did. */
  #effectiveDebt({ lane, debt }: Line<Partition>): number {
    return this.#cost(lane) === 0 ? -1 : debt;
  }

  #line(lane: Lane): Line<Partition> {
    for (const line of this.#lines) if (line.lane === lane) return line;
    const line: Line<Partition> = { lane, debt: 0, waiting: [], entries: new WeakMap() };
    this.#lines.unshift(line);
    return line;
  }
}

function getOrCreateEntry<Partition extends object>(
  { lane, entries }: Line<Partition>,
  partition: Partition,
): Entry<Partition> {
  let entry = entries.get(partition);
  if (entry === undefined) entries.set(partition, (entry = { partition, lane, lastTurn: 0, isWaiting: false }));
  return entry;
}

/** Unlike `splice`, this allocates nothing. */
function moveToBack<Item>(items: Item[], item: Item): void {
  for (let at = items.indexOf(item); at < items.length - 1; at++) items[at] = items[at + 1]!;
  items[items.length - 1] = item;
}

function remove<Item>(items: Item[], item: Item): void {
  moveToBack(items, item);
  items.pop();
}
