/**
 * Says which tasks to claim: those that start next, and some beyond them, so that handlers never wait for the leader.
 * The limit is a place in each partition, not a count. So no grant can take the room of a task that comes before it.
 */
import type { PartitionWindow } from "../partition/window.ts";
import { RoundRobin } from "./round-robin.ts";
import type { SharedState } from "../state/shared-state.ts";

type Needs = Pick<SharedState, "ctx" | "windows" | "claimsEnd" | "doubtCountToSettle">;

/** The held tasks of this partition below `end` are to be claimed. */
export interface Wanted {
  readonly window: PartitionWindow;
  readonly end: number;
}

/**
 * If nearly all tasks of a partition come a second time, the node claims them more slowly while other partitions have
 * work or many tasks are in doubt. So these repeats do not slow down new tasks.
 */
const REPEATS_PER_MS = 5.3;
/** After a pause, the node catches up on at most this much time. */
const REPEATS_LATE_MS = 100;
const DOUBT_PAGES_AHEAD = 4;

export class Claims {
  readonly #state: Needs;
  readonly #roundRobin = new RoundRobin();
  #repeatsNotBefore = -Infinity;

  constructor(state: Needs) {
    this.#state = state;
  }

  /** Called every turn, so this must be cheap. */
  get areWanted(): boolean {
    const ahead = this.#ahead();
    for (const window of this.#state.windows.values()) if (this.#isWanted(window, ahead)) return true;
    return false;
  }

  /** In the order of the partitions' turns. */
  wanted(): Wanted[] {
    const ahead = this.#ahead();
    const windows = this.#roundRobin.line(this.#state.windows.values(), (window) => this.#isWanted(window, ahead));
    return windows.map((window) => ({ window, end: this.#endOf(window, ahead) }));
  }

  /** `isFirst`: in its report. The others only get what is left, and keep their place. */
  claimed(window: PartitionWindow, count: number, isFirst: boolean): void {
    if (isFirst) this.#roundRobin.took(window.partitionId);
    if (!this.#isSlowed(window)) return;
    const since = Math.max(this.#repeatsNotBefore, this.#state.ctx.now - REPEATS_LATE_MS);
    this.#repeatsNotBefore = since + count / REPEATS_PER_MS;
  }

  /** How many offsets each partition claims from its first untried task on. */
  #ahead(): number {
    const { ctx, windows } = this.#state;
    const { claimBatchMax, concurrency } = ctx.settings;
    let busy = 0;
    for (const { lanes, stopped } of windows.values()) if (lanes.untried > 0 && stopped === "") busy++;
    return Math.ceil(Math.max(2 * claimBatchMax, 4 * concurrency) / Math.max(1, busy));
  }

  #endOf(window: PartitionWindow, ahead: number): number {
    return Math.min(this.#state.claimsEnd(window), Math.max(window.mayRun.nextEnd, window.firstUntried + ahead));
  }

  /** A partition claims again when half of its grants are used, so that not every finished handler costs a claim. */
  #isWanted(window: PartitionWindow, ahead: number): boolean {
    const { now } = this.#state.ctx;
    const { assignment } = window;
    if (window.held === 0 || !assignment.anchored || !assignment.infoKnown || window.stopped !== "") return false;
    if (now < window.claims.fullUntil || (now < this.#repeatsNotBefore && this.#isSlowed(window))) return false;
    return window.nextHeld() < this.#endOf(window, Math.ceil(ahead / 2));
  }

  #isSlowed({ claims }: PartitionWindow): boolean {
    if (!claims.repeats) return false;
    if (this.#state.doubtCountToSettle() >= DOUBT_PAGES_AHEAD * this.#state.ctx.settings.doubtPageMax) return true;
    for (const other of this.#state.windows.values())
      if (!other.claims.repeats && other.stopped === "" && (other.held > 0 || other.log.end > other.fetchPosition))
        return true;
    return false;
  }
}
