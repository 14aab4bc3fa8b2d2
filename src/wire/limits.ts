import { LIMITS } from "../core/protocol/settings.ts";

/**
 * Raise this number whenever two versions could misread each other's messages or hashes. The handshake compares it
 * (R19).
 */
export const PROTOCOL_VERSION = 5;
/**
 * Rises with additions that nodes of the same version would refuse. A node uses them only towards nodes that have them.
 * Release b037386 has revision 0. Revision 1 adds the frames about clocks and `checkedTo` in doubts, and tells delayed
 * tasks from dead ones. Revision 2 adds the decisions of a person (J14). Revision 3 adds the limits of topics for
 * the whole cell (R27). Revision 4 tells whether an unclear letter is of this dedup epoch (J6). Revision 5 adds the
 * unknown runs that commits count (R23), and the headroom of commits (rule C3).
 * Its reports leave out the usages that have not changed (R27). Revision 6 adds the burst of a rate (R27),
 * reschedules (J14) and cancel marks (J16). Revision 7 tells whether an earlier letter's first record is in its place (J6).
 * It adds `regroup` (R22), and its nodes are prepared for a removal from the consumer group (R16).
 */
export const PROTOCOL_REVISION = 7;

export const CONTROL_BYTES_MAX = 64 * 1024;
export const BULK_BYTES_MAX = LIMITS.frameBytesMax;
export const HELLO_BYTES_MAX = 4 * 1024;

/** Our own messages never reach this limit, because a sender counts at least 9 bytes for each item of a list. */
export const ARRAY_LENGTH_MAX = BULK_BYTES_MAX / 8;
export const STRING_BYTES_MAX = 4 * 1024;

export const BATCH_TASKS_MAX = 65_536;
/** Longer task ids must be replaced by a digest before they reach the core. */
export const TASK_ID_BYTES_MAX = 1024;
export const NODE_ID_LENGTH_MAX = 128;
/** Far enough below 2^53 that an offset plus any 32-bit number is still a safe integer. */
export const OFFSET_MAX = Number.MAX_SAFE_INTEGER - 2 ** 33;
export const LEASE_MS_MAX = 3_600_000;
