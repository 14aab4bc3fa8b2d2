/** R23i: the two promises of `retry`, and that each failure of a task's own uses an attempt. */
import type { Observer, Run, SimulationSettings, World } from "../observer.ts";
import { describeRun, recordsOf, violated } from "./checker.ts";
import { clocksOf } from "./clocks.ts";
import { HARMLESS, Moves } from "./guesses.ts";
import { DRIFT } from "./run-at.ts";

/** The delay that follows this attempt. */
export function delayAfter({ retryDelaysMs }: SimulationSettings, attempt: number): number {
  return retryDelaysMs[attempt - 1] ?? retryDelaysMs.at(-1) ?? 0;
}

/** R23i: the back-off of a repeat that uses no attempt. It doubles each time. */
export const FREE_BACKOFF = { firstMs: 200, maxMs: 10_000 } as const;

/** The error of a whole batch is free. */
export function mayBeFreeRepeat({ call = [] }: Run): boolean {
  return call.length > 1;
}

/**
 * Under any fault, attempt n + 1 comes no earlier than the nth delay after an attempt n, and a task that is dead of its
 * attempts has made each of them. A crash can lose a count, and a second record has its own. So only without those must
 * the very next run after a failure have the next number.
 */
export function retriesFollowTheirPolicy(world: World): Observer {
  const records = recordsOf(world);
  const clocks = clocksOf(world);
  const moves = new Moves(world);
  const decided = new Set<string>();
  const rescheduled = new Set<string>();
  let isDisturbed = false;

  const judgeTime = (run: Run, earlier: readonly Run[]): void => {
    const { settings } = world;
    const before = earlier.filter(({ attempt }) => attempt === run.attempt - 1);
    // R23i: a rebalance can add one attempt after the last.
    if (before.length === 0 || rescheduled.has(run.taskId) || run.attempt > settings.attempts) return;
    // The same page: an ordered task can come early if its handler ends after its partition has moved.
    if (settings.isOrdered && before.some((each) => moves.hasRevokedDuring(each))) return;
    // The delay of a hang begins at its time limit, of which the wait for a batch can have taken a tenth.
    const ends = before.map(({ startedAt, endedAt }) =>
      Math.min(endedAt, startedAt + 0.9 * settings.timing.handlerTimeoutMs),
    );
    const dueAt = Math.min(...ends) + (1 - DRIFT) * delayAfter(settings, run.attempt - 1);
    if (world.now + clocks.jumpsMs < dueAt) violated("R23i", `${describeRun(run)} is due only at ${dueAt}`);
  };

  const judgeCount = (run: Run, last: Run | undefined): void => {
    if (last === undefined || isDisturbed || decided.has(run.taskId) || records.of(run.taskId).length > 1) return;
    const hasFailed = last.outcome === "failure" || (last.outcome === "unknown" && !moves.hasRevokedSince(last));
    const counts = hasFailed && last.snoozeMs === undefined && !mayBeFreeRepeat(last);
    if (counts && run.attempt !== last.attempt + 1)
      violated("R23i", `attempt ${run.attempt} follows attempt ${last.attempt}: ${describeRun(run)}`);
  };

  const judgeDeath = (taskId: string): void => {
    const made = new Set(world.runsByTask.get(taskId)?.map(({ attempt }) => attempt));
    for (let attempt = 1; attempt <= world.settings.attempts; attempt++)
      if (!made.has(attempt)) violated("R23i", `${taskId} is dead at ${world.now}, without attempt ${attempt}`);
  };

  return {
    quietSteps: ["revoked", "group-left"],
    onStep({ process }, { type }) {
      if (type === "revoked" || type === "group-left") moves.revoked(process.pid);
    },
    onHistory(event) {
      if (event.type === "fault") isDisturbed ||= !HARMLESS.has(event.kind);
      else if (event.type === "process") isDisturbed ||= event.what === "killed";
      else if (event.type === "decision") {
        decided.add(event.taskId);
        if (event.action === "reschedule") rescheduled.add(event.taskId);
      } else if (event.type === "set-aside" && event.reason === "attempts") judgeDeath(event.taskId);
      else if (event.type === "handler-start") {
        const run = world.runs[event.run - 1]!;
        const earlier = world.runsByTask.get(run.taskId)!.filter(({ number }) => number < run.number);
        judgeTime(run, earlier);
        judgeCount(run, earlier.at(-1));
      }
    },
  };
}
