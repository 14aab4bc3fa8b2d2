import { afterAll, beforeAll, expect, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import { ConfigurationError, VouchError } from "../../../../src/util/errors.ts";
import { passwordLogin } from "../../../../src/backends/task-log/kafka/access/logins.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import type { TaskAdmin, TaskLog, TaskProducer } from "../../../../src/backends/task-log/task-log.ts";
import { runHere } from "../../../cli/run-here.ts";
import { sharedServers } from "../../../support/cluster-servers.ts";
import type { KafkaServer } from "../../../support/servers/kafka.ts";
import { temporaryFolder } from "../../../support/servers/processes.ts";
import { quickOptions, Recorder } from "./recorder.ts";

let kafka: KafkaServer;
let log: TaskLog;
let admin: TaskAdmin;
let producer: TaskProducer;

beforeAll(async () => {
  ({ kafka } = await sharedServers());
  log = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: "test", onWarning: () => undefined });
  admin = log.admin();
  producer = log.producer();
});

afterAll(() => log.close());

async function read(topic: string, count: number): Promise<Recorder> {
  const recorder = new Recorder();
  const consumer = log.consumer(quickOptions(`read-${topic}`, [topic]));
  await consumer.start(recorder);
  await recorder.until(`${count} records`, () => recorder.recordCount >= count);
  await consumer.stop();
  return recorder;
}

test("300 sends at the same time are written once each, in the order of the calls", async () => {
  await admin.createTopic("many", 2);
  const sends = Array.from({ length: 300 }, (_, index) =>
    producer.send("many", [
      { partition: 0, value: `${index}` },
      { partition: 1, value: `${index}` },
    ]),
  );
  await Promise.all(sends);
  const recorder = await read("many", 600);
  const expected = Array.from({ length: 300 }, (_, index) => `${index}`);
  expect(recorder.values(0)).toEqual(expected);
  expect(recorder.values(1)).toEqual(expected);
});

test("a send that is too large for one request is split, and every record is written once", async () => {
  await admin.createTopic("large", 1);
  const values = Array.from({ length: 2_500 }, (_, index) => `${index}-${"x".repeat(1_000)}`);
  await producer.send(
    "large",
    values.map((value) => ({ value })),
  );
  expect((await read("large", 2_500)).values(0)).toEqual(values);
});

test("a record for a missing partition fails only its own send", async () => {
  await admin.createTopic("foreign", 1);
  const outcomes = await Promise.allSettled([
    producer.send("foreign", [{ partition: 0, value: "before" }]),
    producer.send("foreign", [{ partition: 5, value: "wrong" }]),
    producer.send("foreign", [{ partition: 0, value: "after" }]),
  ]);
  expect(outcomes.map(({ status }) => status)).toEqual(["fulfilled", "rejected", "fulfilled"]);
  expect(outcomes[1]).toMatchObject({
    reason: { code: "task-log", message: expect.stringContaining("no partition 5") },
  });
  expect((await read("foreign", 2)).values(0)).toEqual(["before", "after"]);
});

test("a missing topic does not delay the sends to another one", async () => {
  await admin.createTopic("open", 1);
  const ended: string[] = [];
  const note = (topic: string) => (): unknown => ended.push(topic);
  await Promise.all([
    producer.send("missing", [{ value: "1" }]).catch(note("missing")),
    producer.send("open", [{ value: "2" }]).then(note("open")),
  ]);
  expect(ended).toEqual(["open", "missing"]);
});

test("a record that is too large for the broker fails, and the next one is written", async () => {
  await admin.createTopic("too-large", 1);
  const failed = await producer.send("too-large", [{ value: noise(2_000_000) }]).catch((error: unknown) => error);
  expect(failed).toBeInstanceOf(VouchError);
  expect(failed).toMatchObject({
    code: "task-log",
    retriable: false,
    message: expect.stringMatching(/^writing to too-large failed: .*; to do: raise max\.message\.bytes of too-large$/),
  });
  await producer.send("too-large", [{ value: "small" }]);
  expect((await read("too-large", 1)).values(0)).toEqual(["small"]);
});

async function createSmallTopic(topic: string, numPartitions: number): Promise<void> {
  const other = new Kafka({ brokers: [kafka.brokers], logLevel: logLevel.NOTHING }).admin();
  await other.connect();
  const configEntries = [{ name: "max.message.bytes", value: "10000" }];
  await other.createTopics({ topics: [{ topic, numPartitions, configEntries }], waitForLeaders: false });
  await other.disconnect();
  while ((await admin.describeTopic(topic)) === null) await Bun.sleep(20);
}

