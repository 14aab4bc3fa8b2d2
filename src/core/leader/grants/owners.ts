/**
 * Tracks which node owns each partition (R24), and decides where the cell reads it (R7).
 *
 * Kafka assigns the partitions, not the leader. So a node that gets a partition reads its last commit and sends a
 * `PartitionReport`. It claims nothing until the leader has answered. The leader compares the commit with its
 * watermark, the offset below which it knows all tasks to be committed. `from` is the offset at which the cell began to
 * read the partition, or -1 before that. For example, with `from` 100 and the watermark 500:
 *
 *     the cell's own commit, at 520     the watermark rises to 520
 *     another tool's commit, at 300     alarm; nothing runs again, and the cell goes on at 500
 *     another tool's commit, at 900     a "jump": alarm; once no node holds a task, the cell goes on at 900
 *     any commit at 50                  the partition stops: the cell knows nothing about offsets below `from`
 *     no commit                         alarm; the cell goes on at 500
 *     no commit, the log begins at 530  a jump too, with the alarm `out-of-range`: 30 offsets are lost
 *
 * A partition that the cell has never read begins at the reported position, unless another program has committed there.
 *
 * Invariants: the watermark never falls. And of two connected nodes that report a partition, the one with the higher
 * group generation is the owner, so a node that has missed a rebalance cannot take tasks from its successor.
 *
 * `leader.ts` calls `reported` for each report, and `retryRejectedReports` and `settleJumps` in each pass.
 */
import type { Peer } from "../replication/peer.ts";
import { type Incarnation, type PartitionId, RECREATED_OFFSET_STEP } from "../../protocol/identity.ts";
import { OTHER_CELLS, GrantPhase, type PartitionReport } from "../../protocol/messages.ts";
import { NO_RANGES, RangeBuilder, type Ranges } from "../../collections/ranges.ts";
import { isFinalPhase, type PartitionTable } from "../../replica/partition-table.ts";
import type { LostPartition, SharedState } from "../shared-state.ts";
import { findFinishedEnd, type Jump, type OwnerState, type Owner } from "./owner.ts";
import { Demand, type Holders } from "./holders.ts";
import type { JournalBarrier } from "./journal-barrier.ts";
import type { ColdStart } from "./cold-start.ts";
import type { PersistedPartitions } from "./persisted-partitions.ts";

type Needs = Pick<
  SharedState,
  "ctx" | "replica" | "replication" | "peers" | "mayAct" | "queue" | "relyOn" | "raiseWatermark"
> & {
  readonly coldStart: ColdStart;
  readonly holders: Holders;
  readonly journalBarrier: JournalBarrier;
  readonly persisted: PersistedPartitions;
};
/** Without the last commit of this cell, any task may have run. */
const ALL_OFFSETS: Ranges = [0, Infinity];
/** With more ranges the nearest are merged, and the tasks between them are in doubt too. */
const SKIPPED_RANGES_MAX = 1_024;

const NO_OWNER: Owner = {
  incarnation: "",
  generation: -1,
  rejected: null,
  mayRun: NO_RANGES,
  finishedEnd: 0,
  logStart: 0,
  logEnd: null,
  jump: null,
  skippedRuns: NO_RANGES,
  isStopped: false,
};

export class Owners {
  readonly #leader: Needs;
  readonly #owners = new Map<PartitionId, OwnerState>();
  /** The partitions that may have a rejected report or a jump, so that a pass need not visit the others. */
  readonly #unsettled = new Map<PartitionId, OwnerState>();

  constructor(leader: Needs) {
    this.#leader = leader;
  }

  of(partitionId: PartitionId): Owner {
    return this.#owners.get(partitionId) ?? NO_OWNER;
  }

