/** A broker loses its link to the controller, which elects another leader. The broker never learns of that. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import type { TaskLog } from "../../../../src/backends/task-log/task-log.ts";
import { Network } from "../../../system/chaos/network.ts";
import { adminOf, createTopics } from "../../../support/foreign-client.ts";
import { type KafkaServer, startKafka } from "../../../support/servers/kafka.ts";
import { freePort, waitUntil } from "../../../support/servers/processes.ts";
import { quickOptions, Recorder } from "./recorder.ts";

setDefaultTimeout(600_000);
const WAIT_MS = 150_000;
const TOPICS = ["later", "tasks"];

function open({ brokers }: KafkaServer): TaskLog & AsyncDisposable {
  const log = openKafkaTaskLog({ brokers: [brokers], clientId: "test", onWarning: () => undefined });
  return Object.assign(log, { [Symbol.asyncDispose]: () => log.close() });
}

test("readers leave a fenced broker that still takes itself for the leader, also if it is their only configured one", async () => {
  using network = new Network();
  await using healthy = await startKafka({ heapMb: 256, properties: { "broker.session.timeout.ms": "10000" } });
  const port = await freePort();
  const target = healthy.quorum.controllerPort;
  await network.proxy({ service: "controller", host: "127.0.0.1", port, target, ends: () => ({ client: "fenced" }) });
  const properties = { "controller.quorum.voters": `1@127.0.0.1:${port}` };
  await using fenced = await startKafka({ heapMb: 256, joins: healthy, properties });
  await using admin = await adminOf({ kafka: healthy });
  const replicaAssignment = [{ partition: 0, replicas: [fenced.nodeId, healthy.nodeId] }];
  await createTopics(
    admin,
    TOPICS.map((topic) => ({ topic, replicaAssignment })),
  );
  const offsets = { topic: "__consumer_offsets", replicaAssignment: [{ partition: 0, replicas: [healthy.nodeId] }] };
  await admin.createTopics({ topics: [offsets], waitForLeaders: false });
  const write = async (value: string): Promise<void> => {
    await using writing = open(healthy);
    for (const topic of TOPICS) await writing.producer().send(topic, [{ value }]);
  };

  await write("before");
  await using log = open(fenced);
  const later = log.journal("later", "pool");
  await later.read(0, 0);
  const recorder = new Recorder();
  await log.consumer({ ...quickOptions("tasks", ["tasks"]), sessionTimeoutMs: 120_000 }).start(recorder);
  await waitUntil("the first task", () => recorder.recordCount === 1, WAIT_MS);

  using _cut = network.impair({ service: "controller", node: "fenced", how: "stalled" });
  const hasMoved = async (): Promise<boolean> => {
    await using asking = await adminOf({ kafka: healthy });
    const { topics } = await asking.fetchTopicMetadata({ topics: TOPICS });
    return topics.every(({ partitions }) => partitions[0]!.leader === healthy.nodeId);
  };
  await waitUntil("the election", hasMoved, WAIT_MS, 500);
  await write("after");

  await Promise.all([
    waitUntil("the second record", async () => (await later.read(1, 1_000)).records.length === 1, WAIT_MS),
    waitUntil("the second task", () => recorder.recordCount === 2, WAIT_MS),
  ]);
  expect([recorder.values(0), recorder.problems]).toEqual([["before", "after"], []]);
});
