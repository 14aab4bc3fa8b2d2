/** The errors and warnings with which a node starts on a cluster that lacks something. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { AclOperationTypes, AclResourceTypes, type Admin, ConfigResourceTypes, Kafka, logLevel } from "kafkajs";
import { join } from "node:path";
import { runHere } from "../../../cli/run-here.ts";
import { ROOT } from "../../../support/cluster-node.ts";
import { createTaskTopics, createTopics } from "../../../support/foreign-client.ts";
import { AUTHORIZER, forbid } from "../../../support/acls.ts";
import { sharedServers } from "../../../support/cluster-servers.ts";
import { type KafkaServer, startKafka } from "../../../support/servers/kafka.ts";
import { startProcess, temporaryFolder, waitUntil } from "../../../support/servers/processes.ts";
import { olderBroker } from "./older-broker.ts";
import { VOUCH } from "../../../support/program.ts";

const WAIT_MS = 60_000;

const stack = new AsyncDisposableStack();
let kafka: KafkaServer;
let zookeeper: string;
let folder: string;
let company: Admin;

beforeAll(async () => {
  const properties = { ...AUTHORIZER, "offset.metadata.max.bytes": "1024", "unclean.leader.election.enable": "true" };
  kafka = stack.use(await startKafka({ properties }));
  zookeeper = (await sharedServers()).zookeeper.address;
  folder = stack.use(await temporaryFolder("vouch-start")).path;
  company = new Kafka({ brokers: [kafka.brokers], logLevel: logLevel.NOTHING }).admin();
  await company.connect();
  stack.defer(() => company.disconnect());
});

afterAll(() => stack.disposeAsync());

/** Runs a node of a new cell until it has opened its topics, or has ended. */
async function start(topic: string, brokers = kafka.brokers): Promise<{ lines: string[]; hasEnded: boolean }> {
  await createTaskTopics(company, [{ topic, numPartitions: 1 }]);
  const module = join(folder, `${topic}.ts`);
  await Bun.write(module, `export default { topic: "${topic}", onUnknown: "park", onError: "retry", execute() {} };`);
  const flags = {
    "kafka-brokers": brokers,
    zookeeper,
    cell: topic,
    "kafka-group-id": topic,
    "journal-topic": `${topic}.journal`,
    "peer-listen": "127.0.0.1:0",
    "http-listen": "127.0.0.1:0",
  };
  const argv = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value]);
  await using node = startProcess(topic, [...VOUCH, "run", module, ...argv], { cwd: ROOT });
  await waitUntil("the end of the start", () => !node.alive() || node.output().includes("waiting for 1 more"), WAIT_MS);
  const hasEnded = !node.alive();
  if (!hasEnded) node.kill("SIGKILL");
  await node.exited;
  return { lines: node.output().split("\n"), hasEnded };
}

async function doctor(topic: string, brokers = kafka.brokers): Promise<string[]> {
  const flags = ["--kafka-brokers", brokers, "--zookeeper", zookeeper, "--cell", topic, "--kafka-group-id", topic];
  return (await runHere(["doctor", join(folder, `${topic}.ts`), ...flags, "--timeout-ms", "30000"])).out.split("\n");
}

const having = (lines: string[], text: string) => lines.filter((line) => line.includes(text));

let mails: ReturnType<typeof start> | undefined;
const plainStart = () =>
  (mails ??= createTopics(company, [{ topic: "mails.parked", numPartitions: 1 }]).then(() => start("mails")));

test("own topics forbid unclean elections against the cluster's default, and a weaker one is reported", async () => {
  const { lines } = await plainStart();
  const { resources } = await company.describeConfigs({
    includeSynonyms: false,
    resources: ["journal", "later", "dead"].map((suffix) => ({
      type: ConfigResourceTypes.TOPIC,
      name: `mails.${suffix}`,
      configNames: ["unclean.leader.election.enable"],
    })),
  });
  expect(resources.map(({ configEntries }) => configEntries[0]?.configValue)).toEqual(["false", "false", "false"]);
  expect(having(lines, "unclean.leader.election.enable is true")).toEqual([expect.stringContaining("mails.parked")]);
  expect([...having(lines, "topic ids"), ...having(lines, "DescribeConfigs")]).toEqual([]);
});

test("a name that collides with another topic ends the start, which names that topic and deadTopic", async () => {
  await createTopics(company, [{ topic: "orders_dead", numPartitions: 1 }]);
  const { lines, hasEnded } = await start("orders");
  expect(hasEnded).toBe(true);
  expect(having(lines, " collides with existing topic: orders_dead; ")).toEqual([
    expect.stringContaining("deadTopic in the definition of orders"),
  ]);
});

test("a broker that lacks requests ends the start, which names each of them", async () => {
  using older = await olderBroker(kafka.port, { 1: 6, 22: null });
  const { lines, hasEnded } = await start("old", older.brokers);
  expect(hasEnded).toBe(true);
  expect(lines.join("\n")).toMatch(/Fetch: expected version 11, got versions \d to 6; InitProducerId: .* got none/);
  expect(having(lines, " lacks requests that Vouch needs, and that Kafka has since 2.3: ")).toHaveLength(1);
  expect(await company.listTopics()).not.toContain("old.journal");
});

test("a broker without topic ids, OffsetForLeaderEpoch or DescribeConfigs gets one warning for each", async () => {
  // It lacks DescribeGroups (15) too, which a node does not need.
  using older = await olderBroker(kafka.port, { 3: 9, 15: null, 23: null, 32: null });
  const { lines, hasEnded } = await start("nameless", older.brokers);
  expect(hasEnded).toBe(false);
  expect(having(lines, " has no topic ids, which Kafka has since 2.8. ")).toHaveLength(1);
  expect(having(lines, "does not offer the request DescribeConfigs")).toHaveLength(1);
  const noEpochs = " does not offer version 3 of the request OffsetForLeaderEpoch. ";
  expect(having(lines, noEpochs)).toHaveLength(1);
  expect(having(await doctor("nameless", older.brokers), noEpochs)).toEqual([expect.stringMatching(/^warning/)]);
});

test("doctor gives the command that creates a missing task topic", async () => {
  await Bun.write(
    join(folder, "absent.ts"),
    'export default { topic: "absent", onUnknown: "park", onError: "retry", execute() {} };',
  );
  expect((await doctor("absent")).join("\n")).toContain(
    `vouch produce absent --count 0 --kafka-brokers ${kafka.brokers}`,
  );
});

test("a broker that allows too little commit metadata is named at the start", async () => {
  const { lines } = await plainStart();
  expect(having(lines, " allows too little commit metadata: ")).toEqual([
    expect.stringContaining("offset.metadata.max.bytes is 1024, should be at least 4096"),
  ]);
});

test("a user who may read no settings gets one warning that names the ACL, and is still warned of the limit", async () => {
  for (const topic of ["shy", "shy.journal", "shy.later", "shy.dead", "shy.parked"])
    await forbid(company, AclOperationTypes.DESCRIBE_CONFIGS, AclResourceTypes.TOPIC, topic);
  await forbid(company, AclOperationTypes.DESCRIBE_CONFIGS, AclResourceTypes.CLUSTER, "kafka-cluster");
  const { lines, hasEnded } = await start("shy");
  expect(hasEnded).toBe(false);
  expect(having(lines, "DescribeConfigs")).toEqual([expect.stringContaining("shy.journal")]);
  expect(having(lines, " cannot be read, so no warning comes if they lose records: ")).toHaveLength(1);
  expect(having(lines, "offset.metadata.max.bytes should be at least 4096")).toHaveLength(1);
});
