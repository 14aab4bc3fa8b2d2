/**
 * R30, from the receiver's side. I1 and I5 demand that every task ends, and accept a coalesced one as ended. This
 * checker demands a real run for each of those. So after every send, a successful run with its key and payload begins,
 * unless the task was cancelled, died, or was parked or dropped in doubt. And no effect of a covered task's own runs
 * comes after the covering run has begun (R31).
 */
import { isGenerated } from "../coalescing.ts";
import type { HistoryEventOf } from "../history.ts";
import type { Observer, Run, World } from "../observer.ts";
import { describeRun, DRIFT, recordKeyOf, violated } from "./checker.ts";
import { leftWindow } from "./doubles.ts";

type Send = HistoryEventOf<"produced"> & { readonly key: string | null };

export function coveredTasksHaveARun(world: World): Observer {
  /** The first record of each task. A further one with its id is no new send. */
  const sends = new Map<string, Send>();

  /** The runs of the tasks that were covered afterwards. */
  const superseded = new Set<number>();

  const firstAttemptOf = (run: Run): Run => {
    const runs = world.runsByTask.get(run.taskId)!;
    // If the dedup window has forgotten a success, another record with its id is a new task.
    const lastSuccess = runs.findLastIndex(
      (each) =>
        each.number < run.number &&
        each.outcome === "success" &&
        each.offset !== run.offset &&
        leftWindow(world, each, run),
    );
    return runs
      .slice(lastSuccess + 1)
      .find((each) => each === run || (each.snoozeMs === undefined && isSinceRewind(each)))!;
  };
  /** An operator has set the offsets back with a new dedup epoch, which makes every record a new task. */
  const isSinceRewind = ({ startedAt }: Run): boolean =>
    world.past.lastAt("replay") <= startedAt && startedAt < Infinity;

  const whyNot = (send: Send, last: Run | undefined): string | null => {
    if (!isGenerated(send.taskId)) return "its sender has chosen its id";
    if (send.key === null) return "it has no key";
    if (last === undefined) return "its key has not run on that node";
    if (last.outcome !== "success") return `the last run of its key has not succeeded: ${describeRun(last)}`;
    if (last.payload !== send.payload) return `the last run of its key had another payload: ${describeRun(last)}`;
    const late = world.runsByTask
      .get(send.taskId)
      ?.find((run) => isUnreported(run) && last.startedAt < run.effectAt && run.effectAt < Infinity);
    if (late !== undefined) return `its own run had an effect after the covering run began: ${describeRun(late)}`;
    const first = firstAttemptOf(last);
    const dueAt = send.runAt - 2 - world.past.setForwardMs - (world.settings.drifts ? DRIFT * send.runAt : 0);
    if (first.startedAt >= Math.max(send.at, dueAt)) return null;
    return `it was sent at ${send.at} for ${send.runAt}, after the first attempt of its key's last run: ${describeRun(first)}`;
  };

  const judge = ({ taskId, node, pid }: HistoryEventOf<"dropped">): void => {
    const send = sends.get(taskId)!;
    const last = world.runs.findLast(
      (run) => run.pid === pid && run.key === send.key && run.partition === send.partition,
    );
    const why = whyNot(send, last);
    if (why !== null) violated("R30", `${node} has coalesced ${taskId} at ${world.now}, but ${why}`);
    for (const run of world.runsByTask.get(taskId) ?? []) superseded.add(run.number);
  };

  return {
    onHistory(event) {
      if (event.type === "produced") sends.getOrInsert(event.taskId, { ...event, key: recordKeyOf(world, event) });
      else if (event.type === "dropped" && event.reason === "coalesced") judge(event);
      else if (event.type === "effect" && superseded.has(event.run))
        violated("R30", `${event.taskId} has an effect at ${event.at}, after it was coalesced`);
    },
  };
}

function isUnreported({ outcome }: Run): boolean {
  return outcome !== "success";
}
