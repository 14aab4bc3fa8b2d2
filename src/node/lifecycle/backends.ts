/**
 * Opens the task log and the coordinator that the options choose: Kafka with ZooKeeper, Kafka alone, or the embedded
 * stand-ins in `--data-dir`. Nodes and commands both use this.
 */
import type { KafkaConfig } from "../../config/kafka-options.ts";
import { cellTopicOf, journalTopicOf } from "../../config/node-config.ts";
import type { NodeConfig } from "../../config/option-table.ts";
import type { DerivedConfig } from "../../config/relations.ts";
import type { Coordinator } from "../../backends/coordinator/coordinator.ts";
import { openEmbeddedCoordinator } from "../../backends/coordinator/embedded/embedded-coordinator.ts";
import {
  type KafkaCoordinatorOptions,
  openKafkaCoordinator,
} from "../../backends/coordinator/kafka/kafka-coordinator.ts";
import {
  openZooKeeperCoordinator,
  type ZooKeeperCoordinatorOptions,
} from "../../backends/coordinator/zookeeper/zookeeper-coordinator.ts";
import { type NewCell, refuseLostCell } from "../start-guards/lost-cell.ts";
import type { FileMonitor } from "../../util/files/file-monitor.ts";
import { TlsFiles } from "../../util/files/tls-files.ts";
import { openEmbeddedTaskLog } from "../../backends/task-log/embedded/embedded-task-log.ts";
import { kafkaAccess } from "../../backends/task-log/kafka/access/kafka-access.ts";
import { BrokerHealth } from "../../backends/task-log/kafka/client/broker-health.ts";
import type { KafkaTaskLogOptions } from "../../backends/task-log/kafka/client/client.ts";
import { openKafkaTaskLog } from "../../backends/task-log/kafka/index.ts";
import { clientIdOf, type TaskLog } from "../../backends/task-log/task-log.ts";

type LogOption = "dataDir" | keyof KafkaConfig;
type CoordinatorOption = "dataDir" | "cell" | "sessionMs" | Extract<keyof NodeConfig, `zookeeper${string}`>;
type KafkaCoordinatorOption = "cell" | "sessionMs" | "kafkaGroupId";
type Warn = (message: string) => void;

/** The image sets `VOUCH_DATA_DIR` to this folder, also for containers that use servers. */
export const IMAGE_DATA_DIR = "/data";

/**
 * If a command is given both servers and a folder, it uses the servers. Warn, because the user may expect the folder.
 */
export function warnOfUnusedDataDir(dataDir: string, servers: string, onWarning: Warn): void {
  if (dataDir !== "" && dataDir !== IMAGE_DATA_DIR)
    onWarning(`--data-dir ${dataDir} is not used, because ${servers} is given`);
}

/** @throws ConfigurationError if a file with a certificate or a secret is not valid */
export function openTaskLog(
  config: Pick<NodeConfig, LogOption> & { readonly taskTopics?: readonly string[] },
  nodeId: string,
  onWarning: Warn,
  files?: FileMonitor,
): TaskLog {
  if (config.kafkaBrokers.length === 0)
    return openEmbeddedTaskLog({ directory: config.dataDir, taskTopics: config.taskTopics });
  return openKafkaTaskLog(kafkaLogOptions(config, nodeId, onWarning, files));
}

function kafkaLogOptions(
  config: KafkaConfig,
  nodeId: string,
  onWarning: Warn,
  files?: FileMonitor,
): KafkaTaskLogOptions {
  const access = kafkaAccess(
    config,
    "--kafka",
    files ?? { listener: (problem) => problem !== null && onWarning(problem) },
  );
  return { ...access, brokers: config.kafkaBrokers, clientId: clientIdOf(nodeId), onWarning };
}

