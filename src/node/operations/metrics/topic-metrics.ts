/** The Prometheus series by topic. A topic with a handler on this node has them from the node's start on. */
import { RUN_BOUNDS_MS, WAIT_BOUNDS_MS } from "../../../core/histogram.ts";
import { isLater, partitionOf, topicIndexOf } from "../../../core/protocol/identity.ts";
import type { NodeStatus } from "../../../admin/api/node-status.ts";
import { histogramText } from "./exposition.ts";
import { type MetricRow, type Series, toRows } from "./metric-rows.ts";

const OUTCOMES = ["executed", "dropped", "dead", "parked"] as const;

export function topicRows(node: NodeStatus): MetricRow[] {
  return node.topicStatus.flatMap((status) => {
    const { topic, schedules = [], oldest, standstill } = status;
    const series: Series = {
      vouch_topic_redelivered_total: [
        status.redelivered,
        "Finished records that Kafka delivered again. They count as dropped: subtract them from a throughput",
      ],
      vouch_topic_attempts_total: [status.started, "Attempts that started"],
      vouch_topic_attempts_failed_total: [status.failedAttempts, "Attempts of the topic that failed or ended unknown"],
      vouch_topic_running: [status.running, "Handlers of the topic that run"],
      vouch_topic_slots: [status.slots, "How many handlers of the topic may run on this node after slow start"],
      vouch_topic_current_slots: [
        status.currentSlots,
        "How many handlers of the topic may run at present: fewer after a start, a crash or a blocked event loop",
      ],
      vouch_topic_backlog: [
        status.backlog,
        "Unfinished tasks in this node's partitions, fetched or not; delayed tasks count once they are due",
      ],
      vouch_topic_runnable: [
        status.runnable,
        "The part of the backlog that more nodes would finish sooner: the number to autoscale on",
      ],
      vouch_topic_partitions: [partitionsOf(node, topic), "Partitions of the topic, as far as this node knows"],
      vouch_topic_oldest_unfinished_seconds: [
        (oldest?.ageMs ?? 0) / 1_000,
        "Age of the oldest unfinished task that this node has fetched, from its record's time or its due time",
      ],
      vouch_topic_standstill_seconds: [
        (standstill?.forMs ?? 0) / 1_000,
        "How long a due task has waited while none of the topic ran or ended on this node; 0 for a wait that you asked for",
      ],
    };
    const skippedHelp = "Ticks that this node has skipped, because an earlier one was unfinished";
    return [
      ...OUTCOMES.flatMap((outcome) =>
        toRows({ vouch_topic_tasks_total: [status[outcome], "Tasks by topic and outcome"] }, { topic, outcome }),
      ),
      ...toRows(series, { topic }),
      ...schedules.flatMap(({ name: schedule, skippedTotal = 0 }) =>
        toRows({ vouch_ticks_skipped_total: [skippedTotal, skippedHelp] }, { topic, schedule }),
      ),
    ];
  });
}

/** Each node reports its share, also 0, but nothing while it is still reading `<topic>.later`. */
export function retryingRows({ topicStatus, retrying }: NodeStatus): MetricRow[] {
  return topicStatus.flatMap(({ topic }) => {
    const shares = retrying.filter((share) => share.topic === topic);
    if (shares.some(({ count }) => count === null)) return [];
    const count = shares.reduce((sum, share) => sum + share.count!, 0);
    const seconds = Math.max(0, ...shares.map(({ oldestMs }) => oldestMs)) / 1_000;
    const series: Series = {
      vouch_topic_retrying: [count, "Unfinished tasks that have had a failed attempt, and go on by themselves"],
      vouch_topic_retrying_oldest_seconds: [
        seconds,
        "How long ago the oldest retrying task first failed; 0 if there is none",
      ],
    };
    return toRows(series, { topic });
  });
}

/** Only the node that owns partition 0 of `<topic>.later` reports these series. */
export function unresolvedTaskRows({ delayedTasks, oldestOpenMs }: NodeStatus): MetricRow[] {
  const delayedHelp = "Tasks of the topic that wait in <topic>.later for their time or their key";
  const oldestHelp = "How long ago the oldest unresolved task died or was parked; 0 if there is none";
  return Object.entries(oldestOpenMs).flatMap(([topic, ages]) => [
    ...toRows({ vouch_topic_delayed: [delayedTasks[topic] ?? 0, delayedHelp] }, { topic }),
    ...(["dead", "parked"] as const).flatMap((kind) =>
      toRows({ vouch_letters_oldest_seconds: [ages[kind] / 1_000, oldestHelp] }, { topic, kind }),
    ),
  ]);
}

export function wholeReadRows(byTopic: ReadonlyMap<string, number>): MetricRow[] {
  const help =
    "How often this node took over the waiting tasks without a snapshot, and read them all. Small topics have none";
  return [...byTopic].flatMap(([topic, count]) => toRows({ vouch_later_whole_reads_total: [count, help] }, { topic }));
}

export function topicHistograms({ topicStatus }: NodeStatus): string[] {
  return [
    histogramText(
      "vouch_topic_wait_seconds",
      "Time from a record's time, or its due time, to the first start of its task",
      WAIT_BOUNDS_MS,
      topicStatus.map(({ topic, waitTimes }) => ({ topic, ...waitTimes })),
    ),
    histogramText(
      "vouch_topic_run_seconds",
      "Time that an attempt ran, however it ended",
      RUN_BOUNDS_MS,
      topicStatus.map(({ topic, runTimes }) => ({ topic, ...runTimes })),
    ),
  ];
}

/** A node notices a partition that was added after its start only if it owns that partition. */
function partitionsOf({ topics, partitionCounts, core }: NodeStatus, topic: string): number {
  const number = topics.indexOf(topic);
  const owned = core.partitions.filter(({ pid }) => topicIndexOf(pid) === number && !isLater(pid));
  return Math.max(partitionCounts[number] ?? 0, ...owned.map(({ pid }) => partitionOf(pid) + 1));
}
