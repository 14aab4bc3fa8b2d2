/**
 * The unfinished tasks of one partition, by key. A task waits in the queue of its key until the key's gate admits it,
 * and only an admitted task enters a lane (`lanes.ts`), from which the scheduler starts it. This file keeps the queues;
 * `scheduler/keys/key-gates.ts` decides who passes. Each task has a **standing**:
 *
 *     idle -> queued -> admitted -> started -> idle (until its next attempt), or final
 *
 * A task is queued only while it could enter a lane. At all other times it is idle, for example during a back-off,
 * so that it holds up no other task of its key.
 *
 * `order: "key"` adds one thing. A task is queued from its delivery on, and its first admission gives it the key, which
 * it holds until it is final. If the offsets 4, 7 and 9 have one key, and 4 waits for a retry, then 4 is idle and
 * holds the key. The queue is 7, 9, and these two are **behind**. When the retry is due, the queue is 4, 7, 9.
 *
 * A topic without order or limits has these queues only while a circuit breaker holds one of its keys back. The tasks
 * of its other keys are ungated: their keys are known, but they are never queued.
 * (A key's circuit breaker opens when its tasks keep failing.)
 *
 * A key is the 32-bit hash of the record's key. A *check* is the user's function that says whether a task was done.
 *
 * Invariant: each queue is sorted by offset, and the counts of a `KeyQueue` match the standings of its tasks.
 */
import { assert } from "../../assert.ts";
import type { Move } from "../../collections/ring.ts";
import { NO_KEY } from "../../protocol/events.ts";
import type { TopicSettings } from "../../protocol/settings.ts";

export const NO_OFFSET = -1;

/** What one key has in one partition. It exists while any of its counts is above zero. */
export interface KeyQueue {
  /** The ends of the queue. `NO_OFFSET` if it is empty. */
  first: number;
  last: number;
  queued: number;
  /** How many of the queued tasks wait for a retry or a check. */
  retries: number;
  /** The queued tasks that need not wait for those before them: see `GateListener.goesFirst`. */
  priority: Set<number> | null;
  /** The queued tasks that are urgent (R32). */
  urgent: Set<number> | null;
  admitted: number;
  /** With limits per key: the admitted tasks that wait for a retry or a check. */
  admittedRetries: Set<number> | null;
  /** Handlers and checks that run, and do not hang. */
  started: number;
  /** With an order: how many tasks hold the key. More than one only if the offsets were set back while tasks ran. */
  holders: number;
  /** The offset of the task that was admitted last; `NO_OFFSET` before the first. */
  lastAdmitted: number;
  /**
   * With an order: how many of its tasks have ended without success, and are not committed. After the loss of all nodes
   * they could run again, so the key's next task waits for the commit (R26).
   */
  uncommitted: number;
}

export interface GateListener {
  /** Called when `takeChanged` has keys to return again. */
  changed(): void;
  /** Whether this task passes the others in the queue of a key that a circuit breaker holds back. */
  goesFirst(offset: number): boolean;
}

/** Whether a task could enter a lane now, and as what. */
export type Readiness = "not-ready" | "untried" | "retry";

const Standing = { none: 0, ungated: 1, idle: 2, queued: 3, admitted: 4, started: 5 } as const;
type Standing = (typeof Standing)[keyof typeof Standing];

const HOLDS_KEY = 1;
const IS_RETRY = 2;

export class KeyQueues {
  readonly isOrdered: boolean;
  /**
   * The topic has limits per key, and no order. Its tasks are queued only once the leader has granted them, because
   * only a granted task can be moved to `<topic>.later`, to wait there for its key (R28).
   */
  readonly isLimited: boolean;
  queued = 0;
  lastStartAt = -Infinity;
  /** The keys of the tasks that `KeyQueue.uncommitted` counts, by offset. */
  readonly uncommitted = new Map<number, number>();
  readonly #queues = new Map<number, KeyQueue>();
  readonly #changed: number[] = [];
  #listener: GateListener | null = null;
  // Ring buffers, indexed by `offset & #mask`. Each queue is a doubly linked list. A link is the distance to the
  // neighbour's offset, and 0 ends the list.
  #mask: number;
  #keys: Uint32Array;
  #standings: Uint8Array;
  #flags: Uint8Array;
  #next: Uint32Array;
  #previous: Uint32Array;
  #startedAt: Float64Array;

