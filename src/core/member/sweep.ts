/**
 * A safety net: it limits the damage of a missed wake-up to a delay of one second.
 *
 * A pass of the member's loop looks only at the partitions, topics and keys that were woken (`touch`), so that its cost
 * does not grow with their number. The price is that each change must wake whatever it concerns. Suppose that the task
 * at offset 7 waits for a retry at 12:00:05, and nobody sets that deadline. In a quiet partition it would wait for
 * ever.
 *
 * So the sweep sees to it that every partition with unfinished tasks is visited once a second, with its topic and its
 * keys. It must never be needed: work that it finds is a bug, which the node logs, and for which the simulation fails.
 * To blame no work that would have been done anyway, it goes in two steps:
 *
 * 1. It runs ordinary passes until nothing is woken any more. These also wake what is about to be woken anyway, such as
 *    a limit that is polled in the next 250 ms.
 * 2. At the same instant, it wakes everything but the partitions that have just had a visit, and runs passes again.
 *    Whatever happens now, only the sweep has caused.
 *
 * Work is what a task waits for: its entry into a lane, a start, a check, a claim, a write, a fetch, or an urgent
 * commit. Claims and reservations that only look further ahead do not count, because their estimates drift with time.
 * (A lane is a queue of tasks that could start. A claim asks the leader for the right to run tasks.)
 *
 * `Member.advance` calls this with its housekeeping. A node without unfinished tasks does nothing here.
 */
import type { CoreEffect } from "../protocol/effects.ts";
import type { PartitionId } from "../protocol/identity.ts";
import type { Commits } from "./commits/commits.ts";
import { LocalTaskState, UNFINISHED_STATES } from "./partition/task-life.ts";
import type { PartitionState } from "./partition/partition-state.ts";
import { isIdle } from "./partition/active-partitions.ts";
import type { MemberState } from "./state/state.ts";

/** A partition that was visited so recently needs no visit of the sweep. A busy one always was. */
const RECENT_MS = 150;
/** The timer of an idle node fires every 100 ms, so this makes at most a second between two visits. */
const SWEEP_INTERVAL_MS = 900 - RECENT_MS;
/** No poll has a longer period. */
const POLL_MS_MAX = 250;
/** One pass can wake something for the next, as when a start changes what a topic claims. */
const PASSES_MAX = 8;
const LOG_INTERVAL_MS = 60_000;

export const MISSED_WAKE_UP = "a wake-up was missed";

const WORK_BY_EFFECT: Partial<Record<CoreEffect["type"], string>> = {
  execute: "a start",
  check: "a check",
  "side-topic-write": "a write",
  "no-run": "an end without a run",
  resume: "a fetch",
  // A key with room fetches its waiting tasks back from `<topic>.later`.
  pull: "a fetch",
};

interface Finding {
  readonly work: string;
  readonly partitionId: PartitionId;
}

/** A partition before the sweep has woken it. */
interface Snapshot {
  readonly partition: PartitionState;
  readonly tasksInLanes: number;
  readonly cancelsWritten: number;
  /** The scheduler has the partition in its line of those that want to claim. */
  readonly wantsClaim: boolean;
  /** The partition has tasks that run or are about to, or something to commit. */
  readonly isActive: boolean;
}

export class Sweep {
  readonly #state: MemberState;
  readonly #commits: Commits;
  readonly #pass: () => void;
  /** All partitions with unfinished tasks or unfetched records. Finished and revoked ones leave at the next sweep. */
  readonly partitions = new Set<PartitionState>();
  #dueAt = 0;
  #loggedAt = -Infinity;
  #unloggedFindings = 0;

  constructor(state: MemberState, commits: Commits, pass: () => void) {
    this.#state = state;
    this.#commits = commits;
    this.#pass = pass;
  }

  /** Call this for each assignment and each delivery. */
  watch(partitionId: PartitionId): void {
    const partition = this.#state.partitions.get(partitionId);
    if (partition !== undefined) this.partitions.add(partition);
  }

