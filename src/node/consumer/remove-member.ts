/** Carries out the leader's effect "remove-member", and reports the outcome to the core. */
import type { EffectOf } from "../../core/protocol/effects.ts";
import type { MemberRemovedEvent } from "../../core/protocol/events.ts";
import { describeError } from "../../util/errors.ts";
import type { RuntimeLog } from "../../util/log.ts";
import type { TaskLog } from "../../backends/task-log/task-log.ts";

export interface RemovalOptions {
  readonly taskLog: Pick<TaskLog, "admin">;
  readonly groupId: string;
  readonly cellTag: string;
  readonly post: (event: MemberRemovedEvent) => void;
  readonly log: RuntimeLog;
}

/**
 * Removes another node from the consumer group (R16). This needs a connection of its own: the connection of this node's
 * consumer may be blocked in a join that waits for the very node that is being removed. `epoch` is the leader's term,
 * and only goes back with the result.
 */
export async function removeMember(
  { epoch, nodeId }: EffectOf<"remove-member">,
  { taskLog, groupId, cellTag, post, log }: RemovalOptions,
): Promise<void> {
  const answer = (outcome: MemberRemovedEvent["outcome"]): void =>
    post({ type: "member-removed", epoch, nodeId, outcome });
  const admin = taskLog.admin();
  try {
    answer((await admin.removeFromGroup?.(groupId, nodeId, cellTag)) === true ? "removed" : "absent");
  } catch (error) {
    log("warn", `${nodeId} could not be removed from the consumer group, trying again: ${describeError(error)}`, {});
    answer("unknown");
  }
  await admin.close();
}
