/** Connects the writer of the node's tallies with the core's counters, the journal and the other nodes. */
import type { MemberInfo } from "../../backends/coordinator/coordinator.ts";
import type { Journal } from "../journal/journal.ts";
import { ThroughputWriter } from "../journal/throughput/throughput-writer.ts";
import type { TopicCount } from "../journal/format/journal-throughput.ts";
import type { RunningCore, RuntimeOptions } from "./options.ts";

export function openThroughputWriter(
  { nodeId, journalTopic, taskLog, log }: RuntimeOptions,
  journal: Journal,
  members: () => readonly MemberInfo[],
): ThroughputWriter {
  return new ThroughputWriter({
    node: nodeId,
    journalTopic,
    producer: taskLog.producer(),
    reader: journal.throughput,
    head: () => journal.headIfSettled,
    rank: () => members().filter((member) => member.nodeId < nodeId).length,
    log,
  });
}

/** A record that Kafka has delivered again was counted when it first ended. */
export function totalsOf(core: RunningCore): TopicCount[] {
  return core.topicCounts().map(({ topic, executed, dropped, redelivered, dead, parked, failedAttempts }) => {
    return [topic, executed + dropped - redelivered + dead + parked, failedAttempts];
  });
}
