/**
 * How many partitions a new `<topic>.later` gets, and the warning if an existing one leaves nodes without work. Vouch
 * alters no topic, so the warning gives the command.
 */
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import { PARTITIONS_PER_TOPIC_MAX } from "../../core/protocol/identity.ts";
import { usesKeys } from "../../core/protocol/settings.ts";
import { DUE_PARTITIONS_MIN, spreadOf } from "../../backends/task-log/later-layout.ts";
import type { OpenedTopic } from "./opened-topic.ts";

/** More partitions would only burden Kafka. These divide evenly among 2 to 6, 10, 12, 15, 20 or 30 nodes. */
const SPREAD_MAX = 60;

/**
 * Returns the number of all partitions for `<topic>.later` (`later-layout.ts`). Each of the `nodes` needs a due
 * partition, through which it takes tasks from full nodes. The cell may grow, and its size is often guessed best from
 * the topic's `partitions`. A topic with an order (`order: "key"`) or limits per key needs a co-partition for each of
 * its partitions, however many they are (R28). The calls of `onFailed` are few, and get the least.
 */
export function laterPartitionsFor(task: TaskType, partitions: number, nodes: number = 0): number {
  // The smallest `<topic>.later` serves three nodes, because it keeps no partition for decisions.
  const forNodes = nodes > DUE_PARTITIONS_MIN ? nodes : 0;
  const spread = usesKeys(task) ? partitions : Math.max(Math.min(partitions, SPREAD_MAX), forNodes);
  const duePartitions = Math.max(DUE_PARTITIONS_MIN, isUserDefined(task) ? spread + 1 : 0);
  return Math.min(PARTITIONS_PER_TOPIC_MAX, 1 + duePartitions);
}

/**
 * Returns "" unless `<topic>.later` keeps some of the topic's `nodes` from working. Shared co-partitions limit new
 * tasks too, so they get the warning before the cell has grown.
 */
export function smallLaterWarning(
  { task, partitions, laterPartitions }: Pick<OpenedTopic, "task" | "partitions" | "laterPartitions">,
  nodes: number,
): string {
  const { topic, laterTopic } = task;
  const usable = usesKeys(task) ? laterPartitions : spreadOf(laterPartitions);
  const wanted = usesKeys(task) ? partitions : nodes;
  if (!isUserDefined(task) || usable >= wanted) return "";
  const limit = usesKeys(task)
    ? `at most ${usable} nodes work on topic ${topic}, because its ${partitions} partitions share ${usable} ` +
      `co-partitions in ${laterTopic}`
    : `at most ${usable} of the ${nodes} nodes can take tasks of topic ${topic} from a full node, or run its delayed ` +
      `tasks, long retries and reruns, because ${laterTopic} has only ${1 + laterPartitions} partitions`;
  return (
    `${limit}; for more: kafka-topics.sh --bootstrap-server BROKER --alter --topic ${laterTopic} ` +
    `--partitions ${laterPartitionsFor(task, partitions, nodes)}, and restart the nodes`
  );
}
