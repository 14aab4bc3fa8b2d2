/**
 * The checks of `vouch doctor` against Kafka: each broker is reachable and new enough, the user has the ACLs, the
 * topics fit (`topic-checks.ts`), and neither the journal nor the consumer group belongs to another cell. With
 * `--coordinator kafka`, it also runs `cell-checks.ts`.
 */
import { cellTopicOf, journalTopicOf } from "../../config/node-config.ts";
import { METADATA_BYTES_MAX } from "../../core/member/partition/metadata.ts";
import { closing } from "../../util/closing.ts";
import { answerWithin } from "../../util/waiting.ts";
import {
  littleMetadataText,
  missingRequestsText,
  noEpochEndsText,
  noTopicIdsText,
} from "../../backends/task-log/kafka/broker-support.ts";
import type { KafkaConnection } from "../../backends/task-log/kafka/client/client.ts";
import { groupInUseText } from "../../backends/task-log/kafka/consumer.ts";
import { assignerName } from "../../backends/task-log/kafka/group/sticky-assigner.ts";
import { openKafkaTaskLog } from "../../backends/task-log/kafka/index.ts";
import type { GroupReport, KafkaInspection } from "../../backends/task-log/kafka/inspection/inspection.ts";
import type { FailureStage } from "../../backends/task-log/kafka/inspection/reach.ts";
import { missingAclText, type Acl, listRequiredAcls, formatAcl } from "../../backends/task-log/acls.ts";
import { refuseOtherCoordinator } from "../../node/lifecycle/other-coordinator.ts";
import { refuseForeignJournal } from "../../node/journal/journal-topic.ts";
import { withoutNeedlessDelete } from "../../node/topics/acl-monitor.ts";
import { refuseUnnamedCell } from "../../node/lifecycle/cell-name.ts";
import { cellTagOf, refuseOthersGroup } from "../../node/start-guards/group-owner.ts";
import { refuseNewerCommits } from "../../node/start-guards/stored-data.ts";
import type { TaskLog } from "../../backends/task-log/task-log.ts";
import { type CellFindings, checkCellInKafka } from "./cell-checks.ts";
import { runCheck, type Finding, finding } from "./finding.ts";
import { checkOffsets } from "./offset-checks.ts";
import { checkSession } from "./session-checks.ts";
import { checkStarts } from "./start-checks.ts";
import { inspectKafka, listResourceNames, type DoctorTarget } from "./plan.ts";
import { checkTopics } from "./topic-checks.ts";

const REMEDIES: Readonly<Record<FailureStage, string>> = {
  connection: "check the broker, and the --kafka options",
  login: "check the credentials and the mechanism in the --kafka options",
  tokens: "check the source of tokens, and the --kafka-oauth options",
};

