import { afterAll, beforeAll, expect, test } from "bun:test";
import { type Admin, AclOperationTypes, AclResourceTypes, Kafka, logLevel } from "kafkajs";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import type { TaskAdmin, TaskLog, TopicDurability } from "../../../../src/backends/task-log/task-log.ts";
import { runHere } from "../../../cli/run-here.ts";
import { createTopics } from "../../../support/foreign-client.ts";
import { AUTHORIZER, forbid } from "../../../support/acls.ts";
import { compilePlugin } from "../../../support/servers/kafka-plugin.ts";
import { type KafkaServer, startKafka } from "../../../support/servers/kafka.ts";
import { installKafkaTools } from "../../../support/servers/kafka-tools.ts";
import { temporaryFolder, waitUntil } from "../../../support/servers/processes.ts";
import { unregisterBroker } from "../../../support/servers/broker-changes.ts";
import { olderBroker } from "./older-broker.ts";

const MARKED = { retentionMs: -1, retentionBytes: -1, keepsFinishedMs: 604_800_000 };

const stack = new AsyncDisposableStack();
const warnings: string[] = [];
let log: TaskLog;
let admin: TaskAdmin;
let company: Admin;
let requestsFile: string;
let first: KafkaServer;
let second: KafkaServer;

beforeAll(async () => {
  const policy = stack.use(await compilePlugin(join(import.meta.dir, "NoEndlessTopics.java"))).path;
  requestsFile = join(policy, "requests");
  const options = {
    classPath: [policy],
    javaFlags: [`-Dpolicy.requests=${requestsFile}`],
    properties: { ...AUTHORIZER, "create.topic.policy.class.name": "NoEndlessTopics" },
  };
  first = stack.use(await startKafka(options));
  second = stack.use(await startKafka({ ...options, joins: first }));
  company = new Kafka({ brokers: [first.brokers], logLevel: logLevel.NOTHING }).admin();
  await company.connect();
  stack.defer(() => company.disconnect());
  log = openKafkaTaskLog({ brokers: [first.brokers], clientId: "test", onWarning: (text) => warnings.push(text) });
  stack.defer(() => log.close());
  admin = log.admin();
  await createSource("payments", {
    "min.insync.replicas": "2",
    "retention.ms": "3600000",
    "max.message.bytes": "2000000",
  });
});

afterAll(() => stack.disposeAsync());

async function durabilityOf(topic: string): Promise<TopicDurability | undefined> {
  return (await admin.describeDurability([topic])).get(topic);
}

/** Each request can go to either broker, and a broker may learn of a new topic a little later than the other. */
async function newTopic(topic: string): Promise<TopicDurability> {
  let answers = 0;
  const isKnown = async (): Promise<boolean> => {
    const { replicas, minInSyncReplicas } = (await durabilityOf(topic))!;
    answers = replicas === null || minInSyncReplicas === null ? 0 : answers + 1;
    return answers === 5;
  };
  await waitUntil(`the topic ${topic}`, isKnown, 30_000);
  return (await durabilityOf(topic))!;
}

async function createSource(
  topic: string,
  configs: Readonly<Record<string, string>>,
  replicationFactor = 2,
): Promise<void> {
  const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }));
  await createTopics(company, [{ topic, numPartitions: 3, replicationFactor, configEntries }]);
  await newTopic(topic);
}

test("a durable topic has the replicas of its source topics, and deletes nothing by age", async () => {
  await createSource("wide", { "max.message.bytes": "3000000", "cleanup.policy": "compact" });
  await admin.createTopic("payments.dead", 3, { like: ["wide", "payments"] });
  expect(await newTopic("payments.dead")).toEqual({
    replicas: 2,
    minInSyncReplicas: 1,
    retentionMs: -1,
    retentionBytes: -1,
    cleanupPolicy: "delete",
    recordBytesMax: 3_065_536,
    allowsUncleanElection: false,
  });
  await admin.createTopic("journal", 1, { like: ["payments"], partitionBytesMax: 5_000_000 });
  const journal = { replicas: 2, minInSyncReplicas: 1, retentionMs: -1, retentionBytes: 5_000_000 };
  expect(await newTopic("journal")).toMatchObject(journal);
  expect(warnings).toEqual([]);
});

