/** What becomes of tasks that kill their process, and of the tasks beside them (R23). */
import { parseMetadata } from "../../../src/core/member/partition/metadata.ts";
import type { CommitEntry } from "../../../src/core/protocol/effects.ts";
import type { FaultKind, HistoryEventOf } from "../history.ts";
import { KILLED_BY } from "../killers.ts";
import type { Observer, World } from "../observer.ts";
import { partitionOf } from "../places.ts";
import { violated } from "./checker.ts";

/** The first death, and the default of `unknownMax`. */
export const DEATHS_MAX = 4;

/** After these faults, a new owner may not read the last commit. */
const LOSES_COMMITS: ReadonlySet<FaultKind> = new Set<FaultKind>([
  "offsets-lost",
  "foreign-commit",
  "stale-commit-accepted",
  "truncation",
  "replay",
]);

/** Runs whose process was killed while it waited for the commit that counts them. No survivor can tell that they never began. */
class PreventedRuns {
  readonly #world: World;
  /** By partition: the counts in the last commit that was sent. */
  readonly #counts = new Map<number, ReadonlyMap<number, number> | undefined>();
  /** By process: the tasks whose count its unanswered commit raises. */
  readonly #waiting = new Map<number, Set<string>>();
  readonly #pids = new Map<string, readonly number[]>();

  constructor(world: World) {
    this.#world = world;
  }

  sent(pid: number, commits: readonly CommitEntry[]): void {
    const raised = new Set<string>();
    for (const { partitionId, position, metadata } of commits) {
      const partition = partitionOf(partitionId);
      const counts = parseMetadata(metadata, position)?.unknownRuns;
      for (const [offset, count] of counts ?? [])
        if (count > (this.#counts.get(partition)?.get(offset) ?? 0))
          raised.add(this.#world.taskIdOf(partition, offset));
      this.#counts.set(partition, counts);
    }
    this.#waiting.set(pid, raised);
  }

  answered(pid: number): void {
    this.#waiting.delete(pid);
  }

  killed(pid: number): void {
    for (const taskId of this.#waiting.get(pid) ?? []) this.#pids.set(taskId, [...this.pidsOf(taskId), pid]);
  }

  pidsOf(taskId: string): readonly number[] {
    return this.#pids.get(taskId) ?? [];
  }
}

/**
 * I34: a task kills at most four processes, however many records it has, and four more whenever a person asks for it.
 * A run that a rebalance has interrupted may not count.
 * No other task is parked as poison because it ran beside one that had killed before.
 * A task that has never begun is poison only if a kill has prevented each of its counted runs.
 */
export function onlyKillersArePoison(world: World): Observer {
  const killers = new Set<string>();
  /** By task, since it was last cancelled, or got a letter for another reason than poison. */
  const deaths = new Map<string, number>();
  /** By task: the decisions of persons. */
  const requests = new Map<string, number>();
  const lastStarts = new Map<string, { readonly pid: number; readonly at: number }>();
  const revokedAt = new Map<number, number>();
  /** The processes that known killers have ended since the last death with another cause. */
  const victims = new Set<number>();
  const prevented = new PreventedRuns(world);
  let mayLoseCommits = false;

  const killed = (taskId: string): void => {
    const { pid, at } = lastStarts.get(taskId)!;
    const before = deaths.get(taskId);
    killers.add(taskId);
    const asked = requests.get(taskId) ?? 0;
    if (before !== undefined && asked === 0) victims.add(pid);
    const count = (before ?? 0) + ((revokedAt.get(pid) ?? -1) >= at && before !== undefined ? 0 : 1);
    deaths.set(taskId, count);
    if (count > (1 + asked) * DEATHS_MAX)
      violated("I34", `${taskId} kills its process for the ${count}th time at ${world.now}`);
  };
  const setAside = ({ taskId, reason }: HistoryEventOf<"set-aside">): void => {
    if (reason !== "poison") deaths.delete(taskId);
    if (reason !== "poison" || killers.has(taskId)) return;
    if (world.runsByTask.get(taskId)?.some(({ outcome }) => outcome === "unknown") === true) return;
    const pids = prevented.pidsOf(taskId);
    const pid = lastStarts.get(taskId)?.pid ?? (pids.length >= DEATHS_MAX - 1 ? pids.at(-1) : undefined);
    if (pid === undefined) violated("I34", `${taskId} is poison at ${world.now}, and has never begun`);
    if (victims.has(pid))
      violated("I34", `${taskId} is poison at ${world.now}: a task that had killed before ended process ${pid}`);
  };
  return {
    quietSteps: ["revoked", "commit-result"],
    onStep({ process }, event, effects) {
      if (event.type === "revoked") revokedAt.set(process.pid, world.now);
      else if (event.type === "commit-result") prevented.answered(process.pid);
      for (const effect of effects) if (effect.type === "commit") prevented.sent(process.pid, effect.commits);
    },
    onHistory(event) {
      mayLoseCommits ||= event.type === "fault" && LOSES_COMMITS.has(event.kind);
      if (mayLoseCommits) return;
      if (event.type === "process" && event.what === "killed") prevented.killed(event.pid);
      if (event.type === "handler-start" || event.type === "check-start") lastStarts.set(event.taskId, event);
      else if (event.type === "decision" && event.action !== "cancel" && event.action !== "reschedule")
        requests.set(event.taskId, (requests.get(event.taskId) ?? 0) + 1);
      else if (event.type === "row" && event.end === "cancelled") deaths.delete(event.taskId);
      else if (event.type === "set-aside") setAside(event);
      else if (event.type === "process" && event.what === "killed" && !victims.has(event.pid)) victims.clear();
      else if (event.type === "fault" && event.detail.startsWith(KILLED_BY))
        killed(event.detail.slice(KILLED_BY.length));
    },
  };
}