/** `inZooKeeper` knows nothing if ZooKeeper cannot be read, or is not used. */
export async function checkKafka(
  target: DoctorTarget,
  connection: KafkaConnection,
  inZooKeeper: Promise<CellFindings>,
): Promise<readonly Finding[]> {
  using kafka = await inspectKafka(target, connection);
  const brokers = brokerFindings(kafka);
  if (kafka.size === 0) {
    const isLogin = kafka.brokers.some(({ obstacle }) => obstacle !== "connection");
    const why = isLogin ? "the login failed" : "no connection to a broker works";
    return [...brokers, finding("unchecked", "kafka", `ACLs, topics and the group, because ${why}`)];
  }

  const journal = journalTopicOf(target.config);
  const acls = listRequiredAcls("node", listResourceNames(target));
  const verdicts = withoutNeedlessDelete(acls, target.tasks, kafka).then((needed) => kafka.acls(needed));
  const mayRead = async (type: Acl["type"], name: string): Promise<boolean> => {
    const acl = acls.find((each) => each.operation === "Read" && each.type === type && each.name === name)!;
    return (await verdicts.catch(() => null))?.get(acl) !== "denied";
  };
  await using taskLog = openIfAllBrokersAnswer(connection, kafka);
  const group = target.config.kafkaGroupId;
  const report = mayRead("group", group).then((may) => (may ? kafka.group(group, METADATA_BYTES_MAX) : null));
  const commits = report.then((found) => found?.commits ?? []);
  commits.catch(() => undefined); // the group's check reports the error
  const checkCell = async (): Promise<CellFindings> => {
    if (target.config.coordinator !== "kafka") return { ...(await inZooKeeper), findings: [] };
    const topic = cellTopicOf(target.config);
    if (taskLog !== null && (await mayRead("topic", topic))) return checkCellInKafka(target, taskLog, commits);
    const why = taskLog === null ? "a broker cannot be asked" : "it may not be read";
    return { findings: [finding("unchecked", "topics", `what ${topic} holds, because ${why}`)], clusterUuid: null };
  };
  const cell = checkCell();
  const parts = await Promise.all([
    runCheck("kafka", "asking for topic ids failed", () => checkBrokerVersion(kafka, journal, acls)),
    runCheck("rights", "asking for the ACLs failed", async () => aclFindings(await verdicts, target)),
    runCheck("topics", "asking for the topics failed", () => checkTopics(target, kafka, report, cell)),
    runCheck("topics", "asking for older records failed", async () =>
      taskLog === null ? [] : checkStarts(target, taskLog.admin(), await cell),
    ),
    runCheck("topics", `reading ${journal} failed`, async () => {
      const isReadable = (await kafka.topics([journal])).get(journal)!.state === "exists";
      return isReadable && (await mayRead("topic", journal)) ? checkJournal(target, taskLog) : [];
    }),
    cell.then(({ findings }) => findings),
    runCheck("group", "asking whether the cell has run failed", () => checkName(target, taskLog)),
    runCheck("group", "asking for the group failed", async () => {
      if (await mayRead("group", group)) return checkGroup(target, taskLog, await report, await cell);
      return [finding("unchecked", "group", `whether group ${group} is another cell's, because it may not be read`)];
    }),
  ]);
  return [...brokers, ...parts.flat()];
}

function brokerFindings({ brokers, size }: KafkaInspection): readonly Finding[] {
  const findings = brokers.map(({ address, isAdvertised, cause, obstacle, missingRequests, lacksEpochEnds }) => {
    const name = `Kafka ${address}`;
    // A node needs only one of the addresses in --kafka-brokers, but every broker that the cluster names.
    if (obstacle !== null) {
      const remedy =
        isAdvertised && obstacle === "connection"
          ? "make this broker reachable, or correct its advertised.listeners"
          : REMEDIES[obstacle];
      return finding(isAdvertised || size === 0 ? "problem" : "warning", "kafka", `${name}: ${cause}`, remedy);
    }
    if (missingRequests.length > 0)
      return finding("problem", "kafka", missingRequestsText(name, missingRequests), "upgrade the broker");
    if (lacksEpochEnds) return finding("warning", "kafka", noEpochEndsText(name));
    return finding("ok", "kafka", `${name} answers, and offers all requests`);
  });
  const clusters = Map.groupBy(
    brokers.filter(({ clusterId }) => clusterId !== null),
    ({ clusterId }) => clusterId,
  );
  if (clusters.size <= 1) return findings;
  const lists = [...clusters].map(([id, own]) => `${id} (${own.map(({ address }) => address).join(", ")})`);
  const text = `--kafka-brokers: expected one cluster, got ${lists.join(" and ")}`;
  return [...findings, finding("problem", "kafka", text, "name the brokers of only one")];
}

/**
 * Warns of a Kafka older than 2.8, which it recognises by the lack of topic ids. Such brokers also need the ACL
 * `IdempotentWrite`.
 */
async function checkBrokerVersion(
  kafka: KafkaInspection,
  topic: string,
  acls: readonly Acl[],
): Promise<readonly Finding[]> {
  if (!(await kafka.lacksTopicIds(topic))) return [];
  const old = acls.filter(({ needed }) => needed === "before Kafka 2.8");
  return [
    finding("warning", "kafka", noTopicIdsText("Kafka")),
    ...old.map((acl) => finding("unchecked", "rights", `${formatAcl(acl)}, which is needed ${acl.needed}`)),
  ];
}

