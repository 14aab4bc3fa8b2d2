/** R35: which tasks may move to an idle node, judged by the records that Kafka has stored, and the handlers' runs. */
import { isTickOffset } from "../../../../src/tasks/records/tick.ts";
import type { HistoryEventOf } from "../history.ts";
import type { Observer, World } from "../observer.ts";
import { describeRun, LOSING_COMMITS, violated } from "./checker.ts";

const SLOW_WRITES = ["set-aside-trouble", "cut-log", "cut-all", "slow-log", "stop"] as const;

export function onlyUntriedTasksMove(world: World): Observer {
  const { past } = world;
  /** A crash can leave such a task with two records, of which one has no past. */
  const hasMoved = new Set<string>();
  const judge = ({ taskId, offset }: HistoryEventOf<"set-aside">): void => {
    const moves = `${taskId} moves to an idle node at ${world.now}`;
    if (world.settings.isOrdered || world.settings.perKey !== null)
      violated("R35", `${moves}, although its topic has an order or limits per key`);
    // The redriven dead letter of a tick is an ordinary record.
    if (past.recordsOf(taskId).length > 1) return;
    if (isTickOffset(offset)) violated("R35", `${moves}, although it is a tick`);
    // After these faults, the cell may not know the run. And a slow write can reach Kafka after a new owner's run.
    if (past.hadFault(...LOSING_COMMITS, "coordinator-wipe", "journal-loss", "replay", ...SLOW_WRITES)) return;
    const died = world.runsByTask.get(taskId)?.find(({ outcome }) => outcome === "died");
    if (died !== undefined && !hasMoved.has(taskId)) violated("R35", `${moves}, after ${describeRun(died)}`);
  };
  return {
    onHistory(event) {
      if (event.type !== "set-aside") return;
      if (event.isMove === true) judge(event);
      hasMoved.add(event.taskId);
    },
  };
}
