import { afterAll, expect, test } from "bun:test";
import { connect } from "node:net";
import { join } from "node:path";
import { createServer } from "node:tls";
import { createClient, type SendError } from "../../../src/sdk/client/index.ts";
import { adminOf, clientOf } from "../../support/foreign-client.ts";
import { startKafka } from "../../support/servers/kafka.ts";
import { temporaryFolder, waitUntil } from "../../support/servers/processes.ts";
import { runInNode } from "./in-node.ts";

const stack = new AsyncDisposableStack();
afterAll(() => stack.disposeAsync());
const folder = await temporaryFolder("vouch-client");
stack.defer(() => folder.remove());
const [keyFile, certificateFile] = [join(folder.path, "key.pem"), join(folder.path, "certificate.pem")];
await Bun.$`openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1 -keyout ${keyFile} -out ${certificateFile}`.quiet();

let tlsPort = 0;
async function behindTls(port: number): Promise<number> {
  const [key, cert] = [await Bun.file(keyFile).text(), await Bun.file(certificateFile).text()];
  const server = createServer({ key, cert }, (outer) => {
    const inner = connect(port, "127.0.0.1").on("error", () => outer.destroy());
    outer.on("error", () => inner.destroy());
    outer.pipe(inner).pipe(outer);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  stack.defer(() => void server.close());
  return (tlsPort = (server.address() as { port: number }).port);
}

const kafka = stack.use(await startKafka({ users: { shop: "secret" }, proxied: { TLS: behindTls } }));
const kafkaBrokers = kafka.brokers;
const failureOf = (sent: Promise<unknown>) =>
  sent.then(
    () => null,
    (error: SendError) => error,
  );

async function createTopic(topic: string, configEntries: { name: string; value: string }[] = []): Promise<void> {
  await using admin = await adminOf({ kafka });
  await admin.createTopics({ topics: [{ topic, numPartitions: 7, configEntries }], waitForLeaders: false });
}

/** Reads with kafkajs itself, which in this process is the copy that the client uses. */
async function read(topic: string): Promise<{ id: string; key: string; partition: number }[]> {
  await using admin = await adminOf({ kafka });
  await waitUntil("the leaders", () => admin.fetchTopicOffsets(topic).then(Boolean, () => false), 60_000);
  const count = (await admin.fetchTopicOffsets(topic)).reduce((sum, { high }) => sum + Number(high), 0);
  const consumer = clientOf({ kafka }).consumer({ groupId: crypto.randomUUID(), maxWaitTimeInMs: 100 });
  const found: { id: string; key: string; partition: number }[] = [];
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ partition, message: { key, headers } }) =>
      void found.push({ id: String(headers?.["task-id"]), key: String(key), partition }),
  });
  await waitUntil("the records", async () => found.length >= count, 60_000);
  await consumer.disconnect();
  return found;
}

/** What `Utils.murmur2` of Kafka's Java client returns. */
const JAVA_HASHES = { "21": -973932308, foobar: -790332482, "a-little-bit-long-string": -985981536, abc: 479470107 };

test.each(["esm", "cjs"] as const)(
  "Node.js (%s): keys go where Java puts them, beside the program's own kafkajs",
  async (format) => {
    await createTopic(format);
    const program = `
    const client = createClient({ kafkaBrokers: "${kafkaBrokers}" });
    await client.sendMany("${format}", ${JSON.stringify(Object.keys(JAVA_HASHES).map((key) => ({ payload: 1, key })))});
    for (let i = 0; i < 3000; i++) client.send("${format}", { i }, { id: "t" + i });
    await client.close();
    const { Kafka, Partitioners } = require("kafkajs");
    const own = new Kafka({ brokers: ["${kafkaBrokers}"] }).producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await own.connect();
    await own.send({ topic: "${format}", messages: [{ value: "1", headers: { "task-id": "own" } }] });
    await own.disconnect();
    return "sent";`;
    expect(await runInNode(folder.path, format, program, { NODE_NO_WARNINGS: "1" })).toBe("sent");
    const records = await read(format);
    expect([records.length, new Set(records.map(({ id }) => id)).size]).toEqual([3_005, 3_005]);
    for (const [key, hash] of Object.entries(JAVA_HASHES))
      expect(records.find((record) => record.key === key)?.partition).toBe((hash & 0x7fffffff) % 7);
  },
);

test("Node.js: TLS and SASL work, and a wrong password, an unknown authority and a missing topic are named", async () => {
  await createTopic("secured");
  const sasl = { kafkaBrokers: kafka.saslBrokers, kafkaSaslMechanism: "plain", kafkaSaslUsername: "shop" };
  const tls = { kafkaBrokers: `127.0.0.1:${tlsPort}`, kafkaTls: true };
  const program = (...tries: [options: object, topic?: string][]): string => `
    return Promise.all(${JSON.stringify(tries)}.map(async ([options, topic = "secured"]) => {
      const client = createClient(options);
      const end = await client.send(topic, 1).then(() => "stored", (error) => [error.mayBeStored, error.message]);
      await client.close();
      return end;
    }));`;
  const tries = program(
    [tls],
    [{ ...sasl, kafkaSaslPassword: "secret" }],
    [{ ...sasl, kafkaSaslPassword: "wrong" }],
    [{ kafkaBrokers }, "missing"],
  );
  expect(await runInNode(folder.path, "esm", tries, { NODE_EXTRA_CA_CERTS: certificateFile })).toEqual([
    "stored",
    "stored",
    [false, expect.stringMatching(/authentication failed/i)],
    [false, expect.stringContaining("vouch produce missing --count 0")],
  ]);
  expect(await runInNode(folder.path, "esm", program([{ ...tls, timeoutMs: 5_000 }]))).toEqual([
    [false, expect.stringMatching(/self.signed certificate/)],
  ]);
});

test("a task that is too large for its topic fails alone", async () => {
  await createTopic("small", [{ name: "max.message.bytes", value: "2000" }]);
  const client = createClient({ kafkaBrokers });
  const sends = Array.from({ length: 20 }, (_, i) =>
    client.send("small", i === 7 ? crypto.getRandomValues(new Uint8Array(5_000)) : i, { id: `t${i}` }),
  );
  const failures = (await Promise.all(sends.map(failureOf))).filter(Boolean);
  expect(failures).toMatchObject([{ id: "t7", message: expect.stringContaining("raise max.message.bytes") }]);
  await client.close();
  expect(new Set((await read("small")).map(({ id }) => id)).size).toBe(19);
});

test("while Kafka is away a send gives up in its time and the program ends, or it waits and is stored", async () => {
  await createTopic("outage");
  const client = createClient({ kafkaBrokers, timeoutMs: 200_000 });
  await client.send("outage", 1, { id: "before" });
  await kafka.kill("SIGKILL");
  const waiting = client.send("outage", 1, { id: "meanwhile" });
  const program = `
    const client = createClient({ kafkaBrokers: "${kafkaBrokers}", timeoutMs: 1000 });
    const error = await client.send("outage", 1, { id: "never" }).catch((error) => error);
    await client.close();
    return [error.id, error.mayBeStored, error.retriable, error.message];`;
  const end = await runInNode(folder.path, "cjs", program);
  expect(end).toEqual(["never", false, true, expect.stringContaining("ECONNREFUSED")]);
  await kafka.restart();
  await waiting;
  await client.close();
  expect(new Set((await read("outage")).map(({ id }) => id))).toEqual(new Set(["before", "meanwhile"]));
});
