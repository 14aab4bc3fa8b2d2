/**
 * A cell of two nodes on Node.js and one on Bun. Each is process 1 of a container, and reaches its servers through TLS
 * and with a login. The handlers ignore their signal, so only the kill timer keeps a frozen one from paying late.
 */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import type { NodeConfig } from "../../../../src/config/option-table.ts";
import { innermostProcess } from "../../../project/image/container.ts";
import { TICK_MS } from "../../../support/cluster-servers.ts";
import { needs, PID_NAMESPACE, UNSHARE } from "../../../support/needs.ts";
import { NODEJS_COMMAND } from "../../../support/nodejs/program.ts";
import { type SecuredKafka, startSecuredKafka } from "../../../support/servers/secured-kafka.ts";
import { secretOf } from "../../../support/servers/token-service.ts";
import { startZooKeeper, type ZooKeeperServer } from "../../../support/servers/zookeeper.ts";
import { type LiveCell, type TestNode, withCell } from "../harness/cell.ts";

setDefaultTimeout(480_000);

const USER = "node";
const CONTAINER = [...UNSHARE, "--pid", "--fork", "--kill-child", "--mount-proc"];
const EXIT_CODE_OF_THE_KILL_TIMER = 64;

let gates = 0;

/** Gives the node a task whose handler waits, and returns once it has started there. `finish` lets it have its effect. */
async function holdTask(cell: LiveCell, node: TestNode): Promise<{ id: string; finish(): void }> {
  for (;;) {
    await cell.ready();
    const id = `held-${++gates}`;
    const [partition] = (await cell.owners()).get(node.name) ?? [];
    await cell.produce([{ partition, id, work: { gate: id } }]);
    await cell.waitFor(`the start of ${id}`, () => cell.starts(id).length > 0);
    if (cell.starts(id)[0]!.node === node.name) return { id, finish: () => cell.openGate(id) };
    cell.openGate(id); // the partition has just moved
  }
}

/** Returns the node's exit code. The container's own process does not pass signals on. */
function end(node: TestNode, signal: NodeJS.Signals): Promise<number> {
  node.expectEnd();
  process.kill(innermostProcess(node.pid), signal);
  return node.exited;
}

function runsElsewhere(cell: LiveCell, id: string, { name }: TestNode): Promise<void> {
  return cell.waitFor(`${id} on another node`, () => cell.starts(id).some(({ node }) => node !== name));
}

async function kill(cell: LiveCell, node: TestNode): Promise<void> {
  const task = await holdTask(cell, node);
  await end(node, "SIGKILL");
  task.finish();
  await cell.restart(node);
}

async function freeze(cell: LiveCell, node: TestNode): Promise<void> {
  const task = await holdTask(cell, node);
  process.kill(innermostProcess(node.pid), "SIGSTOP");
  await runsElsewhere(cell, task.id, node);
  task.finish();
  expect(await end(node, "SIGCONT")).toBe(EXIT_CODE_OF_THE_KILL_TIMER);
  await cell.restart(node);
}

/** Cuts the node's links to its peers, in both directions. */
async function partition(cell: LiveCell, node: TestNode): Promise<void> {
  const task = await holdTask(cell, node);
  using holds = new DisposableStack();
  for (const { proxy } of cell.nodes) holds.use(proxy.hold(({ peer }) => proxy === node.proxy || peer === node.name));
  await runsElsewhere(cell, task.id, node);
  expect(cell.startsAndAborts(task.id).slice(0, 2)).toMatchObject([
    { what: "start", node: node.name },
    { what: "abort", node: node.name },
  ]);
  task.finish();
}

async function restartAll(cell: LiveCell): Promise<void> {
  for (const node of cell.nodes) {
    await cell.ready();
    expect(await end(node, "SIGTERM")).toBe(0);
    await cell.restart(node);
  }
}

type Faults = (cell: LiveCell, first: TestNode, second: TestNode) => Promise<void>;

const allFaults: Faults = async (cell, first, second) => {
  await kill(cell, first);
  await freeze(cell, second);
  await partition(cell, first);
  await restartAll(cell);
};

needs(PID_NAMESPACE).describe("two nodes on Node.js and one on Bun lose and repeat nothing", () => {
  let secured: SecuredKafka;
  let zookeeper: ZooKeeperServer;

  beforeAll(async () => {
    const properties = { "super.users": `User:ANONYMOUS;User:${USER}`, "broker.session.timeout.ms": "30000" };
    secured = await startSecuredKafka({ users: [USER], properties });
    const { authority } = secured;
    const tls = { caFile: authority.certFile, own: await authority.issue("zookeeper"), clientAuth: "none" } as const;
    zookeeper = await startZooKeeper({ tickMs: TICK_MS, tls });
  });
  afterAll(() => Promise.all([secured?.[Symbol.asyncDispose](), zookeeper?.stop()]));

  async function survives(faults: Faults, own: Partial<NodeConfig>, environment: Record<string, string>) {
    const servers = { kafka: secured.kafka, zookeeper: { ...zookeeper, address: zookeeper.tlsAddress } };
    const options = { ...own, kafkaCaFile: secured.authority.certFile, handlerTimeoutMs: 120_000 };
    const tasks = { ignoresSignal: true };
    await withCell(
      { nodes: 0, servers, options, environment, tasks, wrapper: CONTAINER, proxies: true },
      async (cell) => {
        const identity = { kafkaBrokers: secured.saslBrokers };
        const [first, second] = await cell.start(2, { identity, vouch: NODEJS_COMMAND });
        await cell.startNode({ identity });
        cell.feed(20, () => ({ ms: 200 }));
        await faults(cell, first!, second!);
        await cell.ready();
        await cell.stopFeeding();
        await cell.settled();
        expect(cell.executed().toSorted()).toEqual(cell.allProduced().toSorted());
        const paying = cell.effects().flatMap(({ kind, node }) => (kind === "effect" ? [node] : []));
        expect(new Set(paying).size).toBe(3);
      },
    );
  }

  const FAULTS = "under kill -9, a freeze, a partition and a rolling restart";

  test.concurrent.each<[string, Faults]>([
    ["under a freeze", freeze],
    [`${FAULTS} [long]`, allFaults],
  ])("%s, with ZooKeeper and SCRAM", (_, faults) =>
    survives(
      faults,
      { kafkaSaslMechanism: "scram-sha-512", kafkaSaslUsername: USER, zookeeperCaFile: secured.authority.certFile },
      { KAFKA_SASL_PASSWORD: secretOf(USER), ZOOKEEPER_AUTH: `${USER}:${secretOf(USER)}` },
    ),
  );

  test.concurrent(`${FAULTS}, with Kafka alone and OAuth [long]`, () =>
    survives(
      allFaults,
      {
        coordinator: "kafka",
        kafkaSaslMechanism: "oauthbearer",
        kafkaOauthTokenUrl: secured.tokens.url,
        kafkaOauthClientId: USER,
        kafkaOauthCaFile: secured.authority.certFile,
      },
      { KAFKA_OAUTH_CLIENT_SECRET: secretOf(USER) },
    ),
  );
});
