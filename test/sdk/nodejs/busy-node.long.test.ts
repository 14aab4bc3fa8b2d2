/** A node in Node.js whose thread pool is busy, or whose heap is small. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { createClient } from "../../../src/sdk/client/index.ts";
import { adminOf, createTaskTopics } from "../../support/foreign-client.ts";
import { startKafkaCluster } from "../../support/servers/kafka.ts";
import { type ChildProcess, startProcess, temporaryFolder, waitUntil } from "../../support/servers/processes.ts";
import { startSecuredKafka } from "../../support/servers/secured-kafka.ts";
import { secretOf } from "../../support/servers/token-service.ts";

/** On a busy machine, the start of a broker stalls the others for seconds. The queue of the pool takes over a minute. */
const SESSION_MS = 24_000;

const here = (name: string): string => join(import.meta.dir, name);
const countOf = (child: ChildProcess, pattern: RegExp): number => child.output().match(pattern)?.length ?? 0;

test("the restart of each broker costs three nodes with a busy thread pool no session", async () => {
  await using kafka = await startKafkaCluster({ brokers: 3, advertisedHost: "localhost" });
  const kafkaBrokers = kafka.brokers.replaceAll("127.0.0.1", "localhost").split(",");
  await using admin = await adminOf({ kafka: kafka.servers[0]! });
  await createTaskTopics(admin, [{ topic: "passwords", numPartitions: 3 }]);
  await using stack = new AsyncDisposableStack();
  const nodes = ["a", "b", "c"].map((nodeId) => {
    const ports = { peerListen: "127.0.0.1:0", httpListen: "127.0.0.1:0", advertiseHost: "localhost" };
    const command = [
      "node",
      here("hashing-node.mjs"),
      JSON.stringify({ nodeId, kafkaBrokers, kafkaGroupId: "hashing", sessionMs: SESSION_MS, ...ports }),
    ];
    // With one thread for each node, the brokers still get some CPU.
    return stack.use(startProcess(nodeId, command, { env: { UV_THREADPOOL_SIZE: "1" } }));
  });
  await Promise.all(nodes.map((node) => node.waitForOutput(/ready for the tasks/, 120_000)));
  const client = createClient({ kafkaBrokers });
  stack.defer(client.close);
  await client.sendMany(
    "passwords",
    Array.from({ length: 3_000 }, (_, n) => ({ payload: n, id: `p-${n}`, key: `user-${n}` })),
  );
  await waitUntil("busy pools", () => nodes.every((node) => countOf(node, /^begun/gm) >= 100), 120_000);

  for (const broker of kafka.servers) {
    await broker.kill("SIGTERM");
    await broker.restart();
    const isWhole = async (): Promise<boolean> =>
      (await admin.fetchTopicMetadata()).topics.every(({ partitions }) =>
        partitions.every(({ isr }) => isr.length === 3),
      );
    await waitUntil("three replicas in sync", () => isWhole().catch(() => false), 120_000, 500);
  }
  const begun = nodes.map((node) => countOf(node, /^begun/gm));
  await waitUntil("more tasks", () => nodes.every((node, n) => countOf(node, /^begun/gm) > begun[n]!), 120_000);
  for (const node of nodes) {
    expect(countOf(node, /"message":"registered"/g), node.output()).toBe(1);
    expect(node.output()).not.toContain("session lost");
  }
  const ids = nodes.flatMap((node) => node.output().match(/^begun.*/gm)!);
  expect(new Set(ids).size).toBe(ids.length);
}, 600_000);

test("with a blocked thread pool, a client logs in with SCRAM, and with a token", async () => {
  await using secured = await startSecuredKafka({ users: ["shop"] });
  await using admin = await adminOf(secured);
  await createTaskTopics(admin, [{ topic: "orders", numPartitions: 1 }]);
  await secured.allow("shop", [["WRITE", "TOPIC", "orders"]]);
  const ca = secured.authority.certFile;
  const password = { kafkaSaslUsername: "shop", kafkaSaslPassword: secretOf("shop") };
  const logins = [
    { kafkaSaslMechanism: "scram-sha-256", ...password },
    { kafkaSaslMechanism: "scram-sha-512", ...password },
    {
      kafkaSaslMechanism: "oauthbearer",
      kafkaOauthTokenUrl: secured.tokens.url.replace("127.0.0.1", "localhost"),
      kafkaOauthClientId: "shop",
      kafkaOauthClientSecret: secretOf("shop"),
      kafkaOauthCaFile: ca,
    },
  ].map((login) => ({ kafkaBrokers: [secured.saslBrokers], kafkaCaFile: ca, ...login }));
  const program = `
    import { createClient } from "vouch/client";
    import { blockThreadPool } from "./block-thread-pool.mjs";
    blockThreadPool(${JSON.stringify(secured.folder)});
    for (const options of ${JSON.stringify(logins)}) await createClient(options).send("orders", 1);
    console.log("sent");`;
  await using child = startProcess("client", ["node", "--input-type=module", "-e", program], { cwd: import.meta.dir });
  await child.waitForOutput(/^sent$/m, 120_000);
});

test("twelve topics each get 49,750 waits, and a heap of 256 MB is enough", async () => {
  await using folder = await temporaryFolder("vouch-waits");
  const flags = ["--expose-gc", "--max-old-space-size=256"];
  await using node = startProcess("node", ["node", ...flags, here("many-waits.mjs"), folder.path]);
  expect(await node.exited, node.output()).toBe(0);
  const heaps = [...node.output().matchAll(/^heap: (\d+)/gm)].map(([, megabytes]) => Number(megabytes));
  expect(heaps).toHaveLength(12);
  expect(heaps.at(-1)).toBeLessThan(1.5 * heaps[0]!);
});
