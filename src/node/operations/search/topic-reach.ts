/**
 * How far back a topic still has all its records. A search must say so, because it also reads older dead letters. With
 * one of 15:24 and a topic that begins at 15:30, "back to 15:24" would deny a task that has succeeded at 15:26.
 */
import { type NamedLog, PartitionReader } from "../../../backends/task-log/partition-reader.ts";
import type { GroupOffset } from "../../../backends/task-log/task-log.ts";
import { counted, timeText } from "../../../admin/text/words.ts";

export interface TopicReach {
  readonly topic: string;
  /** The latest first record among the partitions that have lost records; 0 if none of them has one with a time. */
  readonly fromMs: number;
  /** How many partitions have lost all their records. Nothing says how new those were. */
  readonly emptied: number;
}

const NAMED_MAX = 3;
/** Kafka returns the first batch whole, however small the limit is. */
const READ_BYTES = 1_024;

/** Returns null if the topic has lost no record. */
export async function readReach(log: NamedLog, offsets: readonly GroupOffset[]): Promise<TopicReach | null> {
  const cut = offsets.filter(({ logStart }) => logStart > 0);
  if (cut.length === 0) return null;
  const left = cut.filter(({ logStart, logEnd }) => logStart < logEnd);
  const times = left.map(async ({ partition, logStart }) => {
    const { records } = await new PartitionReader(log, partition, { mayEndEarly: true }).read(logStart, READ_BYTES);
    return Math.min(records[0]?.timestampMs ?? 0, Date.now());
  });
  return { topic: log.name, fromMs: Math.max(0, ...(await Promise.all(times))), emptied: cut.length - left.length };
}

/** Names the topics that reach back least. */
export function reachText(reaches: readonly TopicReach[]): string {
  const named = reaches.toSorted((a, b) => b.emptied - a.emptied || b.fromMs - a.fromMs).slice(0, NAMED_MAX);
  const texts = named.map(({ topic, fromMs, emptied }) => {
    const facts = [
      ...(fromMs > 0 ? [`reaches back to ${timeText(fromMs)}`] : []),
      ...(emptied > 0 ? [`has no record left in ${counted(emptied, "partition")}`] : []),
    ];
    return `${topic} ${facts.join(" and ") || "lacks its oldest records"}`;
  });
  if (reaches.length > NAMED_MAX)
    texts.push(`old records are gone in ${counted(reaches.length - NAMED_MAX, "more topic")}`);
  return `${texts.join(", ")}; an older task is found only by its copy in .later, .dead or .parked`;
}
