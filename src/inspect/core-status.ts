import { State } from "../core/member/partition/task-life.ts";
import { SELF } from "../core/leader/replication/peer.ts";
import type { CoreCounters, DoubtsSettled, TasksDropped } from "../core/counters.ts";
import type { HistogramCounts } from "../core/histogram.ts";
import type { Role } from "../core/protocol/effects.ts";
import type { Incarnation, PartitionId } from "../core/protocol/identity.ts";
import type { Leader } from "../core/leader/leader.ts";
import type { NodeCore } from "../core/node.ts";
import { type TopicWait, topicWaits } from "./task/task-waits.ts";

export interface PartitionStatus {
  readonly pid: PartitionId;
  readonly ownership: number;
  readonly generation: number;
  readonly position: number; // the position that this node committed
  readonly fetchPosition: number;
  readonly logEnd: number;
  readonly watermark: number;
  readonly ceiling: number; // no task from this offset on may start before the next commit
  readonly paused: boolean;
  readonly stopped: string; // why the partition is stopped; "" if it is not
}

export interface PeerProgress {
  readonly pid: PartitionId;
  readonly generation: number;
  readonly delivered: number;
  readonly claimed: number;
  readonly executed: number;
  readonly committed: number;
}

export interface PeerStatus {
  readonly incarnation: Incarnation;
  readonly connected: boolean;
  readonly standing: "learner" | "member" | "draining";
  readonly lag: number; // how many changes the node has not acknowledged
  readonly progress: readonly PeerProgress[];
}

export interface LeaderStatus {
  readonly epoch: number;
  readonly active: boolean;
  readonly inSync: readonly Incarnation[];
  readonly changePending: boolean;
  readonly stopped: readonly Incarnation[]; // silent nodes that can no longer run a handler (R12)
  readonly peers: readonly PeerStatus[];
  readonly tableEntries: number;
  readonly ledger: number; // executed tasks that are not committed yet
  readonly deltaSeq: number;
  readonly lacksRows: boolean; // true while the journal lacks rows that a commit names (J10)
}

export interface SuspicionStatus {
  readonly nodeId: string;
  readonly reason: string;
  readonly action: string;
  readonly agoMs: number;
}

const SUSPICION_SHOWN_MS = 600_000;

export interface CoreStatus {
  readonly incarnation: Incarnation;
  readonly role: Role;
  readonly epoch: number;
  readonly leader: Incarnation;
  readonly member: boolean; // true if this node is in the in-sync set
  readonly leaseRemainingMs: number;
  readonly leaseNumber: number;
  readonly running: number;
  readonly inFlight: number; // tasks that were delivered and are not finished
  readonly doubtful: number;
  readonly checksRunning: number;
  readonly checksWaiting: number;
  readonly oldestDoubtMs: number;
  readonly oldestUnfinishedMs: number;
  readonly waitingFor: string;
  /** How long the leader's answers took: one count per bucket of VERDICT_BOUNDS_MS, and one for longer times. */
  readonly verdicts: HistogramCounts;
  readonly oldestAskMs: number;
  readonly filterFill: number; // from 0 to 1
  readonly filterFalsePositiveRate: number;
  readonly partitions: readonly PartitionStatus[];
  /** `topic` is the place in the node's `topics`. Nodes of older releases lack this field. */
  readonly topicWaits?: readonly TopicWait[];
  /** True while commits of this node wait for a record that the journal lost (J10). Nodes of older releases lack this field. */
  readonly lacksRows?: boolean;
  /** Whom this node has suspected in the last ten minutes, the oldest first. Nodes of older releases lack this field. */
  readonly suspicions?: readonly SuspicionStatus[];
  readonly leaderStatus: LeaderStatus | null;
  readonly counters: Readonly<CoreCounters>;
  readonly doubtsSettled: Readonly<DoubtsSettled>;
  readonly tasksDropped: Readonly<TasksDropped>;
}

export function coreStatus(node: NodeCore, now: number): CoreStatus {
  const { member, ctx, replica } = node;
  const { state } = member;
  const partitions: PartitionStatus[] = [];
  let inFlight = 0;
  let checksWaiting = 0;
  let oldestDoubt = now;
  let oldestOpen = now;
  for (const window of state.windows.values()) {
    inFlight += window.held + window.granted + window.running + window.countOf(State.writing) + window.doubts.size;
    for (const doubt of window.doubts.values()) {
      if (doubt.since < oldestDoubt) oldestDoubt = doubt.since;
      if (doubt.checking) checksWaiting--;
    }
    oldestOpen = Math.min(oldestOpen, window.commits.openSince);
    checksWaiting += window.countOf(State.adopted);
    partitions.push({
      pid: window.partitionId,
      ownership: window.ownership,
      generation: window.generation,
      position: window.committed,
      fetchPosition: window.fetchPosition,
      logEnd: window.log.end,
      watermark: window.watermark,
      ceiling: Math.max(window.committed, window.mayRun.end),
      paused: window.fetching.paused,
      stopped: window.stopped || (window.fetching.deleted?.meanwhile ?? window.fetching.unreadable),
    });
  }
  // Counting the filter's bits would read megabytes and block the node, so `outlook` uses counters.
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
    oldestUnfinishedMs: now - oldestOpen,
    waitingFor: node.waitingFor,
    verdicts: ctx.verdictTimes.snapshot(),
    oldestAskMs: state.pendingClaims.oldestMs(now),
    filterFill: fill,
    filterFalsePositiveRate: falsePositiveRate,
    partitions,
    topicWaits: topicWaits(state, now),
    lacksRows: state.rows.lost.size > 0,
    suspicions: ctx.suspicions
      .map(({ at, ...suspicion }) => ({ ...suspicion, agoMs: now - at }))
      .filter(({ agoMs }) => agoMs < SUSPICION_SHOWN_MS),
    leaderStatus: node.leader === null ? null : leaderStatus(node.leader),
    counters: ctx.totals,
    doubtsSettled: ctx.settled,
    tasksDropped: ctx.tasksDropped,
  };
}

function leaderStatus({ state: leader }: Leader): LeaderStatus {
  return {
    epoch: leader.epoch,
    active: leader.active,
    inSync: leader.inSync.members,
    changePending: leader.inSync.pending !== null,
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
    ledger: leader.replica.table.ledger,
    deltaSeq: leader.replication.seq,
    lacksRows: leader.journalBarrier.hasLost,
  };
}
