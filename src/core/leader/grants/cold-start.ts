/**
 * Rebuilds the grant table after a cold start (R15). The table lives only in memory, so it is lost when all nodes go
 * down. What is left is each partition's last Kafka commit. Its metadata lists the offsets that are finished, and those
 * that are reserved: a handler starts only after a commit has reserved its offset. So the reserved, unfinished offsets
 * are the only ones that may have run. They are called suspects.
 *
 * Example: the last commit has the position 100, lists 101 as finished, and reserves [100, 104). Then 101 gets a final
 * entry, and 100, 102 and 103 get entries that are free (no holder) and dirty (may have run). From 104 on, all is new.
 * If the commit itself is lost, everything from the stored watermark to the end of the log is suspect. After a clean
 * stop, the suspects end at the stored grant end instead (R15f).
 *
 * Invariants:
 *
 * - A suspect is given out only when no process from before can still run it (`mayBeAdopted`), and only as an adoption,
 *   which makes the node call the user's check first (R15d).
 * - A commit has offsets, not task ids. So until each suspect's record has been read, any new task with an id could be
 *   a duplicate of one, and waits (`mayBeSuspectId`, R15e).
 * - No node learns a watermark without its suspects, because a later leader does not mark them again.
 *
 * `sync/activation.ts` hands in the coordinator's watermarks. `owners.ts` calls `restore` and `markSuspects`
 * when a partition's owner reports the last commit. `claims.ts` and `verdicts/settle.ts` ask before they grant.
 */
import { NO_BYTES } from "../../protocol/empty-columns.ts";
import { LATER_FROM, toPartitionId, topicIndexOf, type PartitionId, type Hash } from "../../protocol/identity.ts";
import type { LostPartition, SharedState } from "../shared-state.ts";
import {
  DIRTY_FLAG,
  FREE_FLAG,
  HAS_ID_FLAG,
  GrantPhase,
  type PartitionReport,
  type WatermarkRow,
} from "../../protocol/messages.ts";
import { intersect, NO_RANGES, countOffsets } from "../../collections/ranges.ts";
import { isDead, isFirstQuarantineOver, type EvictionNeeds } from "../quarantine/evicted.ts";
import { isFinalPhase, isFinalButNotDone, type PartitionTable } from "../../replica/partition-table.ts";
import type { Grants } from "./grants.ts";
import { findFinishedEnd, type Owner } from "./owner.ts";
import type { PersistedPartitions } from "./persisted-partitions.ts";

type Needs = Pick<SharedState, "replica" | "replication" | "connected"> &
  EvictionNeeds & {
    readonly grants: Grants;
    readonly persisted: PersistedPartitions;
    readonly owners: { of(partitionId: PartitionId): Owner };
  };

const SUSPECT_FLAGS = FREE_FLAG | DIRTY_FLAG;
/** In this time, the owners have usually read their suspects and asked about them. */
const COUNTS_WAIT_MS = 2_000;

/** The suspects from `at` up to `end` may have no hash yet. */
interface Unhashed {
  at: number;
  end: number;
}

export class ColdStart {
  readonly #leader: Needs;
  /** The table was lost, under this leader or an earlier one, so there may be suspects. */
  #isUnclean = false;
  #markedAt = -Infinity;
  /** The nodes were drained by early 0.1.0, whose last commits reserve tasks that never started. */
  #allDrained = false;
  /** The coordinator's watermarks of the partitions that no owner has reported yet. */
  readonly #stored = new Map<PartitionId, WatermarkRow>();
  /** Per partition, the range of offsets in which suspects may still lack the hash of their task id. */
  readonly #unhashed = new Map<PartitionId, Unhashed>();
  /** The topics in which all suspects have their hashes. */
  readonly #hashed = new Set<number>();

  constructor(leader: Needs) {
    this.#leader = leader;
  }

  get isUnclean(): boolean {
    return this.#isUnclean;
  }

