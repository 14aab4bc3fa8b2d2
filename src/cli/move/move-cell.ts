/**
 * Moves a stopped cell from ZooKeeper to the Kafka coordinator, for `vouch move-cell`.
 *
 * No transaction spans both, and the command can die at any point. So it has two writes that count, in this order:
 *
 *   ZooKeeper   the topic   who can start the cell
 *   open        no cell     nodes with ZooKeeper
 *   sealed      no cell     nobody; the command is repeated
 *   sealed      the cell    nodes with Kafka
 *
 * Invariants:
 *
 * - The cell is never open in both. A repeat also seals a ZooKeeper that was restored from a backup.
 * - All that can be checked is checked before the seal, because nothing undoes it.
 * - The records are copied as they are after the seal, and only into a topic without a cell. So a repeat never brings
 *   back a pause that was lifted after the move.
 * - The in-sync set and the epoch are copied too. For the first leader, the move is then an ordinary restart of all
 *   nodes: it waits for the old ones as R15d says, which may have been cut off rather than stopped.
 */
import {
  importCell,
  type OneOffOptions,
  prepareCellTopic,
  readCell,
} from "../../backends/coordinator/kafka/kafka-coordinator.ts";
import { type CellRecords, encodeRecords } from "../../backends/coordinator/record-store.ts";
import type { CellExport } from "../../backends/coordinator/zookeeper/cell-export.ts";
import {
  exportFromZooKeeper,
  type ZooKeeperCoordinatorOptions,
} from "../../backends/coordinator/zookeeper/zookeeper-coordinator.ts";
import { cellTagOf, listCellCommits } from "../../node/start-guards/group-owner.ts";
import { refuseNewerCommits } from "../../node/start-guards/stored-data.ts";
import { JOURNAL_RECORD_NAME, refuseForeignJournal } from "../../node/journal/journal-topic.ts";
import { withCode } from "../../backends/task-log/kafka/client/kafka-errors.ts";
import type { TaskAdmin, TaskLog } from "../../backends/task-log/task-log.ts";
import { ConfigurationError, describeError, VouchError } from "../../util/errors.ts";
import { closing } from "../../util/closing.ts";

export interface MoveOptions {
  readonly zookeeper: ZooKeeperCoordinatorOptions;
  readonly taskLog: Pick<TaskLog, "admin" | "journal">;
  /** The Kafka coordinator's topic. */
  readonly topic: string;
  readonly group: string;
  readonly journalTopic: string;
}

interface Move extends MoveOptions {
  readonly source: CellExport;
  readonly target: OneOffOptions;
  readonly admin: TaskAdmin;
}

/** Enough for a step with all records of a large cell. */
const KAFKA_REQUEST_MS = 20_000;

/**
 * Returns the records that were copied, or null if the topic had the cell already.
 * @throws ConfigurationError if the options do not name one cell; VouchError if nodes run, or a server fails
 */
export async function moveCell(options: MoveOptions): Promise<CellRecords | null> {
  const { zookeeper, taskLog, topic, journalTopic } = options;
  const { connectString, root, cell, onWarning } = zookeeper;
  const target = { taskLog, topic, cell, onWarning, requestMs: KAFKA_REQUEST_MS, like: [journalTopic], journalTopic };
  await using admin = closing(taskLog.admin());
  const result = await exportFromZooKeeper(zookeeper, async (source) => ({
    copied: await sealAndCopy({ ...options, source, target, admin }),
  }));
  if (result !== null) return result.copied;
  throw new ConfigurationError([
    `ZooKeeper ${connectString} has no cell "${cell}" in ${root}: expected the --cell and --zookeeper-root of its nodes`,
  ]);
}

