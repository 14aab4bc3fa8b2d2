/** `vouch move-cell`, and nodes with the wrong coordinator, on real servers. */
import { expect, test } from "bun:test";
import { nodeConfig } from "../../../src/config/node-config.ts";
import { type RunningNode, startNode } from "../../../src/node/lifecycle/node.ts";
import { openKafkaTaskLog } from "../../../src/backends/task-log/kafka/index.ts";
import { createLogger } from "../../../src/util/log.ts";
import { readNode, valueOf, withClient } from "../../backends/conformance/zookeeper-client.ts";
import { sharedServers, TEST_TIMING } from "../../support/cluster-servers.ts";
import { LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { quickOptions, Recorder } from "../../backends/task-log/kafka/recorder.ts";
import { runHere } from "../run-here.ts";

const WAIT_MS = 90_000;
type Kind = "zookeeper" | "kafka";

async function newCell(stack: AsyncDisposableStack) {
  const servers = await sharedServers();
  const { brokers } = servers.kafka;
  const { address } = servers.zookeeper;
  const name = `move-${crypto.randomUUID()}`;
  const log = openKafkaTaskLog({ brokers: [brokers], clientId: "test", onWarning: () => {} });
  stack.defer(() => log.close());
  const [admin, producer] = [log.admin(), log.producer()];
  await admin.createTopic(name, 1);
  const ran: string[] = [];
  const tasks = tasksOf({ topic: name, startAt: "earliest", execute: ({ id }) => void ran.push(id) });
  const logger = createLogger({ level: "error", plain: false, write: () => {}, now: Date.now });
  const environment = {
    VOUCH_CELL: name,
    KAFKA_GROUP_ID: name,
    KAFKA_BROKERS: brokers,
    VOUCH_TIMEOUT_MS: "30000",
    VOUCH_SESSION_MS: "30000",
  };
  const untilUnregistered = (): Promise<void> =>
    withClient(address, (client) =>
      waitUntil(
        "no member",
        async () => valueOf(await client.getChildren(`/vouch/${name}/members`)).length === 0,
        WAIT_MS,
      ),
    );
  const untilGroupIsEmpty = (): Promise<void> =>
    waitUntil("an empty group", async () => (await admin.groupMembers!(name)).clientIds.length === 0, WAIT_MS);
  return {
    name,
    log,
    admin,
    ran,
    address,
    untilUnregistered,
    untilGroupIsEmpty,
    async start(coordinator: Kind, nodeId = "n1"): Promise<RunningNode> {
      const own = { nodeId, singleNode: true, peerListen: LOCAL, httpListen: null, coordinator };
      const place = { cell: name, kafkaGroupId: name, kafkaBrokers: [brokers] };
      const config = nodeConfig({
        ...TEST_TIMING,
        ...own,
        ...place,
        zookeeper: coordinator === "kafka" ? "" : address,
      });
      return stack.adopt(await startNode(config, tasks, { logger }), async (node) => {
        await node.stop();
      });
    },
    vouch: (kind: Kind, ...argv: string[]) =>
      runHere(argv, {
        ...environment,
        ...(kind === "kafka" ? { VOUCH_COORDINATOR: kind } : { ZOOKEEPER_CONNECT: address }),
      }),
    async run(...ids: string[]): Promise<void> {
      await producer.send(
        name,
        ids.map((id) => ({ value: "{}", headers: { "task-id": id } })),
      );
      const isCommitted = async (): Promise<boolean> =>
        (await admin.groupOffsets(name, name)).every(({ committed, logEnd }) => committed === logEnd);
      await waitUntil("the commit", isCommitted, WAIT_MS, 100);
    },
    async stop(node: RunningNode): Promise<void> {
      await node.stop();
      await untilUnregistered();
      await untilGroupIsEmpty();
    },
  };
}

function refusal(code: number, text: string): object {
  return { code, err: expect.stringContaining(text) };
}

test("a cell moves only when it is stopped, and then runs only with Kafka", async () => {
  await using stack = new AsyncDisposableStack();
  const cell = await newCell(stack);
  const { name } = cell;
  const old = await cell.start("zookeeper");
  await waitUntil("the member", async () => (await cell.admin.groupMembers!(name)).cellTag !== "", WAIT_MS);
  expect(await cell.start("kafka", "n2").catch(String)).toContain("vouch move-cell");
  await cell.run("a");
  // While the node is between two of its short sessions, only the group lists it.
  const isListedInZooKeeper = async (): Promise<boolean> => {
    const { code, err } = await cell.vouch("zookeeper", "move-cell");
    expect({ code, err }).toMatchObject(refusal(3, "the cell is not stopped"));
    return err.includes("ZooKeeper lists n1");
  };
  await waitUntil("a refusal that names the node", isListedInZooKeeper, WAIT_MS, 200);
  await cell.stop(old);
  expect(await cell.start("kafka").catch(String)).toContain("vouch move-cell");
  expect(await cell.vouch("zookeeper", "move-cell", "--cell", "other")).toMatchObject(refusal(2, 'no cell "other"'));
  expect(await cell.vouch("zookeeper", "move-cell", "--kafka-group-id", `${name}-typo`)).toMatchObject(
    refusal(2, "has no commit, and no journal of this cell"),
  );
  expect(await cell.admin.describeTopic(`${name}-typo.cell`)).toBeNull();

  expect(await cell.vouch("zookeeper", "pause", name, "--why", "the move")).toMatchObject({ code: 0 });
  expect(await cell.vouch("zookeeper", "limit", name, "--per-second", "500")).toMatchObject({ code: 0 });
  expect(await cell.vouch("zookeeper", "move-cell")).toMatchObject({
    code: 0,
    out: expect.stringContaining(
      `to the topic ${name}.cell.\n  topics     ${name}\n  paused     ${name}\n  limited    ${name}\n`,
    ),
  });
  const moved = `has moved from ZooKeeper to the Kafka topic ${name}.cell`;
  expect(await cell.start("zookeeper").catch(String)).toContain(moved);
  expect(await cell.vouch("zookeeper", "status")).toMatchObject(refusal(2, moved));
  expect(await cell.vouch("zookeeper", "resume", name)).toMatchObject(refusal(2, moved));
  expect(await cell.vouch("zookeeper", "doctor", "--node-id", "n1")).toMatchObject({
    code: 1,
    out: expect.stringContaining(moved),
  });

  expect((await cell.vouch("kafka", "limit", name, "--concurrency", "50")).out).toContain("500 per second and 50 at");
  expect(await cell.vouch("kafka", "resume", name)).toMatchObject({ code: 0 });
  await cell.start("kafka");
  expect(await cell.vouch("zookeeper", "move-cell")).toMatchObject({
    code: 0,
    out: expect.stringContaining("nothing was copied"),
  });
  await cell.run("a", "b");
  expect(cell.ran).toEqual(["a", "b"]);
});

test("after a restore of ZooKeeper, the nodes of one coordinator keep out those of the other", async () => {
  await using stack = new AsyncDisposableStack();
  const cell = await newCell(stack);
  const { name, address } = cell;
  const old = await cell.start("zookeeper");
  await cell.run("a");
  await cell.stop(old);
  const paths = ["uuid", "epoch"].map((record) => `/vouch/${name}/${record}`);
  const backup = await Promise.all(paths.map(async (path) => (await readNode(address, path)).text));
  /** A member of the group as a node with ZooKeeper is. */
  const joinAsOldNode = async () => {
    const consumer = cell.log.consumer({ ...quickOptions(name, [name]), cellTag: backup[0]! });
    const recorder = new Recorder();
    await consumer.start(recorder);
    return { consumer, recorder };
  };

  const cutOff = await joinAsOldNode();
  await waitUntil("the member", async () => (await cell.admin.groupMembers!(name)).cellTag === backup[0], WAIT_MS);
  expect(await cell.vouch("zookeeper", "move-cell")).toMatchObject(refusal(3, `group ${name} lists test`));
  await cutOff.consumer.stop();
  await cell.untilGroupIsEmpty();
  expect(await cell.vouch("zookeeper", "move-cell")).toMatchObject({ code: 0 });
  await withClient(address, async (client) => {
    for (const [i, path] of paths.entries()) valueOf(await client.setData(path, backup[i]!, "any"));
    valueOf(await client.multi([{ type: "remove", path: `/vouch/${name}/pauses`, version: "any" }]));
  });
  expect(await cell.start("zookeeper").catch(String)).toContain('run "vouch move-cell" again');
  expect((await cell.vouch("zookeeper", "doctor", "--node-id", "n1")).out).toContain('run "vouch move-cell" again');

  const first = await joinAsOldNode();
  await waitUntil("the member", async () => (await cell.admin.groupMembers!(name)).cellTag === backup[0], WAIT_MS);
  expect(await cell.start("kafka").catch(String)).toContain("has nodes of this cell with --coordinator zookeeper");
  await first.consumer.stop();
  await cell.untilGroupIsEmpty();

  await cell.start("kafka");
  await cell.run("a", "b");
  const second = await joinAsOldNode();
  await second.recorder.until("the refusal", () => second.recorder.warnings.some((text) => text.includes("is in use")));
  await second.consumer.stop();
  expect(cell.ran).toEqual(["a", "b"]);
});

test("a cell that has begun in Kafka refuses a node with ZooKeeper, and loses nothing", async () => {
  await using stack = new AsyncDisposableStack();
  const cell = await newCell(stack);
  await cell.start("kafka");
  expect(await cell.start("zookeeper", "n2").catch(String)).toMatch(/expected --coordinator kafka.*vouch move-cell/);
  await cell.run("a");
  await cell.untilUnregistered();
  expect(await cell.vouch("zookeeper", "move-cell")).toMatchObject(refusal(2, "has commits of another cell"));
  expect(cell.ran).toEqual(["a"]);
});

test("the command needs both servers", async () => {
  const { code, err } = await runHere(["move-cell"]);
  expect(code).toBe(2);
  expect(err).toContain("expected --zookeeper");
  expect(err).toContain("expected --kafka-brokers");
});