const doctorOf = async (definition: string, group: string, ...more: string[]) => {
  await using folder = await temporaryFolder("vouch-doctor");
  const module = join(folder.path, "tasks.ts");
  await Bun.write(module, `export default { ${definition}, onUnknown: "execute", execute() {} };`);
  const flags = ["--kafka-brokers", first.brokers, "--kafka-group-id", group, "--coordinator", "kafka"];
  return await runHere(["doctor", module, ...flags, "--timeout-ms", "60000", ...more]);
};

test("vouch produce gives a new topic a replica on each of two brokers, and the mark", async () => {
  expect(await runHere(["produce", "reports", "--count", "0", "--kafka-brokers", first.brokers])).toMatchObject({
    code: 0,
  });
  expect(await newTopic("reports")).toMatchObject({ replicas: 2, minInSyncReplicas: 1, ...MARKED });
  expect(await doctorOf('topic: "reports"', "reports")).toMatchObject({ code: 0 });
});

test.each([
  ["retention.ms=-1", "strict-tasks"],
  ["delete.retention.ms=604800868", "managed-tasks"],
])("a task topic whose %s the policy refuses has the cluster's retention, with a warning", async (setting, topic) => {
  await log.admin().createTopic(topic, 1);
  const created = await newTopic(topic);
  expect([created.retentionMs, created.keepsFinishedMs, created.replicas]).toEqual([604_800_000, undefined, 2]);
  expect(warnings.splice(0)).toEqual([expect.stringMatching(`^topic ${topic} was created without .*${setting}`)]);
});

test.each<[string, Record<string, string>, number | undefined]>([
  ["has a mark", { "retention.ms": "-1", "delete.retention.ms": "20868" }, 20_000],
  ["is also compacted", { "retention.ms": "-1", "delete.retention.ms": "868", "cleanup.policy": "compact,delete" }, 0],
  ["has only no retention", { "retention.ms": "-1" }, undefined],
  ["has a round value", { "retention.ms": "-1", "delete.retention.ms": "20000" }, undefined],
  ["has a retention again", { "retention.ms": "60000", "delete.retention.ms": "20868" }, undefined],
  ["is only compacted", { "retention.ms": "-1", "delete.retention.ms": "868", "cleanup.policy": "compact" }, undefined],
])("the keeping time of a topic that %s", async (title, configs, keepsFinishedMs) => {
  const topic = title.replaceAll(" ", "-");
  await createSource(topic, configs);
  expect((await durabilityOf(topic))!.keepsFinishedMs).toBe(keepsFinishedMs);
});

test("doctor fails for a topic with one replica, and its script does not copy that", async () => {
  await createSource("single", {}, 1);
  const { code, out } = await doctorOf('topic: "single"', "single");
  expect([code, out]).toEqual([1, expect.stringMatching(/^PROBLEM .* single has 1 replica on 2 brokers/m)]);
  const script = (await doctorOf('topic: "single"', "single", "--print")).out;
  expect(script.match(/--replication-factor \S+/g)).toEqual(Array(5).fill("--replication-factor 2"));
});

test("a journal takes large records and has replicas on several brokers, also if the source topics do not", async () => {
  await createSource("small", { "max.message.bytes": "100000" }, 1);
  await admin.createTopic("small.journal", 1, { like: ["small"], partitionBytesMax: 5_000_000 });
  expect(await newTopic("small.journal")).toMatchObject({ replicas: 2, recordBytesMax: 1_048_588 });
});

test("a topic that gets fewer replicas than wanted does not need all of them for a write", async () => {
  await admin.createTopic("short.journal", 1, { like: ["payments"] });
  expect(await newTopic("short.journal")).toMatchObject({ replicas: 2, minInSyncReplicas: 1 });
});

