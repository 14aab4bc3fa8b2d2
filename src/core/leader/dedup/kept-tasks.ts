/**
 * Keeps a task from new grants while one of its records takes it away from another. The record that has lost the grant
 * asks again, as do all its duplicates, and none of them must get it before the one that has taken it away.
 */
import { RecentMap } from "../../collections/recent-map.ts";
import type { Hash, RecordPosition } from "../../protocol/identity.ts";
import type { SharedState } from "../shared-state.ts";
import { isSamePosition } from "./task-rows.ts";

const KEPT_MS = 1_000;
const TASKS_MAX = 65_536;

/** The record that takes its task away. */
interface Taker extends RecordPosition {
  readonly hash: Hash;
}

interface Kept {
  until: number;
  /** Null if the task is kept for several records. */
  readonly taker: RecordPosition | null;
}

export class KeptTasks {
  readonly #leader: Pick<SharedState, "ctx">;
  /** By the lower half of the task's hash. */
  readonly #kept = new RecentMap<number, Kept>(TASKS_MAX);

  constructor(leader: Pick<SharedState, "ctx">) {
    this.#leader = leader;
  }

  /** Lasts until the record's next question is overdue. */
  keep({ hash, partitionId, offset }: Taker): void {
    const { now, settings } = this.#leader.ctx;
    const taker = { partitionId, offset };
    const isShared = this.has(hash) && !isSamePosition(taker, this.#kept.get(hash.lo)!.taker);
    this.#kept.set(hash.lo, { until: now + settings.doubtIntervalMs + KEPT_MS, taker: isShared ? null : taker });
  }

  /** The record needs the task no longer. */
  release(taker: Taker): void {
    const kept = this.#kept.get(taker.hash.lo);
    if (kept !== undefined && isSamePosition(taker, kept.taker)) kept.until = -Infinity;
  }

  has(hash: Hash): boolean {
    return this.#leader.ctx.now < (this.#kept.get(hash.lo)?.until ?? 0);
  }
}
