/** The checks of `vouch doctor` for `--coordinator kafka`: the cell's topic holds a cell, or a node may create one. */
import { cellTopicOf } from "../../config/node-config.ts";
import { refuseOtherCell } from "../../backends/coordinator/kafka/cell-topic.ts";
import { readCell } from "../../backends/coordinator/kafka/kafka-coordinator.ts";
import { TOPIC_PREFIX } from "../../backends/coordinator/record-store.ts";
import { refuseLostCell } from "../../node/start-guards/lost-cell.ts";
import type { PartitionCommit, TaskLog } from "../../backends/task-log/task-log.ts";
import { answerWithin } from "../../util/waiting.ts";
import { type Finding, finding, runCheck } from "./finding.ts";
import type { DoctorTarget } from "./plan.ts";

/** What the checks of a coordinator have found. */
export interface CellFindings {
  readonly findings: readonly Finding[];
  /** "" for a cell that has never run. null: not known. */
  readonly clusterUuid: string | null;
  /** By task topic: the text of the cell's record, if it has one. Absent if not known. */
  readonly topicRecords?: ReadonlyMap<string, string> | undefined;
}

export async function checkCellInKafka(
  { config, tasks, timeoutMs }: DoctorTarget,
  taskLog: TaskLog,
  commits: Promise<readonly PartitionCommit[]>,
): Promise<CellFindings> {
  const topic = cellTopicOf(config);
  let clusterUuid: string | null = null;
  let topicRecords: CellFindings["topicRecords"];
  const findings = await runCheck("topics", `reading ${topic} failed`, async () => {
    const options = { taskLog, topic, cell: config.cell, requestMs: timeoutMs };
    const cell = await answerWithin(readCell(options), timeoutMs);
    refuseOtherCell(options, cell?.cell ?? null);
    if (cell === null) await answerWithin(refuseLostCell({ config, taskLog, tasks }, await commits), timeoutMs);
    clusterUuid = cell?.uuid ?? "";
    const texts = tasks.map((task) => [task.topic, cell?.records.get(TOPIC_PREFIX + task.topic) ?? ""] as const);
    topicRecords = new Map(texts.filter(([, text]) => text !== ""));
    const text = cell === null ? `the cell is new; a node will create it in ${topic}` : `topic ${topic} holds the cell`;
    return [finding("ok", "topics", text)];
  });
  return { findings, clusterUuid, topicRecords };
}