test("a max.message.bytes that the cluster's policy refuses is lowered to the most that it allows", async () => {
  await admin.createTopic("capped.dead", 1, { like: ["payments"] });
  expect(await newTopic("capped.dead")).toMatchObject({ recordBytesMax: 2_010_000, retentionMs: -1, replicas: 2 });
  expect(warnings.splice(0)).toEqual([
    "topic capped.dead was created without max.message.bytes=2065536, which the cluster refuses: records too large. " +
      "It has max.message.bytes=2010000 instead",
  ]);
});

test("a policy that demands any time limit gets 100 years, with a warning", async () => {
  await admin.createTopic("strict.dead", 1, { like: ["payments"] });
  const kept = { replicas: 2, minInSyncReplicas: 1, retentionBytes: -1, retentionMs: 36_500 * 86_400_000 };
  expect(await newTopic("strict.dead")).toMatchObject(kept);
  expect(warnings.splice(0)).toEqual([
    expect.stringContaining("topic strict.dead was created without retention.ms=-1, which the cluster refuses: "),
  ]);
});

test("under a policy too, a topic gets as many replicas as there are brokers", async () => {
  await admin.createTopic("strict.journal", 1, { like: ["payments"] });
  expect(await newTopic("strict.journal")).toMatchObject({ replicas: 2, minInSyncReplicas: 1 });
  expect(warnings.splice(0)).toEqual([expect.stringContaining("without retention.ms=-1, which")]);
});

test("a policy that caps the replicas gets the most that it allows, with their minimum and a warning", async () => {
  await admin.createTopic("lonely", 1);
  expect(await newTopic("lonely")).toMatchObject({ replicas: 1, minInSyncReplicas: 1 });
  expect(warnings.splice(0)).toEqual([
    expect.stringMatching(/ without replication.factor=2, .* It has replication.factor=1 instead$/),
  ]);
});

const requestsAbout = (topic: string): number => readFileSync(requestsFile, "utf8").split(`${topic}\n`).length - 1;

test("a cluster that takes few settings is asked once about each, and the next topic needs no search", async () => {
  await admin.createTopic("managed.later", 1, { like: ["payments"], isCompacted: true });
  await admin.createTopic("managed.dead", 1, { like: ["payments"] });
  expect(await newTopic("managed.later")).toMatchObject({ replicas: 2, retentionMs: -1, cleanupPolicy: "compact" });
  expect(warnings.splice(0)).toEqual([
    expect.stringContaining("without min.insync.replicas=1, unclean.leader.election.enable=false, segment.bytes="),
    expect.stringContaining("without min.insync.replicas=1, unclean.leader.election.enable=false, which"),
  ]);
  expect(requestsAbout("managed.later")).toBeWithin(1, 13);
  expect(requestsAbout("managed.dead")).toBeLessThanOrEqual(3);
});

test("a policy that demands some settings and refuses others is met", async () => {
  await log.admin().createTopic("managed-explicit", 1, { like: ["payments"] });
  expect(warnings.splice(0)).toEqual([
    expect.stringContaining("without min.insync.replicas=1, unclean.leader.election.enable=false, which"),
  ]);
});

test("a refusal that no setting changes ends the search early", async () => {
  expect(await admin.createTopic("banned", 1, { like: ["payments"] }).catch(String)).toContain("not this name");
  expect(requestsAbout("banned")).toBeLessThan(20);
});

/** The broker seems to have no ACLs. */
async function printedScript(topic: string, folder: string): Promise<string> {
  const module = join(folder, `${topic}.ts`);
  await Bun.write(module, `export default { topic: "${topic}", onUnknown: "park", onError: "retry", execute() {} };`);
  using broker = await olderBroker(first.port, { 29: null });
  const flags = ["--kafka-brokers", broker.brokers, "--kafka-group-id", topic, "--timeout-ms", "60000"];
  return (await runHere(["doctor", module, "--print", ...flags])).out;
}

