/**
 * Keeps a node from creating a new cell where one has run before. With `--coordinator kafka`, an empty topic looks like
 * a new cell. But the topic may have been deleted, or the cell may still have its records in ZooKeeper. A new cell
 * would then lack the pauses, cancels and schedules, and its epochs would begin again at 1. So a starting node and
 * `vouch doctor` look for the traces of a cell: a move that has begun, the group's commits, and the journal.
 *
 * With ZooKeeper, the commits reveal a lost cell in `group-owner.ts`, and the journal does in `refuseLostWatermarks`.
 */
import type { TaskType } from "../../tasks/definition/task-type.ts";
import type { Coordinator, WatermarkRecord } from "../../backends/coordinator/coordinator.ts";
import { encodeRecord, INITIAL_WATERMARKS } from "../../backends/coordinator/records.ts";
import { hasMoveBegun } from "../../backends/coordinator/kafka/begun-move.ts";
import { cellTopicOf, journalTopicOf } from "../../config/node-config.ts";
import type { DerivedConfig } from "../../config/relations.ts";
import { LATER_FROM } from "../../core/protocol/identity.ts";
import { WAITING_PARTITION } from "../../tasks/records/later.ts";
import type { PartitionCommit, TaskAdmin, TaskLog } from "../../backends/task-log/task-log.ts";
import { ConfigurationError } from "../../util/errors.ts";
import { refuseForeignJournal } from "../journal/journal-topic.ts";
import { listCellCommits } from "./group-owner.ts";
import { OTHER_GROUP_WARNING } from "../../backends/task-log/group-warning.ts";
import { RECOVER_ADVICE } from "../../backends/coordinator/recover-advice.ts";
import { closing } from "../../util/closing.ts";

const FOR_ANOTHER_CELL = `For another cell, choose another --kafka-group-id. ${OTHER_GROUP_WARNING}`;

export interface NewCell {
  readonly taskLog: Pick<TaskLog, "admin" | "journal">;
  readonly tasks: readonly Pick<TaskType, "topic" | "laterTopic">[];
  readonly config: Omit<DerivedConfig, "coordinator">;
}

/**
 * Call this if the cell's topic holds no cell. Writes nothing.
 * @param commits the group's commits, if the caller has them already
 * @throws ConfigurationError if there was a cell; VouchError (retriable) while Kafka does not answer
 */
export async function refuseLostCell(cell: NewCell, commits?: readonly PartitionCommit[]): Promise<void> {
  const { taskLog, config } = cell;
  const [group, name, cellTopic] = [config.kafkaGroupId, journalTopicOf(config), cellTopicOf(config)];
  if (await hasMoveBegun(taskLog, cellTopic))
    throw new ConfigurationError([
      `the cell's move from ZooKeeper to the topic ${cellTopic} is unfinished; to do: run "vouch move-cell" again`,
    ]);
  await using admin = closing(taskLog.admin());
  const [newest] = listCellCommits(commits ?? (await admin.groupCommits(group)));
  if (newest !== undefined) {
    const trace = `group ${group} has a cell's commits in topic ${newest.topic}`;
    throw refusal(cell, trace, createLine(cell, newest.uuid, String(newest.epoch)));
  }
  // A cell that has had no task yet has left no trace, but its nodes are in the group. Doctor checks those by itself.
  const members = commits === undefined ? await admin.groupMembers?.(group) : undefined;
  if (members !== undefined && members.cellTag !== "")
    throw new ConfigurationError([
      `${noCellText(cell)}, but group ${group} has running nodes (${members.clientIds.join(", ")}); ` +
        `to do: if they use ZooKeeper, ${config.isCoordinatorImplied === true ? "give it to this node, or " : ""}stop them and run vouch move-cell. ` +
        FOR_ANOTHER_CELL,
    ]);
  if ((await admin.describeTopic(name)) === null) return;
  await using topic = closing(taskLog.journal(name));
  const { ends, tail } = await refuseForeignJournal({ ...config, group, topic, name });
  // After a stop beyond all retentions, the end of the empty journal is the only trace.
  if (ends.logEnd === 0) return;
  // The journal names neither the cell's UUID nor its epoch. Without commits, no UUID is wrong.
  const blanks = "with any 32 hex digits as UUID, and a number above the cell's last epoch as EPOCH";
  const trace = `the journal ${name} ${tail.length > 0 ? `has records of group ${group}` : "had records, which have expired"}`;
  if (cell.tasks.length === 0) throw refusal(cell, trace, "(name the task modules to see it)");
  const watermarks = encodeRecord({ ...INITIAL_WATERMARKS, partitions: await listLogStarts(cell, admin) });
  throw refusal(cell, trace, `${createLine(cell, "UUID", "EPOCH", watermarks)}, ${blanks}`);
}

