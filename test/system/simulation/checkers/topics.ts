/**
 * I27 and I28, the rules for a whole topic: its concurrency limit, the slots that it leaves to other topics, and what a
 * node does while all its tasks fail.
 */
import { AttemptResult, type CoreEvent } from "../../../../src/core/protocol/events.ts";
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import { isLater, topicIndexOf, type PartitionId } from "../../../../src/core/protocol/identity.ts";
import type { Observer, SimulatedNode, World } from "../observer.ts";
import { partitionOf } from "../partition-numbers.ts";
import { FAILING_PACE_MS } from "../troubles.ts";
import { keyOf, recordKeyOf, violated } from "./checker.ts";
import { refusedCallsOf } from "./refused-calls.ts";

/**
 * After this many tasks in a row have failed at their first attempt, the node must report that the topic is failing. It
 * does so after 20, but does not count tasks whose partition has moved away.
 */
const FAILED_MAX = 40;

const FAILURES: ReadonlySet<number> = new Set([
  AttemptResult.failure,
  AttemptResult.threw,
  AttemptResult.returnedError,
  AttemptResult.unknown,
]);

interface Topic {
  /** First attempts that began after the last success. */
  readonly firsts: Set<string>;
  readonly index: number;
  /** Tasks whose check was asked. Their attempt follows at the pace of the checks. */
  readonly checked: Set<string>;
  /** When attempts and checks began since the topic is failing. */
  readonly starts: { readonly attempts: number[]; readonly checks: number[] };
  succeededAt: number;
  failed: number;
  /** Those failures by record key. Each task without a key counts as a key of its own. */
  readonly failedKeys: Map<string, { failed: number; readonly starts: number[] }>;
  isFailing: boolean;
}

function succeeded(node: SimulatedNode, topic: Topic): void {
  topic.firsts.clear();
  topic.succeededAt = node.process.monotonicMs();
  topic.failed = 0;
  topic.failedKeys.clear();
}

/**
 * I27: a node notices that all tasks of a topic or of a key fail, and then starts about one attempt per slot and
 * second.
 */
