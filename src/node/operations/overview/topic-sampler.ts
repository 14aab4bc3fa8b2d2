/**
 * Builds `NodeStatus.topicStatus`. It adds to the core's numbers what only the runtime has: the age of the oldest
 * record, the histograms and the schedules. It reads a few numbers for each partition, and changes nothing in the core.
 */
import type { TaskType } from "../../../tasks/definition/task-type.ts";
import { partitionOf, type PartitionId } from "../../../core/protocol/identity.ts";
import { SLOW_MS_MIN, SLOW_RUNS_MIN } from "../../../admin/cell-health/slow-handlers.ts";
import type { Attempt } from "../../handlers/attempt.ts";
import type { Runner } from "../../handlers/runner.ts";
import type { NodeStatus } from "../../../admin/api/node-status.ts";
import { positionText } from "../../../admin/api/task-end.ts";
import type { TopicStatus } from "../../../admin/api/topic-status.ts";
import type { CoreTopic } from "../../inspect/read-topics.ts";
import { readySinceMs } from "../../../tasks/records/later.ts";
import type { Consumption } from "../../consumer/consumption.ts";
import type { ScheduleManager } from "../../schedules/schedule-manager.ts";
import { LimitMonitor } from "./limit-monitor.ts";
import { retryingInMemory } from "./retrying-shares.ts";
import type { CoreQueries } from "../../inspect/core-queries.ts";
import type { RuntimeServices } from "../node-handle.ts";

export interface TopicSources {
  readonly consumption: Pick<Consumption, "joined" | "record">;
  readonly runner: Pick<Runner, "attempts">;
  readonly later?: Pick<RuntimeServices["later"], "movingIn">;
  readonly tasks?: readonly TaskType[];
  readonly unreadRecords?: ReadonlyMap<string, number>;
  readonly schedules?: Pick<ScheduleManager, "statusOf">;
}

type Waits = Pick<NodeStatus, "longWaits" | "waitingDuplicates" | "retrying">;
type Backlog = Pick<TopicStatus, "backlog" | "runnable">;

/** After this time outside of the group, other nodes probably report this node's former partitions. */
const HOLD_MS = 60_000;
/** A search for long waits visits every failed task, and each question about a task builds a status. */
const WAITS_FRESH_MS = 1_000;

export class TopicSampler {
  readonly limits = new LimitMonitor();
  readonly #cellMs: () => number;
  /** By topic number: the last sample from inside the group. */
  readonly #held = new Map<number, Backlog & { readonly at: number }>();
  #waits: Waits = { retrying: [] };
  #waitsAt = -Infinity;

  constructor(cellMs: () => number) {
    this.#cellMs = cellMs;
  }

  /** Leaves out the topics for which this node has no handler. */
  sample(topics: readonly CoreTopic[], sources: TopicSources, now: number): TopicStatus[] {
    const cellMs = this.#cellMs();
    return topics.flatMap(({ firstUnfinished, succeededAt, ...topic }, number) => {
      const times = sources.runner.attempts.timesOf(number);
      if (times === undefined) return [];
      const moving = [...(sources.later?.movingIn(topic.topic).values() ?? [])];
      const counts = { backlog: topic.backlog + moving.length, runnable: this.limits.runnable(number, topic) };
      const { backlog, runnable } = this.#backlogOf(number, counts, sources.consumption.joined, now);
      const open = firstUnfinished.flatMap(
        (position) => describeUnfinished(topic.topic, position, sources, cellMs) ?? [],
      );
      for (const { id, sinceMs } of moving) open.push({ id, ageMs: Math.max(0, cellMs - sinceMs) });
      const [oldest = null] = open.sort((a, b) => b.ageMs - a.ageMs);
      const waitTimes = times.waiting.snapshot();
      const runTimes = times.running.snapshot();
      const schedules = sources.schedules?.statusOf(topic.topic) ?? [];
      const type = sources.tasks?.find((each) => each.topic === topic.topic);
      const { failuresOf, handlerTimeoutMs: timeoutMs = Number.MAX_SAFE_INTEGER } = type ?? {};
      const defined = { ...(schedules.length > 0 && { schedules }), ...(failuresOf && { failuresOf }) };
      // A node without a success counts from its start.
      const sinceSuccessMs = Math.round(now - Math.max(0, succeededAt));
      const runs = sinceSuccessMs >= SLOW_MS_MIN ? sources.runner.attempts.inTopic(number) : [];
      const unread = sources.unreadRecords?.get(topic.topic);
      const waits = {
        ...(runs.length > 0 && { longRuns: { ...describeCalls(runs, now), sinceSuccessMs, timeoutMs } }),
        ...(unread !== undefined && { unread }),
      };
      return { ...topic, backlog, runnable, oldest, waitTimes, runTimes, ...defined, ...waits };
    });
  }

  /** The fields of `NodeStatus` about waits that the core and `<topic>.later` know. */
  waits(core: CoreQueries, { later, consumption }: Pick<RuntimeServices, "later" | "consumption">, now: number): Waits {
    if (now < this.#waitsAt + WAITS_FRESH_MS) return this.#waits;
    const { longWaits: inPlace, waitingDuplicates } = core.longWaits(now);
    const longWaits = [...inPlace, ...later.longWaits];
    const retrying = [...retryingInMemory(core.retrying(now), consumption, this.#cellMs()), ...later.retrying];
    this.#waits = {
      retrying,
      ...(longWaits.length > 0 && { longWaits }),
      ...(waitingDuplicates > 0 && { waitingDuplicates }),
    };
    this.#waitsAt = now;
    return this.#waits;
  }

  /** Leaves out the tasks on their way to an idle node, which are in `TopicStatus.backlog`. */
  delayedTasks({
    unresolvedTasks,
    later,
  }: Pick<RuntimeServices, "unresolvedTasks" | "later">): NodeStatus["delayedTasks"] {
    const counts = Object.entries(unresolvedTasks.delayedTasks);
    return Object.fromEntries(counts.map(([topic, all]) => [topic, Math.max(0, all - later.movingIn(topic).size)]));
  }

  /**
   * Keeps reporting the last backlog during a rebalance, in which the node owns no partitions. A backlog of 0 would
   * make an autoscaler remove the node that it has just added.
   */
  #backlogOf(number: number, { backlog, runnable }: Backlog, isInGroup: boolean, now: number): Backlog {
    if (isInGroup) this.#held.set(number, { backlog, runnable, at: now });
    const held = this.#held.get(number);
    return held !== undefined && now - held.at < HOLD_MS ? held : { backlog, runnable };
  }
}

function describeCalls(runs: readonly Attempt[], now: number): { calls: number; agesMs: number[] } {
  const calls = new Map(runs.map((run) => [run.batch || run, Math.round(now - run.startedAtMs)]));
  const agesMs = [...calls.values()].sort((a, b) => b - a).slice(calls.size / 4);
  return { calls: calls.size, agesMs: agesMs.slice(0, SLOW_RUNS_MIN) };
}

function describeUnfinished(
  topic: string,
  [partitionId, offset]: readonly [PartitionId, number],
  { consumption }: TopicSources,
  cellMs: number,
): TopicStatus["oldest"] {
  const record = consumption.record(partitionId, offset);
  if (record === null) return null;
  const sinceMs = readySinceMs(record);
  const position = record.origin ?? { partition: partitionOf(partitionId), offset };
  const id = typeof record.knownId === "string" ? record.knownId : positionText({ ...position, topic });
  return { id, ageMs: sinceMs > 0 ? Math.max(0, cellMs - sinceMs) : 0 };
}