  get storedRows(): readonly WatermarkRow[] {
    return [...this.#stored.values()];
  }

  get hashedTopics(): number {
    return this.#hashed.size;
  }

  get partitions(): readonly PartitionId[] {
    return [...this.#unhashed.keys()];
  }

  /** This leader starts without the table of any earlier one. */
  begin(): void {
    this.#isUnclean = true;
  }

  allDrained(): void {
    this.#allDrained = true;
  }

  store(row: WatermarkRow): void {
    this.#stored.set(row.partitionId, row);
  }

  /**
   * Restores the partition's stored watermark, and returns which offsets may have run. Returns null if the table was
   * not lost, or if this cell never worked on the partition.
   */
  restore(report: PartitionReport, table: PartitionTable): LostPartition | null {
    const { partitionId } = report;
    // A partition that was stopped may go on now.
    if (this.#unhashed.has(partitionId)) this.#hashed.delete(topicIndexOf(partitionId));
    // `table.from` is where the cell began to read, or -1 while the table does not know the partition.
    if (table.from >= 0) return null;
    const stored = this.#stored.get(partitionId);
    // `ours`: this cell has made the last commit.
    if (stored === undefined && !report.ours) return null;
    if (stored !== undefined) {
      this.#stored.delete(partitionId);
      table.restartAt(stored.from);
      table.advanceWatermark(stored.watermark);
      table.recordReadTo(stored.readTo, stored.logEpoch);
    }
    const wholeLog = stored !== undefined && (!report.hadCommit || !report.ours || report.position < stored.watermark);
    // Another tool has moved the committed offset since the watermarks were stored, and the cell has followed it (R7).
    if (stored !== undefined && !wholeLog && report.from > table.watermark) table.restartAt(report.from);
    const drained = this.#allDrained && report.position === table.watermark;
    // A commit can reserve offsets beyond the end of the log. These had no records, so they were not granted (rule C4).
    const reserved = intersect([...report.mayRun], [0, Math.max(report.logEnd, table.readTo)]);
    // A foreign or an old commit shows that more has happened than an expiry, so the grant end is not trusted then.
    const grantEnd = report.hadCommit ? undefined : this.#leader.persisted.grantEndOf(partitionId);
    const doubtEnd = Math.min(report.logEnd, grantEnd ?? Infinity);
    const mayRun = wholeLog ? [table.watermark, doubtEnd] : drained ? NO_RANGES : reserved;
    const { builder } = this.#leader.replication;
    if (!wholeLog) builder.makeRoom(8 * report.finals.length + countOffsets(mayRun));
    if (stored !== undefined) builder.watermark(partitionId, table);
    return { mayRun, wholeLog };
  }

  /**
   * Enters the finished offsets and the suspects of the last commit into the table (R15d). The owner reads from
   * `firstRead` on, so those below it need no new entry.
   */
  markSuspects(
    report: PartitionReport,
    table: PartitionTable,
    { mayRun, wholeLog }: LostPartition,
    firstRead: number,
  ): void {
    const { ctx, grants } = this.#leader;
    const { builder } = this.#leader.replication;
    const { partitionId, position } = report;
    this.#isUnclean = true;
    this.#hashed.delete(topicIndexOf(partitionId));
    this.#markedAt = ctx.now;
    // A bitmap of the finished offsets, from `position` on.
    const bits = report.ours ? report.finals : NO_BYTES;
    const mayRunEnd = mayRun.at(-1) ?? 0;
    this.#unhashed.set(partitionId, { at: table.watermark, end: Math.max(position + 8 * bits.length, mayRunEnd) });
    // No node may learn the watermark alone, because a later leader does not mark suspects again. Do not use the end of
    // `bits`, which can lie beyond the end of the log: new tasks would wait for records that do not exist.
    // Below this offset, a task without an entry counts as "lost": it may have run.
    const finishedEnd = findUnlistedFinishedEnd(report, table);
    table.markLostBelow(Math.max(mayRunEnd, finishedEnd));
    builder.watermark(partitionId, table);
    const { deltas } = builder;
    for (let i = 0; i < bits.length * 8; i++) {
      const offset = position + i;
      if ((bits[i >> 3]! & (1 << (i & 7))) === 0 || !table.fits(offset)) continue;
      if (table.has(offset) && isFinalPhase(table.phaseOf(offset))) continue;
      // The phase `recorded` is final: only the journal has the outcome. The holder "" means none.
      grants.change(partitionId, table, offset, "", GrantPhase.recorded, 0, 0, 0, 0, 0);
    }
    const tableEnd = table.watermark + ctx.settings.limits.slotsMax;
    for (let i = 0; i < mayRun.length; i += 2) {
      const end = Math.min(mayRun[i + 1]!, tableEnd);
      for (let offset = Math.max(mayRun[i]!, table.watermark); offset < end; offset++) {
        const entry = table.read(offset);
        // An entry that is dead, parked or unclear becomes a suspect too. It can come from a node that was outside the
        // last in-sync set, and another node may have run the task afterwards.
        if (entry === null ? offset < firstRead : !isFinalButNotDone(entry.phase)) continue;
        const flags = SUSPECT_FLAGS | (table.hasId(offset) ? HAS_ID_FLAG : 0);
        const hi = entry?.hashHi ?? 0;
        const lo = entry?.hashLo ?? 0;
        grants.change(partitionId, table, offset, "", GrantPhase.executing, flags, 0, 0, hi, lo);
      }
    }
    if (wholeLog || firstRead > table.watermark || mayRunEnd > tableEnd || builder.deltas > deltas) return;
    // Each suspect has an entry, in the same delta as the watermark. So the offsets without an entry are new.
    table.markNoneLost();
    table.markLostBelow(finishedEnd);
    builder.watermark(partitionId, table);
  }

  /**
   * Stores the hash of a suspect whose record a node has read, so that duplicates of its task are recognised (R15e).
   */
  recordSuspectHash(partitionId: PartitionId, offset: number, { hi, lo }: Hash, hasId: boolean): void {
    const { grants, replica } = this.#leader;
    const table = replica.table.partition(partitionId);
    const slot = table.slot(offset);
    const unmarked = table.isLost(offset);
    const isFinal = isFinalPhase(table.phaseOf(offset)) && isUnhashed(table, offset);
    if (!unmarked && !isFinal && !isSuspect(table, offset)) return;
    if (!unmarked && table.hashes[2 * slot] === hi && table.hashes[2 * slot + 1] === lo) return;
    if (hasId) replica.ids.testAndAddGrant(hi, lo);
    const runs = table.unknownRunsOf(offset);
    const attempts = table.attemptsOf(offset);
    // A final entry keeps its holder and its phase. Any other is a suspect.
    const holder = isFinal ? table.holderOf(offset) : "";
    const phase = isFinal ? (table.phaseOf(offset) as GrantPhase) : GrantPhase.executing;
    const flags = (isFinal ? 0 : SUSPECT_FLAGS) | (hasId ? HAS_ID_FLAG : 0);
    grants.change(partitionId, table, offset, holder, phase, flags, runs, attempts, hi, lo);
  }

  /**
   * Whether to wait for suspects that are not read yet, because one of them may carry this task's count of unknown runs
   * (R23g), which are runs that died with their process or were aborted. The wait has a limit, because a node may be
   * able to read that record only when other suspects have ended.
   */
  awaitsCounts(partitionId: PartitionId): boolean {
    return this.#leader.ctx.now < this.#markedAt + COUNTS_WAIT_MS && this.mayBeSuspectId(partitionId);
  }

  /** Whether a task id of this partition's topic may belong to a suspect whose hash is not known yet (R15e). */
  mayBeSuspectId(partitionId: PartitionId): boolean {
    const { peers, replica } = this.#leader;
    const topic = topicIndexOf(partitionId);
    if (!this.#isUnclean || this.#hashed.has(topic)) return false;
    if (this.#isUnreported(topic)) return true;
    for (const [other, unhashed] of this.#unhashed) {
      if (topicIndexOf(other) !== topic || unhashed.at >= unhashed.end) continue;
      const { incarnation: owner, logStart, isStopped } = this.#leader.owners.of(other);
      if (isStopped) continue; // no node reads the records of these suspects
      if (peers.get(owner)?.rewritten.includes(other) === true) continue; // the records of these suspects are gone
      if (hasUnhashedSuspect(replica.table.partition(other), unhashed, logStart)) return true;
    }
    this.#hashed.add(topic);
    return false;
  }

  /**
   * For a leader without a last in-sync set: whether no task of the topic can have started before. A start needs a
   * commit of this cell and a stored watermark, and `restore` finds either one when the partition is reported.
   */
  isUntouched(topic: number): boolean {
    const hasPartitions = (this.#leader.ctx.topics[topic]?.partitions ?? 0) > 0;
    return hasPartitions && !this.#isUnclean && this.#stored.size === 0 && !this.#isUnreported(topic);
  }

  /**
   * Whether no node has reported some partition of the topic yet. A partition that the cell refused to take over counts
   * as reported, because none of its tasks was granted.
   */
  #isUnreported(topic: number): boolean {
    const { ctx, owners, replica } = this.#leader;
    // A `from` and a group generation of -1 mean that no owner has reported the partition.
    const isUnknown = (partitionId: PartitionId): boolean =>
      (replica.table.partitions.get(partitionId)?.from ?? -1) < 0 && owners.of(partitionId).generation < 0;
    const { partitions = 0, laterPartitions = 0 } = ctx.topics[topic] ?? {};
    for (let i = 0; i < partitions; i++) if (isUnknown(toPartitionId(topic, i))) return true;
    for (let i = 0; i < laterPartitions; i++) if (isUnknown(toPartitionId(topic, LATER_FROM + 1 + i))) return true;
    return false;
  }

  /** Called when this leader becomes active: takes over the suspects without a hash that an earlier leader has left. */
  inherit(): void {
    const { ctx, inSync, replica } = this.#leader;
    const anyUnreported = ctx.topics.some((_, topic) => this.#isUnreported(topic));
    if (inSync.last.length > 0 && anyUnreported) this.#isUnclean = true;
    for (const [partitionId, table] of replica.table.partitions) {
      for (let offset = table.watermark; offset < table.top; offset++)
        if (isUnhashed(table, offset)) this.#inherit(partitionId, offset, offset + 1);
      if (table.lostEnd > table.watermark) this.#inherit(partitionId, table.watermark, table.lostEnd);
    }
  }

  #inherit(partitionId: PartitionId, offset: number, end: number): void {
    const known = this.#unhashed.get(partitionId) ?? { at: Infinity, end: 0 };
    this.#unhashed.set(partitionId, { at: Math.min(known.at, offset), end: Math.max(known.end, end) });
    this.#isUnclean = true;
  }

  /**
   * R15d: a suspect may be given to a node only when no other node can still run it. That is certain after the
   * quarantine, or when all former members are proven dead. `last` is the previous leader's in-sync set, and
   * `lastEvicted` the nodes that had left it and might still run tasks. Each connected node must also have reported all
   * tasks that it runs or has executed (`outcomesComplete`).
   */
  mayBeAdopted(partitionId: PartitionId): boolean {
    const topic = topicIndexOf(partitionId);
    const leader = this.#leader;
    const { last, lastEvicted } = leader.inSync;
    for (const peer of leader.peers.values()) if (!peer.outcomesComplete) return false;
    if (isFirstQuarantineOver(leader, topic)) return true;
    if (last.length === 0) return false;
    return (
      last.every((incarnation) => isDead(leader, incarnation, topic)) &&
      lastEvicted.every((incarnation) => leader.connected(incarnation) || isDead(leader, incarnation, topic))
    );
  }
}

/**
 * The end of the tasks that the commit has finished, and that the table cannot show; 0 if there are none. For example,
 * the stored watermark is 100 and the commit's position is 500. The watermark rises only when the journal has been read
 * (J4). Until then, 100 to 499 have no entries, and a leader that stops must not store the grant end 100 (R15f).
 */
function findUnlistedFinishedEnd(report: PartitionReport, table: PartitionTable): number {
  const { ours, position } = report;
  if (!ours || position <= table.watermark) return 0;
  const finalsEnd = findFinishedEnd(report);
  return table.fits(finalsEnd - 1) ? position : finalsEnd;
}

/** The table stores a suspect as the phase executing without a holder, which no other entry has. */
export function isSuspect(table: PartitionTable, offset: number): boolean {
  return table.isFree(offset) && table.phaseOf(offset) === GrantPhase.executing;
}

/** Whether a suspect whose record still exists has no hash yet. Moves `unhashed.at` on to the first such suspect. */
function hasUnhashedSuspect(table: PartitionTable, unhashed: Unhashed, logStart: number): boolean {
  unhashed.at = Math.max(unhashed.at, logStart, table.watermark);
  while (unhashed.at < unhashed.end && !isUnhashed(table, unhashed.at) && !table.isLost(unhashed.at)) unhashed.at++;
  return unhashed.at < unhashed.end;
}

function isUnhashed(table: PartitionTable, offset: number): boolean {
  // A recorded task is in the journal.
  if (!table.has(offset) || table.phaseOf(offset) === GrantPhase.recorded) return false;
  const slot = table.slot(offset);
  return table.hashes[2 * slot] === 0 && table.hashes[2 * slot + 1] === 0;
}
