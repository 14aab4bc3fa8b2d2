/** X1 to X3: queues, tables and traffic stay within their limits, and nothing is left over at rest. */
import { partitionOf } from "../partition-numbers.ts";
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import { isFinal, isUnstarted, LocalTaskState } from "../../../../src/core/member/partition/task-life.ts";
import { isIdle } from "../../../../src/core/member/partition/active-partitions.ts";
import { estimateBytesMax } from "../../../../src/core/protocol/message-size.ts";
import type { NodeCore } from "../../../../src/core/node.ts";
import { LIMITS } from "../../../../src/core/protocol/settings.ts";
import { checkInvariants } from "../../../support/invariants.ts";
import type { Observer, World } from "../observer.ts";
import { isLive, violated } from "./checker.ts";
import { stoppedPartitions } from "./stopped.ts";

const WAITERS_MAX = 65_536;
/** One more batch may arrive before the node pauses the partition. */
const BATCH_MAX = 4_096;

function add(sums: Map<number, number>, key: number, more: number): number {
  const sum = (sums.get(key) ?? 0) + more;
  sums.set(key, sum);
  return sum;
}

/** The core's own invariants are too costly to check after each step. Checking them changes nothing in the history. */
function assertInvariants(name: string, core: NodeCore): void {
  try {
    checkInvariants(core);
  } catch (error) {
    violated("assertion", `${name}: ${String(error)}`);
  }
}

export function withinBounds(world: World): Observer {
  const judge = (name: string, what: string, value: number, max: number): void => {
    if (value > max) violated("X1", `${name}: ${what} is ${value} at ${world.now}, of ${max}`);
  };
  const { frameBytesMax, inflightBytesMax, unsentBytesMax } = world.settings.limits;
  // One frame may go beyond `inflightBytesMax`, and one more may carry the watermarks of all partitions.
  const stateBytesMax = inflightBytesMax + 2 * frameBytesMax;
  /** One step sends at most half of what a link can queue, so that a burst never closes the link. */
  const judgeBursts = (name: string, effects: readonly CoreEffect[]): void => {
    const all = new Map<number, number>();
    const state = new Map<number, number>();
    for (const effect of effects) {
      if (effect.type !== "send") continue;
      const { connection, message } = effect;
      const bytes = estimateBytesMax(message);
      judge(name, `bytes of one message (${message.kind})`, bytes, frameBytesMax);
      judge(name, "bytes to one peer at once", add(all, connection, bytes), unsentBytesMax / 2);
      if (message.kind !== "delta" && message.kind !== "state-chunk") continue;
      judge(name, "bytes of state to one peer at once", add(state, connection, bytes), stateBytesMax);
    }
  };
  return {
    onStep(node, _event, effects) {
      if (frameBytesMax < LIMITS.frameBytesMax) judgeBursts(node.name, effects);
      const core = node.core!;
      const { settings } = core.ctx;
      const { state } = core.member;
      judge(node.name, "checks at once", state.slots.checking, settings.checkConcurrency);
      judge(node.name, "handlers started at once", state.slots.running, settings.concurrency);
      if (core.leader !== null)
        judge(node.name, "deltas kept", core.leader.state.replication.log.length, settings.deltaLogMax);
    },
    everyMs: 500,
    afterEvent() {
      for (const node of world.nodes.values()) {
        if (!isLive(node)) continue;
        const core = node.core!;
        assertInvariants(node.name, core);
        const { settings } = core.ctx;
        const { state } = core.member;
        const overlooked = [...state.partitions.values()].filter(
          (partition) =>
            !state.active.has(partition) && !state.active.changed.includes(partition) && !isIdle(partition),
        );
        judge(node.name, "the number of partitions with work that no pass visits", overlooked.length, 0);
        judge(node.name, "doubts", state.doubtCount, settings.doubtfulMax + BATCH_MAX);
        judge(node.name, "table entries", core.replica.table.entries, settings.tableSlotsMax + BATCH_MAX);
        for (const partition of state.partitions.values())
          judge(
            node.name,
            `offsets above the committed one in partition ${partitionOf(partition.partitionId)}`,
            partition.fetchPosition - partition.committed,
            settings.uncommittedSpanMax + BATCH_MAX,
          );
        if (core.leader !== null) judge(node.name, "waiters", core.leader.state.waiting.size, WAITERS_MAX);
      }
    },
  };
}

