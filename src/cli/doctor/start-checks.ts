/** The check of `vouch doctor` that no new topic would wait for a `startAt`, as `topic-start.ts` decides it in a node. */
import { decodeTopic } from "../../backends/coordinator/records.ts";
import type { TaskAdmin } from "../../backends/task-log/task-log.ts";
import { describeOlderRecords, startOf } from "../../node/topics/topic-start.ts";
import { isUserDefined } from "../../tasks/definition/task-type.ts";
import { mapConcurrently } from "../../util/map-concurrently.ts";
import { answerWithin } from "../../util/waiting.ts";
import type { CellFindings } from "./cell-checks.ts";
import { type Finding, finding } from "./finding.ts";
import type { DoctorTarget } from "./plan.ts";

export async function checkStarts(
  { config, tasks, timeoutMs }: DoctorTarget,
  admin: Pick<TaskAdmin, "groupOffsets">,
  { clusterUuid, topicRecords }: CellFindings,
): Promise<readonly Finding[]> {
  if (clusterUuid === null || topicRecords === undefined) return [];
  const undecided = tasks.filter(isUserDefined).filter(({ topic, startAt }) => {
    const record = decodeTopic(topicRecords.get(topic) ?? "");
    return (startAt ?? config.startAt) === "wait" && (record === null || startOf(record) === "wait");
  });
  const findings = await mapConcurrently(undecided, async ({ topic }) => {
    // Other checks report a topic that is missing, forbidden or without a leader.
    const offsets = await answerWithin(admin.groupOffsets(config.kafkaGroupId, topic), timeoutMs).catch(() => []);
    const question = describeOlderRecords(offsets, config.kafkaGroupId, clusterUuid);
    return question === "" ? [] : [finding("problem", "topics", `topic ${topic} would wait: it ${question}`)];
  });
  return findings.flat();
}