  /** Call this after an ordinary pass. */
  runIfDue(): void {
    const { ctx, partitions, active, scheduler } = this.#state;
    if (ctx.now < this.#dueAt) return;
    this.#dueAt = ctx.now + SWEEP_INTERVAL_MS;
    const swept: PartitionState[] = [];
    for (const partition of this.partitions) {
      const isOwned = partitions.get(partition.partitionId) === partition;
      if (isOwned && hasUnfinishedTasks(partition)) swept.push(partition);
      else if (!isOwned || partition.log.end <= partition.fetchPosition) this.partitions.delete(partition);
    }
    if (swept.length === 0) return;

    const hasSettled = this.#settle();
    const snapshots = swept.map((partition) => this.#snapshot(partition));
    const firstEffect = ctx.effects.length;
    // The leader gets the progress of visited partitions, and a visit of the sweep is no progress.
    const visited = active.takeVisited();
    for (const partition of swept) if (ctx.now >= partition.visitedAt + RECENT_MS) partition.touch();
    scheduler.wakeTopicsOf(swept);
    for (let count = 0; count < PASSES_MAX && scheduler.hasWoken; count++) {
      this.#pass();
      this.#commits.commitIfDue("urgent");
    }
    active.restoreVisited(visited);
    const finding = hasSettled ? this.#findWork(snapshots, ctx.effects.slice(firstEffect)) : null;
    if (finding !== null) this.#log(finding);
  }

  /**
   * Returns whether two passes in a row have left no partition or topic woken. One is not enough: it may have woken a
   * key, or set a deadline that is due at once.
   */
  #settle(): boolean {
    const { ctx, scheduler } = this.#state;
    let quietPasses = 0;
    for (let count = 0; count < PASSES_MAX && quietPasses < 2; count++) {
      scheduler.wakeEarly(ctx.now + POLL_MS_MAX);
      this.#pass();
      this.#commits.commitIfDue();
      quietPasses = scheduler.hasWoken ? 0 : quietPasses + 1;
    }
    return quietPasses === 2;
  }

  #snapshot(partition: PartitionState): Snapshot {
    const { active, scheduler } = this.#state;
    return {
      partition,
      tasksInLanes: partition.lanes.size,
      cancelsWritten: partition.waits.cancelMarkers.written.size,
      wantsClaim: scheduler.claims.line.has(partition),
      isActive: active.has(partition),
    };
  }

  #findWork(snapshots: readonly Snapshot[], effects: readonly CoreEffect[]): Finding | null {
    const committed = new Set<PartitionId>();
    for (const effect of effects) {
      const work = WORK_BY_EFFECT[effect.type];
      if (work !== undefined && "partitionId" in effect) return { work, partitionId: effect.partitionId };
      if (effect.type === "commit") for (const { partitionId } of effect.commits) committed.add(partitionId);
    }
    for (const before of snapshots) {
      const { partitionId } = before.partition;
      const work = this.#workSince(before, committed.has(partitionId));
      if (work !== null) return { work, partitionId };
    }
    return null;
  }

  #workSince({ partition, ...before }: Snapshot, isCommitted: boolean): string | null {
    if (partition.lanes.size > before.tasksInLanes) return "a task that was due";
    if (partition.waits.cancelMarkers.written.size > before.cancelsWritten) return "a cancel";
    // Each commit interval looks at the active partitions anyway.
    if (!before.isActive && (isCommitted || !isIdle(partition))) return "a commit";
    return !before.wantsClaim && this.#awaitsClaim(partition) ? "a claim" : null;
  }

  /** Whether the next task of the partition lacks its claim, and no verdict is on its way that would wake it. */
  #awaitsClaim(partition: PartitionState): boolean {
    const state = this.#state;
    // "Asked" tasks wait for their verdicts, and "held" ones are not claimed yet. `singles` are claimed out of turn.
    if (!state.scheduler.claims.line.has(partition) || partition.countOf(LocalTaskState.asked) > 0) return false;
    return (
      partition.claims.singles.lowest < state.claimsEnd(partition) ||
      partition.stateOf(partition.firstUntried) === LocalTaskState.held
    );
  }

  #log({ work, partitionId }: Finding): void {
    const { ctx } = this.#state;
    if (ctx.now < this.#loggedAt + LOG_INTERVAL_MS) {
      this.#unloggedFindings++;
      return;
    }
    const more = this.#unloggedFindings === 0 ? "" : ` (and ${this.#unloggedFindings} more since the last such line)`;
    this.#loggedAt = ctx.now;
    this.#unloggedFindings = 0;
    ctx.log(
      "warn",
      `${MISSED_WAKE_UP}: ${work} in ${ctx.partitionName(partitionId)} was up to a second late${more}. ` +
        "No task is lost or repeated, but this is a bug in Vouch: please report it",
    );
  }
}

/**
 * A paused partition can have tasks that it has not fetched. A task that only waits for its journal row is finished: no
 * visit writes that row.
 */
function hasUnfinishedTasks(partition: PartitionState): boolean {
  return partition.fetching.paused || UNFINISHED_STATES.some((state) => partition.countOf(state) > 0);
}