export function nothingLeaks(world: World): Observer {
  return {
    atRest() {
      const stopped = stoppedPartitions(world);
      if (stopped.current.size > 0 || stopped.lacksRows) return; // a stopped partition keeps its tasks until an operator acts
      for (const node of world.nodes.values()) {
        if (!isLive(node)) continue;
        const { member, leader, replica } = node.core!;
        const { state } = member;
        const left: Record<string, number> = {
          "running handlers": state.slots.running,
          "running checks": state.slots.checking,
          doubts: state.doubtCount,
          "outstanding claims": state.pendingClaims.outstanding.size,
          "retained tasks": retainedFor(node.core!),
        };
        if (leader?.state.active === true) {
          left["table entries"] = replica.table.entries;
          left["executed entries"] = replica.table.ledger;
          left["pending releases"] = leader.state.replication.waiting.length;
          left["unknown ends"] = leader.state.grants.unknownEnds;
        }
        for (const partition of state.partitions.values())
          left[`partition ${partitionOf(partition.partitionId)}`] =
            partition.lanes.size +
            partition.lanes.timed.size +
            partition.writes.size +
            partition.countOf(LocalTaskState.writing) +
            partition.held;
        for (const [what, count] of Object.entries(left))
          if (count !== 0) violated("X2", `at rest (${world.now}): ${node.name} has ${count} ${what}`);
      }
    },
  };
}

/**
 * Finished and unstarted tasks below the watermark are no leak: the node forgets them when the watermark rises the next
 * time.
 */
function retainedFor({ member, replica }: NodeCore): number {
  let count = 0;
  const watermarks = new Map(replica.watermarkRows().map((row) => [row.partitionId, row.watermark]));
  for (const [partitionId, tasks] of member.state.revoked.partitions) {
    const watermark = watermarks.get(partitionId) ?? 0;
    for (const [offset, { state }] of tasks)
      if (offset >= watermark || !(isFinal(state) || isUnstarted(state))) count++;
  }
  return count;
}

/** A node may send this many messages per second for each node of the cell, and this many more for each task. */
const MESSAGES_IDLE = 600;
const MESSAGES_PER_TASK = 40;

export function trafficFollowsWork(world: World): Observer {
  const sent = new Map<string, { since: number; messages: number; work: number }>();
  return {
    onStep(node, event, effects) {
      if (node.core!.ctx.counters.limitHits["messagesToItself"] !== undefined)
        violated("X3", `${node.name} sends itself messages without an end, after "${event.type}"`);
      let counted = sent.get(node.name);
      if (counted === undefined) sent.set(node.name, (counted = { since: world.now, messages: 0, work: 0 }));
      if (world.now - counted.since >= 1_000) {
        const limit = MESSAGES_IDLE * world.settings.nodes + MESSAGES_PER_TASK * counted.work;
        if (counted.messages > limit)
          violated(
            "X3",
            `${node.name} sent ${counted.messages} messages in the second from ${counted.since}, for ${counted.work} tasks`,
          );
        counted.since = world.now;
        counted.messages = 0;
        counted.work = 0;
      }
      if (event.type === "delivered") counted.work += event.batch.offsets.length;
      else if (event.type === "results") counted.work += event.offsets.length;
      else if (event.type === "check-result") counted.work++;
      else if (event.type === "message" && event.message.kind === "report")
        for (const { offsets } of [...event.message.claims, ...event.message.finished]) counted.work += offsets.count;
      for (const effect of effects) if (effect.type === "send") counted.messages++;
    },
  };
}