async function sealAndCopy(move: Move): Promise<CellRecords | null> {
  const { source, target, topic } = move;
  const movedTo = await source.readMovedTo();
  const isSealed = movedTo !== null;
  if (isSealed && movedTo !== topic)
    throw new ConfigurationError([
      `the cell is sealed for the topic ${movedTo}: expected the --kafka-group-id of that topic, got ${move.group}`,
    ]);
  if (!isSealed) {
    refuseWhileListed("ZooKeeper", await source.listNodes(), "--session-ms");
    await source.complete();
  }
  const before = await source.readRecords();
  const isCopied = (await readUuid(target)) === before.uuid;
  if (isSealed && isCopied) return null;

  if (!isCopied) await refuseOtherGroup(move, before, isSealed);
  await refuseWhileInGroup(move, isCopied ? cellTagOf(before.uuid, "kafka") : null);
  if (!isCopied) {
    const found = await prepareCellTopic(target);
    if (found !== null && found.uuid !== before.uuid)
      throw new ConfigurationError([
        `the topic ${topic} has another cell: expected UUID ${before.uuid} or none, got ${found.uuid}. If a node has ` +
          `created that cell by mistake, stop it, delete the topic, and repeat the command`,
      ]);
  }

  if (!isSealed && !(await source.seal(topic)))
    throw new VouchError("refused", "a node or a command has used the cell just now: stop it, and repeat the command");
  if (isCopied) return null;
  const records = await source.readRecords();
  await importCell(target, { uuid: records.uuid, epoch: records.epoch, records: encodeRecords(records) });
  return records;
}

/** A user who has had only ZooKeeper so far usually lacks all ACLs on the topic. */
async function readUuid(target: OneOffOptions): Promise<string | null> {
  try {
    return (await readCell(target))?.uuid ?? null;
  } catch (error) {
    if (!withCode("TOPIC_AUTHORIZATION_FAILED")(error)) throw error;
    const toDo = `allow this user the topic ${target.topic} (vouch doctor --print --coordinator kafka gives the commands)`;
    throw new VouchError("refused", `${describeError(error)}; to do: ${toDo}`);
  }
}

/** A node that is cut off from ZooKeeper is still in its group. Members with the tag `allowed` may stay. */
async function refuseWhileInGroup({ admin, group }: Move, allowed: string | null): Promise<void> {
  const members = await admin.groupMembers?.(group);
  if (members !== undefined && members.cellTag !== allowed)
    refuseWhileListed(`group ${group}`, members.clientIds, "--kafka-session-ms");
}

function refuseWhileListed(where: string, nodes: readonly string[], sessionFlag: string): void {
  if (nodes.length === 0) return;
  throw new VouchError(
    "refused",
    `the cell is not stopped: ${where} lists ${nodes.toSorted().join(", ")}. Stop all nodes, and repeat the command. ` +
      `A node that was killed stays listed until its session ends (${sessionFlag})`,
  );
}

/**
 * Makes sure that the group, which names the topic, is this cell's, and that the records are its newest. A cell that
 * was sealed for a wrong group or cluster could not start anywhere.
 */
async function refuseOtherGroup(move: Move, records: CellRecords, isSealed: boolean): Promise<void> {
  const { admin, group, topic } = move;
  const commits = await admin.groupCommits(group);
  refuseNewerCommits(commits);
  const ofCells = listCellCommits(commits);
  const newest = ofCells.find(({ uuid }) => uuid === records.uuid);
  // Kafka deletes the commits of a group that has been empty for some days. The journal stays.
  if (newest === undefined && (ofCells.length > 0 || !(await hasOwnJournal(move, records)))) {
    const got = ofCells.length > 0 ? "commits of another cell" : "no commit, and no journal of this cell";
    throw new ConfigurationError([
      `group ${group} has ${got}: expected the --kafka-brokers, --kafka-group-id and --journal-topic of the cell's nodes`,
    ]);
  }
  if (newest === undefined || newest.epoch <= records.epoch) return;
  const advice = isSealed
    ? `The cell has run since its move, and ${topic} has lost its records: run vouch recover with --coordinator kafka (docs/operate/data-loss.md)`
    : "Check --zookeeper, --zookeeper-root and --cell. After a restore of ZooKeeper, start the cell there once";
  throw new ConfigurationError([
    `ZooKeeper has an old copy of the cell: its epoch is ${records.epoch}, and group ${group} has commits of epoch ` +
      `${newest.epoch}. ${advice}`,
  ]);
}

async function hasOwnJournal(
  { admin, taskLog, group, journalTopic: name }: Move,
  { topics }: CellRecords,
): Promise<boolean> {
  const record = topics.get(JOURNAL_RECORD_NAME);
  if (record === undefined || (await admin.describeTopic(name)) === null) return false;
  await using topic = closing(taskLog.journal(name));
  // "hashed" fits every journal, so only the group is compared.
  const { ends } = await refuseForeignJournal({ ...record, topic, name, group, journalIds: "hashed" });
  return record.topicId === undefined || record.topicId === ends.topicId;
}