  /** `slots`: the size of the ring buffers, a power of two. */
  constructor(slots: number, { order, limits }: Pick<TopicSettings, "order" | "limits">) {
    this.isOrdered = order !== undefined;
    this.isLimited = order === undefined && limits?.perKey !== undefined;
    this.#mask = slots - 1;
    this.#keys = new Uint32Array(slots);
    this.#standings = new Uint8Array(slots);
    this.#flags = new Uint8Array(slots);
    this.#next = new Uint32Array(slots);
    this.#previous = new Uint32Array(slots);
    this.#startedAt = new Float64Array(slots);
  }

  grow(move: Move): void {
    this.#keys = move(this.#keys);
    this.#standings = move(this.#standings);
    this.#flags = move(this.#flags);
    this.#next = move(this.#next);
    this.#previous = move(this.#previous);
    this.#startedAt = move(this.#startedAt);
    this.#mask = this.#keys.length - 1;
  }

  /** False if these queues exist only for the circuit breakers of keys. */
  get gatesAllKeys(): boolean {
    return this.isOrdered || this.isLimited;
  }

  /**
   * How many queued tasks a commit may reserve ahead, that is, list as "may run" (rule C3). Those that only a circuit
   * breaker holds do not come soon.
   */
  get upcoming(): number {
    return this.gatesAllKeys ? this.queued : 0;
  }

  /** How many keys have a `KeyQueue`. */
  get keyCount(): number {
    return this.#queues.size;
  }

  queue(key: number): Readonly<KeyQueue> | undefined {
    return this.#queues.get(key);
  }

