/** The output of `vouch doctor --print`: a bash script that creates a cell's topics and ACLs with Kafka's own tools. */
import type { ManualSetup, NewTopic } from "./manual-setup.ts";
import { ConfigurationError } from "../../util/errors.ts";
import { escapedJson, escapeText } from "../../util/escape.ts";
import { type DoctorTarget, listResourceNames } from "./plan.ts";
import { type Acl, listRequiredAcls } from "../../backends/task-log/acls.ts";
import { KAFKA_RETENTION_MS, markedTopicSettings } from "../../backends/task-log/keeping-time.ts";
import { MIN_IN_SYNC_USUAL, REPLICAS_USUAL } from "../../backends/task-log/replication.ts";
import { flagWith, shellWord } from "../../util/shell.ts";

const REPLICAS = "replication.factor";
const SERVER = '--bootstrap-server "$BOOTSTRAP" "$@"';

export function buildSetupScript(target: DoctorTarget, setup: ManualSetup): string {
  const { topics, brokers, unseen, lacksAcls, nodeAcls } = setup;
  const { config } = target;
  const names = listResourceNames(target);
  const group = config.kafkaGroupId;
  // In an ACL, "*" is a wildcard: the script would give access to every group.
  if (group === "*")
    throw new ConfigurationError([
      `--kafka-group-id: expected a name that kafka-acls.sh takes as it is, got ${escapedJson(group)}`,
    ]);
  const replicas = Math.min(REPLICAS_USUAL, brokers || REPLICAS_USUAL);
  const asks = topics.some(asksForReplicas);
  const usual = (acl: Acl): boolean => acl.needed === "always" || acl.needed === "advised";
  const old = nodeAcls.filter(({ needed }) => needed === "before Kafka 2.8");
  const lines = [
    "#!/usr/bin/env bash",
    comment(`Creates the topics and ACLs of cell ${config.cell}. It can be run again, and changes no existing topic.`),
    "# Its arguments go to each tool, such as --command-config admin.properties. The environment overrules the variables.",
    "set -eu",
    variable("BOOTSTRAP", config.kafkaBrokers.join(","), "the brokers, such as k1:9092"),
    ...(lacksAcls ? ["# This cluster has no ACLs."] : []),
    variable("ACLS", lacksAcls ? "no" : "yes", ""),
    '[ "$ACLS" = no ] || ' +
      variable(
        "PRINCIPAL",
        config.kafkaSaslUsername && `User:${config.kafkaSaslUsername}`,
        "the nodes, such as User:vouch",
      ),
    ...(unseen === "" ? [] : ["", comment(`The task topics could not be seen (${unseen}).`), CREATE_YOURSELF]),
    ...(asks ? [variable("REPLICAS", String(replicas), ""), MIN_IN_SYNC] : []),
    "",
    ...topics.flatMap((topic) => [...guessComment(topic), ...changesComment(topic), topicCommand(topic)]),
    "",
    '[ "$ACLS" != no ] || exit 0',
    ...aclCommands("PRINCIPAL", nodeAcls.filter(usual)),
    ...aclCommands("PRINCIPAL", old).map((line) => `# Before Kafka 2.8, and also for SENDER: ${line}`),
  ];
  const sends = aclCommands("SENDER", listRequiredAcls("sender", names).filter(usual)).map((line) => `  ${line}`);
  if (sends.length > 0)
    lines.push("", "# SENDER is the principal of an application that sends tasks.", IF_SENDER, ...sends, "fi");
  return `${lines.join("\n")}\n`;
}

/** `minInSyncFor` in bash, because the operator can overrule REPLICAS. */
const MIN_IN_SYNC = `[ -n "\${MIN_IN_SYNC:-}" ] || MIN_IN_SYNC=$((REPLICAS > ${MIN_IN_SYNC_USUAL} ? ${MIN_IN_SYNC_USUAL} : 1))`;
const MARKED = Object.entries(markedTopicSettings(KAFKA_RETENTION_MS)).map(
  ([name, value]) => `--config ${name}=${value}`,
);
const CREATE_YOURSELF =
  `# Create them yourself, with ${MARKED.join(" ")}.\n` +
  "# Afterwards, vouch doctor says whether the topics below fit them.";
const IF_SENDER = 'if [ -n "${SENDER:-}" ]; then';

function comment(text: string): string {
  return `# ${escapeText(text)}`;
}

/**
 * Returns a line that gives a shell variable a default. If `value` is "", the line requires the variable instead, so
 * that the script stops before it has changed anything.
 */
function variable(name: string, value: string, meaning: string): string {
  return value === ""
    ? `: "\${${name}:?set it to ${meaning}}"`
    : `[ -n "\${${name}:-}" ] || ${name}=${shellWord(value)}`;
}

function guessComment({ name, partitions, partitionRule }: NewTopic): string[] {
  return partitionRule === "" ? [] : [comment(`--partitions ${partitions} is a guess: give ${name} ${partitionRule}.`)];
}

function changesComment({ name, changes }: NewTopic): string[] {
  return changes === "" ? [] : [comment(`${name} is created ${changes}`)];
}

/** True if the script's variable REPLICAS applies: neither the cluster nor an existing topic has shown the factor. */
function asksForReplicas({ settings, changes }: NewTopic): boolean {
  return changes === "" && !settings.some(({ name }) => name === REPLICAS);
}

function topicCommand(topic: NewTopic): string {
  const { name, partitions, settings } = topic;
  const replicas = settings.find((setting) => setting.name === REPLICAS);
  const configs = settings.filter((setting) => setting !== replicas);
  return [
    `kafka-topics.sh ${SERVER} --create --if-not-exists`,
    ...flagWith("--topic", name).map(shellWord),
    `--partitions ${partitions}`,
    ...(replicas === undefined ? [] : [`--replication-factor ${replicas.value}`]),
    ...(asksForReplicas(topic) ? ['--replication-factor "$REPLICAS" --config "min.insync.replicas=$MIN_IN_SYNC"'] : []),
    ...configs.map((setting) => `--config ${shellWord(`${setting.name}=${setting.value}`)}`),
  ].join(" ");
}

/** Resources of one type with the same operations share a command: each start of a tool takes seconds. */
function aclCommands(principal: string, acls: readonly Acl[]): string[] {
  const resources = [...Map.groupBy(acls, ({ type, name }) => `${type} ${name}`).values()].map((own) => ({
    ...own[0]!,
    operations: own.map(({ operation }) => `--operation ${operation}`).join(" "),
  }));
  return [...Map.groupBy(resources, ({ type, operations }) => `${type} ${operations}`).values()].map((same) => {
    const names = same.flatMap(({ type, name }) => (type === "cluster" ? ["--cluster"] : flagWith(`--${type}`, name)));
    const words = names.map(shellWord).join(" ");
    return `kafka-acls.sh ${SERVER} --add --allow-principal "$${principal}" ${same[0]!.operations} ${words}`;
  });
}
