/**
 * What has changed in a partition since its last commit, and how long its oldest unfinished task has held up commits.
 */
import type { Tracked } from "../../collections/tracked.ts";
import { NO_ROWS, type RowsEnd } from "../../protocol/rows.ts";

/**
 * The count of unknown runs with which a commit says that a task must be parked (R23b). It is the highest that fits, so
 * it reaches every `unknownMax`.
 */
const MUST_PARK = 255;

export class CommitProgress {
  /** The newest journal record that has rows with task ids of this partition. Each commit stores it (J4). */
  journalEnd = NO_ROWS;
  /** Tasks have ended or counts of attempts have changed since the last commit, or that commit may be lost. */
  hasChanges = false;
  /**
   * Like `hasChanges`, but also true if the only changes are executed tasks whose commit can wait. It can if the topic
   * has a check (the user's function that says whether a task was done), and the last commit has reserved offsets
   * beyond the end of the log: after a crash, the check finds those tasks (rule C3).
   */
  hasLazyChanges = false;
  /**
   * The offsets of dead and delayed tasks whose journal rows are written. Their records in a side topic (`.dead`,
   * `.parked` or `.later`) may run only after a commit marks the original record as final (J6), so the leader is
   * notified when that is acknowledged.
   */
  readonly dead: number[] = [];
  /**
   * By offset, the tasks that may have killed a process, and how many of their runs have ended with an unknown outcome.
   * See `state/poison-guard.ts`.
   */
  readonly unknownRuns = new Map<number, number>();
  /** The offsets of the tasks that this node is about to park, and that another owner might run or drop (R23b). */
  readonly toPark = new Set<number>();
  /**
   * A commit of this assignment has counted a run as unknown before it began. The last commit before the node gives up
   * the partition must take that back.
   */
  countsRuns = false;
  /**
   * Whether commits say that tasks move to the backlogs of their keys, or to idle nodes, without being listed (J6). Once
   * that is set, all commits of this assignment say so.
   */
  announcesMoves = false;
  /** One of those commits is acknowledged. */
  hasAnnouncedMoves = false;
  blockedSince = Infinity; // since when the lowest unfinished task holds up commits; Infinity if there is none
  #blockedAt = -1; // the offset of that task
  readonly #partition: Pick<Tracked, "touch">;

  constructor(partition: Pick<Tracked, "touch">) {
    this.#partition = partition;
  }

  setChanged(hasChanges: boolean): void {
    this.hasChanges = this.hasLazyChanges = hasChanges;
    if (hasChanges) this.#partition.touch();
  }

  /** A task has ended, and the journal has its row. `canWait`: see `hasLazyChanges`. */
  ended(canWait: boolean): void {
    if (canWait) this.hasLazyChanges = true;
    else this.hasChanges = true;
  }

  /** Stores the leader's count for a task. It never falls. */
  setUnknownRuns(offset: number, count: number): void {
    const committed = this.unknownRuns.get(offset) ?? 0;
    if (count < committed) return;
    this.hasChanges ||= count > committed;
    this.unknownRuns.set(offset, count);
  }

  /** Adds `toPark` to the counts for a commit. */
  withTasksToPark(counts: ReadonlyMap<number, number>): ReadonlyMap<number, number> {
    if (this.toPark.size === 0) return counts;
    return new Map([...counts, ...this.toPark.values().map((offset) => [offset, MUST_PARK] as const)]);
  }

  /** Whether a former owner was about to park the task. The leader takes it for poison, which it is not. */
  wasToBeParked(offset: number): boolean {
    return this.unknownRuns.get(offset) === MUST_PARK;
  }

  /** The task is final, and the journal has its row. */
  forgetCounts(offset: number): void {
    if (this.unknownRuns.size > 0) this.unknownRuns.delete(offset);
    if (this.toPark.size > 0) this.toPark.delete(offset);
  }

  countRunInAdvance(): void {
    this.countsRuns = true;
  }

  announceMoves(): void {
    if (this.announcesMoves) return;
    this.announcesMoves = true;
    this.setChanged(true);
  }

  movesAnnounced(): void {
    this.hasAnnouncedMoves = true;
  }

  takeRows(rows: RowsEnd): void {
    if (rows.end > 0) this.journalEnd = rows;
  }

  /**
   * Updates `blockedSince`. `committable` is the offset that a commit could store now, and `isBlocked` says that the
   * task there is fetched but unfinished.
   */
  watch(committable: number, isBlocked: boolean, now: number): void {
    if (!isBlocked) this.blockedSince = Infinity;
    else if (this.blockedSince === Infinity || this.#blockedAt !== committable) this.blockedSince = now;
    this.#blockedAt = committable;
  }
}
