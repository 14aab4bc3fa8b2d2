/** What a node knows about a partition that it owns. Each assignment by the consumer group begins with a new window. */
import type { PartitionId } from "../../protocol/identity.ts";
import { OTHER_CELLS } from "../../protocol/messages.ts";
import type { DueCopy, EarlierLetter, Place } from "../../protocol/events.ts";
import { NO_ROWS } from "../../journal/rows.ts";
import { NO_RANGES, union, type Ranges } from "../../collections/ranges.ts";
import { LogSeen } from "./log-seen.ts";
import { MayRun } from "./may-run.ts";
import { bitsEnd, type CommitMetadata } from "../commits/metadata.ts";
import { forgetBelow, WaitingWindow } from "./waiting-window.ts";

export interface Beginning {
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
}

export class PartitionWindow extends WaitingWindow {
  readonly ownership: number;
  readonly generation: number;
  readonly log: LogSeen;

  readonly readPosition: number;
  readonly hadCommit: boolean;
  readonly ours: boolean;
  readonly readFrom: number;
  readonly otherCluster: string;
  /** Task ids of records without an id of their own begin with this; "" if it is not known. */
  readonly idPrefix: string;
  /** J8: letters with a person's decision to run the task. Key: the letter's offset. Value: the parked record. */
  readonly decisions = new Map<number, Place>();
  /** By the letter's offset. */
  readonly earlierLetters = new Map<number, EarlierLetter>();
  /** By the copy's offset. */
  readonly copies = new Map<number, DueCopy>();
  /** J6: the offsets of letters that name another consumer group. */
  readonly passedBy = new Map<number, true>();
  /** Dead and delayed tasks whose rows are written. Their letters wait until a commit says that they are final (J6). */
  readonly deadToCommit: number[] = [];
  read: CommitMetadata | null;
  reservedGaps: readonly number[] = []; // offsets that the commit names although they have no record

  from = -1; // the offset at which the cell began to read this partition; -1 if unknown
  infoKnown = false; // the leader has answered the partition report
  reported = false; // the partition report waits to be sent or answered
  fullUntil = 0; // the leader's table is full: this node claims nothing before this time
  anchored = false; // a commit that contains `from` was acknowledged, so this node may claim tasks
  readonly mayRun = new MayRun();
  /**
   * False after the epoch has risen, until an acknowledged commit proves that this node still owns the partition. Until
   * then the leader gets no partition report, because the report may be out of date.
   */
  confirmed = true;
  commitFatal = false;

  paused: boolean;
  waitsFor = 0; // offset of a record that did not fit into the window
  stopped = ""; // the reason, or "" if the partition is not stopped
  unreadable = ""; // the reason, or "" if the log can be read
  readAgainAt = 0;
  #unreadableAt = -1;
  /**
   * The topic was deleted and created again. This node sends no partition report, because the leader only
   * knows the old partition.
   */
  replaced = false;

  constructor(partitionId: PartitionId, ownership: number, generation: number, begin: Beginning) {
    const { position, logStart = 0, logEnd = 0, paused = false, commit = null, otherCluster = "" } = begin;
    super(partitionId, position);
    this.ownership = ownership;
    this.generation = generation;
    this.log = new LogSeen(logStart, logEnd);
    this.readPosition = position;
    this.paused = paused;
    this.hadCommit = begin.hadCommit ?? false;
    this.otherCluster = otherCluster;
    this.idPrefix = begin.idPrefix ?? "";
    this.ours = commit !== null;
    this.readFrom = commit?.from ?? (otherCluster === "" ? -1 : OTHER_CELLS);
    this.read = commit;
    if (commit === null) return;
    this.log.knowsOf(commit.logEpoch);
    this.journalEnd = commit.journal;
    this.mayRun.read(commit.mayRun);
  }

  override forgetDone(): void {
    super.forgetDone();
    forgetBelow(this.decisions, this.base);
    forgetBelow(this.earlierLetters, this.base);
    forgetBelow(this.copies, this.base);
    forgetBelow(this.passedBy, this.base);
  }

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    this.paused = false;
  }

  waitForRoom(offset: number): void {
    this.waitsFor = offset;
  }

  stop(why: string): void {
    this.stopped = why;
  }

  replace(): void {
    this.replaced = true;
    this.confirmed = true;
    this.commitFatal = true;
  }

  /** Returns whether reading has failed at this position before. */
  failedToRead(againAt: number): boolean {
    const again = this.#unreadableAt === this.fetchPosition;
    this.#unreadableAt = this.fetchPosition;
    this.readAgainAt = againAt;
    return again;
  }

  cannotRead(why: string): void {
    this.unreadable = why;
  }

  /** If `id` was made from the place of a record, returns this place. Letters can have such ids. */
  originalOf(id: string): Place | null {
    if (this.idPrefix === "" || !id.startsWith(this.idPrefix)) return null;
    const place = /^(\d{1,5}):(\d{1,16})$/.exec(id.slice(this.idPrefix.length));
    return place === null ? null : [Number(place[1]), Number(place[2])];
  }

  reserveGaps(offsets: readonly number[]): void {
    if (offsets.length > 0)
      this.reservedGaps = [...this.reservedGaps.filter((offset) => offset >= this.committed), ...offsets];
  }

  alsoMayRun(ranges: Ranges): void {
    const { committed: position, from } = this;
    const nothing = {
      position,
      from,
      readTo: position,
      logEpoch: -1,
      journal: NO_ROWS,
      attempts: [],
      finals: new Uint8Array(0),
    };
    this.read = { ...(this.read ?? nothing), mayRun: union(this.read?.mayRun ?? NO_RANGES, ranges) };
  }

  get reservesUnread(): boolean {
    return (this.read?.mayRun.at(-1) ?? 0) > this.fetchPosition;
  }

  /** The group's last commit says nothing about tasks from this offset on. */
  get reservedEnd(): number {
    if (this.read === null) return 0;
    const { position, finals, mayRun } = this.read;
    return Math.max(position + bitsEnd(finals), mayRun.at(-1) ?? 0);
  }

  reports(): void {
    this.reported = true;
  }

  endReport(): void {
    this.reported = false;
  }

  leaderKnows(from: number): void {
    this.infoKnown = true;
    this.from = from;
  }

  leaderLost(): void {
    this.infoKnown = false;
    this.reported = false;
  }

  doubtOwnership(): void {
    this.infoKnown = false;
    // No node has run a task of a stopped partition without a commit of this cell, so it does not matter who owns it.
    this.confirmed = this.replaced || (this.stopped !== "" && !this.#tellsRuns);
  }

  holdClaimsUntil(at: number): void {
    this.fullUntil = at;
  }

  get needsProof(): boolean {
    return !this.confirmed && !this.commitFatal && this.#tellsRuns;
  }

  /** Whether only a new join can prove that this node still owns the partition, because a commit cannot. */
  get needsJoin(): boolean {
    return !this.confirmed && !this.needsProof;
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

  commitsFail(): void {
    this.commitFatal = true;
  }
}
