/**
 * What a node learned when the consumer group assigned it a partition, and how far it has come with taking it over:
 *
 * 1. It reads the group's last commit, whose metadata says which tasks a former owner may have started (`lastCommit`).
 * 2. It sends that to the leader in a partition report, and gets the leader's response (`hasLeaderInfo`).
 * 3. It makes a first commit of its own. When that is acknowledged (`anchored`), it may claim tasks.
 *
 * A commit *reserves* (`mayRun`, as `[begin, end, …]`) the offsets that may run before the next commit, and marks
 * finished ones in a bitmap (`finals`). A *cell* is one cluster of nodes, and the *epoch* is the term of its leader.
 */
import { OTHER_CELLS, type PartitionInfo } from "../../protocol/messages.ts";
import type { CoreSettings, TopicSettings } from "../../protocol/settings.ts";
import { intersect, NO_RANGES, union, type Ranges, covers } from "../../collections/ranges.ts";
import { bitAt, bitsEnd, emptyCommit, type CommitMetadata } from "./metadata.ts";

/** How many finished records a node reads again if both the commit and the grant table are lost. */
const REREAD_MAX = 32;

/** What a new `PartitionState` begins with. `position` is the offset from which the node fetches. */
export interface Assigned {
  readonly position: number;
  readonly logStart?: number;
  readonly logEnd?: number;
  readonly paused?: boolean;
  readonly hadCommit?: boolean;
  /** What the group's last commit says; null if this cell did not make that commit. */
  readonly commit?: CommitMetadata | null;
  /** The cluster UUID in the group's last commit, if another cell made it. */
  readonly otherCluster?: string;
  /** The beginning of the task ids that are derived from the positions of this topic's records. */
  readonly idPrefix?: string;
  readonly topic?: TopicSettings;
}

/** The part of `PartitionState` that this file reads. It cannot import that class, which imports it. */
interface PartitionView {
  readonly committed: number;
  readonly fetchPosition: number;
  /** Why the partition waits for an operator; "" if it does not. */
  readonly stopped: string;
  readonly log: { readonly end: number };
}

export class Assignment {
  readonly #partition: PartitionView;
  /** The offset at which this node began to fetch. */
  readonly startPosition: number;
  /** Whether the group had a committed offset at the assignment, whoever made it. */
  readonly hadCommit: boolean;
  /** Whether this cell made that commit, so that its metadata can be trusted. */
  readonly isOwnCellsCommit: boolean;
  /** `from` according to that commit. `OTHER_CELLS` if another cell made it, and -1 if it is unknown. */
  readonly committedFrom: number;
  /** The cluster UUID of the other cell that made that commit; "" if no other cell did. */
  readonly otherCluster: string;
  /** The metadata of that commit, plus the reservations that `addReservations` has added. Null if there is neither. */
  lastCommit: CommitMetadata | null;
  reservedGaps: readonly number[] = []; // offsets that the commit reserves although they have no record
  /** Delayed tasks that were fetched before their time, and that this commit has not let start. See `intake.ts`. */
  readonly unstarted = new Set<number>();

  from = -1; // the offset at which the cell began to read this partition; -1 if unknown
  hasLeaderInfo = false; // the leader has responded to the partition report
  reported = false; // the partition report waits to be sent, or for its response
  anchored = false; // a commit that contains `from` was acknowledged, so this node may claim tasks
  /**
   * False after the epoch has risen or the node was admitted again, until an acknowledged commit proves that it still
   * owns the partition. Until then the leader gets no partition report, because the report may be out of date.
   */
  confirmed = true;
  /** Kafka refuses commits for good, or the topic was replaced. The node commits nothing more in this partition. */
  commitFatal = false;
  /** The topic was deleted and created again. The leader knows only the old partition, so it gets no report. */
  replaced = false;
  /**
   * Whether the end of the log was read in this epoch, and so after all grants of earlier leaders. A leader that has
   * lost its state treats all offsets from the reported end on as new (rule C4).
   */
  hasNewLogEnd = true;
  #wantsLogEnd = false;
  #rereadEnd = 0;
  #lostWithCommit: Ranges = NO_RANGES;

  constructor(partition: PartitionView, { position, hadCommit = false, commit = null, otherCluster = "" }: Assigned) {
    this.#partition = partition;
    this.startPosition = position;
    this.hadCommit = hadCommit;
    this.otherCluster = otherCluster;
    this.isOwnCellsCommit = commit !== null;
    this.committedFrom = commit?.from ?? (otherCluster === "" ? -1 : OTHER_CELLS);
    this.lastCommit = commit;
  }

  /** The topic was deleted and created again. */
  replace(): void {
    this.replaced = true;
    this.confirmed = true;
    this.commitFatal = true;
  }

