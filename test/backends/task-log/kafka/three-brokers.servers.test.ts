import { afterAll, beforeAll, expect, test } from "bun:test";
import { Kafka } from "kafkajs";
import { findGroupCoordinator } from "../../../../src/backends/task-log/kafka/admin-requests.ts";
import { newCluster } from "../../../../src/backends/task-log/kafka/client/kafkajs-hooks.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import type { TaskLog } from "../../../../src/backends/task-log/task-log.ts";
import { type KafkaCluster, startKafkaCluster } from "../../../support/servers/kafka.ts";
import { quickOptions, Recorder } from "./recorder.ts";

const PARTITIONS = [0, 1, 2, 3, 4, 5];

let cluster: KafkaCluster;
beforeAll(async () => {
  cluster = await startKafkaCluster({ brokers: 3 });
});
afterAll(() => cluster.stop());

const open = (brokers: string): TaskLog =>
  openKafkaTaskLog({ brokers: brokers.split(","), clientId: "test", onWarning: () => undefined });

/** Returns the values of each partition, once each of them ends with `last`. */
async function readUpTo(log: TaskLog, topic: string, last: string): Promise<string[][]> {
  const recorder = new Recorder();
  await log.consumer(quickOptions(`read-${topic}`, [topic])).start(recorder);
  await recorder.until(last, () => PARTITIONS.every((partition) => recorder.values(partition).at(-1) === last));
  return PARTITIONS.map((partition) => recorder.values(partition));
}

test("after a clean restart of a broker, every acknowledged record is in its partition once [long]", async () => {
  const log = open(cluster.brokers);
  await log.admin().createTopic("restart", PARTITIONS.length);
  const producer = log.producer();
  const send = (value: string) =>
    producer.send(
      "restart",
      PARTITIONS.map((partition) => ({ partition, value })),
    );
  await send("before");
  await cluster.servers[1]!.kill("SIGTERM");
  await cluster.servers[1]!.restart();
  await send("to former leaders");
  await send("last");
  expect(await readUpTo(log, "restart", "last")).toEqual(PARTITIONS.map(() => ["before", "to former leaders", "last"]));
  await log.close();
});

test("a consumer that stops repeats its last commit, and finds the group's new coordinator", async () => {
  const log = open(cluster.brokers);
  await log.admin().createTopic("moved", 1);
  const consumer = log.consumer({ ...quickOptions("moved", ["moved"]), sessionTimeoutMs: 120_000 });
  const recorder = new Recorder();
  await consumer.start(recorder);
  await recorder.until("an assignment", () => recorder.assignments.length === 1);
  const known = newCluster(new Kafka({ brokers: cluster.brokers.split(","), logLevel: 0 }));
  await known.connect();
  const { port } = (await findGroupCoordinator(known, "moved")).connectionPool;
  await known.disconnect();
  const former = cluster.servers.find(({ brokers }) => brokers.endsWith(`:${port}`))!;
  let outcome = "unknown";
  recorder.onRevoke = async () => {
    await former.kill("SIGTERM");
    for (let tries = 0; tries < 100 && outcome === "unknown"; tries++) {
      const commits = [{ topic: "moved", partition: 0, position: 0, metadata: "last" }];
      ({ outcome } = await consumer.commit(recorder.assignment.generation, commits));
      await Bun.sleep(200);
    }
  };
  await consumer.stop();
  await former.restart();
  await log.close();
  expect(outcome).toBe("committed");
});

test("the only configured broker is killed: new clients of the task log find the other brokers", async () => {
  const [first] = cluster.servers;
  const log = open(first!.brokers);
  await log.admin().createTopic("bootstrap", PARTITIONS.length);
  await first!.kill("SIGKILL");
  await log.producer().send(
    "bootstrap",
    PARTITIONS.map((partition) => ({ partition, value: "last" })),
  );
  expect(await readUpTo(log, "bootstrap", "last")).toEqual(PARTITIONS.map(() => ["last"]));
  await log.close();
});
