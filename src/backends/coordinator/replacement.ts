/** When a leader whose session lives, or a dead process of the same node, may be replaced (rules R4, R12 and R17). */
import type { LeaderRecord, Predecessor } from "./coordinator.ts";

const SESSION_LEASES_MAX = 2;
/** The clocks of other nodes may be slower than this one. */
const DRIFT_FACTOR = 1.05;

/** An operator who configures a session of more than two leases wants the leader to outlast long stalls. */
export function isReplaceable(sessionMs: number, leaseMs: number): boolean {
  return sessionMs <= SESSION_LEASES_MAX * leaseMs;
}

/**
 * How much longer than one lease a leader with this session can act after the next election (R12).
 *
 * A leader that is not replaceable relies on its session for two thirds of its time. If the session is ended early, and
 * the leader is cut off and does not hear of it, its successor is elected at once. With a session of 30 s and a lease
 * of 3 s, the old leader then renews leases for 20 s more, where the quarantine allows for 3 s.
 */
export function quarantineDelayMs(sessionMs: number, leaseMs: number): number {
  return isReplaceable(sessionMs, leaseMs) ? 0 : Math.ceil(((sessionMs * 2) / 3) * DRIFT_FACTOR) - leaseMs;
}

/** A new leader waits out the old leases by its own lease time. So it may not replace one with longer leases (R12). */
export function mayReplace({ replaceable }: LeaderRecord, ownLeaseMs: number): boolean {
  return replaceable !== undefined && replaceable.leaseMs <= ownLeaseMs;
}

/** For how long after its death the leases can run that a predecessor has granted. */
export function predecessorLeasesMs(predecessor: Predecessor | null): number {
  return (predecessor?.leaseMs ?? 0) * DRIFT_FACTOR;
}
