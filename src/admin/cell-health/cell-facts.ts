/**
 * The input of an overview (`CellFacts`), and the first conclusions from it (`Census`): which nodes respond, which are
 * missing and why, which partitions have no owner, and the rates. `CellMonitor` collects the facts.
 */
import { nodeIdOf, type PartitionId, toPartitionId } from "../../core/protocol/identity.ts";
import { type CellView, type MemberStatus, hasAnswered } from "../requests/cell-status.ts";
import type { Crash, NodeStatus } from "../api/node-status.ts";
import type { PartitionBacklog } from "../api/partition-backlog.ts";
import type { NodeBlockers } from "../api/partition-blockers.ts";
import type { ScheduleRuns } from "../api/schedules.ts";
import { Rates } from "./rates.ts";
import type { History } from "./samples.ts";

/** The response of `GET /samples`. */
export interface NodeSamples extends History {
  readonly incarnation: string;
  /** The tasks that keep partitions from being committed further. */
  readonly holdUps: NodeBlockers;
  readonly errors?: readonly CommonError[] | undefined;
  /** For each topic, the stored error of one task that waits for its retry. It outlasts a restart of all nodes. */
  readonly retryErrors?: readonly CommonError[] | undefined;
  /** Of the topics whose last check gave no answer. */
  readonly checkErrors?: readonly Omit<CommonError, "share">[] | undefined;
  /** The last two of each topic. */
  readonly failedTasks?: readonly { readonly topic: string; readonly task: string; readonly agoMs: number }[];
  /** Of the partitions in which tasks wait. */
  readonly backlogs?: readonly PartitionBacklog[];
}

/** `share`: its part of the topic's latest errors on one node, from 0 to 1. */
export interface CommonError {
  readonly topic: string;
  readonly error: string;
  readonly share: number;
}

/** What one incarnation of a node has reported so far. After the node is gone, its samples stay and grow older. */
export interface NodeHistory extends Omit<NodeSamples, "incarnation"> {
  readonly status: NodeStatus;
}

/** A node that has left the coordinator's list of members without writing a shutdown marker. */
export interface LostNode extends Crash {
  readonly url: string;
  /** A later incarnation of the node has been a member since. That one may have stopped cleanly. */
  readonly hasReturned: boolean;
}

export interface CellFacts extends CellView {
  readonly histories: readonly NodeHistory[];
  /** By topic: the tasks that ended in the last minute. Missing unless the journal is read. */
  readonly ended?: ReadonlyMap<string, number> | undefined;
  readonly recentRuns?: readonly ScheduleRuns[];
  /** The newest first. */
  readonly lost: readonly LostNode[];
  /** From the coordinator, for a day: the crashes of nodes that have not started again, the newest first. */
  readonly withoutReturn?: readonly Crash[];
  /** The id of the node that collected the facts, if it cannot reach the coordinator; otherwise "". */
  readonly cutOff: string;
  /** The name of `<group>.cell`, if Kafka says that it does not exist. */
  readonly missingTopic?: string | undefined;
}

/**
 * A registered member that gave no status. "hidden": it seems to be alive, and only its HTTP port cannot be used.
 * "silent": there is no sign of life.
 */
export interface AbsentNode extends Omit<MemberStatus, "status"> {
  readonly kind: "starting" | "hidden" | "silent";
}

export interface Census extends CellFacts {
  /** The statuses of the nodes that responded. */
  readonly answered: readonly NodeStatus[];
  readonly absent: readonly AbsentNode[];
  /** The last loss of each node that has not come back. */
  readonly gone: readonly LostNode[];
  /** The newest of the other nodes that have crashed in the last day, and stayed away. */
  readonly away: readonly Crash[];
  /** By topic: the partitions that no responding node owns. Empty while there is a hidden node, which may own them. */
  readonly unowned: ReadonlyMap<string, readonly PartitionId[]>;
  readonly rates: Rates;
}

