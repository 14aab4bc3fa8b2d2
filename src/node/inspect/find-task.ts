/**
 * Looks up one task in the state of this node's core, for `GET /task`: in its partitions, in the partitions that it has
 * lost, in the grant table and in the index of the journal. The search scans whole tables, because keeping an index
 * would cost time for every task.
 */
import { JournalOutcome, sideTopicForOutcome, reasonForOutcome } from "../../core/protocol/outcomes.ts";
import { topicIndexOf, type PartitionId, type RecordPosition } from "../../core/protocol/identity.ts";
import { LastRunEnd, GrantPhase, ClaimVerdict } from "../../core/protocol/messages.ts";
import { LocalTaskState } from "../../core/member/partition/task-life.ts";
import type { Doubt } from "../../core/member/partition/doubt.ts";
import type { NodeCore } from "../../core/node.ts";
import type { PartitionTable } from "../../core/replica/partition-table.ts";
import {
  type DoubtView,
  type EntryView,
  type IdInTopic,
  type OwnState,
  type OwnView,
  type PartitionView,
  publicName,
  type RecordView,
  type TaskQuery,
  type TaskView,
} from "../../admin/api/task-view.ts";
import { leaderView } from "./leader-view.ts";
import { retryingSince } from "./retrying-tasks.ts";
import { WaitFinder } from "./why-waits.ts";
import { describeWait, describeRevokedWait } from "./task-waits.ts";
import { isUnstartedInQueue } from "./unstarted-in-queue.ts";
import { operatorOf } from "../../core/protocol/operator.ts";

const RECORDS_MAX = 100;

interface Found extends RecordPosition {
  /** False if the request gave the position of another record with the same task id. */
  readonly asked: boolean;
}

/** The records found so far, by partition id and offset. */
type Search = Map<string, Found>;

function add(search: Search, partitionId: PartitionId, offset: number, asked: boolean): void {
  const key = `${partitionId}:${offset}`;
  if (search.size < RECORDS_MAX && !search.has(key)) search.set(key, { partitionId, offset, asked });
}

export function lookUpTask(node: NodeCore, query: TaskQuery, now: number): TaskView {
  const search: Search = new Map();
  const { record } = query;
  if (record !== null && isKnown(node, record.partitionId)) add(search, record.partitionId, record.offset, true);
  for (const id of query.ids) findById(node, search, id);
  const { ids } = node.replica;
  const rows = query.ids.flatMap(({ hashHi, hashLo }) => ids.find(hashHi, hashLo));
  return {
    records: [...search.values()].map((found) => recordView(node, found, now)),
    journal: [...new Set(rows.map(({ offset }) => offset))],
    idsRemembered: ids.count,
  };
}

function isKnown(node: NodeCore, partitionId: PartitionId): boolean {
  // `revoked` has the tasks that this node still keeps of partitions that have moved away.
  const { partitions, revoked } = node.member.state;
  return (
    partitions.has(partitionId) || revoked.partitions.has(partitionId) || node.replica.table.partitions.has(partitionId)
  );
}

/** Returns "" for a record without an id of its own, and null if this node does not know the record. */
function idOf(node: NodeCore, partitionId: PartitionId, offset: number): string | null {
  const { partitions, revoked } = node.member.state;
  const partition = partitions.get(partitionId);
  if (partition !== undefined && partition.stateOf(offset) !== LocalTaskState.absent)
    return partition.idOf(offset) ?? "";
  const task = revoked.get(partitionId, offset);
  return task === undefined ? null : (task.id ?? "");
}

function findById(node: NodeCore, search: Search, { topic, id, hashHi, hashLo, asked }: IdInTopic): void {
  const { partitions, revoked } = node.member.state;
  for (const partition of partitions.values()) {
    if (topicIndexOf(partition.partitionId) !== topic) continue;
    for (let at = partition.base; at < partition.fetchPosition; at++) {
      // `slot` is the offset's index in the ring buffers.
      const slot = partition.slot(at);
      if (partition.hashes[2 * slot] !== hashHi || partition.hashes[2 * slot + 1] !== hashLo) continue;
      if (partition.states[slot] !== LocalTaskState.absent && partition.idOf(at) === id)
        add(search, partition.partitionId, at, asked);
    }
  }
  for (const [partitionId, tasks] of revoked.partitions) {
    if (topicIndexOf(partitionId) !== topic) continue;
    for (const [offset, task] of tasks) if (task.id === id) add(search, partitionId, offset, asked);
  }
  for (const [partitionId, table] of node.replica.table.partitions) {
    if (topicIndexOf(partitionId) !== topic) continue;
    for (let at = table.watermark; at < table.top; at++) {
      const slot = table.slot(at);
      if (table.hashes[2 * slot] !== hashHi || table.hashes[2 * slot + 1] !== hashLo || !table.has(at)) continue;
      // The table has only hashes, and different ids can have the same one. So compare the id if this node has it.
      if ((idOf(node, partitionId, at) ?? id) === id) add(search, partitionId, at, asked);
    }
  }
}