/**
 * Refuses a node if only the journal is left of its cell, so that nothing says how far the partitions have come. Call
 * this before the node lists its topics. Writes nothing, and does nothing on a log without servers.
 * @throws ConfigurationError; VouchError (retriable) while a server does not answer
 */
export async function refuseLostWatermarks(cell: NewCell, coordinator: Coordinator, admin: TaskAdmin): Promise<void> {
  const { taskLog, config } = cell;
  const [group, name] = [config.kafkaGroupId, journalTopicOf(config)];
  if (admin.hasExclusiveGroups !== true || !(await looksNew(coordinator))) return;
  if ((await admin.describeTopic(name)) === null || listCellCommits(await admin.groupCommits(group)).length > 0) return;
  await using topic = closing(taskLog.journal(name));
  const { ends } = await refuseForeignJournal({ ...config, group, topic, name });
  // Another node of a new cell may have written to the journal meanwhile. But it has listed its topics before that.
  if (ends.logEnd === 0 || !(await looksNew(coordinator))) return;
  const partitions = await listLogStarts(cell, admin);
  if (Object.keys(partitions).length === 0) return;
  throw new ConfigurationError([
    `ZooKeeper has no watermarks of this cell, and group ${group} has no commits, but the journal ${name} shows that ` +
      "a cell has run here, so finished tasks could run again; to do: if the data was lost, " +
      `${RECOVER_ADVICE}. Otherwise check --cell, --zookeeper and --zookeeper-root. To begin afresh, delete the ` +
      `journal. A restore by hand (docs/operate/data-loss.md) needs these watermarks: ${encodeRecord({ ...INITIAL_WATERMARKS, partitions })}`,
  ]);
}

async function looksNew(coordinator: Coordinator): Promise<boolean> {
  const { topics } = await coordinator.changeTopicList((list) => list);
  return topics.length === 0 && Object.keys((await coordinator.readWatermarks()).value.partitions).length === 0;
}

/**
 * A partition with neither a commit nor a watermark looks new (R15c), so its finished tasks would run again. With a
 * watermark at its first record, all of its tasks are in doubt instead.
 */
async function listLogStarts({ tasks, config }: NewCell, admin: TaskAdmin): Promise<Record<string, WatermarkRecord>> {
  const rows: Record<string, WatermarkRecord> = {};
  for (const { topic, laterTopic } of tasks)
    for (const name of [topic, laterTopic]) {
      if ((await admin.describeTopic(name)) === null) continue;
      for (const { partition, logStart, logEnd } of await admin.groupOffsets(config.kafkaGroupId, name))
        if (logStart < logEnd && (name === topic || partition !== WAITING_PARTITION))
          rows[`${topic}#${name === topic ? partition : LATER_FROM + partition}`] = [
            logStart,
            logStart,
            config.dedupEpoch,
          ];
    }
  return rows;
}

/** The record with which an operator puts the cell back into its topic. */
function createLine({ config }: NewCell, uuid: string, epoch: string, watermarks?: string): string {
  const records = watermarks === undefined ? "" : `,"records":${JSON.stringify([["watermarks", watermarks]])}`;
  return `{"vouch":1,"type":"create","cell":"${config.cell}","uuid":"${uuid}","epoch":${epoch}${records}}`;
}

/** A forgotten variable is far likelier than a lost topic, and no remedy for the latter would be right for it. */
function noCellText({ config }: NewCell): string {
  const question = "is ZOOKEEPER_CONNECT (--zookeeper) missing? Without it, Kafka is the coordinator, and ";
  return `${config.isCoordinatorImplied === true ? question : ""}topic ${cellTopicOf(config)} holds no cell`;
}

function missingZooKeeperAdvice({ config }: NewCell): string {
  return config.isCoordinatorImplied === true
    ? "if the cell has a ZooKeeper, give it, and change nothing else. Otherwise, "
    : "";
}

function refusal(cell: NewCell, trace: string, line: string): ConfigurationError {
  return new ConfigurationError([
    `${noCellText(cell)}, but one has run here: ${trace}; to do: ${missingZooKeeperAdvice(cell)}if the topic was lost, ` +
      `${RECOVER_ADVICE}. If that cell's records are in ZooKeeper, stop all nodes and run vouch move-cell. ` +
      `${FOR_ANOTHER_CELL}. A restore by hand (docs/operate/data-loss.md) needs this line: ${line}`,
  ]);
}
