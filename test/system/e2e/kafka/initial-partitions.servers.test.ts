/** `initialPartitions` on Kafka: what a node creates, and what `vouch doctor` says of it. */
import { afterAll, expect, test } from "bun:test";
import { AclOperationTypes, AclResourceTypes } from "kafkajs";
import type { TaskDefinition } from "../../../../src/tasks/definition/define.ts";
import type { Finding } from "../../../../src/cli/doctor/finding.ts";
import { createClient } from "../../../../src/sdk/client/index.ts";
import { nodeConfig } from "../../../../src/config/node-config.ts";
import { startNode } from "../../../../src/node/lifecycle/node.ts";
import { resolveTasks } from "../../../../src/tasks/loading/resolve.ts";
import { createLogger } from "../../../../src/util/log.ts";
import { runHere } from "../../../cli/run-here.ts";
import { AUTHORIZER, forbid } from "../../../support/acls.ts";
import { NEVER_KILLED, sharedServers, TEST_TIMING } from "../../../support/cluster-servers.ts";
import { LOCAL } from "../../../support/embedded-cell.ts";
import { adminOf, createTaskTopics, deleteTopic } from "../../../support/foreign-client.ts";
import { installKafkaTools } from "../../../support/servers/kafka-tools.ts";
import { type KafkaServer, startKafka } from "../../../support/servers/kafka.ts";
import { temporaryFolder, waitUntil } from "../../../support/servers/processes.ts";

const WAIT_MS = 120_000;
const servers = await sharedServers();
const folder = await temporaryFolder("vouch-initial");
afterAll(() => folder.remove());

type Definition = Pick<TaskDefinition, "topic" | "initialPartitions" | "startAt">;

function cellOf(name: string, coordinator: "kafka" | "zookeeper", defined: Definition[], kafka: KafkaServer) {
  const zookeeper = coordinator === "zookeeper" ? { zookeeper: servers.zookeeper.address } : {};
  const shared = { cell: name, kafkaGroupId: name, kafkaBrokers: [kafka.brokers], coordinator, ...zookeeper };
  const runs: string[] = [];
  const logged: string[] = [];
  const logger = createLogger({ level: "info", plain: false, write: (line) => logged.push(line), now: Date.now });
  const execute: TaskDefinition["execute"] = ({ topic, id }) => void runs.push(`${topic} ${id}`);
  const tasks = resolveTasks([
    { name, exported: defined.map((each) => ({ ...each, onUnknown: "park", onError: "retry", execute })) },
  ]);
  async function doctor(...flags: string[]) {
    const [module, config] = [`${folder.path}/${name}.ts`, `${folder.path}/${name}.json`];
    const text = `${JSON.stringify(defined)}.map((each) => ({ ...each, onUnknown: "park", onError: "retry", execute() {} }))`;
    await Bun.write(module, `export default ${text};`);
    await Bun.write(config, JSON.stringify(shared));
    return (await runHere(["doctor", module, "--config", config, "--timeout-ms", "60000", ...flags])).out;
  }
  return {
    runs,
    logged,
    doctor,
    /** The findings that name the topic itself, each after its level. */
    async findingsOf(topic: string): Promise<string[]> {
      const { findings } = JSON.parse(await doctor("--json")) as { findings: Finding[] };
      return findings.flatMap(({ level, message }) =>
        message.startsWith(`topic ${topic} `) ? `${level}: ${message}` : [],
      );
    },
    async start(nodeId: string, singleNode = true) {
      const own = { nodeId, singleNode, peerListen: LOCAL, httpListen: null };
      const node = await startNode(nodeConfig({ ...TEST_TIMING, ...shared, ...own }), tasks, { logger });
      return {
        [Symbol.asyncDispose]: async () => {
          await node.stop();
        },
      };
    },
    /** Sends one task, and tries again until its topic exists. */
    async send(topic: string): Promise<void> {
      const client = createClient({ kafkaBrokers: [kafka.brokers] });
      const isSent = () => client.send(topic, {}, { id: "first" }).then(Boolean, () => false);
      await waitUntil(`a send to ${topic}`, isSent, WAIT_MS);
      await client.close();
    },
  };
}

test.concurrent(
  "two nodes create the topics to which an application is sending, and read them from the start",
  async () => {
    const defined = ([undefined, undefined, undefined, "latest", "committed"] as const).map((startAt, at) => ({
      topic: `initial-busy-${at}`,
      initialPartitions: 1 + at,
      ...(startAt && { startAt }),
    }));
    const cell = cellOf("initial-busy", "kafka", defined, servers.kafka);
    const sends = Promise.all(defined.map(({ topic }) => cell.send(topic)));
    await using stack = new AsyncDisposableStack();
    await Promise.all(["a", "b"].map(async (id) => stack.use(await cell.start(id, false))));
    await sends;
    await waitUntil("all runs", () => cell.runs.length >= defined.length, WAIT_MS);
    expect(cell.runs.toSorted()).toEqual(defined.map(({ topic }) => `${topic} first`));
    expect(cell.logged.join()).not.toMatch(/start-at|can lose/);
    await using admin = await adminOf(servers);
    const { topics } = await admin.fetchTopicMetadata({ topics: ["initial-busy-4", "initial-busy-4.later"] });
    expect(topics.map(({ partitions }) => partitions.length).toSorted((a, b) => a - b)).toEqual([5, 7]);
  },
);

