import { afterAll, expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import type { Finding } from "../../../../src/cli/doctor/finding.ts";
import { formatAcl } from "../../../../src/backends/task-log/acls.ts";
import { runHere } from "../../../cli/run-here.ts";
import { valueOf, withClient } from "../../../backends/conformance/zookeeper-client.ts";
import { type Certificate, newAuthority } from "../../../support/certificates.ts";
import { TICK_MS } from "../../../support/cluster-servers.ts";
import { adminOf, clientOf, createTaskTopics, createTopics } from "../../../support/foreign-client.ts";
import { NODE_USER, SecuredJob, SENDER_USER } from "../../../support/secured-job.ts";
import { installKafkaTools } from "../../../support/servers/kafka-tools.ts";
import { startKafka } from "../../../support/servers/kafka.ts";
import { documentedAcls, startSecuredKafka } from "../../../support/servers/secured-kafka.ts";
import { secretOf } from "../../../support/servers/token-service.ts";
import { startZooKeeper } from "../../../support/servers/zookeeper.ts";
import { olderBroker } from "../../../backends/task-log/kafka/older-broker.ts";

const [secured, zookeeper] = await Promise.all([
  startSecuredKafka({ users: [NODE_USER, SENDER_USER], properties: { "auto.create.topics.enable": "true" } }),
  startZooKeeper({ tickMs: TICK_MS }),
]);
afterAll(() => Promise.all([secured[Symbol.asyncDispose](), zookeeper.stop()]));

const newJob = (): SecuredJob => new SecuredJob(secured, zookeeper.address);
const as = (user: string) => ({
  kafkaBrokers: secured.kafka.saslBrokers,
  kafkaSaslMechanism: "plain",
  kafkaSaslUsername: user,
  kafkaSaslPassword: secretOf(user),
});
const SUPERUSER = { kafkaBrokers: secured.kafka.brokers };

async function diagnosis(job: SecuredJob, options: object, ...flags: string[]) {
  const { code, out, err } = await job.doctor(options, "--json", ...flags);
  expect(err).toBe("");
  const { ok, findings } = JSON.parse(out) as { ok: boolean; findings: Finding[] };
  expect(code).toBe(ok ? 0 : 1);
  const at = (wanted: string): string[] =>
    findings.flatMap(({ level, message, remedy }) => (level === wanted ? [`${message} -> ${remedy}`] : []));
  return { problems: at("problem"), warnings: at("warning"), unchecked: at("unchecked"), fine: at("ok") };
}

const containing = (...texts: string[]): string[] => texts.map((text) => expect.stringContaining(text));

/** Every partition with its end, also those of the groups' commits; the groups; and every znode with its version. */
async function everything(): Promise<unknown> {
  await using admin = await adminOf(secured);
  const topics = (await admin.listTopics()).toSorted();
  const znodes: Record<string, unknown> = {};
  await withClient(zookeeper.address, async (client) => {
    const visit = async (path: string): Promise<void> => {
      znodes[path] = valueOf(await client.getData(path || "/"));
      for (const child of valueOf(await client.getChildren(path || "/"))) await visit(`${path}/${child}`);
    };
    await visit("");
  });
  return {
    ends: await Promise.all(topics.map(async (topic) => [topic, await admin.fetchTopicOffsets(topic)])),
    folders: readdirSync(secured.kafka.dataFolder).filter((name) => /-\d+$/.test(name)),
    groups: (await admin.listGroups()).groups,
    znodes,
  };
}

test("doctor changes nothing, neither in a new cluster that creates topics by itself, nor in a cell that has run", async () => {
  await using job = newJob();
  const empty = await everything();
  const first = await diagnosis(job, SUPERUSER, "--sends-to", "mails");
  expect(first.problems).toEqual(containing(`topic ${job.name} does not exist`, "topic mails does not exist"));
  expect(first.fine).toContainEqual(expect.stringContaining(`${job.name}.dead does not exist yet; a node can create`));
  expect((await job.doctor(SUPERUSER, "--print")).code).toBe(0);
  await job.prepare(); // Kafka applies changes in order, so one of doctor's would be visible by now
  await using admin = await adminOf(secured);
  expect(await admin.listTopics()).toEqual([job.name]);
  expect(await everything()).toMatchObject({ groups: [], znodes: (empty as { znodes: object }).znodes });
  expect(await withClient(zookeeper.address, async (client) => valueOf(await client.getChildren("/")))).toEqual([
    "zookeeper",
  ]);

  await job.start(as(NODE_USER));
  await using client = job.client(as(SENDER_USER));
  await job.send(client, 10);
  await job.until("the tasks are done", () => job.done.length === 10);
  expect((await diagnosis(job, as(NODE_USER))).fine).toContain(`no other cell uses group ${job.name} -> `);
  await job.expectEachOnce();
  const before = await everything();
  for (const user of [SUPERUSER, as(NODE_USER)])
    expect(await diagnosis(job, user)).toMatchObject({ problems: [], warnings: containing("anybody can read") });
  expect(await everything()).toEqual(before);

  const staging = await diagnosis(job, as(NODE_USER), "--cell", "staging");
  expect(staging.problems).toEqual(containing(`group ${job.name} belongs to another cell`));
  const sharing = await diagnosis(
    job,
    SUPERUSER,
    "--kafka-group-id",
    "other",
    "--journal-topic",
    `${job.name}.journal`,
  );
  expect(sharing.problems).toEqual(containing(`has the journal of consumer group ${job.name}`));
});

test("for a user without any ACL, all missing ACLs are listed at once", async () => {
  await using job = await newJob().prepare([]);
  const { problems, warnings, unchecked } = await diagnosis(job, as(NODE_USER));
  const texts = (wanted: string): string[] =>
    documentedAcls(job.name, job.name).flatMap((right) => (right.needed === wanted ? [formatAcl(right)] : []));
  expect(problems).toEqual(containing(...texts("always")));
  expect(warnings).toEqual(containing(...texts("advised")));
  expect(unchecked).toEqual(expect.arrayContaining(containing(...texts("if it is missing"))));
});

test("weak settings, too few partitions, a name that collides and a foreign consumer are listed at once", async () => {
  await using job = await newJob().prepare();
  await using admin = await adminOf(secured);
  await createTopics(admin, [
    { topic: `${job.name}.later`, numPartitions: 1 },
    { topic: `${job.name}_parked`, numPartitions: 1 },
  ]);
  const consumer = clientOf(secured).consumer({ groupId: job.name });
  await using _ = { [Symbol.asyncDispose]: () => consumer.disconnect() };
  await consumer.subscribe({ topic: job.name });
  await consumer.run({ eachMessage: async () => undefined });
  const { problems, warnings } = await diagnosis(job, as(NODE_USER));
  expect(problems).toEqual(
    containing(
      `has its delayed tasks in ${job.name}.later`,
      "choose another name with parkedTopic",
      "expected 2 or more partitions",
      "in use by another cell or",
    ),
  );
  expect(warnings).toEqual(containing("cleanup.policy is delete, should be compact -> kafka-configs.sh"));
});

test("a broker that lacks a request is a problem, and what it cannot say is not checked", async () => {
  await using job = await newJob().prepare();
  using older = await olderBroker(secured.kafka.port, { 1: 10, 3: 6 });
  const { problems, warnings, unchecked } = await diagnosis(job, { kafkaBrokers: older.brokers });
  expect(problems).toEqual(containing("Fetch: expected version 11"));
  expect(warnings).toEqual(containing("has no topic ids"));
  expect(unchecked).toEqual(expect.arrayContaining(containing("IdempotentWrite", "the broker does not say")));
});

test("the printed script, run with Kafka's own tools, gives a cell all that it needs, without the ACL to create topics", async () => {
  await using job = newJob();
  await using admin = await adminOf(secured);
  await createTaskTopics(admin, [{ topic: job.name, numPartitions: 4 }]);
  await installKafkaTools(secured.folder);
  const script = job.file("setup.sh", (await job.doctor(as(NODE_USER), "--print")).out);
  const environment = { BOOTSTRAP: secured.kafka.brokers, SENDER: `User:${SENDER_USER}` };
  const PATH = `${secured.folder}:${process.env["PATH"]}`;
  const settings = job.file("admin.properties", "client.id=by-hand\n");
  await Bun.$`bash ${script} --command-config ${settings}`.env({ ...environment, PATH }).quiet();

  await job.until("all rights", async () => (await job.doctor(as(NODE_USER))).out.includes("no problems, no warnings"));
  const node = await job.start(as(NODE_USER));
  await using client = job.client(as(SENDER_USER));
  await job.send(client, 20);
  await job.send(client, 1, "retries");
  await client.send(job.name, "dies", { id: "dies" });
  await job.until("the dead letter", async () => (await job.count(`${job.name}.dead`)) > 0);
  await job.expectEachOnce();
  expect(node.log()).not.toMatch(/authoriz|lacks the ACL|can lose/i);
  expect(await Bun.file(script).text()).not.toContain("--operation Create");
  expect((await job.doctor(as(NODE_USER), "--print")).out).toContain(
    `--topic ${job.name}.dead --partitions 4 --replication-factor 1 --config min.insync.replicas=1`,
  );
});

test("with Kafka alone, over TLS and SASL, the script's ACLs are enough for three nodes and the commands", async () => {
  await using job = new SecuredJob(secured, "");
  await using admin = await adminOf(secured);
  await createTaskTopics(admin, [{ topic: job.name, numPartitions: 4 }]);
  const login = { kafkaBrokers: secured.saslBrokers, kafkaCaFile: secured.authority.certFile };
  const options = { ...as(NODE_USER), ...login, kafkaSaslMechanism: "scram-sha-512", coordinator: "kafka" };
  const lacking = ["Read", "Write"].map((operation) => `lacks the ACL ${operation} on topic ${job.name}.cell,`);
  expect((await diagnosis(job, options)).problems).toEqual(expect.arrayContaining(containing(...lacking)));
  const refused = await job.start(options);
  await job.until("the node names both ACLs", () => lacking.every((text) => refused.log().includes(text)), true);
  await job.nodes.pop()!.stop();

  await installKafkaTools(secured.folder);
  const script = job.file("setup.sh", (await job.doctor(options, "--print")).out);
  const environment = { BOOTSTRAP: secured.kafka.brokers, SENDER: `User:${SENDER_USER}` };
  await Bun.$`bash ${script}`.env({ ...environment, PATH: `${secured.folder}:${process.env["PATH"]}` }).quiet();
  await job.until("all rights", async () => (await job.doctor(options)).out.includes("no problems, 1 warning"));

  await job.start(options, 3);
  await using client = job.client(as(SENDER_USER));
  await job.send(client, 20);
  await job.until("the tasks are done", () => job.done.length >= 20);
  const cell = { ...options, cell: job.name, kafkaGroupId: job.name, timeoutMs: 15_000 };
  const config = ["--config", job.file("command.json", JSON.stringify(cell))];
  expect(await runHere(["status", ...config])).toMatchObject({ code: 0, err: "" });
  await job.expectEachOnce();
  expect(await runHere(["pause", job.name, "--why", "repairs", ...config])).toMatchObject({ code: 0 });
  for (const node of job.nodes) expect(node.log()).not.toMatch(/authoriz|lacks the ACL|can lose/i);
  const before = await everything();
  expect(await diagnosis(job, options)).toMatchObject({ problems: [], warnings: containing("it has one replica") });
  expect(await everything()).toEqual(before);
});

test("each wrong credential for ZooKeeper is a problem that names its cause, and no password shows", async () => {
  const { authority, folder } = secured;
  const tls = { caFile: authority.certFile, own: await authority.issue("zookeeper") };
  await using server = await startZooKeeper({ tickMs: TICK_MS, tls });
  await using job = await newJob().prepare();
  const stranger = await newAuthority(folder, "stranger");
  const overTls = { zookeeper: server.tlsAddress, zookeeperCaFile: authority.certFile };
  const certificate = (own: Certificate) => ({
    ...overTls,
    zookeeperCertFile: own.certFile,
    zookeeperKeyFile: own.keyFile,
  });
  let files = 0;
  const password = (text: string) => ({
    zookeeper: server.address,
    zookeeperAuthFile: job.file(`auth${++files}`, `vouch:${text}\n`),
  });
  const subject = certificate(await authority.issue("vouch"));
  const digest = password("hush-right");
  await job.start({ ...as(NODE_USER), ...digest, ...subject });
  await using client = job.client(as(SENDER_USER));
  await job.send(client, 1);
  await job.expectEachOnce();

  for (const right of [subject, digest])
    expect(await diagnosis(job, { ...as(NODE_USER), ...right })).toMatchObject({ problems: [], warnings: [] });
  const mistakes: [object, string][] = [
    [password("hush-wrong"), "the password or the user of --zookeeper-auth-file or ZOOKEEPER_AUTH is wrong"],
    [{ zookeeper: server.address }, "expected --zookeeper-auth-file or --zookeeper-cert-file, got neither"],
    [certificate(await authority.issue("bob")), "the subject CN=bob of --zookeeper-cert-file has no permission there"],
    [certificate(await stranger.issue("vouch")), "it probably does not trust CN=stranger, which signed CN=vouch"],
    [certificate(await authority.issue("vouch", { days: -1 })), "the certificate CN=vouch expired"],
    [overTls, "expected --zookeeper-cert-file and --zookeeper-key-file, got none"],
    [{ ...subject, zookeeperCaFile: stranger.certFile }, "is not signed by an authority in --zookeeper-ca-file"],
  ];
  for (const [wrong, cause] of mistakes) {
    const found = await diagnosis(job, { ...as(NODE_USER), ...wrong });
    expect(found.problems).toContainEqual(expect.stringContaining(cause));
    expect(found.fine).toContainEqual(expect.stringContaining("16 of 16 ACLs"));
    expect(JSON.stringify(found)).not.toContain("hush");
  }
}, 480_000);

test("an advertised broker that is silent is a problem, and all else is still checked", async () => {
  await using job = await newJob().prepare();
  await using second = await startKafka({ joins: secured.kafka, heapMb: 256 });
  const options = { ...SUPERUSER, timeoutMs: 3_000 };
  await job.until("both brokers", async () => (await job.doctor(options)).out.includes(`${second.brokers} answers`));
  await second.kill("SIGSTOP");
  // The controller drops the broker from its list after `broker.session.timeout.ms`.
  const { problems, fine } = await diagnosis(job, options);
  await second.kill("SIGKILL");
  expect(problems).toEqual(
    containing(`Kafka ${second.brokers}: no answer within 3000 ms`, "has 1 replica on 2 brokers"),
  );
  expect(fine).toEqual(expect.arrayContaining(containing("16 of 16 ACLs", `topic ${job.name} has 4 partitions`)));
});