export function failingTopicsSlowDown(world: World): Observer {
  const topics = new Map<string, Topic>();
  const tried = new Set<string>();
  const refusedCalls = refusedCallsOf(world);
  const topicOf = ({ incarnation }: SimulatedNode, partitionId: PartitionId): Topic =>
    topics.getOrInsertComputed(`${incarnation}|${topicIndexOf(partitionId)}`, () => ({
      firsts: new Set(),
      index: topicIndexOf(partitionId),
      checked: new Set(),
      starts: { attempts: [], checks: [] },
      succeededAt: -Infinity,
      failed: 0,
      failedKeys: new Map(),
      isFailing: false,
    }));

  const keyNameOf = (partitionId: PartitionId, offset: number): string => {
    const key = isLater(partitionId) ? null : recordKeyOf(world, { partition: partitionOf(partitionId), offset });
    return key ?? keyOf(partitionId, offset);
  };

  /**
   * Half of the slots can have started before the key's circuit breaker opened. In a partition whose read-ahead is
   * full, a key may have no breaker.
   */
  const judgeKey = (topic: Topic, partitionId: PartitionId, offset: number): void => {
    const { concurrency, topicConcurrency, spanMax, recordBytes, faults } = world.settings;
    const key = keyNameOf(partitionId, offset);
    const { failed = 0, starts = [] } = topic.failedKeys.get(key) ?? {};
    if (failed < FAILED_MAX || recordBytes + faults.length > 0) return;
    if (world.log[partitionOf(partitionId)]!.length >= spanMax) return;
    starts.push(world.now);
    while (starts[0]! <= world.now - FAILING_PACE_MS) starts.shift();
    if (starts.length > 1.6 * Math.min(concurrency, topicConcurrency) + 2)
      violated(
        "I27",
        `key ${key} began ${starts.length} attempts in the second up to ${world.now}; all its tasks fail`,
      );
  };

  const ended = (
    node: SimulatedNode,
    { partitionId, offsets, outcomes }: Extract<CoreEvent, { type: "results" }>,
  ): void => {
    const topic = topicOf(node, partitionId);
    offsets.forEach((offset, i) => {
      const isFirst = topic.firsts.delete(keyOf(partitionId, offset));
      if (isFirst && FAILURES.has(outcomes[i]!) && node.core!.member.state.partitions.has(partitionId)) {
        topic.failed++;
        topic.failedKeys.getOrInsert(keyNameOf(partitionId, offset), { failed: 0, starts: [] }).failed++;
      }
      if (outcomes[i] === AttemptResult.success) succeeded(node, topic);
    });
  };

  const begins = (node: SimulatedNode, topic: Topic, what: keyof Topic["starts"]): void => {
    const { keys, trouble } = world.settings;
    // A troubled task's requeued records have its key.
    const sharesKeys = keys > 0 || (trouble !== null && trouble.scope !== "node");
    if (!topic.isFailing || (sharesKeys && topic.failedKeys.size < FAILED_MAX)) return;
    if (refusedCalls.replacesThrottling(node.process.pid, topic.index)) return;
    const slots = Math.min(world.settings.concurrency, world.settings.topicConcurrency);
    const now = node.process.monotonicMs();
    const times = topic.starts[what];
    times.push(now);
    while (times[0]! <= now - FAILING_PACE_MS) times.shift();
    // A node may save up the starts of a tenth of a second.
    if (times.length > slots + Math.ceil(slots / 10))
      violated("I27", `${node.name} began ${times.length} ${what} in the second up to ${world.now}; all tasks fail`);
  };

  const started = (node: SimulatedNode, { partitionId, offsets }: Extract<CoreEffect, { type: "execute" }>): void => {
    const topic = topicOf(node, partitionId);
    // A node knows run times in whole milliseconds, so it cannot order a start and a success within the same one.
    const isAfterSuccess = node.process.monotonicMs() >= topic.succeededAt + 1;
    for (const offset of offsets) {
      const key = keyOf(partitionId, offset);
      if (!topic.checked.delete(key)) begins(node, topic, "attempts");
      judgeKey(topic, partitionId, offset);
      if (isAfterSuccess && !tried.has(key) && !isLater(partitionId)) topic.firsts.add(key);
      tried.add(key);
    }
  };

  return {
    quietSteps: ["results", "check-result"],
    onStep(node, event, effects) {
      if (event.type === "results") ended(node, event);
      // R23d: a task that had its effect in a failed batch counts as a success.
      if (event.type === "check-result" && event.answer === "executed" && world.settings.batches !== undefined)
        if (tried.has(keyOf(event.partitionId, event.offset))) succeeded(node, topicOf(node, event.partitionId));
      for (const effect of effects) {
        if (effect.type === "execute") started(node, effect);
        else if (effect.type === "check") {
          const topic = topicOf(node, effect.partitionId);
          topic.checked.add(keyOf(effect.partitionId, effect.offset));
          begins(node, topic, "checks");
        } else if (effect.type === "topic-fails") {
          const topic = topicOf(node, effect.partitionId);
          topic.isFailing = !effect.isOver;
          for (const times of Object.values(topic.starts)) times.length = 0;
        }
      }
      if (event.type !== "results") return;
      const { isFailing, failed } = topicOf(node, event.partitionId);
      if (!isFailing && failed >= FAILED_MAX)
        violated("I27", `${failed} tasks failed on ${node.name} in a row at ${world.now}, and it goes on as before`);
    },
  };
}

/** I28: a node runs no more tasks of a topic than its concurrency allows, and leaves a slot for the other topic. */
export function withinItsShare(world: World): Observer {
  const mostOf = (topics: number): number => {
    const { concurrency, topicConcurrency } = world.settings;
    return Math.min(topicConcurrency, topics > 1 && concurrency > 1 ? concurrency - 1 : Infinity);
  };
  const running = new Map<string, number>();
  const count = ({ incarnation }: SimulatedNode, partitionId: PartitionId, more: number): number => {
    const name = `${incarnation}|${topicIndexOf(partitionId)}`;
    const sum = (running.get(name) ?? 0) + more;
    running.set(name, sum);
    return sum;
  };
  return {
    quietSteps: ["results"],
    onStep(node, event, effects) {
      if (event.type === "results") count(node, event.partitionId, -event.offsets.length);
      for (const effect of effects) {
        if (effect.type !== "execute") continue;
        const tasks = count(node, effect.partitionId, effect.offsets.length);
        const most = mostOf(new Set(node.core!.member.state.partitions.keys().map(topicIndexOf)).size);
        if (tasks > most)
          violated("I28", `${node.name} runs ${tasks} tasks of a topic at ${world.now}; the limit is ${most}`);
      }
    },
  };
}