test.concurrent.each(["kafka", "zookeeper"] as const)(
  "with %s, a creation is announced, a small topic is warned of, and a deleted one stays missing",
  async (coordinator) => {
    const name = `initial-${coordinator}`;
    const [topic, small] = [`${name}-new`, `${name}-small`];
    await using admin = await adminOf(servers);
    await createTaskTopics(admin, [{ topic: small, numPartitions: 2 }]);
    const defined = [topic, small].map((each) => ({ topic: each, initialPartitions: 3 }));
    const cell = cellOf(name, coordinator, defined, servers.kafka);
    const few = `topic ${small} has 2 partitions, and not the 3 of initialPartitions`;
    expect(await cell.findingsOf(topic)).toEqual([
      `warning: topic ${topic} does not exist; a node will create it with 3 partitions`,
    ]);
    expect(await cell.findingsOf(small)).toContainEqual(expect.stringContaining(`warning: ${few}`));
    const script = await cell.doctor("--print");
    expect(script).toContain(`--topic ${topic} --partitions 3 `);
    expect(script).toContain(`--topic ${topic}.later --partitions 5 `);
    expect(script).not.toMatch(new RegExp(`--topic ${small} --partitions|guess|Create them yourself`));
    expect(await admin.listTopics()).not.toContain(topic);
    {
      await using _ = await cell.start("a");
      await cell.send(topic);
      await waitUntil("the run", () => cell.runs.length === 1, WAIT_MS);
      expect(cell.logged.join()).toContain(few);
    }
    await deleteTopic({ servers, topic });
    const gone = `topic ${topic} does not exist any more, and no node creates it again`;
    expect(await cell.findingsOf(topic)).toEqual([expect.stringContaining(`problem: ${gone}`)]);
    await using _ = await cell.start("a");
    await cell.send(small);
    await waitUntil("the other topic's run", () => cell.runs.length === 2, WAIT_MS);
    expect(cell.logged.join()).toContain(gone);
    expect(await admin.listTopics()).not.toContain(topic);
  },
);

test.concurrent(
  "without the ACL Create, the start fails, until doctor's script creates it [long]",
  async () => {
    await using kafka = await startKafka({ properties: { ...NEVER_KILLED.properties, ...AUTHORIZER } });
    await using admin = await adminOf({ kafka });
    // Whoever may create on the cluster may create every topic.
    await forbid(admin, AclOperationTypes.CREATE, AclResourceTypes.CLUSTER, "kafka-cluster");
    const allow = await forbid(admin, AclOperationTypes.CREATE, AclResourceTypes.TOPIC, "denied");
    const defined = ["denied", "allowed"].map((topic) => ({ topic, initialPartitions: 1 }));
    const cell = cellOf("initial-acl", "kafka", defined, kafka);
    const lack = "problem: topic denied does not exist, and the Kafka user lacks the ACL Create on topic denied";
    await waitUntil("the ACL", async () => (await cell.findingsOf("denied")).join().startsWith(lack), WAIT_MS);
    expect(await cell.start("a").catch(String)).toContain("allow this user Create on denied");
    await allow();
    await waitUntil("the ACL's end", async () => !(await cell.findingsOf("denied")).join().startsWith(lack), WAIT_MS);
    await installKafkaTools(folder.path);
    const [script, PATH] = [`${folder.path}/setup.sh`, `${folder.path}:${process.env["PATH"]}`];
    await Bun.write(script, await cell.doctor("--print"));
    await Bun.$`bash ${script}`.env({ ACLS: "no", PATH }).quiet();
    await using _ = await cell.start("a");
    await Promise.all(["allowed", "denied"].map((topic) => cell.send(topic)));
    await waitUntil("both runs", () => cell.runs.length === 2, WAIT_MS);
    expect(cell.runs.toSorted()).toEqual(["allowed first", "denied first"]);
  },
  600_000,
);

test.each([0, 1.5, "1", 1_000_000])("initialPartitions %p is refused", (initialPartitions) => {
  const exported = { topic: "a", onUnknown: "park", onError: "retry", execute() {}, initialPartitions };
  expect(() => resolveTasks([{ name: "test", exported }])).toThrow(/initialPartitions.*expected/);
});
