import type { CoreEvent } from "../core/protocol/events.ts";
import { IDLE_TICK_MS } from "./driver.ts";

/** A shorter gap between two events can be an idle node's. */
const STALL_MS_MIN = 3 * IDLE_TICK_MS;

/**
 * Returns a sense for the driver, which tells the core that the event loop has stood still. A timer would tell it only
 * after the results of the handlers that blocked the loop, and by then the next handlers have started.
 */
export function senseLoopStalls(): (now: number) => CoreEvent | null {
  let sensedAt = Infinity;
  return (now) => {
    const ms = now - sensedAt;
    sensedAt = now;
    return ms >= STALL_MS_MIN ? { type: "loop-stalled", ms } : null;
  };
}
