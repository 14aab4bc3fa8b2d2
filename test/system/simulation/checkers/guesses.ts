/**
 * I36: guessed failures and snoozes. Without a check, a node assumes that a handler which threw an ordinary error had
 * no effect, if its definition has `onError: "retry"` (R23b). That guess can be wrong, so the number of such runs
 * must be limited.
 */
import type { CoreEvent } from "../../../../src/core/protocol/events.ts";
import type { FaultKind, HistoryEvent } from "../history.ts";
import type { Observer, Run, SimulatedNode, World } from "../observer.ts";
import { describeRun, shared, Tracker, violated } from "./checker.ts";

/** In these faults no node loses its state, and no task gets two requeued records. */
const HARMLESS: readonly FaultKind[] = [
  "drain",
  "move",
  "rebalance-storm",
  "slow-handlers",
  "failing-handlers",
  "nothing-succeeds",
  "slow-watches",
];
/** Clocks drift, and a due time loses a little precision on its trip through `<topic>.later`. */
const SNOOZE_SHARE = 0.9;
/** R23i: a wait up to this length need not be stored before its partition moves. */
const UNSTORED_WAIT_MS_MAX = 5_000;
/** A start takes this long from the core to the handler, and a result back. */
const RUNNER_MS = 10;

/**
 * The one case in which a snooze may end early without a crash: its partition moves before the wait is stored. That is
 * so if the wait is at most 5 s and has no record in `<topic>.later` yet, if the handler ends after the move, or, with a
 * check, if the move comes within `effectSettleMs`. A process that gets its partition back still knows the wait.
 */
class Moves extends Tracker implements Observer {
  readonly quietSteps = ["revoked", "group-left"] as const;
  /** By process: when Kafka took its partitions. */
  readonly #revokedAt = new Map<number, number[]>();
  /** By run: when Kafka accepted the requeued record for the wait that follows it. */
  readonly #storedAt = new Map<Run, number>();

  onStep({ process }: SimulatedNode, { type }: CoreEvent): void {
    if (type === "revoked" || type === "group-left") this.#revokedAt.getOrInsert(process.pid, []).push(this.world.now);
  }

  onHistory(event: HistoryEvent): void {
    if (event.type !== "set-aside" || event.kind !== "later") return;
    const run = this.world.runsByTask.get(event.taskId)?.at(-1);
    if (run !== undefined) this.#storedAt.getOrInsert(run, this.world.now);
  }

  hasRevokedSince({ startedAt }: Run): boolean {
    return this.#revokedAt.values().some((times) => times.at(-1)! >= startedAt - RUNNER_MS);
  }

  hasRevokedDuring({ pid, startedAt, endedAt }: Run): boolean {
    return (this.#revokedAt.get(pid) ?? []).some((at) => at >= startedAt - RUNNER_MS && at <= endedAt + RUNNER_MS);
  }

  mayCutShort(snoozed: Run, next: Run): boolean {
    if (next.pid === snoozed.pid) return false;
    const { hasCheck, effectSettleMs } = this.world.settings;
    const endedAt = snoozed.endedAt + RUNNER_MS + (hasCheck ? effectSettleMs : 0);
    const isShort = snoozed.snoozeMs! <= UNSTORED_WAIT_MS_MAX;
    const unstoredUntil = isShort ? Math.max(endedAt, this.#storedAt.get(snoozed) ?? Infinity) : endedAt;
    const times = this.#revokedAt.get(snoozed.pid) ?? [];
    return times.some((at) => at >= snoozed.startedAt - RUNNER_MS && at <= unstoredUntil);
  }
}

export const movesOf = shared((world) => new Moves(world));

/** Whether a crash, a fault or an operator may have changed the count of the task's attempts. */
export function mayLoseCount({ past }: World, taskId: string): boolean {
  return past.hadFaultExcept(...HARMLESS) || past.interruptions.has("killed") || past.decisionsOf(taskId).length > 0;
}

/**
 * I36: unless a node crashes, a task has at most `retry.attempts` guessed failures for each time that it was produced.
 * A snooze uses no attempt, and lasts as long as it asked for.
 */
export function guessesUseAttempts(world: World): Observer {
  const moves = movesOf(world);
  const judge = (run: Run): void => {
    const { attempts, onUnknown } = world.settings;
    if (mayLoseCount(world, run.taskId)) return;
    const sent = Math.max(1, world.past.recordsOf(run.taskId).length);
    const runs = world.runsByTask.get(run.taskId)!;
    const last = runs.at(-2);
    // A run that died with its process never threw the snooze that was planned for it.
    if (last?.snoozeMs !== undefined && last.outcome !== "died" && sent === 1) {
      const isEarly = world.now < last.endedAt + SNOOZE_SHARE * last.snoozeMs && !moves.mayCutShort(last, run);
      if (isEarly || run.attempt > last.attempt)
        violated("I36", `after a snooze of ${last.snoozeMs} ms in ${describeRun(last)} comes ${describeRun(run)}`);
    }
    if (onUnknown === "execute") return;
    const guessed = runs.filter(({ isGuessed }) => isGuessed);
    if (guessed.length >= sent * attempts)
      violated("I36", `${run.taskId} may have had ${guessed.length} effects, and runs again: ${describeRun(run)}`);
  };
  return {
    onHistory(event) {
      if (event.type === "handler-start") judge(world.runs[event.run - 1]!);
    },
  };
}
