/** How far the faults of a run have moved the clocks. */
import type { HistoryEvent } from "../history.ts";
import type { Observer, World } from "../observer.ts";
import { shared } from "./checker.ts";

class Clocks implements Observer {
  readonly #world: World;
  /** A jump ahead counts too, because the next start of the process takes it back. */
  jumpsMs = 0;

  constructor(world: World) {
    this.#world = world;
  }

  onHistory(event: HistoryEvent): void {
    if (event.type === "fault" && event.kind === "clock-jump") this.jumpsMs += Math.abs(Number.parseInt(event.detail));
  }

  /**
   * By how much the last pause of any of these tasks can be too long. An ordered task's pause is handed on in the
   * cell's time, so it lasts longer if that time goes back (R23).
   */
  latenessMs(taskIds: Iterable<string>): number {
    const { settings, runsByTask } = this.#world;
    if (!settings.isOrdered || this.jumpsMs === 0) return 0;
    for (const id of taskIds) {
      const last = runsByTask.get(id)?.at(-1);
      if (last?.key != null && (last.snoozeMs ?? last.retryAfterMs) !== undefined) return this.jumpsMs;
    }
    return 0;
  }
}

export const clocksOf = shared((world) => new Clocks(world));
