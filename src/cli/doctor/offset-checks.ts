/** The checks of `vouch doctor` that the group's offsets still exist, and that Kafka keeps them through a stop. */
import type { GroupReport } from "../../backends/task-log/kafka/inspection/inspection.ts";
import { type Finding, finding } from "./finding.ts";

/** Kafka's default: 7 days. */
const RETENTION_MINUTES_MIN = 10_080;

/** `uuid` is "" for a cell that has never run, and null if it cannot be read. */
export function checkOffsets(
  group: string,
  { commits, offsetsRetentionMinutes: minutes }: Pick<GroupReport, "commits" | "offsetsRetentionMinutes">,
  uuid: string | null,
): readonly Finding[] {
  const findings: Finding[] = [];
  const cost = "the waiting tasks are in doubt, unless the nodes were stopped cleanly and ran 0.5.0 or later";
  if (uuid !== null && uuid !== "" && commits.length === 0) {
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
