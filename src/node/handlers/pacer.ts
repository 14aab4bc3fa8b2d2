/**
 * Implements `context.yieldTurn()`: shares the event loop between handlers that compute, and everything else.
 *
 * Say that 100 responses arrive together, and each handler then computes for 300 ms. That is one turn of the event loop
 * of 30 s, in which a node cannot renew its lease, so its watchdog kills it. Here the handlers wait in a queue instead.
 * One goes on and computes for 300 ms, the loop rests for 30 ms, and then the next goes on.
 *
 * - Every call waits, also on an idle loop. Handlers that awaited the same promise all arrive before one has computed.
 * - Topics take turns, a slice of time each.
 * - In a topic, the earliest deadline goes first. If handlers that yield before each page took turns, all would end late.
 * - The last of the 100 waits for 33 s, which counts towards its time limit. So the pacer reports a queue that is too
 *   long, and the node starts fewer handlers (R21).
 *
 * `vouch/http` uses this too, so it needs nothing of Bun.
 */
import { yieldToEventLoop } from "../../util/waiting.ts";

/** After this time, no further handler goes on in the same turn of the loop. */
const SLICE_MS = 50;
/** The rest after a full slice, as a fraction of it. One turn is too little, because a lease takes round trips. */
const REST_FRACTION = 0.1;
/**
 * A node without a lease repeats the rest, or computations of a second would make each of its handshakes time out. The
 * limit lets a queue of `WAIT_MS_MAX` finish in an outage, before its handlers are aborted.
 */
const RESTS_MAX = 40;
/** Repeated rests leave the waiting handlers this much of their time limit, for what follows their computation. */
const RESERVE_MS = 10_000;
/** A queue is too long if its last handler would wait for longer than this. */
const WAIT_MS_MAX = 2_000;
/** A queue's pace is measured over at least this time. */
const SAMPLE_MS = 250;

/** One call of a handler or a check. */
export interface PacedRun {
  readonly signal: AbortSignal;
  readonly deadlineMs: number;
}

interface PacedNode<Topic> {
  /** Gets the number of runs by which a topic's queue is too long. */
  readonly onCrowded?: (topic: Topic, excess: number) => void;
  readonly hasLease?: (() => boolean) | undefined;
  /** The clock of the runs' deadlines. */
  readonly now?: () => number;
}

interface Waiter {
  readonly run: PacedRun;
  readonly release: () => void;
}

export class Pacer<Topic> {
  /** In the order of their next slices. `#serve` runs for as long as there is one. */
  readonly #queues = new Map<Topic, WaitQueue>();
  readonly #node: PacedNode<Topic>;

  constructor(node: PacedNode<Topic> = {}) {
    this.#node = node;
  }

  /** Resolves when the run may compute. Rejects with the reason of its signal as soon as that is aborted. */
  async wait(topic: Topic, run: PacedRun): Promise<void> {
    run.signal.throwIfAborted();
    const isIdle = this.#queues.size === 0;
    const queue = this.#queues.get(topic) ?? new WaitQueue();
    this.#queues.set(topic, queue);
    const released = queue.add(run);
    if (isIdle) void this.#serve();
    await released;
    run.signal.throwIfAborted();
  }

  async #rest(sliceMs: number): Promise<void> {
    let rests = 0;
    do await new Promise((resolve) => setTimeout(resolve, REST_FRACTION * sliceMs));
    while (++rests < RESTS_MAX && this.#node.hasLease?.() === false && this.#hasTimeToSpare(sliceMs));
  }

  /**
   * Whether all waiting calls could still have such a slice well before the first deadline. On a busy machine the lease
   * lapses again and again: 32 computations of a second need 35 s, but over 60 s if each waits a second for the lease.
   */
  #hasTimeToSpare(sliceMs: number): boolean {
    const queues = [...this.#queues.values()];
    const calls = queues.reduce((sum, { length }) => sum + length, 0);
    const doneAtMs = (this.#node.now?.() ?? performance.now()) + calls * (1 + REST_FRACTION) * sliceMs;
    return queues.every(({ firstDeadlineMs }) => doneAtMs + RESERVE_MS < firstDeadlineMs);
  }

  async #serve(): Promise<void> {
    // The iterator also visits the entries that are added meanwhile.
    for (const [topic, queue] of this.#queues) {
      const sliceMs = await runSlice(queue);
      const excess = queue.sampleExcess();
      if (excess > 0) this.#node.onCrowded?.(topic, excess);
      if (sliceMs >= SLICE_MS) await this.#rest(sliceMs);
      this.#queues.delete(topic);
      if (queue.length > 0) this.#queues.set(topic, queue);
    }
  }
}

/**
 * Releases handlers in the next turn of the loop, and returns how long they took. Each gets an immediate of its own:
 * promises settle between two immediates, so a handler has computed before the clock is read for the next.
 */
async function runSlice(queue: WaitQueue): Promise<number> {
  let beganAtMs: number | undefined;
  const elapsedMs = (): number => {
    beganAtMs ??= performance.now();
    return performance.now() - beganAtMs;
  };
  const releaseInTime = (): void => {
    if (elapsedMs() < SLICE_MS) queue.releaseFirst();
  };
  for (let i = 0; i < queue.length; i++) setImmediate(releaseInTime);
  await yieldToEventLoop();
  return elapsedMs();
}

/** The waiting calls of one topic, by deadline. */
class WaitQueue {
  readonly #waiters: Waiter[] = [];
  #sampledAtMs = performance.now();
  /** How many runs have gone on since then. One that goes on several times in a row counts once. */
  #served = 0;
  #lastServed: PacedRun | null = null;

  get length(): number {
    return this.#waiters.length;
  }

  get firstDeadlineMs(): number {
    return this.#waiters[0]?.run.deadlineMs ?? Infinity;
  }

  /** Resolves when the call leaves the queue: in its turn, or because its run is aborted. */
  add(run: PacedRun): Promise<void> {
    const { signal, deadlineMs } = run;
    const waiters = this.#waiters;
    return new Promise((resolve) => {
      const release = (): void => {
        waiters.splice(waiters.indexOf(waiter), 1);
        signal.removeEventListener("abort", release);
        resolve();
      };
      const waiter: Waiter = { run, release };
      // Among equal deadlines, the run that has begun to compute stays first.
      const isAhead = ({ run: other }: Waiter): boolean =>
        other.deadlineMs === deadlineMs ? other === run || run !== this.#lastServed : other.deadlineMs < deadlineMs;
      waiters.splice(waiters.findLastIndex(isAhead) + 1, 0, waiter);
      signal.addEventListener("abort", release);
    });
  }

  releaseFirst(): void {
    const [first] = this.#waiters;
    if (first === undefined) return;
    if (first.run !== this.#lastServed) this.#served++;
    this.#lastServed = first.run;
    first.release();
  }

  /** Returns how many runs would wait too long at the pace since the last sample; 0 if no sample is due. */
  sampleExcess(): number {
    const elapsedMs = performance.now() - this.#sampledAtMs;
    if (elapsedMs < SAMPLE_MS) return 0;
    const fitting = 1 + Math.floor((this.#served * WAIT_MS_MAX) / elapsedMs);
    this.#sampledAtMs += elapsedMs;
    this.#served = 0;
    return Math.max(0, new Set(this.#waiters.map(({ run }) => run)).size - fitting);
  }
}
