/**
 * Gives some runs marked topics with a keeping time of seconds, so that the leader deletes records while the faults come
 * (R34). Another cell may read the same topics, and lag behind. checkers/trimming.ts judges each deletion.
 */
import { decodeWatermarks } from "../../../src/backends/coordinator/records.ts";
import { partitionKey } from "../../../src/backends/task-log/partition-positions.ts";
import { metadataOf } from "../../core/one-member.ts";
import type { SimulationSettings } from "./observer.ts";
import { FIRST_TOPIC, NEW_TOPIC } from "./partition-numbers.ts";
import type { Random } from "./random.ts";
import type { Simulation } from "./simulation.ts";

const TRIMMING_SHARE = 0.3;
const OTHER_GROUP = "other-cell";
const OTHER_COMMITS_EVERY_MS = 300;

export function withTrimming(random: Random, settings: SimulationSettings): SimulationSettings {
  if (!random.chance(TRIMMING_SHARE)) return settings;
  const trimming = {
    keepsMs: random.pick([0, 2_000, 2_000, 10_000]),
    marked: random.pick([[FIRST_TOPIC], [FIRST_TOPIC], [FIRST_TOPIC, NEW_TOPIC], [NEW_TOPIC]]),
    hasOtherCell: random.chance(0.4),
  };
  return { ...settings, trimming };
}

/** Marks the topics, and puts each deletion into the history, with what the cells had stored at that moment. */
export function beginTrimming(simulation: Simulation): void {
  const { kafka, history, settings, coordinator } = simulation;
  const { brokers } = kafka;
  const { marked = [], keepsMs = 0, hasOtherCell = false } = settings.trimming ?? {};
  for (const topic of marked) brokers.keepingTimesMs.set(topic, keepsMs);
  if (hasOtherCell) runOtherCell(simulation);
  brokers.onTrim = ({ process, topic, partition, from, to }) => {
    const number = kafka.topicPartitions.findIndex((each) => each.topic === topic && each.partition === partition);
    if (number >= 0) kafka.logStart[number] = to;
    const key = partitionKey(topic, partition);
    const other = brokers.coordinator.groups.get(OTHER_GROUP)?.offsets;
    history.add({
      type: "trimmed",
      at: simulation.now,
      node: process.name,
      pid: process.pid,
      topic,
      partition: number,
      from,
      to,
      watermark: decodeWatermarks(coordinator.read("watermarks"))?.partitions[key]?.[1] ?? 0,
      otherCommit: other === undefined ? null : (other.get(key)?.position ?? 0),
    });
  };
}

/** Only its commits are simulated. It begins with one in each topic, and an operator sets some of the later ones. */
function runOtherCell({ kafka, time, random: ofRun }: Simulation): void {
  const random = ofRun.split("other cell");
  const group = kafka.otherGroup(OTHER_GROUP);
  const commit = (number: number, position: number): void => {
    const place = kafka.topicPartitions[number]!;
    const logEpoch = kafka.log[number]![position - 1]?.leaderEpoch ?? -1;
    const metadata = place.partition > 0 && random.chance(0.2) ? "" : metadataOf({ position, logEpoch });
    group.store(null, 0, { ...place, position, metadata });
  };
  for (const [number, { partition }] of kafka.topicPartitions.entries()) if (partition === 0) commit(number, 0);
  const advance = (): void => {
    const number = random.below(kafka.topicPartitions.length);
    const { topic, partition } = kafka.topicPartitions[number]!;
    const position = group.offsets.get(partitionKey(topic, partition))?.position ?? 0;
    const backlog = kafka.log[number]!.length - position;
    if (backlog > 0) commit(number, position + 1 + random.below(Math.ceil(backlog / 4)));
    time.after(OTHER_COMMITS_EVERY_MS, advance);
  };
  time.after(OTHER_COMMITS_EVERY_MS, advance);
}