  /** Adds to `reservedGaps`, and forgets the gaps that are committed by now. */
  reserveGaps(offsets: readonly number[]): void {
    if (offsets.length > 0)
      this.reservedGaps = [...this.reservedGaps.filter((offset) => offset >= this.#partition.committed), ...offsets];
  }

  /** Treats these offsets as if the last commit had reserved them: their tasks may have run on a former owner. */
  addReservations(ranges: Ranges): void {
    const lastCommit = this.lastCommit ?? emptyCommit(this.#partition.committed, this.from);
    this.lastCommit = { ...lastCommit, mayRun: union(lastCommit.mayRun, ranges) };
  }

  /** The commit is gone that said which of these tasks may have run. So all of them may be in doubt. */
  noteLostCommit(begin: number, end: number): void {
    if (begin < end) this.#lostWithCommit = union(this.#lostWithCommit, [begin, end]);
  }

  /**
   * The offsets that can be in doubt without any sign of a run (R20): their commit was lost, or it has reserved them
   * before their records existed (rule C3). Commits hand both kinds to the next owner as their pre-reservation.
   */
  get sparedFromDrop(): Ranges {
    return this.lastCommit?.preReservation === undefined
      ? this.#lostWithCommit
      : union(this.#lostWithCommit, intersect(this.lastCommit.mayRun, this.lastCommit.preReservation));
  }

  /** Whether the last commit before this assignment marks the task as final. */
  wasFinal(offset: number): boolean {
    return this.lastCommit !== null && bitAt(this.lastCommit.finals, offset - this.lastCommit.position);
  }

  /** Whether it reserves the task, so that the task may have run on a former owner. */
  wasReserved(offset: number): boolean {
    return this.lastCommit !== null && covers(this.lastCommit.mayRun, offset);
  }

  /** Whether it reserves the offset only because it did so before the record was read. */
  wasPreReserved(offset: number): boolean {
    const { readTo = Infinity, preReservation = NO_RANGES } = this.lastCommit ?? {};
    return offset >= readTo && covers(preReservation, offset) && !covers(this.#lostWithCommit, offset);
  }

  /** Whether the last commit reserves offsets that this node has not fetched yet. */
  get reservesUnread(): boolean {
    return (this.lastCommit?.mayRun.at(-1) ?? 0) > this.#partition.fetchPosition;
  }

  /** The group's last commit says nothing about tasks from this offset on. 0 if there is no such commit. */
  get reservedEnd(): number {
    if (this.lastCommit === null) return 0;
    const { position, finals, mayRun } = this.lastCommit;
    return Math.max(position + bitsEnd(finals), mayRun.at(-1) ?? 0);
  }

  /**
   * Where a partition without a commit must begin anew; null if the node can read on from where it is (R15c).
   *
   * After a cold start, the node skips the finished records, which can be those of a week. It reads only the last few,
   * whose log epochs show whether the log was cut and has grown again (R7). They must fit into the read-ahead, because
   * the first commit waits for them.
   */
  findNewStart({ from, watermark }: PartitionInfo, isColdStart: boolean, settings: CoreSettings): number | null {
    if (this.hadCommit || this.anchored) return null;
    if (this.startPosition < from || this.startPosition > watermark) return watermark;
    const lowest = watermark - Math.min(REREAD_MAX, settings.uncommittedSpanMax);
    return isColdStart && this.startPosition < lowest ? lowest : null;
  }

  /**
   * Whether the first commit must wait for those finished records. To the next cold start, a commit below the watermark
   * would look like an old one, which puts the whole backlog in doubt.
   */
  get isRereading(): boolean {
    return !this.anchored && this.#partition.fetchPosition < this.#rereadEnd;
  }

  setReported(isReported: boolean): void {
    this.reported = isReported;
  }

  /**
   * Takes the leader's response to the partition report. From now on former owners get no more grants. So offsets that
   * they had pre-reserved beyond both their grants and the end of the log need not stay reserved (rule C2).
   */
  takeInfo({ from, watermark, grantedEnd = Infinity }: PartitionInfo, isColdStart: boolean): void {
    this.#rereadEnd = isColdStart && !this.hadCommit ? watermark : 0;
    this.hasLeaderInfo = true;
    this.from = from;
    if (this.lastCommit === null) return;
    const end = Math.max(grantedEnd, this.#partition.log.end, this.lastCommit.readTo);
    this.lastCommit = { ...this.lastCommit, mayRun: intersect(this.lastCommit.mayRun, [0, end]) };
  }

  /** Makes the node join the consumer group again, because only a new assignment brings a fresh end of the log. */
  askForLogEnd(): void {
    this.#wantsLogEnd = true;
  }

  leaderLost(): void {
    this.hasLeaderInfo = false;
    this.reported = false;
  }

  /** The leader has changed, or the node was admitted again. Meanwhile the partition may have got another owner. */
  doubtOwnership(): void {
    this.hasLeaderInfo = this.hasNewLogEnd = false;
    // No node has run a task of a stopped partition without a commit of this cell, so it does not matter who owns it.
    this.confirmed = this.replaced || (this.#partition.stopped !== "" && !this.hasCommitOfThisCell);
  }

  /**
   * Whether the node must make a commit now, because only its acknowledgement proves that it still owns the partition.
   */
  get needsProof(): boolean {
    return !this.confirmed && !this.commitFatal && this.hasCommitOfThisCell;
  }

  /** Whether only a new join can prove that this node still owns the partition, or show where its log ends. */
  get needsJoin(): boolean {
    return this.#wantsLogEnd || (!this.confirmed && !this.needsProof);
  }

  /** Whether the group's last commit is one of this cell, made by this node or by a former owner. */
  get hasCommitOfThisCell(): boolean {
    return this.anchored || this.isOwnCellsCommit;
  }

  anchor(): void {
    this.anchored = true;
  }

  confirm(): void {
    this.confirmed = true;
  }

  markCommitsFatal(): void {
    this.commitFatal = true;
  }
}
