/**
 * A draining node asks the leader nothing. So before its last commit it reads in its copy of the grant table how the
 * tasks of former owners ended. Otherwise the commit would say that they may have run (R22).
 *
 * The grant table is the leader's record of which node runs which task, and how it ended. It has no entry from `top`
 * on. Only tasks that still lack the leader's verdict are looked up: "held" ones, and "doubtful" ones, which may have
 * run. `markNotRun` records that a task has had no effect, so that the commit need not list it as "may have run".
 */
import { GrantPhase } from "../../protocol/messages.ts";
import { isDonePhase, isFinalPhase, type Entry } from "../../replica/partition-table.ts";
import type { MemberState } from "../state/state.ts";
import { LocalTaskState } from "../partition/task-life.ts";
import type { PartitionState } from "../partition/partition-state.ts";

export function takeOutcomesFromTable(state: MemberState): void {
  // Only a member of the in-sync set (`admitted`) with a lease has an up-to-date copy of the table (R3).
  if (!state.admitted || !state.lease.valid(state.ctx.now)) return;
  for (const partition of state.partitions.values()) {
    const table = state.table.partitions.get(partition.partitionId);
    // Skip a partition that waits for an operator, or whose last commit is not from this cluster.
    if (table === undefined || partition.stopped !== "" || !partition.assignment.isOwnCellsCommit) continue;
    for (let at = partition.committable; at < Math.min(partition.fetchPosition, table.top); at++) {
      const here = partition.stateOf(at);
      const entry = here === LocalTaskState.held || here === LocalTaskState.doubtful ? table.read(at) : null;
      if (entry === null) continue;
      if (entry.holder !== state.ctx.incarnation) takeOutcome(state, partition, entry);
      // Only this node can have run the task, and a run with an unknown outcome would have put it in doubt.
      else if (here === LocalTaskState.held && !entry.dirty && !isFinalPhase(entry.phase)) partition.markNotRun(at);
    }
  }
}

/**
 * Applies the table's entry for a task that another node holds, or none (`holder` is ""). "Dirty" means that it may
 * have run. The phase `recorded` means that a commit marks it as final, and a "done" phase that it has had its effect.
 */
function takeOutcome(
  state: MemberState,
  partition: PartitionState,
  { offset, phase, holder, dirty, attempts }: Entry,
): void {
  if (!isFinalPhase(phase)) {
    if (holder !== "" || dirty) return;
    partition.markNotRun(offset);
    if (attempts > partition.attemptsOf(offset)) partition.restoreHistory(offset, { attempts });
    return;
  }
  state.settleDoubt(partition, offset, "attestedExecuted");
  if (phase === GrantPhase.recorded) state.endCommitted(partition, offset);
  else if (isDonePhase(phase)) state.endWithoutRun(partition, offset, "executedElsewhere");
  else state.endWithoutRun(partition, offset, phase === GrantPhase.dead ? "failedElsewhere" : "unclearElsewhere");
}
