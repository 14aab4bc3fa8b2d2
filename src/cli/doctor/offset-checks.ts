/** The checks of `vouch doctor` that the group's offsets still exist, and that Kafka keeps them through a stop. */
import { decodeTopic } from "../../backends/coordinator/records.ts";
import type { GroupReport } from "../../backends/task-log/kafka/inspection/inspection.ts";
import type { CellFindings } from "./cell-checks.ts";
import { type Finding, finding } from "./finding.ts";

/** Kafka's default: 7 days. */
const RETENTION_MINUTES_MIN = 10_080;

export function checkOffsets(
  group: string,
  { commits, offsetsRetentionMinutes: minutes }: Pick<GroupReport, "commits" | "offsetsRetentionMinutes">,
  { clusterUuid, topicRecords }: Omit<CellFindings, "findings">,
): readonly Finding[] {
  const findings: Finding[] = [];
  const cost = "the waiting tasks are in doubt, unless the nodes were stopped cleanly and ran 0.5.0 or later";
  // A cell whose topics all still wait for their start has never committed.
  const starts = [...(topicRecords?.values() ?? [])].map((text) => decodeTopic(text)?.startAt);
  const isWaiting = starts.length > 0 && starts.every((startAt) => startAt === "wait");
  if (clusterUuid !== null && clusterUuid !== "" && !isWaiting && commits.length === 0) {
    const text = `the cell has started before, but group ${group} has no offsets. If they have expired, ${cost}`;
    findings.push(finding("warning", "group", text, "after the start, look for parked tasks with vouch failed"));
  }
  if (minutes === null) return findings;
  const text = `offsets.retention.minutes is ${minutes}: after a longer stop, ${cost}`;
  const remedy = `raise it above your longest stop, and to at least ${RETENTION_MINUTES_MIN}`;
  findings.push(
    minutes < RETENTION_MINUTES_MIN ? finding("warning", "group", text, remedy) : finding("ok", "group", text),
  );
  return findings;
}
