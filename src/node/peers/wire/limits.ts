/** The version of the protocol between nodes, and the size limits that its decoders enforce. */
import { LIMITS } from "../../../core/protocol/settings.ts";

/**
 * Raise this number whenever two versions could misread each other's messages or hashes. The handshake compares it
 * (R19).
 */
export const PROTOCOL_VERSION = 5;
/**
 * Raise this number for an addition that older nodes of the same version would refuse. Each node publishes its revision
 * in the coordinator, and `revision.ts` removes from a message what its receiver cannot read. The revisions add:
 *
 * 0. Release 0.1.0.
 * 1. The frames about clocks, `checkedTo` in doubts, and delayed tasks as distinct from dead ones.
 * 2. Decisions of an operator (J14).
 * 3. Limits of a topic for the whole cell (R27).
 * 4. Whether a dead letter that is in doubt is from this dedup epoch (J6).
 * 5. The count of runs with an unknown outcome from commits (R23g), and pre-reservations (rule C3). Reports leave out
 *    the usages that have not changed (R27).
 * 6. The burst of a rate (R27), reschedules (J14) and cancel markers (J16).
 * 7. Whether an earlier dead letter's original record is still at its position (J6), and the message `regroup` (R22).
 *    These nodes are also prepared for the leader to remove them from the consumer group (R16).
 * 8. Runs that an operator has aborted, in doubts and attestations (R23h). Reports have the numbers of operators'
 *    limits (R27a).
 * 9. Release 0.5.0. Reports and verdicts have what is left of a `Retry-After` (R23d).
 * 10. Release 0.6.0. Cancels that ask the check (J14).
 * 11. Release 0.7.0. The verdict `keepDoubt`. In the dedup index of these nodes, no decision evicts a row in doubt (J4,
 *     J14).
 * 12. Release 0.8.0.
 * 13. Release 0.9.0. Replays (J17).
 * 14. Release 0.10.0. Late cancels, and failures that are marked as cancelled (J16).
 *     Reports say whether the node has read the journal (R4).
 */
export const PROTOCOL_REVISION = 14;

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