function recordView(node: NodeCore, { partitionId, offset, asked }: Found, now: number): RecordView {
  return {
    partitionId,
    offset,
    taskId: idOf(node, partitionId, offset),
    asked,
    place: partitionView(node, partitionId),
    own: ownView(node, partitionId, offset, now),
    entry: entryView(node.replica.table.partitions.get(partitionId), offset),
    leader: node.leader === null ? null : leaderView(node.leader, partitionId, offset, now),
  };
}

/** The numbers are -1 where this node does not know them, mostly because it does not own the partition. */
function partitionView(node: NodeCore, partitionId: PartitionId): PartitionView {
  const table = node.replica.table.partitions.get(partitionId);
  const partition = node.member.state.partitions.get(partitionId);
  return {
    from: table?.from ?? partition?.assignment.from ?? -1,
    watermark: Math.max(table?.watermark ?? 0, partition?.watermark ?? 0),
    owned: partition !== undefined,
    generation: partition?.generation ?? -1,
    position: partition?.committed ?? -1,
    fetchPosition: partition?.fetchPosition ?? -1,
    logEnd: partition?.log.end ?? -1,
    stopped: partition?.stopped ?? "",
  };
}

/** Returns the key of an enum's value. These keys are the strings in the JSON. */
function constantName<Name extends string>(table: Readonly<Record<Name, number>>, value: number): Name | undefined {
  return (Object.keys(table) as Name[]).find((name) => table[name] === value);
}

/** This node's own state of the task; null if it has none. */
function ownView(node: NodeCore, partitionId: PartitionId, offset: number, now: number): OwnView | null {
  const { state } = node.member;
  const partition = state.partitions.get(partitionId);
  if (partition !== undefined && partition.stateOf(offset) !== LocalTaskState.absent) {
    const doubt = partition.doubts.get(offset);
    const marker = partition.waits.cancelMarkers.byOffset.get(offset);
    const finder = new WaitFinder(state, now);
    return {
      state: ownStateName(partition.stateOf(offset)),
      owned: true,
      attempts: partition.attemptsOf(offset),
      stamp: partition.grantNumberOf(offset),
      ageMs: doubt === undefined ? null : now - doubt.since,
      ...describeWait(finder, partition, offset),
      ...(marker?.isConfirmed === true && { stopped: operatorOf(marker) }),
      ...(isUnstartedInQueue(partition, offset) && { isUnstartedInQueue: true }),
      ...(retryingSince(finder, partition, offset) !== null && { isRetrying: true }),
      doubt: doubt === undefined ? null : doubtView(doubt, now),
      reason: moveReason(partition.writes.get(offset)?.outcome, doubt?.openRun),
    };
  }
  const task = state.revoked.get(partitionId, offset);
  if (task === undefined) return null;
  return {
    state: ownStateName(task.state),
    owned: false,
    attempts: task.attempts,
    stamp: task.grantNumber,
    ageMs: null,
    ...describeRevokedWait(task.state, task.sideWrite === null ? null : sideTopicForOutcome(task.sideWrite.outcome)!),
    doubt: null,
    reason: moveReason(task.sideWrite?.outcome, task.openRun),
  };
}

/** Why the task moves to a side topic, or is about to because it was aborted; else "". */
function moveReason(outcome: JournalOutcome | undefined, openRun: LastRunEnd | undefined): string {
  if (outcome !== undefined) return reasonForOutcome(outcome);
  return openRun === LastRunEnd.aborted ? reasonForOutcome(JournalOutcome.poison) : "";
}

function ownStateName(state: number): OwnState {
  return publicName(constantName(LocalTaskState, state)!) as OwnState;
}

function doubtView(doubt: Doubt, now: number): DoubtView {
  return {
    ageMs: now - doubt.since,
    asks: doubt.asks,
    verdict: constantName(ClaimVerdict, doubt.lastVerdict) ?? "",
    // 0: the leader has given no verdict yet.
    verdictAgeMs: doubt.lastVerdict === 0 ? null : now - doubt.lastVerdictAt,
    // The leader may have granted the task to this node, but no grant has arrived.
    verdictLost: doubt.verdictLost,
    ranUnknown: doubt.openRun === LastRunEnd.unknown || doubt.openRun === LastRunEnd.aborted,
    checks: doubt.checks,
    // The checks that answered "unknown", and the latest ones that threw or timed out.
    uselessChecks: doubt.checkAttempts + doubt.checksUnanswered,
    checkAnswer: doubt.lastCheckResult,
    checkRuns: doubt.checking,
  };
}

/** The task's entry in this node's replica of the grant table. `dirty` means that the task may have run. */
function entryView(table: PartitionTable | undefined, offset: number): EntryView | null {
  const entry = table?.read(offset) ?? null;
  if (entry === null) return null;
  const { holder, epoch, grantNumber, dirty, unknownRuns, attempts } = entry;
  const phase = table!.isDelayed(offset) ? "delayed" : publicName(constantName(GrantPhase, entry.phase)!);
  return { phase, holder, epoch, stamp: grantNumber, dirty, unknownRuns, attempts };
}