  reported(peer: Peer, report: PartitionReport): void {
    const leader = this.#leader;
    let owner = this.#owners.get(report.partitionId);
    if (owner === undefined) this.#owners.set(report.partitionId, (owner = { ...NO_OWNER }));
    // The owner repeats its report after a reconnection. A repeated report must not clear `rejected`.
    const isRepeated = owner.incarnation === peer.incarnation && owner.generation === report.generation;
    if (!isRepeated) owner.rejected = null;
    if (report.generation < owner.generation && owner.incarnation !== peer.incarnation && this.#stillOwns(owner)) {
      this.#unsettled.set(report.partitionId, owner);
      owner.rejected = { peer: peer.incarnation, report };
      return;
    }
    // An older report describes an older commit. A later owner may have started more tasks since.
    const isLatest = report.generation >= owner.generation;
    owner.incarnation = peer.incarnation;
    owner.generation = report.generation;
    owner.jump = null;
    owner.logStart = report.logStart;
    owner.logEnd = report.logEnd;
    if (report.ours) owner.finishedEnd = Math.max(owner.finishedEnd, findFinishedEnd(report));
    leader.journalBarrier.reported(report.partitionId, report.journal);
    const table = leader.replica.table.partition(report.partitionId);
    // `lost` is null unless the partition's grant table was lost with all nodes. Then it lists what may have run.
    const lost = leader.coldStart.restore(report, table);
    // `mayRun`: the offsets that a former owner may have started. `ours`: this cell has made the last commit.
    owner.mayRun = isLatest && report.ours && report.position >= table.watermark ? [...report.mayRun] : ALL_OFFSETS;
    const stop = table.from < 0 ? this.#begin(report, table) : this.#resume(owner, report, table, lost);
    // `stop` is a reason to stop the partition, "" to go on, or null if the answer must wait for a jump.
    owner.isStopped = stop !== null && stop !== "";
    const firstRead = owner.isStopped ? Infinity : stop === null ? report.position : table.watermark;
    if (lost !== null && table.from >= 0) leader.coldStart.markSuspects(report, table, lost, firstRead);
    // The coordinator must record the partition before any of its tasks is granted.
    if (report.ours && table.from >= 0) leader.persisted.committed(report.partitionId);
    if (stop === null) return; // `settleJumps` answers when no node holds a task of the partition
    this.#queuePartitionInfo(peer.incarnation, report.partitionId, report.ownership, stop);
  }

  /**
   * The group generation of a node falls when the brokers lose the group and count from one again. Then the node no
   * longer counts as the owner (R24).
   */
  #stillOwns(owner: Owner): boolean {
    return (this.#leader.peers.get(owner.incarnation)?.generation ?? -1) >= owner.generation;
  }

  /** Queues the answer to a partition report. */
  #queuePartitionInfo(incarnation: Incarnation, partitionId: PartitionId, ownership: number, stop: string): void {
    const leader = this.#leader;
    const peer = leader.peers.get(incarnation);
    if (peer === undefined) return;
    const table = leader.replica.table.partition(partitionId);
    // No former owner has had a grant from this offset on.
    const grantedEnd = Math.max(table.top, table.lostEnd, this.#givenBackEnd(partitionId, table));
    const info = { partitionId, ownership, from: table.from, watermark: table.watermark, stop, grantedEnd };
    leader.queue({ kind: "partition", peer: incarnation, connection: peer.connection, info });
  }

