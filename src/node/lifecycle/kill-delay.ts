/**
 * The timing of a node that is cut off from its leader (R12). At the isolation deadline it aborts its handlers. If they
 * still run a little later, the watchdog kills the process. Both must happen before the quarantine ends, because
 * another node may then run the same tasks.
 *
 * The times count from the last contact with the leader. The lease ends after `leaseMs`, and then no handler starts.
 * The isolation deadline is the node's grace later, and the quarantine ends `quarantineMarginMs` after that. A task's
 * `abortGraceMs` is how long its handler may take to end after an abort. The watchdog is a second thread. If it
 * is frozen with its process, the kernel's kill timer acts in its place.
 */
import type { CoreSettings } from "../../core/protocol/settings.ts";
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { IDLE_INTERVAL_MS } from "./driver.ts";

/** The watchdog can kill this much later than it should. */
const WATCHDOG_LATE_MS = 100;
/** It can also kill this much earlier, because it counts a new time limit from its previous poll. */
const WATCHDOG_EARLY_MS = 50;
const CLOCK_DRIFT = 0.01;
/** However small the margin is, an aborted handler gets this much of its grace. */
const GRACE_MIN_MS = 100;

type Times = Pick<CoreSettings, "leaseMs" | "isolationGraceMs" | "quarantineMarginMs">;

function longestGraceMs(tasks: readonly TaskType[]): number {
  return Math.max(0, ...tasks.map((task) => task.abortGraceMs));
}

/** What is left of the margin if this node's clock was slow until the isolation deadline. */
function usableMarginMs({ leaseMs, isolationGraceMs, quarantineMarginMs }: Times): number {
  return quarantineMarginMs - (leaseMs + isolationGraceMs) * CLOCK_DRIFT;
}

/**
 * How long after the isolation deadline the watchdog kills the process, if handlers still run. The kill must come
 * before another node may run their tasks (R12).
 */
export function killDelayMs(tasks: readonly TaskType[], times: Times): number {
  return Math.max(0, Math.min(longestGraceMs(tasks), usableMarginMs(times) - WATCHDOG_LATE_MS));
}

/**
 * How long after the isolation deadline the kill timer fires: 1,335 ms with the default times, where the watchdog kills
 * after 1,000 ms. It is as late as is safe, because a process that wakes up before may still end its handlers, and
 * because only the watchdog can say why it kills. Clocks drift during the margin too, but the allowance for that never
 * takes the watchdog's turn away.
 */
export function killTimerDelayMs(tasks: readonly TaskType[], times: Times): number {
  const usableMs = usableMarginMs(times);
  const afterWatchdogMs = Math.min(usableMs, killDelayMs(tasks, times) + WATCHDOG_LATE_MS);
  return Math.max(0, afterWatchdogMs, usableMs - times.quarantineMarginMs * CLOCK_DRIFT);
}

/**
 * How long before the isolation deadline handlers are aborted; 0 with the default times.
 *
 * The abort waits for the driver's timer, and the watchdog can be early. So with a short kill delay, an abort at the
 * deadline would come after the kill. The other nodes rely on the time of the kill, so the abort is made earlier
 * instead: by 250 ms with a grace of 100 ms and a kill delay of 0. It never comes before the end of the lease.
 */
export function abortLeadMs(tasks: readonly TaskType[], times: Times): number {
  const neededMs = IDLE_INTERVAL_MS + Math.min(longestGraceMs(tasks), GRACE_MIN_MS) + WATCHDOG_EARLY_MS;
  return Math.min(times.isolationGraceMs, Math.max(0, neededMs - killDelayMs(tasks, times)));
}
