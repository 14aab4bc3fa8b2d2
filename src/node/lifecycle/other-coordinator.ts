/**
 * Refuses a starting node whose cell uses the other coordinator. A cell keeps its UUID when it moves from ZooKeeper to
 * Kafka, so the commits do not tell the two apart. With both, two leaders could give out the same task.
 *
 * | the node has | and the cell                    | what refuses it                                              |
 * | ------------ | ------------------------------- | ------------------------------------------------------------ |
 * | Kafka        | is in ZooKeeper                 | it creates no cell where one has run (`lost-cell.ts`)        |
 * | ZooKeeper    | has moved                       | the seal (`backends/coordinator/zookeeper/seal.ts`)                   |
 * | ZooKeeper    | is in Kafka, and has no seal    | `refuseCellInKafka`, which reads the cell's topic            |
 * | either       | has members with the other      | `refuseOtherMembers`, and later Kafka itself (`cellTagOf`)   |
 *
 * A cell has no seal if it began in Kafka, or if ZooKeeper was restored from a backup.
 */
import { readCell } from "../../backends/coordinator/kafka/kafka-coordinator.ts";
import { cellTagOf, type CoordinatorKind, listCellCommits } from "../start-guards/group-owner.ts";
import type { TaskAdmin, TaskLog } from "../../backends/task-log/task-log.ts";
import { ConfigurationError, describeError, VouchError } from "../../util/errors.ts";
import { OTHER_GROUP_WARNING } from "../../backends/task-log/group-warning.ts";

export interface CoordinatedNode {
  readonly coordinatorKind: CoordinatorKind;
  /** What this node's coordinator says; "" if it has no cell yet. */
  readonly clusterUuid: string;
  readonly cellTopic: string;
  readonly group: string;
  readonly taskLog: Pick<TaskLog, "admin" | "journal">;
  readonly admin: TaskAdmin;
  readonly onWarning: (message: string) => void;
}

/** For the requests to the cell's topic. A node with ZooKeeper has no session there. */
const REQUEST_MS = 2_000;

/**
 * A node calls this once it is registered, and so does `vouch doctor`. Writes nothing, and does nothing on a log
 * without servers.
 * @throws ConfigurationError; VouchError (retriable) while Kafka does not answer
 */
export async function refuseOtherCoordinator(node: CoordinatedNode): Promise<void> {
  if (node.admin.groupMembers === undefined) return;
  if (node.coordinatorKind === "zookeeper") await refuseCellInKafka(node);
  await refuseOtherMembers(node);
}

async function refuseOtherMembers({ coordinatorKind, clusterUuid, group, admin }: CoordinatedNode): Promise<void> {
  const other = coordinatorKind === "kafka" ? "zookeeper" : "kafka";
  const members = await admin.groupMembers?.(group);
  if (clusterUuid === "" || members?.cellTag !== cellTagOf(clusterUuid, other)) return;
  throw new ConfigurationError([
    `group ${group} has nodes of this cell with --coordinator ${other} (${members.clientIds.join(", ")}), and this ` +
      `node has ${coordinatorKind}. The cell has moved to Kafka: stop the nodes that use ZooKeeper, and run ` +
      `"vouch move-cell" again`,
  ]);
}

async function refuseCellInKafka(node: CoordinatedNode): Promise<void> {
  const { clusterUuid, cellTopic, group, admin } = node;
  const found = await readUuidInKafka(node);
  if (found === null) return;
  const isOwn = found === clusterUuid;
  // A node with a wrong option can leave a cell in the topic of a group that had no commits yet. That cell must not
  // lock out the one that has committed since.
  if (!isOwn && listCellCommits(await admin.groupCommits(group)).some(({ uuid }) => uuid === clusterUuid)) return;
  const advice = isOwn
    ? `ZooKeeper has its records from before the move: run "vouch move-cell" again, which seals them`
    : `"vouch move-cell" moves a cell only to Kafka, not back. Another cell needs a --kafka-group-id of its own. ` +
      OTHER_GROUP_WARNING;
  throw new ConfigurationError([
    `the cell of group ${group} is in the Kafka topic ${cellTopic}: expected --coordinator kafka, got --zookeeper. ${advice}`,
  ]);
}

/** A cell with ZooKeeper needs no ACL on that topic, and the topic may be another program's. Neither stops a node. */
async function readUuidInKafka({
  taskLog,
  admin,
  cellTopic: topic,
  onWarning,
}: CoordinatedNode): Promise<string | null> {
  let exists = false;
  try {
    exists = (await admin.describeTopic(topic)) !== null;
    return exists ? ((await readCell({ taskLog, topic, requestMs: REQUEST_MS }))?.uuid ?? null) : null;
  } catch (error) {
    if (!(error instanceof VouchError) || error.retriable) throw error;
    if (exists) onWarning(`whether the cell has moved to ${topic} is unknown: ${describeError(error)}`);
    return null;
  }
}
