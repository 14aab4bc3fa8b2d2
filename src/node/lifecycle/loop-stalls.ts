/** Lets the core know when the event loop has stood still, for example because a handler has blocked it. */
import type { CoreEvent } from "../../core/protocol/events.ts";
import { POLL_MS, type Watchdog } from "../handlers/watchdog/watchdog.ts";
import { IDLE_INTERVAL_MS } from "./driver.ts";

/** A shorter gap between two events can be an idle node's. */
const STALL_MS_MIN = 3 * IDLE_INTERVAL_MS;

/**
 * Returns a hook that the driver runs before each event, and that reports stalls of the event loop. A timer would
 * report one only after the results of the handlers that blocked the loop, and by then the next handlers have started.
 */
export function detectLoopStalls(watchdog: Pick<Watchdog, "awakeMs">): (now: number) => CoreEvent | null {
  // Infinity, so that the first event reports no stall.
  let lastEventAt = Infinity;
  let lastAwakeMs = 0;
  return (now) => {
    const ms = now - lastEventAt;
    const awakeMs = watchdog.awakeMs();
    const awakeForMs = (awakeMs - lastAwakeMs) | 0; // the clock wraps around
    lastEventAt = now;
    lastAwakeMs = awakeMs;
    if (ms < STALL_MS_MIN) return null;
    // The watchdog's thread runs on while the loop is blocked, but not while the whole process is frozen. So its time
    // shows how long the loop was blocked. It has not yet counted the time since its last poll.
    return { type: "loop-stalled", ms, blockedMs: Math.min(ms, awakeForMs + POLL_MS) };
  };
}