  longestQueue(): Readonly<KeyQueue> | null {
    let longest: KeyQueue | null = null;
    for (const queue of this.#queues.values()) if (queue.queued > (longest?.queued ?? 0)) longest = queue;
    return longest;
  }

  /** `NO_KEY` unless the task is unfinished and has a key. Like all offsets here, it must lie in the fetched range. */
  keyAt(offset: number): number {
    return this.#standing(offset) === Standing.none ? NO_KEY : this.#keys[offset & this.#mask]!;
  }

  isQueued(offset: number): boolean {
    return this.#standing(offset) === Standing.queued;
  }

  isAdmitted(offset: number): boolean {
    return this.#standing(offset) === Standing.admitted;
  }

  /** Whether a queued task waits for a retry or a check. */
  isRetry(offset: number): boolean {
    return (this.#flags[offset & this.#mask]! & IS_RETRY) !== 0;
  }

  /** R26: whether the task has an order (`order: "key"`), and has not got its key yet. */
  isBehind(offset: number): boolean {
    return this.isOrdered && this.isQueued(offset) && !this.#holdsKey(offset);
  }

  /** The task after a queued one, or the first in the queue after any other. */
  successor(offset: number): number {
    if (!this.isQueued(offset)) return this.#queues.get(this.keyAt(offset))?.first ?? NO_OFFSET;
    const distance = this.#next[offset & this.#mask]!;
    return distance === 0 ? NO_OFFSET : offset + distance;
  }

  /** The first task in the key's queue that waits for neither a retry nor a check, or `NO_OFFSET`. */
  firstUntried(key: number): number {
    const queue = this.#queues.get(key);
    if (queue === undefined || queue.queued === queue.retries) return NO_OFFSET;
    let offset = queue.first;
    while (this.isRetry(offset)) offset = this.successor(offset);
    return offset;
  }

  /** The first task in the key's queue that is not urgent, or `NO_OFFSET`. */
  firstOrdinary(key: number): number {
    const { first, queued, urgent } = this.#queues.get(key)!;
    if (urgent?.size === queued) return NO_OFFSET;
    let offset = first;
    while (urgent?.has(offset) === true) offset = this.successor(offset);
    return offset;
  }

  /** When the task's last attempt or check began; -Infinity if none has. */
  startedAt(offset: number): number {
    return this.#startedAt[offset & this.#mask]!;
  }

  /** Tasks must be added in the order of their offsets. The caller takes a gated task out of its lane. */
  add(offset: number, key: number): void {
    const slot = offset & this.#mask;
    this.#keys[slot] = key;
    this.#standings[slot] = this.gatesAllKeys ? Standing.idle : Standing.ungated;
    this.#flags[slot] = 0;
    this.#startedAt[slot] = -Infinity;
    if (this.isOrdered) this.#become(offset, Standing.queued);
  }

  /** Returns whether the task may enter its lane. If it is ready and not admitted, it joins the queue of its key. */
  lineUp(offset: number, readiness: Readiness, isUrgent: boolean): boolean {
    const standing = this.#standing(offset);
    if (standing <= Standing.ungated) return true;
    if (readiness === "not-ready") {
      this.makeIdle(offset);
      return false;
    }
    if (standing === Standing.admitted) return true;
    if (standing !== Standing.queued) this.#become(offset, Standing.queued);
    const key = this.keyAt(offset);
    const queue = this.#queues.get(key)!;
    if (readiness === "retry" && !this.isRetry(offset)) {
      this.#flags[offset & this.#mask]! |= IS_RETRY;
      queue.retries++;
    }
    if (isUrgent) (queue.urgent ??= new Set()).add(offset);
    if (this.isOrdered ? this.#holdsKey(offset) : this.#listener?.goesFirst(offset) === true) {
      (queue.priority ??= new Set()).add(offset);
      this.#markChanged(key);
    }
    return false;
  }

  /** The caller puts the task into its lane. */
  admit(offset: number): void {
    assert(this.isQueued(offset), "only a queued task is admitted");
    const isRetry = this.isRetry(offset);
    const queue = this.#become(offset, Standing.admitted);
    if (isRetry && this.isLimited) (queue.admittedRetries ??= new Set()).add(offset);
    queue.lastAdmitted = offset;
    if (!this.isOrdered || this.#holdsKey(offset)) return;
    this.#flags[offset & this.#mask]! |= HOLDS_KEY;
    queue.holders++;
  }

  /** The task's handler or check begins. */
  start(offset: number, now: number): void {
    this.lastStartAt = now;
    this.#startedAt[offset & this.#mask] = now;
    if (this.#standing(offset) > Standing.ungated) this.#become(offset, Standing.started);
  }

  /** The task cannot start now, or its attempt is over. One that is behind stays in its queue. */
  makeIdle(offset: number): void {
    if (this.#standing(offset) > Standing.idle && !this.isBehind(offset)) this.#become(offset, Standing.idle);
  }

  /** Makes a task that is admitted or ungated pass the gate again. Returns whether this was such a task. */
  revokeAdmission(offset: number): boolean {
    const standing = this.#standing(offset);
    if (standing === Standing.admitted) this.makeIdle(offset);
    else if (standing === Standing.ungated) this.#standings[offset & this.#mask] = Standing.idle;
    else return false;
    return true;
  }

  /** The task is final. `needsCommit`: with an order, its key goes on only after `committed`. */
  end(offset: number, needsCommit: boolean): void {
    const key = this.keyAt(offset);
    if (key === NO_KEY) return;
    if (this.isOrdered) {
      const queue = this.#queues.get(key)!;
      if (this.#holdsKey(offset)) queue.holders--;
      if (needsCommit) {
        queue.uncommitted++;
        this.uncommitted.set(offset, key);
      }
    }
    if (this.isOrdered || this.#standing(offset) > Standing.idle) this.#become(offset, Standing.none);
    else this.#standings[offset & this.#mask] = Standing.none;
  }

  /** Every commit that a later owner can read says that this task is final. */
  committed(offset: number): void {
    const key = this.uncommitted.get(offset);
    if (key === undefined) return;
    this.uncommitted.delete(offset);
    const queue = this.#queues.get(key)!;
    queue.uncommitted--;
    if (isUnused(queue)) this.#queues.delete(key);
    this.#markChanged(key);
  }

  /** Notifies the listener of a change at once, because it may have missed some. */
  watch(listener: GateListener): void {
    this.#listener = listener;
    listener.changed();
  }

  /** The keys whose gates may admit a task since the last call. A key can come twice. */
  takeChanged(): readonly number[] {
    return this.#changed.splice(0);
  }

  #standing(offset: number): number {
    return this.#standings[offset & this.#mask]!;
  }

  #holdsKey(offset: number): boolean {
    return (this.#flags[offset & this.#mask]! & HOLDS_KEY) !== 0;
  }

  /** The only place that changes the queue of a key, and its counts by standing. */
  #become(offset: number, to: Standing): KeyQueue {
    const key = this.#keys[offset & this.#mask]!;
    const queue = this.#queues.getOrInsertComputed(key, newQueue);
    const from = this.#standing(offset);
    if (from === Standing.queued) this.#unlink(queue, offset);
    else if (from === Standing.admitted) queue.admitted--;
    else if (from === Standing.started) queue.started--;
    queue.admittedRetries?.delete(offset);
    if (to === Standing.queued) this.#link(queue, offset);
    else if (to === Standing.admitted) queue.admitted++;
    else if (to === Standing.started) queue.started++;
    this.#standings[offset & this.#mask] = to;
    if (isUnused(queue)) this.#queues.delete(key);
    // The gate need not be woken for its own admissions. With an order, neither a start nor a longer queue can open it.
    const opensNothing = to === Standing.started || (to === Standing.queued && queue.queued > 1);
    if (to !== Standing.admitted && !(this.isOrdered && opensNothing)) this.#markChanged(key);
    return queue;
  }

  #link(queue: KeyQueue, offset: number): void {
    // New tasks belong at the end, and retries near the beginning.
    let after = offset > queue.last ? NO_OFFSET : queue.first;
    while (after !== NO_OFFSET && after < offset) after = this.successor(after);
    this.#join(queue, after === NO_OFFSET ? queue.last : this.#predecessor(after), offset);
    this.#join(queue, offset, after);
    queue.queued++;
    this.queued++;
  }

  #unlink(queue: KeyQueue, offset: number): void {
    this.#join(queue, this.#predecessor(offset), this.successor(offset));
    if (this.isRetry(offset)) queue.retries--;
    this.#flags[offset & this.#mask]! &= ~IS_RETRY;
    queue.priority?.delete(offset);
    queue.urgent?.delete(offset);
    queue.queued--;
    this.queued--;
  }

  #predecessor(offset: number): number {
    const distance = this.#previous[offset & this.#mask]!;
    return distance === 0 ? NO_OFFSET : offset - distance;
  }

  /** Makes two tasks neighbours. `NO_OFFSET` means an end of the queue. */
  #join(queue: KeyQueue, before: number, after: number): void {
    const distance = before === NO_OFFSET || after === NO_OFFSET ? 0 : after - before;
    if (before === NO_OFFSET) queue.first = after;
    else this.#next[before & this.#mask] = distance;
    if (after === NO_OFFSET) queue.last = before;
    else this.#previous[after & this.#mask] = distance;
  }

  #markChanged(key: number): void {
    if (this.#changed.at(-1) !== key && this.#changed.push(key) === 1) this.#listener?.changed();
  }
}

function newQueue(): KeyQueue {
  return {
    first: NO_OFFSET,
    last: NO_OFFSET,
    queued: 0,
    retries: 0,
    priority: null,
    urgent: null,
    admitted: 0,
    admittedRetries: null,
    started: 0,
    holders: 0,
    lastAdmitted: NO_OFFSET,
    uncommitted: 0,
  };
}

function isUnused({ queued, admitted, started, holders, uncommitted }: KeyQueue): boolean {
  return queued + admitted + started + holders + uncommitted === 0;
}