/** Close the coordinator first: it may use the task log. */
export function openNodeBackends(
  config: DerivedConfig & Pick<NewCell, "tasks"> & { readonly taskTopics: readonly string[] },
  onWarning: Warn,
  files: FileMonitor,
): { readonly coordinator: Coordinator; readonly taskLog: TaskLog } {
  if (config.coordinator !== "kafka") {
    const coordinator = openCoordinator(config, onWarning, files);
    return { coordinator, taskLog: openTaskLog(config, config.nodeId, onWarning, files) };
  }
  // Shared, so that the node raises its alarm also if only the beats are throttled.
  const health = new BrokerHealth(config.kafkaBrokers);
  const options = { ...kafkaLogOptions(config, config.nodeId, onWarning, files), health };
  const taskLog = openKafkaTaskLog({ ...options, isPaced: true });
  // With the node's client id, a quota that slows the tasks would also delay the beats, and so end the leases. This log
  // needs no `close`: the coordinator closes the connections that it opens.
  const beats = openKafkaTaskLog({ ...options, clientId: `${options.clientId}-coordinator` });
  const coordinator = openKafkaCoordinator({
    ...kafkaCoordinatorOptions(config, { admin: () => taskLog.admin(), journal: beats.journal.bind(beats) }),
    leaseMs: config.leaseMs,
    like: config.taskTopics,
    journalTopic: journalTopicOf(config),
    beforeCreate: () => refuseLostCell({ config, taskLog, tasks: config.tasks }),
    onWarning,
  });
  return { coordinator, taskLog };
}

/** For a command. What it opens goes onto the stack. */
export function openCommandCoordinator(
  config: Pick<NodeConfig, LogOption | CoordinatorOption | KafkaCoordinatorOption | "coordinator">,
  onWarning: Warn,
  stack: AsyncDisposableStack,
): Coordinator {
  const close = (opened: Coordinator | TaskLog): Promise<void> => opened.close();
  if (config.coordinator !== "kafka") return stack.adopt(openCoordinator(config, onWarning), close);
  const taskLog = stack.adopt(openTaskLog(config, "command", onWarning), close);
  return stack.adopt(openKafkaCoordinator({ ...kafkaCoordinatorOptions(config, taskLog), onWarning }), close);
}

function kafkaCoordinatorOptions(
  config: Pick<NodeConfig, KafkaCoordinatorOption>,
  taskLog: KafkaCoordinatorOptions["taskLog"],
): KafkaCoordinatorOptions {
  return { taskLog, topic: cellTopicOf(config), cell: config.cell, sessionMs: config.sessionMs };
}

/** Opens ZooKeeper, or else the embedded coordinator. `leaseMs` is absent for a command, which never leads. */
export function openCoordinator(
  config: Pick<NodeConfig, CoordinatorOption> & { readonly leaseMs?: number },
  onWarning: Warn,
  files?: FileMonitor,
): Coordinator {
  const { cell, sessionMs } = config;
  if (config.zookeeper === "") return openEmbeddedCoordinator({ directory: config.dataDir, cell, sessionMs });
  return openZooKeeperCoordinator({ ...zooKeeperOptions(config, files), leaseMs: config.leaseMs, onWarning });
}

/** @throws ConfigurationError if a TLS file is not valid */
export function zooKeeperOptions(
  config: Pick<NodeConfig, CoordinatorOption>,
  files?: FileMonitor,
): ZooKeeperCoordinatorOptions {
  const { zookeeperCaFile: caFile, zookeeperCertFile: certFile, zookeeperKeyFile: keyFile } = config;
  const paths = { prefix: "--zookeeper", caFile, certFile, keyFile, keyPassword: () => config.zookeeperKeyPassword };
  const usesTls = config.zookeeperTls || [caFile, certFile, keyFile].some((path) => path !== "");
  const tls = usesTls ? new TlsFiles(paths, files?.listener) : undefined;
  if (tls !== undefined) files?.add(() => tls.problems());
  return {
    connectString: config.zookeeper,
    root: config.zookeeperRoot,
    cell: config.cell,
    sessionMs: config.sessionMs,
    tls,
    ...(config.zookeeperAuth === "" ? {} : { auth: { scheme: "digest", credentials: config.zookeeperAuth } }),
  };
}
