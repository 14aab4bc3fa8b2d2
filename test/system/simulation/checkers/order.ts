/** R26: order by key, judged by the real starts and ends of the handlers. */
import { bitAt, parseMetadata } from "../../../../src/core/member/partition/metadata.ts";
import type { FaultKind } from "../history.ts";
import type { Observer, Run, World } from "../observer.ts";
import { describeRun, LOSING_COMMITS, violated } from "./checker.ts";
import { zombiesOf } from "./zombies.ts";

/** After these faults, an acknowledged commit may be lost or overwritten, so the order is no longer checked. */
const FORGETTING: readonly FaultKind[] = [...LOSING_COMMITS, "coordinator-wipe"];

/** Whether the stored commit has the task as finished. If not, it would be a suspect if all nodes died now (R15d). */
function isCommitted(world: World, { partition, offset }: Run): boolean {
  const position = world.committed[partition] ?? 0;
  const finals = parseMetadata(world.metadata[partition] ?? "", position)?.finals;
  return offset < position || (finals !== undefined && bitAt(finals, offset - position));
}

/**
 * R26: no handler starts beside another one of its key, or after one of a later record. Reruns are exempt from the
 * order.
 */
export function keysKeepTheirOrder(world: World): Observer {
  const zombies = zombiesOf(world);
  const byKey = new Map<string, Run[]>();

  const runs = ({ node, pid, endedAt }: Run): boolean => {
    const process = world.nodes.get(node)?.process;
    return endedAt === Infinity && process?.pid === pid && process.state !== "stopped";
  };
  /**
   * Whether the task may run out of order. I2 judges a task that already has an effect. And a lying check can finish a
   * task that then runs after a crash.
   */
  const mayComeLate = ({ taskId }: Run): boolean =>
    world.effects(taskId) > 0 || (world.settings.hasCheck && !world.settings.checkIsTruthful);

  const judge = (run: Run, before: readonly Run[]): void => {
    for (const other of before) {
      if (zombies.has(other.number)) continue;
      const both = `${describeRun(other)}; ${describeRun(run)}`;
      if (runs(other)) violated("R26", `two handlers of the key ${run.key} run at ${world.now}: ${both}`);
      if (other.hasWaited || run.hasWaited) continue;
      if (other.offset > run.offset && !mayComeLate(run))
        violated("R26", `the key ${run.key} goes back at ${world.now}: ${both}`);
      if (other.offset < run.offset && !mayComeLate(other) && !isCommitted(world, other))
        violated("R26", `the key ${run.key} goes on at ${world.now}, and no commit ends its failed task: ${both}`);
    }
  };

  return {
    onHistory(event) {
      // A run from `<topic>.later` counts as a rerun here, so no ordered task may move there for another reason.
      if (event.type === "set-aside" && event.kind === "later" && world.settings.isOrdered) {
        const { partition, offset, taskId } = event;
        const hasKey = world.log[partition]?.[offset]?.key != null && world.taskIdOf(partition, offset) === taskId;
        if (hasKey) violated("R26", `${taskId} has a key, and moves to <topic>.later at ${world.now}`);
      }
      if (event.type !== "handler-start" || !world.settings.isOrdered || world.past.hadFault(...FORGETTING)) return;
      const run = world.runs[event.run - 1]!;
      if (run.key === null || zombies.has(run.number)) return;
      const before = byKey.getOrInsert(`${run.partition} ${run.key}`, []);
      judge(run, before);
      before.push(run);
    },
  };
}
