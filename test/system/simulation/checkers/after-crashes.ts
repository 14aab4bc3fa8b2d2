/**
 * How many slots R21 promises in a process that follows crashes, for V10 (free-slots.ts). It counts the crashes in the
 * history, and takes its numbers from the rule, not from the product's code.
 */
import type { HistoryEvent } from "../history.ts";
import type { Observer } from "../observer.ts";
import { shared, Tracker } from "./checker.ts";

const DOUBLE_MS = 5_000;
const WARY_MS = 120_000;
const CRASHES_MAX = 4;
const CRASH_COUNTS_MS = 600_000;

class AfterCrashes extends Tracker implements Observer {
  readonly #nodes = new Map<string, { crashedAt: number[]; startedAt: number }>();

  onHistory(event: HistoryEvent): void {
    if (event.type !== "process") return;
    const node = this.#nodes.getOrInsert(event.node, { crashedAt: [], startedAt: 0 });
    if (event.what === "started") node.startedAt = event.at;
    else if (event.what === "exited" && event.detail.startsWith("drained")) node.crashedAt = [];
    else if (event.what === "exited" || event.what === "killed") node.crashedAt.push(event.at);
  }

  /**
   * The fewest slots of a topic whose tasks have waited on this node for `waitedMs`. After two crashes, these are 4 at
   * first, 8 after 10 s, and 16 after 20 s. Infinity if no crash limits them.
   */
  slotsMin(name: string, waitedMs: number): number {
    const { now, settings } = this.world;
    const { crashedAt = [], startedAt = 0 } = this.#nodes.get(name) ?? {};
    const crashes = Math.min(CRASHES_MAX, crashedAt.filter((at) => at > startedAt - CRASH_COUNTS_MS).length);
    if (crashes === 0 || now - waitedMs >= startedAt + crashes * WARY_MS) return Infinity;
    return settings.limits.slowStartSlots * 2 ** Math.floor(waitedMs / (crashes * DOUBLE_MS));
  }
}

export const afterCrashesOf = shared((world) => new AfterCrashes(world));
