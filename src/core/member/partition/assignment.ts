/** One assignment of a partition: what the last commit before it says, and whether the leader and Kafka confirm it. */
import { OTHER_CELLS, type PartitionInfo } from "../../protocol/messages.ts";
import type { TopicSettings } from "../../protocol/settings.ts";
import { intersect, NO_RANGES, union, type Ranges } from "../../collections/ranges.ts";
import { bitsEnd, emptyCommit, type CommitMetadata } from "./metadata.ts";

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
  readonly idPrefix?: string;
  readonly topic?: TopicSettings;
}

interface Needs {
  readonly committed: number;
  readonly fetchPosition: number;
  readonly stopped: string;
  readonly log: { readonly end: number };
}

export class Assignment {
  readonly #window: Needs;
  readonly readPosition: number;
  readonly hadCommit: boolean;
  readonly ours: boolean;
  readonly readFrom: number;
  readonly otherCluster: string;
  read: CommitMetadata | null;
  reservedGaps: readonly number[] = []; // offsets that the commit names although they have no record

  from = -1; // the offset at which the cell began to read this partition; -1 if unknown
  infoKnown = false; // the leader has answered the partition report
  reported = false; // the partition report waits to be sent or answered
  anchored = false; // a commit that contains `from` was acknowledged, so this node may claim tasks
  /**
   * False after the epoch has risen or the node was admitted again, until an acknowledged commit proves that it still
   * owns the partition. Until then the leader gets no partition report, because the report may be out of date.
   */
  confirmed = true;
  commitFatal = false;
  /** The topic was deleted and created again. The leader knows only the old partition, so it gets no report. */
  replaced = false;
  /** Whether the end of the log was read in this epoch, and so after all grants of earlier leaders (rule C4). */
  hasNewLogEnd = true;
  #wantsLogEnd = false;

  constructor(window: Needs, { position, hadCommit = false, commit = null, otherCluster = "" }: Assigned) {
    this.#window = window;
    this.readPosition = position;
    this.hadCommit = hadCommit;
    this.otherCluster = otherCluster;
    this.ours = commit !== null;
    this.readFrom = commit?.from ?? (otherCluster === "" ? -1 : OTHER_CELLS);
    this.read = commit;
  }

  replace(): void {
    this.replaced = true;
    this.confirmed = true;
    this.commitFatal = true;
  }

  reserveGaps(offsets: readonly number[]): void {
    if (offsets.length > 0)
      this.reservedGaps = [...this.reservedGaps.filter((offset) => offset >= this.#window.committed), ...offsets];
  }

  recall(ranges: Ranges): void {
    const read = this.read ?? emptyCommit(this.#window.committed, this.from);
    this.read = { ...read, mayRun: union(read.mayRun, ranges) };
  }

  /** The offsets that the last commit names only because they were headroom. */
  get inheritedHeadroom(): Ranges {
    return this.read?.headroom === undefined ? NO_RANGES : intersect(this.read.mayRun, this.read.headroom);
  }

  get reservesUnread(): boolean {
    return (this.read?.mayRun.at(-1) ?? 0) > this.#window.fetchPosition;
  }

  /** The group's last commit says nothing about tasks from this offset on. */
  get reservedEnd(): number {
    if (this.read === null) return 0;
    const { position, finals, mayRun } = this.read;
    return Math.max(position + bitsEnd(finals), mayRun.at(-1) ?? 0);
  }

  setReported(isReported: boolean): void {
    this.reported = isReported;
  }

  /** Rule C2: former owners get no more grants now, so the rest of their headroom is not carried on. */
  takeInfo({ from, grantedEnd = Infinity }: PartitionInfo): void {
    this.infoKnown = true;
    this.from = from;
    if (this.read === null) return;
    const end = Math.max(grantedEnd, this.#window.log.end, this.read.readTo);
    this.read = { ...this.read, mayRun: intersect(this.read.mayRun, [0, end]) };
  }

  askForLogEnd(): void {
    this.#wantsLogEnd = true;
  }

  leaderLost(): void {
    this.infoKnown = false;
    this.reported = false;
  }

  doubtOwnership(): void {
    this.infoKnown = this.hasNewLogEnd = false;
    // No node has run a task of a stopped partition without a commit of this cell, so it does not matter who owns it.
    this.confirmed = this.replaced || (this.#window.stopped !== "" && !this.#tellsRuns);
  }

  get needsProof(): boolean {
    return !this.confirmed && !this.commitFatal && this.#tellsRuns;
  }

  /** Whether only a new join can prove that this node still owns the partition, or tell where its log ends. */
  get needsJoin(): boolean {
    return this.#wantsLogEnd || (!this.confirmed && !this.needsProof);
  }

  get #tellsRuns(): boolean {
    return this.anchored || this.ours;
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
