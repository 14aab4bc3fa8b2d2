/**
 * Reads a `CoreStatus` from the core's state, without changing it. Each `/status` and each scrape of metrics does this.
 */
import { LocalTaskState } from "../../core/member/partition/task-life.ts";
import type { AckTotals } from "../../core/leader/replication/ack-timer.ts";
import type { Incarnation } from "../../core/protocol/identity.ts";
import { SELF } from "../../core/leader/replication/peer.ts";
import type { Leader } from "../../core/leader/leader.ts";
import type { NodeCore } from "../../core/node.ts";
import { topicWaits } from "./task-waits.ts";
import type { PartitionStatus, LeaderStatus, CoreStatus } from "../../admin/api/core-status.ts";
import { describeWait } from "../../core/role.ts";

const SUSPICION_SHOWN_MS = 600_000;

export function coreStatus(node: NodeCore, now: number): CoreStatus {
  const { member, ctx, replica } = node;
  const { state } = member;
  const partitions: PartitionStatus[] = [];
  let inFlight = 0;
  let checksWaiting = 0;
  let oldestDoubt = now;
  let oldestUnfinished = now;
  for (const partition of state.partitions.values()) {
    // `held` counts the tasks that are fetched and not claimed, and `writing` those that move to a side topic.
    inFlight +=
      partition.held +
      partition.granted +
      partition.running +
      partition.countOf(LocalTaskState.writing) +
      partition.doubts.size;
    for (const doubt of partition.doubts.values()) {
      if (doubt.since < oldestDoubt) oldestDoubt = doubt.since;
      // Below, all adopted tasks (in doubt, and this node's to check) are added. Those whose check runs do not wait.
      if (doubt.checking) checksWaiting--;
    }
    oldestUnfinished = Math.min(oldestUnfinished, partition.commits.blockedSince);
    checksWaiting += partition.countOf(LocalTaskState.adopted);
    partitions.push({
      pid: partition.partitionId,
      ownership: partition.ownership,
      generation: partition.generation,
      position: partition.committed,
      fetchPosition: partition.fetchPosition,
      logEnd: partition.log.end,
      watermark: partition.watermark,
      ceiling: Math.max(partition.committed, partition.reservedOffsets.end),
      paused: partition.fetching.paused,
      stopped: partition.stopped || (partition.fetching.deleted?.meanwhile ?? partition.fetching.unreadable),
    });
  }
  // Counting the filter's bits would read megabytes and block the node, so these numbers come from counters.
  const { fill, falsePositiveRate } = replica.ids.outlook;
  return {
    incarnation: node.incarnation,
    role: node.role,
    epoch: node.epoch,
    leader: node.leader !== null ? node.incarnation : (node.election.leader?.incarnation ?? ""),
    member: state.admitted,
    leaseRemainingMs: state.lease.remaining(now),
    leaseNumber: state.lease.number,
    running: state.slots.running,
    inFlight,
    doubtful: state.doubtCount,
    checksRunning: state.slots.checking + state.slots.overdue,
    checksWaiting,
    oldestDoubtMs: state.doubtCount === 0 ? 0 : now - oldestDoubt,
    oldestUnfinishedMs: now - oldestUnfinished,
    waitingFor: node.waitingFor,
    waitCode: describeWait(node).code,
    verdicts: ctx.verdictTimes.snapshot(),
    oldestAskMs: state.pendingClaims.oldestMs(now),
    filterFill: fill,
    filterFalsePositiveRate: falsePositiveRate,
    partitions,
    topicWaits: topicWaits(state, now),
    // The journal has lost records that this node's commits rely on.
    lacksRows: state.rows.lost.size > 0,
    suspicions: ctx.suspicions
      .map(({ at, ...suspicion }) => ({ ...suspicion, agoMs: now - at }))
      .filter(({ agoMs }) => agoMs < SUSPICION_SHOWN_MS),
    leaderStatus: node.leader === null ? null : leaderStatus(node.leader),
    counters: ctx.totals,
    doubtsSettled: ctx.settled,
    tasksDropped: ctx.noRuns,
  };
}

/** For the other members of the in-sync set. Empty unless this node leads. */
export function ackTotals({ leader }: NodeCore): Map<Incarnation, AckTotals> {
  if (leader === null) return new Map();
  const { inSync, peers } = leader.state;
  const others = inSync.members.flatMap((each) => peers.get(each) ?? []).filter((peer) => peer.connection !== SELF);
  return new Map(others.map(({ incarnation, ackTimer }) => [incarnation, ackTimer.totals]));
}

function leaderStatus({ state: leader }: Leader): LeaderStatus {
  return {
    epoch: leader.epoch,
    active: leader.active,
    inSync: leader.inSync.members,
    changePending: leader.inSync.pending !== null,
    // The holders of grants that have certainly stopped.
    stopped: [...leader.gone],
    peers: [...leader.peers.values()].map((peer) => ({
      incarnation: peer.incarnation,
      connected: true,
      standing: peer.draining
        ? ("draining" as const)
        : leader.inSync.members.includes(peer.incarnation)
          ? ("member" as const)
          : ("learner" as const),
      lag: peer.connection === SELF ? 0 : leader.replication.seq - peer.applied,
      progress: [...peer.progress.values()].map(({ partitionId, ...row }) => ({ pid: partitionId, ...row })),
    })),
    tableEntries: leader.replica.table.entries,
    // How many tasks are executed and not committed yet.
    ledger: leader.replica.table.ledger,
    deltaSeq: leader.replication.seq,
    lacksRows: leader.journalBarrier.hasLost,
  };
}
