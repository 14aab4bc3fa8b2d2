/** Tracks how far the faults of a run have moved the nodes' wall clocks, so that checkers can allow for that. */
import type { HistoryEvent } from "../history.ts";
import type { Observer, World } from "../observer.ts";
import { shared } from "./checker.ts";

class Clocks implements Observer {
  readonly #world: World;
  /** The sum of all jumps. A jump ahead counts too, because the clock goes back when the process restarts. */
  jumpsMs = 0;

  constructor(world: World) {
    this.#world = world;
  }

  onHistory(event: HistoryEvent): void {
    if (event.type === "fault" && event.kind === "clock-jump") this.jumpsMs += Math.abs(Number.parseInt(event.detail));
  }

  /**
   * By how much the last retry delay of any of these tasks can be too long. The due time of an ordered task is passed
   * to the next owner as a wall-clock time, so the delay grows if the clock goes back (R23c).
   */
  latenessMs(taskIds: Iterable<string>): number {
    const { settings, runsByTask } = this.#world;
    if (!settings.isOrdered || this.jumpsMs === 0) return 0;
    for (const id of taskIds) if (runsByTask.get(id)?.at(-1)?.key != null) return this.jumpsMs;
    return 0;
  }
}

export const clocksOf = shared((world) => new Clocks(world));
