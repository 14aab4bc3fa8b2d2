/**
 * The tasks of one partition that wait for their start, in four lanes: untried tasks, retries, tasks in doubt that are
 * due for their check, and urgent tasks. The scheduler divides the starts among the lanes.
 *
 * A task is in at most one lane, or waits for its time in `timed`. A task that waits for the leader's decision about a
 * doubt, or at the gate of its key, is in none. `Waits.lineUp` chooses the lane.
 *
 * A task is *granted* when the leader allows this node to run it. One *in doubt* may have run before; when the leader
 * lets this node *adopt* it, the user's check function says whether it was done. A *tick* is a task that a schedule
 * has created. It shares the lane of the urgent tasks.
 */
import { assert } from "../../assert.ts";
import type { Move } from "../../collections/ring.ts";
import { PriorityQueue } from "../../collections/priority-queue.ts";
import { probeIndex } from "../circuit-breaker.ts";

export const LANES = ["untried", "retries", "checks", "urgent"] as const;
export type Lane = (typeof LANES)[number];

/** Whether the lane's tasks start like first attempts, beyond the share of retries and checks. Urgent retries do. */
export function isFirstAttempt(lane: Lane): boolean {
  return lane === "untried" || lane === "urgent";
}

/** The tasks of a lane in the order in which they became due. Those that go first pass all others. */
class Line {
  readonly #front = new Set<number>();
  readonly #rest = new Set<number>();

  get size(): number {
    return this.#front.size + this.#rest.size;
  }

  has(offset: number): boolean {
    return this.#rest.has(offset) || this.#front.has(offset);
  }

  add(offset: number, goesFirst: boolean): void {
    (goesFirst ? this.#front : this.#rest).add(offset);
  }

  delete(offset: number): boolean {
    return this.#rest.delete(offset) || this.#front.delete(offset);
  }

  [Symbol.iterator](): IteratorObject<number> {
    if (this.#front.size === 0) return this.#rest.values();
    return [this.#front, this.#rest].values().flatMap((offsets) => offsets);
  }
}

export class Lanes {
  /** How many tasks were never tried. They start in the order of their offsets. */
  untried = 0;
  /** Granted tasks whose next attempt is due. */
  readonly retries = new Line();
  /** Granted urgent tasks, and ticks that were never tried. Among `untried`, they would wait for all lower offsets. */
  readonly urgent = new Set<number>();
  /** Tasks in doubt that this node has adopted, and whose check is due. */
  readonly checks = new Line();
  /** The offsets of the tasks that wait for their time, by that time. */
  readonly timed = new PriorityQueue<number>();
  #isUntried: Uint8Array; // a ring buffer with one byte per offset, like the columns of `PartitionState`
  #first = 0; // no untried task lies below this offset
  #probe = -1; // the offset that `probe` has last chosen; -1 before the first
  #probeNumber = 0;

  /** `slots`: the size of the ring buffer, a power of two. */
  constructor(slots: number) {
    this.#isUntried = new Uint8Array(slots);
  }

  /** How many tasks could start now. */
  get size(): number {
    return this.untried + this.retries.size + this.checks.size + this.urgent.size;
  }

  sizeOf(lane: Lane): number {
    return lane === "untried" ? this.untried : this[lane].size;
  }

  /** The tasks of the lane, in the order in which they start. The caller may take tasks out meanwhile. */
  inOrder(lane: Exclude<Lane, "untried">): IteratorObject<number> {
    return this[lane][Symbol.iterator]();
  }

  grow(move: Move): void {
    this.#isUntried = move(this.#isUntried);
  }

  /** The offset must lie in the partition's fetched range: the ring buffer cannot tell others from it. */
  isUntried(offset: number): boolean {
    return this.#isUntried[offset & (this.#isUntried.length - 1)] === 1;
  }

  /** Returns Infinity if there is no untried task. `base`: the lowest offset that the partition still keeps. */
  firstUntried(base: number): number {
    if (this.untried === 0) return Infinity;
    this.#first = this.nextUntried(Math.max(this.#first, base), Infinity);
    return this.#first;
  }

  /**
   * The first untried task from `from` up to `end`, or `end`. Thousands of tasks that wait for a key can lie between.
   */
  nextUntried(from: number, end: number): number {
    if (from >= end || this.untried === 0) return end;
    const ring = this.#isUntried;
    const slot = from & (ring.length - 1);
    if (ring[slot] === 1) return from;
    const found = ring.indexOf(1, slot);
    return Math.min(end, from - slot + (found < 0 ? ring.length + ring.indexOf(1) : found));
  }

  /**
   * Chooses the task with which an open circuit breaker tries the service for the `number`th time: one from `first` up
   * to `end` that `fits`, or else `first`. The choice stays while that task fits. Otherwise each new record would
   * change it before a commit has reserved it.
   */
  probe(number: number, first: number, end: number, fits: (offset: number) => boolean): number {
    if (number !== this.#probeNumber || this.#probe < first || this.#probe >= end || !fits(this.#probe)) {
      this.#probeNumber = number;
      this.#probe = first + probeIndex(number, end - first);
      while (this.#probe > first && !fits(this.#probe)) this.#probe--;
    }
    return this.#probe;
  }

  /** Whether the task is in a lane. The offset must lie in the fetched range. */
  has(offset: number): boolean {
    return this.isUntried(offset) || this.retries.has(offset) || this.checks.has(offset) || this.urgent.has(offset);
  }

  /** The task must be in no lane. `goesFirst`: a retry or a check passes the others of its lane. */
  add(offset: number, lane: Lane, goesFirst = false): void {
    if (lane !== "untried") {
      this[lane].add(offset, goesFirst);
      return;
    }
    this.#isUntried[offset & (this.#isUntried.length - 1)] = 1;
    if (this.untried++ === 0 || offset < this.#first) this.#first = offset;
  }

  /** The task leaves its lane until `at`. */
  delay(offset: number, at: number): void {
    this.remove(offset);
    this.timed.set(offset, at);
  }

  remove(offset: number): void {
    if (this.isUntried(offset)) {
      this.#isUntried[offset & (this.#isUntried.length - 1)] = 0;
      this.untried--;
      return;
    }
    if (this.retries.delete(offset) || this.checks.delete(offset) || this.urgent.delete(offset)) return;
    this.timed.delete(offset);
  }

  /** `base` and `end` bound the partition's fetched range. Only tests and the simulation call this. */
  checkInvariants(base: number, end: number): void {
    let untried = 0;
    for (let offset = base; offset < end; offset++) {
      if (!this.isUntried(offset)) continue;
      untried++;
      assert(offset >= this.#first, "no untried task lies below the first one");
    }
    assert(this.untried === untried, "`untried` counts the tasks of that lane");
    const others = [...this.retries, ...this.urgent, ...this.checks, ...this.timed.keys()];
    const isInOneLane = new Set(others).size === others.length && !others.some((offset) => this.isUntried(offset));
    assert(isInOneLane, "a task is in at most one lane, or waits for its time");
    assert(
      others.every((offset) => offset >= base && offset < end),
      "only fetched tasks are in a lane",
    );
  }
}
