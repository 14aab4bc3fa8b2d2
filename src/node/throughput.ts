/** Connects the writer of the node's tallies with the core's counters, the journal and the other nodes. */
import type { MemberInfo } from "../coordinator/coordinator.ts";
import type { Journal } from "../runtime/journal/journal.ts";
import { ThroughputWriter } from "../runtime/throughput/throughput-writer.ts";
import type { TopicCount } from "../wire/journal-throughput.ts";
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
  return core.topicCounts().map(({ topic, executed, dropped, redelivered = 0, dead, parked, failedAttempts }) => {
    return [topic, executed + dropped - redelivered + dead + parked, failedAttempts];
  });
}
