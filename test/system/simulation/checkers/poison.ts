/** I34: what becomes of tasks that kill their process, and of the tasks that run beside them (R23g). */
import { parseMetadata } from "../../../../src/core/member/partition/metadata.ts";
import type { HistoryEventOf } from "../history.ts";
import { KILLED_BY } from "../killers.ts";
import type { Observer, World } from "../observer.ts";
import { LOSING_COMMITS, Tracker, violated } from "./checker.ts";

/** The first death, plus the default of `unknownMax`. */
export const DEATHS_MAX = 4;

/**
 * Runs that a kill has cut off: Kafka had stored the commit that counts the run, and its answer had not reached the
 * process. A task that kills at once leaves the same commit behind, so no survivor can tell the two apart (R23g).
 */
class CutOffRuns extends Tracker {
  /** By partition: the counts in the commit that Kafka has. */
  readonly #stored = new Map<number, ReadonlyMap<number, number> | undefined>();
  /** By process: the tasks to which its unanswered commit adds one run, and their new counts. */
  readonly #unanswered = new Map<number, Map<string, number>>();
  /** By process that has ended. Its last commit can reach Kafka after that. */
  readonly #diedWaiting = new Map<number, Map<string, number>>();

  sent(pid: number): void {
    this.#unanswered.set(pid, new Map());
  }

  stored({ pid, partition, position, metadata }: HistoryEventOf<"committed">): void {
    const counts = parseMetadata(metadata, position)?.unknownRuns;
    const raised = this.#unanswered.get(pid) ?? this.#diedWaiting.get(pid);
    for (const [offset, count] of counts ?? [])
      if (count === 1 + (this.#stored.get(partition)?.get(offset) ?? 0))
        raised?.set(this.world.taskIdOf(partition, offset), count);
    this.#stored.set(partition, counts);
  }

  answered(pid: number): void {
    this.#unanswered.delete(pid);
  }

  killed(pid: number): void {
    const raised = this.#unanswered.get(pid);
    if (raised !== undefined) this.#diedWaiting.set(pid, raised);
    this.#unanswered.delete(pid);
  }

  /** The process of the task's last counted run, if a kill has cut off every one of them. */
  lastProcess(taskId: string): number | undefined {
    const deaths = [...this.#diedWaiting].filter(([, raised]) => raised.has(taskId));
    return deaths.length >= DEATHS_MAX - 1 ? deaths.at(-1)![0] : undefined;
  }
}

/**
 * I34: a task kills at most four processes, however many records it has, and four more whenever an operator asks for
 * it.
 * Each cancel may kill one more with its check, which runs under the cancel's own entry and so is not counted (J14).
 * A run that a rebalance has interrupted may not count.
 * No other task is parked as poison because it ran beside one that had killed before.
 * A task that has never begun is not poison, unless a kill has cut off each of its counted runs.
 */
export function onlyKillersArePoison(world: World): Observer {
  const killers = new Set<string>();
  /**
   * By task: the processes that it has killed since it was last cancelled, or moved to a side topic for another reason
   * than poison.
   */
  const deaths = new Map<string, number>();
  /** By task: how many of its cancels have not killed a process yet. */
  const cancels = new Map<string, number>();
  const lastStarts = new Map<string, Pick<HistoryEventOf<"check-start">, "pid" | "at" | "isForCancel">>();
  const revokedAt = new Map<number, number>();
  /** The processes that known killers have ended since the last death with another cause. */
  const victims = new Set<number>();
  const cutOff = new CutOffRuns(world);

  const killed = (taskId: string): void => {
    const { pid, at, isForCancel = false } = lastStarts.get(taskId)!;
    const before = deaths.get(taskId);
    killers.add(taskId);
    const asked = world.past.decisionsOf(taskId).filter((each) => each !== "cancel" && each !== "reschedule").length;
    if (before !== undefined && asked === 0) victims.add(pid);
    const isInterrupted = (revokedAt.get(pid) ?? -1) >= at && before !== undefined;
    const isOfCancel = isForCancel && (cancels.get(taskId) ?? 0) > 0;
    if (isOfCancel) cancels.set(taskId, cancels.get(taskId)! - 1);
    const count = (before ?? 0) + (isInterrupted || isOfCancel ? 0 : 1);
    deaths.set(taskId, count);
    if (count > (1 + asked) * DEATHS_MAX)
      violated("I34", `${taskId} kills its process for the ${count}th time at ${world.now}`);
  };
  const onSideTopicWrite = ({ taskId, reason }: HistoryEventOf<"set-aside">): void => {
    if (reason !== "poison") deaths.delete(taskId);
    if (reason !== "poison" || killers.has(taskId)) return;
    if (world.runsByTask.get(taskId)?.some(({ outcome }) => outcome === "unknown") === true) return;
    const pid = lastStarts.get(taskId)?.pid ?? cutOff.lastProcess(taskId);
    if (pid === undefined) violated("I34", `${taskId} is poison at ${world.now}, and has never begun`);
    // A task whose attempt an operator aborts is parked with the reason "poison" too (R23h).
    if (victims.has(pid) && !world.past.wasAsked("abort", taskId))
      violated("I34", `${taskId} is poison at ${world.now}: a task that had killed before ended process ${pid}`);
  };
  return {
    quietSteps: ["revoked", "commit-result"],
    onStep({ process }, event, effects) {
      if (event.type === "revoked") revokedAt.set(process.pid, world.now);
      else if (event.type === "commit-result") cutOff.answered(process.pid);
      for (const effect of effects) if (effect.type === "commit") cutOff.sent(process.pid);
    },
    onHistory(event) {
      if (world.past.hadFault(...LOSING_COMMITS)) return;
      if (event.type === "committed") cutOff.stored(event);
      else if (event.type === "process" && event.what === "killed") cutOff.killed(event.pid);
      if (event.type === "check-start") lastStarts.set(event.taskId, event);
      else if (event.type === "handler-start")
        // In a batch, a run begins for the node when it joins, and a rebalance can come before the call.
        lastStarts.set(event.taskId, { pid: event.pid, at: world.past.joinedAt.get(event.taskId) ?? event.at });
      else if (event.type === "decision" && event.action === "cancel")
        cancels.set(event.taskId, (cancels.get(event.taskId) ?? 0) + 1);
      else if (event.type === "row" && event.end === "cancelled") deaths.delete(event.taskId);
      else if (event.type === "set-aside") onSideTopicWrite(event);
      else if (event.type === "process" && event.what === "killed" && !victims.has(event.pid)) victims.clear();
      else if (event.type === "fault" && event.detail.startsWith(KILLED_BY))
        killed(event.detail.slice(KILLED_BY.length));
    },
  };
}
