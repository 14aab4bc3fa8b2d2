/** What the samples of a topic's check have found (R33). It is stored in the topic list, and only if they found fault. */
import { type Checked, isCount, isName, isOneOf, listOf, objectOf, orAbsent } from "../../util/shapes.ts";

/** A task that has succeeded, and about which the check was then asked. */
export type SampledTask = Checked<typeof isSampledTask>;
const isSampledTask = objectOf({
  /** The task's id, or its position if it has none. */
  task: isName,
  /** The incarnation that has asked. */
  node: isName,
  /** When that node began to test the check, by the cell's clock. As a rule, that is its start. */
  sinceMs: isCount,
  /** The run has left an uncaught error, so it may really have had no effect. */
  hasStrayError: orAbsent(isOneOf(true)),
});

export type CheckFindings = Checked<typeof isCheckFindings>;
export const isCheckFindings = objectOf({
  /** The check has answered "not-executed" after `effectSettleMs`. */
  missed: listOf(isSampledTask),
  /** It has answered so before that time, and will be asked again. */
  unsettled: listOf(isSampledTask),
  /** When it last answered "executed", by the cell's clock. That ends every test that had begun by then. */
  hitAtMs: orAbsent(isCount),
  /** The handler has sent a follow-up, and the check has answered "executed" without sending one. */
  withoutFollowUp: orAbsent(isSampledTask),
});
