/**
 * I36: guessed failures and snoozes. Without a check, a node assumes that a handler which threw an ordinary error had
 * no effect, if its definition has `onError: "retry"` (R23b). That guess can be wrong, so the number of such runs
 * must be limited.
 */
import type { FaultKind } from "../history.ts";
import type { Observer, Run, World } from "../observer.ts";
import { recordsOf, describeRun, violated } from "./checker.ts";

/** In these faults no node loses its state, and no task gets two requeued records. */
export const HARMLESS: ReadonlySet<FaultKind> = new Set([
  "drain",
  "move",
  "rebalance-storm",
  "slow-handlers",
  "failing-handlers",
  "nothing-succeeds",
  "slow-watches",
]);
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
export class Moves {
  readonly #world: World;
  /** By process: when Kafka took its partitions. */
  readonly #revokedAt = new Map<number, number[]>();
  /** By run: when Kafka accepted the requeued record for the wait that follows it. */
  readonly #storedAt = new Map<Run, number>();

  constructor(world: World) {
    this.#world = world;
  }

  revoked(pid: number): void {
    this.#revokedAt.getOrInsert(pid, []).push(this.#world.now);
  }

  stored(taskId: string): void {
    const run = this.#world.runsByTask.get(taskId)?.at(-1);
    if (run !== undefined) this.#storedAt.getOrInsert(run, this.#world.now);
  }

  hasRevokedSince({ startedAt }: Run): boolean {
    return this.#revokedAt.values().some((times) => times.at(-1)! >= startedAt - RUNNER_MS);
  }

  hasRevokedDuring({ pid, startedAt, endedAt }: Run): boolean {
    return (this.#revokedAt.get(pid) ?? []).some((at) => at >= startedAt - RUNNER_MS && at <= endedAt + RUNNER_MS);
  }

  mayCutShort(snoozed: Run, next: Run): boolean {
    if (next.pid === snoozed.pid) return false;
    const { hasCheck, effectSettleMs } = this.#world.settings;
    const endedAt = snoozed.endedAt + RUNNER_MS + (hasCheck ? effectSettleMs : 0);
    const isShort = snoozed.snoozeMs! <= UNSTORED_WAIT_MS_MAX;
    const unstoredUntil = isShort ? Math.max(endedAt, this.#storedAt.get(snoozed) ?? Infinity) : endedAt;
    const times = this.#revokedAt.get(snoozed.pid) ?? [];
    return times.some((at) => at >= snoozed.startedAt - RUNNER_MS && at <= unstoredUntil);
  }
}

/**
 * I36: unless a node crashes, a task has at most `retry.attempts` guessed failures for each time that it was produced.
 * A snooze uses no attempt, and lasts as long as it asked for.
 */
export function guessesUseAttempts(world: World): Observer {
  const records = recordsOf(world);
  const decided = new Set<string>();
  const moves = new Moves(world);
  let isDisturbed = false;
  const judge = (run: Run): void => {
    const { attempts, onUnknown } = world.settings;
    if (isDisturbed || decided.has(run.taskId)) return;
    const sent = Math.max(1, records.of(run.taskId).length);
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
    quietSteps: ["revoked", "group-left"],
    onStep({ process }, { type }) {
      if (type === "revoked" || type === "group-left") moves.revoked(process.pid);
    },
    onHistory(event) {
      if (event.type === "fault") isDisturbed ||= !HARMLESS.has(event.kind);
      else if (event.type === "process") isDisturbed ||= event.what === "killed";
      else if (event.type === "decision") decided.add(event.taskId);
      else if (event.type === "set-aside" && event.kind === "later") moves.stored(event.taskId);
      else if (event.type === "handler-start") judge(world.runs[event.run - 1]!);
    },
  };
}
