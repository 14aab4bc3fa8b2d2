/**
 * R27: a topic stays within its concurrency and its rate in the whole cell. This is judged by the real starts and ends
 * of handlers and checks. An operator's limit holds for each start after its confirmation (R27a).
 */
import type { Limit } from "../../../../src/core/protocol/settings.ts";
import type { HistoryEvent, HistoryEventOf } from "../history.ts";
import type { Observer, World } from "../observer.ts";
import { topicOf } from "../partition-numbers.ts";
import { DRIFT, startEventOf, violated } from "./checker.ts";
import { operatorLimitsOf } from "./operator-limits.ts";
import { zombiesOf } from "./zombies.ts";

type Start = HistoryEventOf<"handler-start" | "check-start" | "sample-start">;

/**
 * The burst that docs/reference/limits.md allows beyond the rate: the leader and each node may have saved the tokens
 * of a fifth of a second.
 */
function burstOf(perSecond: number, nodes: number, burst = 1): number {
  return (nodes + 1) * (burst + perSecond / 5);
}

export function withinCellLimits(world: World): Observer {
  const zombies = zombiesOf(world);
  const handlers = new Map<number, HistoryEventOf<"handler-start">>();
  const checks = new Map<number, HistoryEventOf<"check-start" | "sample-start">>();
  /**
   * By process and task: the checks that have started. The handler that follows a check does not count as a second
   * start.
   */
  const checked = new Set<string>();
  /** By process and task: when its last start was counted. Its handler may begin later, after a check or in a batch. */
  const countedAt = new Map<string, number>();
  const { confirmed } = operatorLimitsOf(world);
  const buckets = new Map<Limit, { level: number; at: number }>();

  /**
   * Whether the start still counts towards the limit. It does not if its process was frozen for longer than its
   * quarantine, because nothing can end a handler or a check there (G2).
   */
  const counts = (start: Start): boolean => {
    const node = world.nodes.get(start.node);
    if (node?.process.pid !== start.pid || node.process.state === "dead") return false;
    const isCutOff = node.process.monotonicMs() >= node.core!.member.isolationDeadline;
    if (start.type !== "handler-start") return !isCutOff && world.now < start.at + world.settings.timing.checkTimeoutMs;
    return !zombies.has(start.run) && !(isCutOff && node.process.state === "stopped");
  };

  const judgeConcurrency = (topic: number, limit: number): void => {
    const running = [...handlers.values(), ...checks.values()].filter(
      (start) => topicOf(start.partition, world.settings) === topic && counts(start),
    );
    if (running.length <= limit) return;
    const told = running.map(({ taskId, node, at }) => `${taskId} on ${node} since ${at}`).join(", ");
    violated("R27", `${running.length} handlers and checks run at ${world.now}, and the limit is ${limit}: ${told}`);
  };

  const judgeRate = (topic: number, limit: Limit): void => {
    const { perSecond } = limit;
    if (perSecond === undefined) return;
    const burst = burstOf(perSecond, world.settings.nodes, world.settings.cellLimits[topic]?.burst);
    const { level, at } = buckets.get(limit) ?? { level: burst, at: world.now };
    const left = Math.min(burst, level + ((1 + DRIFT) * perSecond * (world.now - at)) / 1_000) - 1;
    buckets.set(limit, { level: left, at: world.now });
    if (left < 0)
      violated("R27", `up to ${world.now}, more than ${burst} tasks started beyond ${perSecond} per second`);
  };

  const started = (start: Start | HistoryEventOf<"batch-join">): void => {
    const topic = topicOf(start.partition, world.settings);
    const name = `${start.pid}|${start.taskId}`;
    if (start.type === "check-start") {
      checks.set(start.check, start);
      checked.add(name);
    } else if (start.type === "sample-start") checks.set(start.check, start);
    else if (start.type === "handler-start") handlers.set(start.run, start);
    const pays = "check" in start || (start.type === startEventOf(world) && !checked.delete(name));
    if (pays) countedAt.set(name, start.at);
    const byOperator = confirmed.get(topic);
    const isBound = byOperator !== undefined && countedAt.get(name)! >= byOperator.at;
    for (const limit of [world.settings.cellLimits[topic] ?? {}, isBound ? byOperator : {}]) {
      if (limit.concurrency !== undefined) judgeConcurrency(topic, limit.concurrency);
      if (pays) judgeRate(topic, limit);
    }
  };

  return {
    onHistory(event: HistoryEvent) {
      const { cellLimits, operator } = world.settings;
      if (cellLimits.length === 0 && !operator.includes("limit")) return;
      // After the coordinator has lost its records, there can be two leaders at once. Then nothing is checked.
      if (world.past.hadFault("coordinator-wipe")) return;
      if (event.type === "handler-start" || event.type === "batch-join" || event.type === "check-start") started(event);
      else if (event.type === "sample-start") started(event);
      else if (event.type === "handler-end") handlers.delete(event.run);
      else if (event.type === "check-end" || event.type === "sample-end") checks.delete(event.check);
    },
  };
}
