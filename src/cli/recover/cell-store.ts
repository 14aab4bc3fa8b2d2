/** What `vouch recover` needs of a coordinator, beyond a command's ordinary visit. There is one for each kind. */
import { cellTopicOf, journalTopicOf } from "../../config/node-config.ts";
import type { NodeConfig } from "../../config/option-table.ts";
import type { Coordinator, VisitedCell, VisitedTopics } from "../../backends/coordinator/coordinator.ts";
import { hasMoveBegun } from "../../backends/coordinator/kafka/begun-move.ts";
import { findCellViolations } from "../../backends/coordinator/kafka/cell-topic.ts";
import { hasCellExpired, replaceExpiredCell } from "../../backends/coordinator/kafka/expired-cell.ts";
import { importCell, openKafkaCoordinator, readCell } from "../../backends/coordinator/kafka/kafka-coordinator.ts";
import { type CellRecords, encodeRecords } from "../../backends/coordinator/record-store.ts";
import { restoreInZooKeeper } from "../../backends/coordinator/zookeeper/zookeeper-coordinator.ts";
import { openCoordinator, zooKeeperOptions } from "../../node/lifecycle/backends.ts";
import { refuseOtherCoordinator } from "../../node/lifecycle/other-coordinator.ts";
import type { TaskAdmin, TaskLog } from "../../backends/task-log/task-log.ts";
import { ConfigurationError } from "../../util/errors.ts";
import { refusal } from "./refusal.ts";

export interface CellStore {
  readonly visit: Coordinator["visit"];
  /** The ids of the nodes that are registered. */
  listNodes(): Promise<readonly string[]>;
  /** Returns null if the cell is lost. */
  readUuid(): Promise<string | null>;
  /** For a lost cell. Throws if it lives on in the other coordinator, or could not be written. */
  refuseRestore(): Promise<void>;
  /** The UUIDs of other cells that the options could have meant, by where they are. */
  readNeighbours(): Promise<ReadonlyMap<string, string>>;
  /** Until this has ended, the cell is still lost, and no node starts. */
  restore(records: CellRecords): Promise<void>;
}

export interface Servers {
  readonly config: NodeConfig;
  readonly taskLog: Pick<TaskLog, "admin" | "journal">;
  readonly admin: TaskAdmin;
  readonly onWarning: (message: string) => void;
}

/** Enough for a step with all records of a large cell. */
const KAFKA_REQUEST_MS = 20_000;
const EXPIRY_POLL_MS = 200;

export function openCellStore(servers: Servers, stack: AsyncDisposableStack): CellStore {
  return servers.config.coordinator === "kafka" ? openInKafka(servers, stack) : openInZooKeeper(servers, stack);
}

async function listMembers(cell: VisitedCell): Promise<readonly string[]> {
  return (await cell.observe()).members.map(({ nodeId }) => nodeId);
}

function openInZooKeeper(servers: Servers, stack: AsyncDisposableStack): CellStore {
  const { config, onWarning } = servers;
  const options = { ...zooKeeperOptions(config), onWarning };
  const coordinator = stack.adopt(openCoordinator(config, onWarning), (opened) => opened.close());
  return {
    visit: (use) => coordinator.visit(use),
    listNodes: async () => (await coordinator.visit(listMembers)) ?? [],
    async readUuid() {
      // A node that is refused after the loss leaves a cell without topics.
      const list = await coordinator.visit((cell) => cell.readTopicList());
      return (list?.topics.length ?? 0) === 0 ? null : restoreInZooKeeper(options, (target) => target.readUuid());
    },
    refuseRestore: () =>
      refuseOtherCoordinator({
        ...servers,
        coordinatorKind: "zookeeper",
        clusterUuid: "",
        cellTopic: cellTopicOf(config),
        group: config.kafkaGroupId,
      }),
    readNeighbours: () => restoreInZooKeeper(options, (target) => target.readNeighbours()),
    restore: (records) => restoreInZooKeeper(options, (target) => target.write(records)),
  };
}

function openInKafka({ config, taskLog, admin, onWarning }: Servers, stack: AsyncDisposableStack): CellStore {
  const { cell, sessionMs } = config;
  const topic = cellTopicOf(config);
  const shared = { taskLog, topic, cell, onWarning };
  const journalTopic = journalTopicOf(config);
  const target = { ...shared, requestMs: KAFKA_REQUEST_MS, like: [journalTopic], journalTopic };
  const coordinator = stack.adopt(openKafkaCoordinator({ ...shared, sessionMs }), (opened) => opened.close());
  const visit = async <T>(use: (visited: VisitedCell & VisitedTopics) => Promise<T>): Promise<T | null> =>
    (await hasCellExpired(target)) ? null : coordinator.visit(use);
  /** After all nodes were killed, nobody has expired their sessions. A visit does, once it has seen them silent. */
  const listLiveMembers = async (visited: VisitedCell): Promise<readonly string[]> => {
    for (const giveUpAt = performance.now() + 2 * sessionMs; ; await Bun.sleep(EXPIRY_POLL_MS)) {
      const nodes = await listMembers(visited);
      if (nodes.length === 0 || performance.now() > giveUpAt) return nodes;
    }
  };
  return {
    visit,
    listNodes: async () => (await visit(listLiveMembers)) ?? [],
    readUuid: async () => ((await hasCellExpired(target)) ? null : ((await readCell(target))?.uuid ?? null)),
    async refuseRestore() {
      if (await hasMoveBegun(taskLog, topic))
        throw refusal(`the cell's move from ZooKeeper to the topic ${topic} is unfinished: run vouch move-cell again`);
      const violations = await findCellViolations(admin, topic);
      if (violations.length > 0)
        throw new ConfigurationError([...violations, `or delete ${topic}, which holds no cell`]);
    },
    readNeighbours: async () => new Map(),
    async restore(records) {
      const contents = { uuid: records.uuid, epoch: records.epoch, records: encodeRecords(records) };
      await ((await hasCellExpired(target)) ? replaceExpiredCell(target, contents) : importCell(target, contents));
    },
  };
}
