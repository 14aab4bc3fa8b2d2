/** The Prometheus series by topic. A topic with a handler on this node has them from the node's start on. */
import { RUN_BOUNDS_MS, WAIT_BOUNDS_MS } from "../../../core/histogram.ts";
import { isLater, partitionOf, topicIndexOf } from "../../../core/protocol/identity.ts";
import type { NodeStatus } from "../../../admin/api/node-status.ts";
import { histogramText } from "./exposition.ts";
import { counter, gauge, type MetricRow } from "./metric-rows.ts";

const OUTCOMES = ["executed", "dropped", "dead", "parked"] as const;

export function topicRows(node: NodeStatus): MetricRow[] {
  return node.topicStatus.flatMap((status) => {
    const { topic } = status;
    const labels = { topic };
    return [
      ...OUTCOMES.map((outcome) =>
        counter("vouch_topic_tasks_total", "Tasks by topic and outcome", status[outcome], { topic, outcome }),
      ),
      counter(
        "vouch_topic_redelivered_total",
        "Finished records that Kafka delivered again. They count as dropped: subtract them from a throughput",
        status.redelivered,
        labels,
      ),
      counter("vouch_topic_attempts_total", "Attempts that started", status.started, labels),
      counter(
        "vouch_topic_attempts_failed_total",
        "Attempts of the topic that failed or ended unknown",
        status.failedAttempts,
        labels,
      ),
      ...(status.schedules ?? []).map(({ name: schedule, skippedTotal = 0 }) =>
        counter(
          "vouch_ticks_skipped_total",
          "Ticks that this node has skipped, because an earlier one was unfinished",
          skippedTotal,
          { topic, schedule },
        ),
      ),
      gauge("vouch_topic_running", "Handlers of the topic that run", status.running, labels),
      gauge(
        "vouch_topic_slots",
        "How many handlers of the topic may run on this node after slow start",
        status.slots,
        labels,
      ),
      gauge(
        "vouch_topic_current_slots",
        "How many handlers of the topic may run at present: fewer after a start, a crash or a blocked event loop",
        status.currentSlots,
        labels,
      ),
      gauge(
        "vouch_topic_backlog",
        "Unfinished tasks in this node's partitions, fetched or not; delayed tasks count once they are due",
        status.backlog,
        labels,
      ),
      gauge(
        "vouch_topic_runnable",
        "The part of the backlog that more nodes would finish sooner: the number to autoscale on",
        status.runnable,
        labels,
      ),
      gauge(
        "vouch_topic_partitions",
        "Partitions of the topic, as far as this node knows",
        partitionsOf(node, topic),
        labels,
      ),
      gauge(
        "vouch_topic_oldest_unfinished_seconds",
        "Age of the oldest unfinished task that this node has fetched, from its record's time or its due time",
        (status.oldest?.ageMs ?? 0) / 1_000,
        labels,
      ),
      gauge(
        "vouch_topic_standstill_seconds",
        "How long a due task has waited while none of the topic ran or ended on this node; 0 for a wait that you asked for",
        (status.standstill?.forMs ?? 0) / 1_000,
        labels,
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
    return [
      gauge("vouch_topic_retrying", "Unfinished tasks that have had a failed attempt, and go on by themselves", count, {
        topic,
      }),
      gauge(
        "vouch_topic_retrying_oldest_seconds",
        "How long ago the oldest retrying task first failed; 0 if there is none",
        seconds,
        { topic },
      ),
    ];
  });
}

/** Only the node that owns partition 0 of `<topic>.later` reports these series. */
export function unresolvedTaskRows({ delayedTasks, oldestOpenMs }: NodeStatus): MetricRow[] {
  return Object.entries(oldestOpenMs).flatMap(([topic, ages]) => [
    gauge("vouch_topic_delayed", "Tasks of the topic that wait in <topic>.later", delayedTasks[topic] ?? 0, { topic }),
    ...(["dead", "parked"] as const).map((kind) =>
      gauge(
        "vouch_letters_oldest_seconds",
        "How long ago the oldest unresolved task died or was parked; 0 if there is none",
        ages[kind] / 1_000,
        { topic, kind },
      ),
    ),
  ]);
}

export function wholeReadRows(byTopic: ReadonlyMap<string, number>): MetricRow[] {
  return [...byTopic].map(([topic, count]) =>
    counter(
      "vouch_later_whole_reads_total",
      "How often this node took over the waiting tasks without a snapshot, and read them all. Small topics have none",
      count,
      { topic },
    ),
  );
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