test("records that are only together too large for their topic are written once each, in order", async () => {
  await createSmallTopic("small", 2);
  const values = Array.from({ length: 301 }, (_, index) => `${index}-${noise(300).toBase64()}`);
  const records = values.flatMap((value) => [0, 1].map((partition) => ({ partition, value })));
  await producer.send("small", records);
  await producer.send("small", [{ partition: 0, value: "next" }]);
  const recorder = await read("small", 603);
  expect([recorder.values(0), recorder.values(1)]).toEqual([[...values, "next"], values]);
});

test("after a write that failed half-way, produce says which tasks may be written", async () => {
  await createSmallTopic("half-way", 1);
  const values = ["0", "1", "2", "3", "4", noise(20_000).toBase64(), "6"];
  await using folder = await temporaryFolder("vouch-produce");
  const path = `${folder.path}/tasks.jsonl`;
  await Bun.write(path, values.map((text) => JSON.stringify({ text })).join("\n"));
  const { code, err } = await runHere(["produce", "half-way", path, "--batch", "3"], { KAFKA_BROKERS: kafka.brokers });
  expect(code).toBe(3);
  expect(err).toMatch(
    /\(3 task\(s\) were written to half-way before this, in .*; any of the next 3 may be written too/,
  );
  expect((await read("half-way", 5)).values(0)).toEqual(values.slice(0, 5));
});

function noise(count: number): Uint8Array {
  const bytes = new Uint8Array(count);
  for (let at = 0; at < count; at += 65_536) crypto.getRandomValues(bytes.subarray(at, at + 65_536));
  return bytes;
}

test("a large record that fits after compression is written", async () => {
  await admin.createTopic("compressible", 1);
  const value = "x".repeat(2_000_000);
  await producer.send("compressible", [{ value }]);
  await producer.send("compressible", [{ value: "small" }]);
  const values = (await read("compressible", 2)).values(0);
  expect([values[0] === value, values[1]]).toEqual([true, "small"]);
});

test("a side topic accepts the largest record of its source topic with additional headers", async () => {
  await admin.createTopic("source", 1);
  await admin.createTopic("source.dead", 1, { like: ["source"] });
  await admin.createTopic("nobody.dead", 1, { like: ["nobody"] }); // there is no topic "nobody", so the default limit applies
  const value = noise(1_048_588 - 200); // just below the broker's default limit
  await producer.send("source", [{ value }]);
  const headers = { why: noise(10_000) };
  await producer.send("source.dead", [{ value, headers }]);
  const failed = await producer.send("nobody.dead", [{ value, headers }]).catch((error: unknown) => error);
  expect(failed).toBeInstanceOf(VouchError);
});

test("with the right password a client produces and consumes; a wrong password is a fatal error", async () => {
  await admin.createTopic("login", 1);
  const login = (password: string): TaskLog =>
    openKafkaTaskLog({
      brokers: [kafka.saslBrokers],
      clientId: "login",
      onWarning: () => undefined,
      login: passwordLogin("plain", "vouch", () => password),
    });
  const right = login("secret");
  const good = new Recorder();
  await right.producer().send("login", [{ value: "hello" }]);
  await right.consumer(quickOptions("login", ["login"])).start(good);
  await good.until("the record", () => good.recordCount === 1);
  await right.close();

  const wrong = login("guess");
  const bad = new Recorder();
  await wrong.consumer(quickOptions("login", ["login"])).start(bad);
  await bad.until("the end", () => bad.fatals.length > 0);
  expect(bad.fatals[0]?.message).toMatch(/authentication failed/i);
  expect(bad.assignments).toEqual([]);
  const failed = await wrong
    .producer()
    .send("login", [{ value: "x" }])
    .catch((error: unknown) => error);
  expect(failed).toMatchObject({ code: "task-log", retriable: false });
  await wrong.close();
});

test("broker addresses other than host:port are a configuration error", () => {
  for (const brokers of [["localhost"], ["localhost:x"], ["a b:1"]]) {
    expect(() => openKafkaTaskLog({ brokers, clientId: "x", onWarning: () => undefined })).toThrow(ConfigurationError);
  }
});

test("a closed task log refuses to open a consumer, a producer or an admin", async () => {
  const closed = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: "x", onWarning: () => undefined });
  await closed.close();
  await closed.close();
  expect(() => closed.consumer(quickOptions("g", ["t"]))).toThrow(VouchError);
  expect(() => closed.producer()).toThrow(VouchError);
  expect(() => closed.admin()).toThrow(VouchError);
});
