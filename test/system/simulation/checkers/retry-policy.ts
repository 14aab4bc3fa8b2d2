/** R23i: the two promises of `retry`, and that each failure of a task's own uses an attempt. */
import type { Observer, Run, World } from "../observer.ts";
import { describeRun, DRIFT, violated } from "./checker.ts";
import { mayLoseCount, movesOf } from "./guesses.ts";
import { delayAfter, mayBeUncounted } from "./scheduler-rules.ts";

/**
 * Under any fault, attempt n + 1 comes no earlier than the nth delay after an attempt n, and a task that is dead of its
 * attempts has made each of them. A crash can lose a count, and a second record has its own. So only without those must
 * the very next run after a failure have the next number.
 */
export function retriesFollowTheirPolicy(world: World): Observer {
  const moves = movesOf(world);

  const judgeTime = (run: Run, earlier: readonly Run[]): void => {
    const { settings } = world;
    const before = earlier.filter(({ attempt }) => attempt === run.attempt - 1);
    // R23i: a rebalance can add one attempt after the last.
    if (before.length === 0 || run.attempt > settings.attempts) return;
    if (world.past.decisionsOf(run.taskId).includes("reschedule")) return;
    // The same page: an ordered task can come early if its handler ends after its partition has moved.
    if (settings.isOrdered && before.some((each) => moves.hasRevokedDuring(each))) return;
    // The delay of a hang begins at its time limit, of which the wait for a batch can have taken a tenth.
    const ends = before.map(({ startedAt, endedAt }) =>
      Math.min(endedAt, startedAt + 0.9 * settings.timing.handlerTimeoutMs),
    );
    const dueAt = Math.min(...ends) + (1 - DRIFT) * delayAfter(settings, run.attempt - 1);
    if (world.now + world.past.jumpsMs < dueAt) violated("R23i", `${describeRun(run)} is due only at ${dueAt}`);
  };

  const judgeCount = (run: Run, last: Run | undefined): void => {
    if (last === undefined || mayLoseCount(world, run.taskId) || world.past.recordsOf(run.taskId).length > 1) return;
    const hasFailed = last.outcome === "failure" || (last.outcome === "unknown" && !moves.hasRevokedSince(last));
    const counts = hasFailed && last.snoozeMs === undefined && !mayBeUncounted(last);
    if (counts && run.attempt !== last.attempt + 1)
      violated("R23i", `attempt ${run.attempt} follows attempt ${last.attempt}: ${describeRun(run)}`);
  };

  const judgeDeath = (taskId: string): void => {
    const made = new Set(world.runsByTask.get(taskId)?.map(({ attempt }) => attempt));
    for (let attempt = 1; attempt <= world.settings.attempts; attempt++)
      if (!made.has(attempt)) violated("R23i", `${taskId} is dead at ${world.now}, without attempt ${attempt}`);
  };

  return {
    onHistory(event) {
      if (event.type === "set-aside" && event.reason === "attempts") judgeDeath(event.taskId);
      else if (event.type === "handler-start") {
        const run = world.runs[event.run - 1]!;
        const earlier = world.runsByTask.get(run.taskId)!.filter(({ number }) => number < run.number);
        judgeTime(run, earlier);
        judgeCount(run, earlier.at(-1));
      }
    },
  };
}
