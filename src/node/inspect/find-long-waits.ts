/**
 * Finds the tasks in this node's memory that have failed or are in doubt, and have waited for minutes since. On the
 * leader it also finds those that wait for a quarantine. Unlike a standstill, this does not depend on what else runs.
 * `node/delay/failed-waits.ts` does the same for the tasks in `<topic>.later`.
 */
import { isSuspect } from "../../core/leader/grants/cold-start.ts";
import type { Leader } from "../../core/leader/leader.ts";
import { quarantineStart } from "../../core/leader/quarantine/quarantine.ts";
import type { PartitionState } from "../../core/member/partition/partition-state.ts";
import { LocalTaskState } from "../../core/member/partition/task-life.ts";
import type { NodeCore } from "../../core/node.ts";
import { type Incarnation, nodeIdOf } from "../../core/protocol/identity.ts";
import { LONG_WAIT_MS, type LongWait } from "../../admin/api/long-waits.ts";
import { listOf } from "./held-tasks.ts";
import { leaderView } from "./leader-view.ts";
import { FOLLOWS_FAILURE, KEEPS_DOUBT, waitKind, type WaitReason } from "./wait-reasons.ts";
import { WaitFinder } from "./why-waits.ts";

export interface CoreWaits {
  readonly longWaits: readonly LongWait[];
  readonly waitingDuplicates: number;
}

/** After an election, healthy nodes need a moment to connect to the new leader. */
const RECONNECT_MS = 1_000;

export function findLongWaits({ ctx, member: { state }, leader }: NodeCore, now: number): CoreWaits {
  const finder = new WaitFinder(state, now);
  const groups = new Map<string, LongWait>();
  let waitingDuplicates = 0;
  for (const partition of state.partitions.values()) {
    const { doubts, waits, committable, partitionId } = partition;
    // A `Retry-After` leaves no uncounted retry. Its task shows once it holds up the commits.
    for (const offset of new Set([committable, ...doubts.keys(), ...waits.uncountedRetries.keys()])) {
      const since = waits.uncountedRetries.get(offset)?.since ?? doubts.get(offset)?.since;
      const forMs = Math.round(
        now - state.slots.paused.countsFrom(partitionId, since ?? partition.commits.blockedSince),
      );
      if (finder.isDuplicate(partition, offset)) waitingDuplicates++;
      const wait = forMs >= LONG_WAIT_MS && offset >= committable ? finder.ofTask(partition, offset) : null;
      const cause = wait && findCause(finder, partition, offset, wait.reason);
      if (cause === null) continue;
      const topic = ctx.topic(partitionId).name;
      const list = listOf(partition, offset)!;
      const key = `${topic} ${cause} ${list}`;
      const known = groups.get(key);
      const withinMs = Math.round(Math.max(0, (wait?.until ?? now) - now));
      groups.set(key, {
        topic,
        cause,
        list,
        count: (known?.count ?? 0) + 1,
        forMs: Math.max(known?.forMs ?? 0, forMs),
        withinMs: Math.min(known?.withinMs ?? Infinity, withinMs),
      });
    }
  }
  const quarantines = leader?.state.active === true ? findQuarantines(leader, now) : [];
  return { longWaits: [...groups.values(), ...quarantines], waitingDuplicates };
}

/** Returns null for a wait that the user has asked for, or that a healthy task would have too. */
function findCause(
  { state }: WaitFinder,
  partition: PartitionState,
  offset: number,
  reason: WaitReason,
): LongWait["cause"] | null {
  const { partitionId, waits, doubts } = partition;
  const awaitsCheck =
    partition.stateOf(offset) === LocalTaskState.adopted && state.slots.of(partitionId).health.checksAreSilent;
  if (waitKind(reason) === "overdue" && (awaitsCheck || (doubts.get(offset)?.checksUnanswered ?? 0) > 0))
    return "check-unanswered";
  const uncounted = waits.uncountedRetries.get(offset);
  if (uncounted === undefined && reason === "service-down") return reason;
  const isDoubtKept = doubts.has(offset) && KEEPS_DOUBT.has(reason);
  if (!FOLLOWS_FAILURE.has(reason)) return isDoubtKept ? "doubt" : null;
  // A throttle keeps the check from being asked, so the check is not at fault.
  return uncounted !== undefined || isDoubtKept ? "service-down" : null;
}

/** One entry for each partition and silent node. The holder "" stands for the nodes from before a cold start. */
function findQuarantines(leader: Leader, now: number): LongWait[] {
  const { state } = leader;
  return [...state.replica.table.partitions].flatMap(([partitionId, table]) => {
    const byHolder = new Map<Incarnation, { readonly first: number; count: number }>();
    for (const offset of table.openOffsets()) {
      const holder = table.holderOf(offset);
      if (holder === "" ? isSuspect(table, offset) : !state.connected(holder))
        byHolder.getOrInsert(holder, { first: offset, count: 0 }).count++;
    }
    return [...byHolder].flatMap(([holder, { first, count }]): LongWait[] => {
      const { goneInMs, holderStanding } = leaderView(leader, partitionId, first, now)!;
      const forMs = Math.round(now - quarantineStart(state, holder));
      if (!goneInMs || holderStanding === "dead" || forMs < RECONNECT_MS) return [];
      const topic = state.ctx.topic(partitionId).name;
      const node = holder !== "" && { nodeId: nodeIdOf(holder) };
      return [{ topic, cause: "quarantine", list: "in-doubt", count, forMs, withinMs: Math.ceil(goneInMs), ...node }];
    });
  });
}
