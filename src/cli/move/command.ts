/** `vouch move-cell`: its options, its help and its report. `move-cell.ts` does the work. */
import { kafkaOptions, kafkaViolations } from "../../config/kafka-options.ts";
import { cellTopicOf, journalTopicOf } from "../../config/node-config.ts";
import { nodeOptions, zookeeperOptions } from "../../config/option-table.ts";
import type { CellRecords } from "../../backends/coordinator/record-store.ts";
import { openTaskLog, zooKeeperOptions } from "../../node/lifecycle/backends.ts";
import { ConfigurationError } from "../../util/errors.ts";
import { escapeText } from "../../util/escape.ts";
import type { CommandContext, Command } from "../command.ts";
import { ExitCode } from "../../util/exit-code.ts";
import { moveCell } from "./move-cell.ts";
import { hasLimit } from "../../node/pauses/limit-changes.ts";
import { closing } from "../../util/closing.ts";

const { cell, kafkaGroupId, journalTopic, sessionMs } = nodeOptions;

const options = {
  cell,
  ...kafkaOptions,
  kafkaBrokers: { ...kafkaOptions.kafkaBrokers, defaultText: "none", description: "the cell's Kafka brokers" },
  kafkaGroupId,
  journalTopic,
  ...zookeeperOptions,
  zookeeper: { ...zookeeperOptions.zookeeper, defaultText: "none", description: "the servers that have the cell now" },
  sessionMs,
};

export const moveCellCommand: Command = {
  name: "move-cell",
  summary: "moves a stopped cell from ZooKeeper to Kafka",
  details:
    "Stop all nodes, and run it with their options. It copies the cell's records, with its pauses, limits, cancels and " +
    "schedules, into the topic GROUP.cell, and seals them in ZooKeeper. Then start the nodes with --coordinator kafka " +
    "instead of --zookeeper. It is safe to repeat. There is no way back.",
  positionals: [],
  options,
  mainOptions: ["cell", "kafkaBrokers", "kafkaGroupId", "zookeeper", "zookeeperRoot"],
  run,
};

async function run({ load, out, warn: onWarning }: CommandContext): Promise<ExitCode> {
  const { values, given, violations: own } = load(options);
  const violations = [...own, ...kafkaViolations(values, given)];
  // An option with a wrong value has an error of its own.
  if (own.length === 0 && values.zookeeper === "")
    violations.push("no cell to move: expected --zookeeper (ZOOKEEPER_CONNECT), got none");
  if (own.length === 0 && values.kafkaBrokers.length === 0)
    violations.push("no Kafka to move to: expected --kafka-brokers (KAFKA_BROKERS), got none");
  if (violations.length > 0) throw new ConfigurationError(violations);

  const topic = cellTopicOf(values);
  const config = { ...values, dataDir: "" };
  const zookeeper = { ...zooKeeperOptions(config), onWarning };
  await using taskLog = closing(openTaskLog(config, "move-cell", onWarning));
  const group = values.kafkaGroupId;
  const copied = await moveCell({ zookeeper, taskLog, topic, group, journalTopic: journalTopicOf(values) });
  const lines =
    copied === null
      ? [`Cell "${values.cell}" is in the topic ${topic} already, so nothing was copied.`]
      : [`Cell "${values.cell}" has moved to the topic ${topic}.`, ...describeRecords(copied)];
  lines.push("Its records in ZooKeeper are sealed. Start its nodes with --coordinator kafka instead of --zookeeper.");
  out(lines.map((line) => `${escapeText(line)}\n`).join(""));
  return ExitCode.done;
}

function describeRecords({ topicList, pauses }: CellRecords): string[] {
  const markers = Map.groupBy(pauses.marks ?? [], ({ topic }) => topic);
  const namesByLabel = {
    topics: topicList.topics.map(({ topic }) => topic),
    paused: pauses.topics.flatMap(({ topic, action }) => (action === "pause" ? [topic] : [])),
    limited: (pauses.limits ?? []).filter(hasLimit).map(({ topic }) => topic),
    cancels: [...markers].map(([topic, own]) => `${own.length} in ${topic}`),
    schedules: (topicList.schedules ?? []).map(({ topic, name }) => `${name} in ${topic}`),
  };
  return Object.entries(namesByLabel).map(([label, names]) => `  ${label.padEnd(11)}${names.join(", ") || "none"}`);
}