const AWAY_MAX = 10;
const NOT_SERVING = "answered 503: ";

/** For `vouch status`, which may have only the statuses. Rates, and nodes that have left, are then unknown. */
export function censusOfView(view: CellView, missingTopic?: string): Census {
  return takeCensus({ ...view, histories: [], lost: [], cutOff: "", missingTopic }, Date.now());
}

export function takeCensus(facts: CellFacts, nowMs: number): Census {
  const { members, lost, withoutReturn = [] } = facts;
  const answered = members.flatMap(({ nodeId, status }) => (status?.nodeId === nodeId ? [status] : []));
  const absent = members.flatMap((member): AbsentNode[] => {
    const { nodeId, url, status, error, failure } = member;
    if (status?.nodeId === nodeId) return [];
    if (status !== null) return [{ nodeId, url, kind: "hidden", error: `${status.nodeId} answers at its address` }];
    if (failure === "starting") return [{ nodeId, url, kind: "starting", error: error.slice(NOT_SERVING.length) }];
    const isAlive = url === "" || hasAnswered(member) || isSeenAlive(nodeId, answered);
    return [{ nodeId, url, kind: isAlive ? "hidden" : "silent", error, failure }];
  });
  const isBack = ({ nodeId, hasReturned }: LostNode): boolean =>
    hasReturned || members.some((member) => member.nodeId === nodeId);
  const gone = [...Map.groupBy(lost, ({ nodeId }) => nodeId).values()].map(([last]) => last!).filter((n) => !isBack(n));
  const unowned = absent.some(({ kind }) => kind === "hidden") ? new Map() : findUnowned(answered);
  const named = new Set([...members, ...gone].map(({ nodeId }) => nodeId));
  const away = withoutReturn.filter(({ nodeId }) => !named.has(nodeId)).slice(0, AWAY_MAX);
  return { ...facts, answered, absent, gone, away, unowned, rates: new Rates(facts.histories, nowMs) };
}

/**
 * Whether another node's status shows that this node is alive: it is an in-sync peer of a leader that responds, or it
 * is the leader of a member with a lease. A lease can outlast the connection over which it was given.
 */
function isSeenAlive(nodeId: string, answered: readonly NodeStatus[]): boolean {
  return answered.some(({ core: { leaderStatus, leader, member, leaseRemainingMs } }) => {
    if (leaderStatus === null) return member && leaseRemainingMs > 0 && nodeIdOf(leader) === nodeId;
    // A learner still receives the leader's state, and is not in the in-sync set.
    return leaderStatus.peers.some((peer) => nodeIdOf(peer.incarnation) === nodeId && peer.standing !== "learner");
  });
}

export function ownedBy(answered: readonly NodeStatus[]): ReadonlySet<PartitionId> {
  return new Set(answered.flatMap(({ core }) => core.partitions.map(({ pid: partitionId }) => partitionId)));
}

function findUnowned(answered: readonly NodeStatus[]): ReadonlyMap<string, readonly PartitionId[]> {
  const owned = ownedBy(answered);
  const unowned = new Map<string, readonly PartitionId[]>();
  for (const { topics, partitionCounts } of answered) {
    for (const [number, count] of partitionCounts.entries()) {
      const all = Array.from({ length: count }, (_, partition) => toPartitionId(number, partition));
      const missing = all.filter((partitionId) => !owned.has(partitionId));
      if (missing.length > (unowned.get(topics[number]!)?.length ?? 0)) unowned.set(topics[number]!, missing);
    }
  }
  return unowned;
}

/** The histories of the nodes that responded. */
export function answeredHistories(census: Census): NodeHistory[] {
  return census.answered.flatMap((status) => historyOf(census, status) ?? []);
}

/** undefined if only the node's status is known. */
export function historyOf({ histories }: CellFacts, { core }: NodeStatus): NodeHistory | undefined {
  return histories.find(({ status }) => status.core.incarnation === core.incarnation);
}