  /**
   * A task above a stored grant end has had no effect. But it may have been granted and given back, and have a record in
   * `<topic>.later`, which only the lost commit knew (J6). Returns where such tasks end; 0 without a grant end.
   */
  #givenBackEnd(partitionId: PartitionId, { watermark }: PartitionTable): number {
    const { ctx, persisted } = this.#leader;
    if (persisted.grantEndOf(partitionId) === undefined) return 0;
    return Math.min(this.of(partitionId).logEnd ?? 0, watermark + ctx.settings.limits.slotsMax);
  }

  /** For a partition that has no watermark yet. Returns "" to go on, or a reason to stop. */
  #begin(report: PartitionReport, table: PartitionTable): string {
    const leader = this.#leader;
    if (report.hadCommit && report.from === OTHER_CELLS) {
      // Another cell may have run some of these tasks. This cell would run them again without a check.
      return (
        `takeover refused: committed offset ${report.position} is another cell's: either two cells share this consumer ` +
        `group, which each needs alone; or ZooKeeper's data of the cell was lost, or its topic of --coordinator kafka. ` +
        `After a loss, stop all nodes, and run vouch recover (docs/operate/data-loss.md). Otherwise give this cell a ` +
        `group of its own (--kafka-group-id), but another group runs every task again, so another environment needs ` +
        `other topics too`
      );
    }
    if (report.hadCommit && !report.ours && leader.ctx.topic(report.partitionId).startAt !== "committed") {
      return (
        `takeover refused: the group has committed offset ${report.position}, which is not Vouch's; ` +
        `expected no committed offset, or all nodes stopped and started with --start-at committed to take the group over`
      );
    }
    const from = report.ours && report.from >= 0 ? report.from : report.position;
    table.restartAt(from);
    table.advanceWatermark(report.position);
    leader.replication.builder.watermark(report.partitionId, table);
    // From now on the partition stops if Kafka loses records below this position.
    if (report.ours) leader.relyOn(report.partitionId, report.position, report.logEpoch);
    return "";
  }

  /** For a partition with a watermark. Returns "" to go on, a reason to stop, or null when the answer must wait. */
  #resume(
    owner: OwnerState,
    report: PartitionReport,
    table: PartitionTable,
    lost: LostPartition | null,
  ): string | null {
    const leader = this.#leader;
    const name = leader.ctx.partitionName(report.partitionId);
    if (report.hadCommit && report.position < table.from) {
      return `committed offset ${report.position} lies below ${table.from}, where this cell began to read; start a new dedup epoch to replay`;
    }
    const ours = report.ours && report.from === table.from;
    if (ours) {
      if (lost?.wholeLog === true) {
        leader.ctx.alarm(
          "offsets-lost",
          report.partitionId,
          `${name}: the group's committed offset is gone; an older one, ${report.position}, is back. [${table.from}, ` +
            `${table.watermark}) stays valid; what lies above it may have run, and is checked`,
        );
      }
      leader.relyOn(report.partitionId, report.position, report.logEpoch);
      leader.raiseWatermark(report.partitionId, report.position, report.journal);
      return "";
    }
    if (!report.hadCommit) {
      const hasCommitted = table.watermark > table.from || leader.persisted.has(report.partitionId);
      const isNew = isInRecreatedTopic(report.logStart, table) || (lost === null && isUnusedSinceRecreation(table));
      if (hasCommitted && !isNew) {
        leader.ctx.alarm(
          "offsets-lost",
          report.partitionId,
          `${name}: the group's committed offset is gone; [${table.from}, ${table.watermark}) stays valid, and ` +
            describeDoubts(table, lost),
        );
      }
      if (report.position <= table.watermark) return "";
      // The position is the end of the log, because of `startAt: "latest"`. But that setting counts only for the first
      // start, so the owner goes back to the watermark.
      if (report.position > report.logStart) return "";
    } else {
      leader.ctx.alarm(
        "foreign-commit",
        report.partitionId,
        `${name}: committed offset ${report.position} was not written by this cell (watermark ${table.watermark})`,
      );
      if (report.position <= table.watermark) return "";
    }
    this.#unsettled.set(report.partitionId, owner);
    const cause = report.hadCommit ? "foreign-commit" : "deleted";
    owner.jump = { to: report.position, cause, peer: owner.incarnation, ownership: report.ownership };
    return null;
  }

  /** Accepts a report that was rejected for its lower group generation, once the node with the higher one is gone. */
  retryRejectedReports(): void {
    for (const owner of this.#unsettled.values()) {
      if (owner.rejected === null || this.#stillOwns(owner)) continue;
      const { peer: incarnation, report } = owner.rejected;
      owner.rejected = null;
      const peer = this.#leader.peers.get(incarnation);
      if (peer !== undefined) this.reported(peer, report);
    }
  }

  /** R7: reading goes on at the target of a jump when no node holds a task of the partition any more. */
  settleJumps(): void {
    const leader = this.#leader;
    for (const [partitionId, owner] of this.#unsettled) {
      const { jump } = owner;
      if (jump === null && owner.rejected === null) this.#unsettled.delete(partitionId);
      if (jump === null || !leader.mayAct()) continue;
      const table = leader.replica.table.partition(partitionId);
      if (waitsForHeld(leader, partitionId, table)) continue;
      owner.jump = null;
      // A late report may have raised the watermark above `jump.to`. The watermark never falls.
      if (jump.to > table.watermark) {
        if (!isInRecreatedTopic(jump.to, table)) this.#reportJump(partitionId, table.watermark, jump);
        owner.skippedRuns = withRunsBelow(owner.skippedRuns, table, jump.to);
        table.restartAt(jump.to);
        leader.replication.builder.watermark(partitionId, table);
      }
      this.#queuePartitionInfo(jump.peer, partitionId, jump.ownership, "");
    }
  }

  #reportJump(partitionId: PartitionId, from: number, { to, cause }: Jump): void {
    const { ctx } = this.#leader;
    ctx.counters.skipped += to - from;
    const skipped = `${ctx.partitionName(partitionId)}: ${to - from} offsets were skipped`;
    if (cause === "deleted") {
      const message = `${skipped}, because the log deleted them before a commit had passed them; continues at ${to}`;
      ctx.emit({ type: "alarm", code: "out-of-range", partitionId, message, isEvent: true });
      return;
    }
    // For example after `out-of-range`, when an operator has set the offset to the start of the log.
    const gone = to <= this.of(partitionId).logStart ? ". The log has deleted them, so no replay can run them" : "";
    const message = `${skipped} by a commit that is not this cell's; continues at ${to}${gone}`;
    ctx.alarm("foreign-commit", partitionId, message);
  }
}