function aclFindings(verdicts: ReadonlyMap<Acl, string>, { sendsTo, tasks }: DoctorTarget): readonly Finding[] {
  const having = (wanted: string): Acl[] =>
    [...verdicts].flatMap(([acl, verdict]) =>
      verdict === wanted && (acl.needed === "always" || acl.needed === "advised") ? [acl] : [],
    );
  const granted = having("granted");
  const unknown = having("unknown");
  const findings = having("denied").map((acl) =>
    finding(acl.needed === "always" ? "problem" : "warning", "rights", missingAclText(acl)),
  );
  if (granted.length > 0) {
    const all = granted.length + unknown.length + findings.length;
    findings.unshift(finding("ok", "rights", `the Kafka user has ${granted.length} of ${all} ACLs`));
  }
  if (unknown.length > 0)
    findings.push(finding("unchecked", "rights", `${unknown.map(formatAcl).join(", ")}: the broker does not say`));
  if (tasks.length > 0 && sendsTo.length === 0) {
    const text = "Write on topics that get tasks from context.send or POST /tasks";
    findings.push(finding("unchecked", "rights", text, "if there are any, name them with --sends-to"));
  }
  return findings;
}

/** Returns null otherwise, because the unreachable broker may lead the partition that a check reads. */
function openIfAllBrokersAnswer(connection: KafkaConnection, kafka: KafkaInspection) {
  if (kafka.brokers.some(({ isAdvertised, cause }) => isAdvertised && cause !== "")) return null;
  const brokers = kafka.brokers.flatMap(({ address, cause }) => (cause === "" ? [address] : []));
  return closing(openKafkaTaskLog({ ...connection, brokers, onWarning: () => undefined }));
}

/** Throws if the journal topic belongs to another cell. The caller turns that into a finding. */
async function checkJournal({ config, timeoutMs }: DoctorTarget, log: TaskLog | null): Promise<readonly Finding[]> {
  const name = journalTopicOf(config);
  if (log === null)
    return [finding("unchecked", "topics", `whether ${name} is this cell's journal, because a broker cannot be asked`)];
  const cell = { ...config, name, group: config.kafkaGroupId, topic: log.journal(name) };
  await answerWithin(refuseForeignJournal(cell), timeoutMs);
  return [];
}

/** Throws if a new cell has no name. The caller turns that into a finding. */
async function checkName({ config, timeoutMs }: DoctorTarget, log: TaskLog | null): Promise<readonly Finding[]> {
  if (config.isUnnamed !== true) return [];
  if (log === null)
    return [finding("unchecked", "group", "whether the cell has run without a name, because a broker cannot be asked")];
  await answerWithin(refuseUnnamedCell(log.admin(), journalTopicOf(config)), timeoutMs);
  return [finding("ok", "group", `the cell has run as ${config.kafkaGroupId}, and keeps that name: give it no other`)];
}

/** Checks that no other cell or newer release uses the group, and that the brokers allow enough commit metadata. */
async function checkGroup(
  { config, timeoutMs }: DoctorTarget,
  taskLog: TaskLog | null,
  report: GroupReport | null,
  found: CellFindings,
): Promise<readonly Finding[]> {
  const group = config.kafkaGroupId;
  const uuid = found.clusterUuid;
  const unchecked = (why: string): Finding =>
    finding("unchecked", "group", `whether group ${group} is another cell's, because ${why}`);
  if (report === null)
    return [unchecked("no broker says that it coordinates it; that is normal if the cluster has had no consumer")];
  const { commits, assigner, metadataLack } = report;
  const owner = await runCheck("group", `group ${group}`, async () => {
    refuseNewerCommits(commits);
    if (uuid === null) return [unchecked("the cell's UUID cannot be read from its coordinator")];
    if (taskLog !== null) {
      const cell = { coordinatorKind: config.coordinator, clusterUuid: uuid, cellTopic: cellTopicOf(config), group };
      const access = { taskLog, admin: taskLog.admin(), onWarning: (): void => undefined };
      await answerWithin(refuseOtherCoordinator({ ...cell, ...access }), timeoutMs);
    }
    refuseOthersGroup(commits, group, uuid);
    if (assigner !== "" && assigner !== assignerName(cellTagOf(uuid, config.coordinator)))
      return [finding("problem", "group", groupInUseText(group))];
    return [finding("ok", "group", `no other cell uses group ${group}`)];
  });
  const findings = [
    ...owner,
    ...checkOffsets(group, report, found),
    ...checkSession(config.kafkaSessionMs, report.sessionMs),
  ];
  const hidden = "the brokers' offset.metadata.max.bytes, which needs DescribeConfigs on the cluster; a node tries it";
  if (metadataLack === null) findings.push(finding("unchecked", "group", hidden));
  else if (metadataLack !== "")
    findings.push(finding("problem", "group", littleMetadataText("Kafka", metadataLack), "raise it on all brokers"));
  return findings;
}