test("doctor --print leaves out what the cluster refuses, also if the task topic is missing", async () => {
  await using folder = await temporaryFolder("vouch-print");
  const script = await printedScript("managed-missing", folder.path);
  expect(script).not.toMatch(/--config "?(min.insync|unclean|segment)/);
  expect(script.match(/^(?!#).*--config retention.ms=-1/gm)).toHaveLength(5);
  expect(script).toContain("# managed-missing.dead is created without min.insync.replicas=1, ");
  expect(script).toContain("ACLS=no");
});

test("Kafka's tools run the script of doctor --print on a cluster that takes few settings [long]", async () => {
  await using folder = await temporaryFolder("vouch-print");
  await createSource("managed-jobs", {});
  await installKafkaTools(folder.path);
  const script = await printedScript("managed-jobs", folder.path);
  await Bun.$`bash -c ${script}`
    .env({ BOOTSTRAP: first.brokers, PATH: `${folder.path}:${process.env["PATH"]}` })
    .quiet();
  expect(await newTopic("managed-jobs.journal")).toMatchObject({ replicas: 2, retentionMs: -1 });
});

test("what a client may not see, and a topic that does not exist, have unknown settings", async () => {
  const unknown = {
    replicas: null,
    minInSyncReplicas: null,
    retentionMs: null,
    retentionBytes: null,
    cleanupPolicy: null,
    recordBytesMax: null,
    allowsUncleanElection: null,
  };
  expect(await durabilityOf("nowhere")).toEqual(unknown);
  const allow = await forbid(company, AclOperationTypes.DESCRIBE_CONFIGS, AclResourceTypes.TOPIC, "payments");
  const isHidden = async (): Promise<boolean> => (await durabilityOf("payments"))?.retentionMs === null;
  await waitUntil("both brokers know the new right", isHidden, 30_000);
  const known = await admin.describeDurability(["nowhere", "payments", "journal"]);
  expect([...known.keys()]).toEqual(["nowhere", "payments", "journal"]);
  expect([known.get("nowhere"), known.get("payments")]).toEqual([unknown, { ...unknown, replicas: 2 }]);
  expect(known.get("journal")?.retentionMs).toBe(-1);
  await admin.createTopic("payments.parked", 3, { like: ["payments"] });
  expect(await newTopic("payments.parked")).toMatchObject({ replicas: 2, retentionMs: -1 });
  await allow();
});

test("a broker that is away gets its replica of a new topic", async () => {
  await createSource("calm", {});
  await second.kill("SIGTERM");
  const starting = log.admin();
  await starting.createTopic("calm.dead", 2, { like: ["calm"] });
  expect((await starting.describeDurability(["calm.dead"])).get("calm.dead")).toMatchObject({ replicas: 2 });
});

test("without that broker, no topic is created with fewer replicas than the journal, and doctor says so", async () => {
  await unregisterBroker(second, first);
  const starting = log.admin();
  const refused = await starting.createTopic("late.dead", 2, { like: [], journal: "small.journal" }).catch(String);
  expect(refused).toContain("expected 2 replicas, like the journal small.journal, but the cluster gives only 1");
  expect(refused).toContain("--topic late.dead --partitions 2 --replication-factor 1 --config min.insync.replicas=1");
  expect(await starting.describeTopic("late.dead")).toBeNull();

  const late = 'topic: "late", initialPartitions: 1';
  const { findings } = JSON.parse((await doctorOf(late, "small", "--json")).out);
  for (const name of ["late", "late.later", "late.dead", "late.parked", "small.cell"])
    expect(findings).toContainEqual(
      expect.objectContaining({ level: "problem", message: expect.stringContaining(`${name} cannot be created`) }),
    );
  expect((await doctorOf(late, "small", "--print")).out).not.toContain("--replication-factor 1");
});
