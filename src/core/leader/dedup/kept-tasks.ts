/**
 * Keeps a task from new grants while one of its records takes it away from another. The record that has lost the grant
 * asks again, as do all its duplicates, and none of them must get it before the one that has taken it away.
 */
import { RecentMap } from "../../collections/recent-map.ts";
import type { Hash } from "../../protocol/identity.ts";
import type { SharedState } from "../shared-state.ts";

const KEPT_MS = 1_000;
const TASKS_MAX = 65_536;

export class KeptTasks {
  readonly #leader: Pick<SharedState, "ctx">;
  /** By the lower half of the task's hash. */
  readonly #keptUntil = new RecentMap<number, number>(TASKS_MAX);

  constructor(leader: Pick<SharedState, "ctx">) {
    this.#leader = leader;
  }

  /** Lasts until the record's next question is overdue. */
  keep(hash: Hash): void {
    const { now, settings } = this.#leader.ctx;
    this.#keptUntil.set(hash.lo, now + settings.doubtIntervalMs + KEPT_MS);
  }

  has(hash: Hash): boolean {
    return this.#leader.ctx.now < (this.#keptUntil.get(hash.lo) ?? 0);
  }
}