/** Such a topic has no commit, and the offsets before it never had records. Its owner raises an alarm of its own. */
function isInRecreatedTopic(offset: number, { watermark }: PartitionTable): boolean {
  return Math.floor(offset / RECREATED_OFFSET_STEP) > Math.floor(watermark / RECREATED_OFFSET_STEP);
}

/** The table has jumped to a recreated topic. A rebalance can bring another report before the first commit there. */
function isUnusedSinceRecreation({ watermark, top }: PartitionTable): boolean {
  return watermark > 0 && watermark % RECREATED_OFFSET_STEP === 0 && top <= watermark;
}

function describeDoubts({ watermark, lostEnd }: PartitionTable, lost: LostPartition | null): string {
  const end = lost?.mayRun.at(-1) ?? lostEnd;
  return end > watermark ? `the tasks in [${watermark}, ${end}) are in doubt` : "no task is in doubt because of it";
}

/**
 * Adds the offsets from the watermark up to `end` whose tasks may have had an effect. The journal may not know that.
 */
function withRunsBelow(known: Ranges, table: PartitionTable, end: number): Ranges {
  const runs = new RangeBuilder(SKIPPED_RANGES_MAX);
  // `false` keeps the gap between this range and the one before it.
  for (let i = 0; i < known.length; i += 2) runs.add(known[i]!, known[i + 1]!, false);
  const top = Math.max(table.watermark, Math.min(table.top, end));
  for (let offset = table.watermark; offset < top; offset++)
    if (mayHaveHadEffect(table, offset)) runs.add(offset, offset + 1, false);
  const lostEnd = Math.min(table.lostEnd, end);
  if (lostEnd > top) runs.add(top, lostEnd, false);
  return runs.ranges;
}

/**
 * The phase dead means no effect, and for the phase recorded the journal has the outcome. An unfinished entry is dirty,
 * and an offset without an entry is lost, if its task may have run.
 */
function mayHaveHadEffect(table: PartitionTable, offset: number): boolean {
  if (!table.has(offset)) return table.isLost(offset);
  const phase = table.phaseOf(offset);
  return isFinalPhase(phase) ? phase !== GrantPhase.dead && phase !== GrantPhase.recorded : table.isDirty(offset);
}

/** Whether nodes still hold tasks of this partition. The leader asks these nodes to give the tasks back. */
function waitsForHeld(leader: Needs, partitionId: PartitionId, table: PartitionTable): boolean {
  let waits = false;
  for (const offset of table.openOffsets())
    if (!table.isFree(offset) && !leader.holders.tryToFree(partitionId, offset, Demand.revoke)) waits = true;
  return waits;
}
