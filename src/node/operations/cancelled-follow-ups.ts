/**
 * Finds out whether a follow-up was cancelled, so that its parent does not send it again (J16).
 *
 * Example: pay-7 sends a reminder, and then fails. The customer leaves, and the application cancels the reminder. The
 * retry of pay-7 sends it again, and to the cell, a cancelled id that is sent again is a new task. But only pay-7 derives
 * that id, so the second send is a repeat, and no new order.
 *
 * The first run of a parent looks only into memory. A run that may be a repeat first reads the journal to its end, once.
 * The sends that come during a search share the next one. A follow-up that has succeeded needs no search. Otherwise a
 * replay would read the journal for each of its tasks, and its checks would time out in the queue of those reads.
 *
 * Invariant: a cancel that has answered before the run's first send is found, while the dedup window has its row. A task
 * in the backlog has a marker and no row yet. That marker is removed only after a commit, which follows the row. So the
 * markers are taken first, then the commits, and then the journal's end.
 */
import { VouchError } from "../../util/errors.ts";
import type { FollowUpIds } from "../handlers/follow-ups.ts";
import { lookUpInIndex } from "./task-status/indexed-rows.ts";
import { StatusRounds } from "./actions/lookup/rounds.ts";
import type { FoundState, StateSources, TaskStates } from "./task-status/task-states.ts";
import { ACTION_TIMEOUT_MS } from "./actions/markers/cancel-marker-store.ts";

const RETRY_MS = 50;

export class CancelledFollowUps {
  readonly #node: StateSources["node"];
  readonly #states: TaskStates;
  readonly #rounds = new StatusRounds((topic, ids) => this.#search(topic, ids), 0);
  /** By topic, and by the node's clock: each cancel that had answered by then has its row in this node's index. */
  readonly #indexedAtMs = new Map<string, number>();

  constructor(node: StateSources["node"], states: TaskStates) {
    this.#node = node;
    this.#states = states;
  }

  /** See `FindCancel`. */
  find({ topic, ids, mayBeRepeat, runBeganMs }: FollowUpIds): Promise<boolean> | null {
    if (!this.#node.names.topics.includes(topic)) return null;
    const isIndexed = !mayBeRepeat || runBeganMs < (this.#indexedAtMs.get(topic) ?? -Infinity);
    const open = ids.filter((id) => {
      const { hasSuccess, offsets } = lookUpInIndex(this.#node, topic, id);
      return !hasSuccess && (offsets.length > 0 || !isIndexed);
    });
    if (open.length === 0) return null;
    return this.#rounds.ask(topic, open, 0).then((found) => open.some((id) => wasCancelled(found.get(id)!)));
  }

  async #search(topic: string, ids: readonly string[]): Promise<ReadonlyMap<string, FoundState>> {
    const { now, parts } = this.#node;
    for (const beganAtMs = now(); now() < beganAtMs + ACTION_TIMEOUT_MS;) {
      const skipsBacklog = parts.pauses.markersOf(topic).all.length === 0;
      const where = { skipsBacklog, skipsLater: true, withinMs: ACTION_TIMEOUT_MS };
      const found = await this.#states.find(topic, ids, { wants: "records", ...where });
      // Only an id that has not succeeded makes the look-up read the journal to its end.
      const hasRead = found.values().some(({ state }) => state === "unknown");
      if (found.values().some(({ gap }) => gap !== null)) await Bun.sleep(RETRY_MS);
      else {
        if (skipsBacklog && hasRead) this.#indexedAtMs.set(topic, beganAtMs);
        return found;
      }
    }
    throw new VouchError("unavailable", `the journal or the backlog of ${topic} was not read in time`);
  }
}

function wasCancelled({ row, records }: FoundState): boolean {
  return row?.outcome === "cancelled" || records.some(({ markedBy }) => markedBy !== undefined);
}
