/** Each rebalance raises the group's generation, even one that ends without members. These tests count them so. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { describeGroup } from "../../../../src/backends/task-log/kafka/admin-requests.ts";
import { createClient } from "../../../../src/backends/task-log/kafka/client/client.ts";
import { connectTo } from "../../../../src/backends/task-log/kafka/client/kafkajs-hooks.ts";
import { PLACEHOLDER_CLIENT_ID } from "../../../../src/backends/task-log/kafka/group/remove-members.ts";
import { assignerName } from "../../../../src/backends/task-log/kafka/group/sticky-assigner.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import { clientIdOf } from "../../../../src/backends/task-log/task-log.ts";
import { sharedServers } from "../../../support/cluster-servers.ts";
import { type KafkaServer, startKafka } from "../../../support/servers/kafka.ts";
import { expectFasterThan } from "../../../support/speed.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { olderBroker } from "./older-broker.ts";
import { quickOptions, Recorder } from "./recorder.ts";

const DELAY_MS = 2_000;
const NEVER_MS = 600_000;
const CELL = "a".repeat(32);
const [DESCRIBE_GROUPS, DESCRIBE_CONFIGS] = [15, 32];

let delaying: KafkaServer;
beforeAll(async () => {
  delaying = await startKafka({ properties: { "group.initial.rebalance.delay.ms": String(DELAY_MS) } });
});
afterAll(() => delaying[Symbol.asyncDispose]());

async function newGroup(stack: AsyncDisposableStack, brokers: string) {
  const groupId = `delay-${crypto.randomUUID()}`;
  const options = { ...quickOptions(groupId, [groupId]), sessionTimeoutMs: NEVER_MS, cellTag: CELL };
  const open = (nodeId: string) =>
    stack.adopt(openKafkaTaskLog({ brokers: [brokers], clientId: clientIdOf(nodeId), onWarning: () => {} }), (log) =>
      log.close(),
    );
  const admin = open("admin").admin();
  await admin.createTopic(groupId, 2);
  await admin.groupCommits(groupId); // waits for the group coordinator
  const client = createClient({ brokers: [brokers], clientId: PLACEHOLDER_CLIENT_ID }, () => {});
  stack.defer(() => client.closeSockets());
  const broker = await connectTo(client.kafka, brokers);
  const begin = (nodeId: string) => open(nodeId).admin().beginInitialDelay!(options);
  const join = async (nodeId: string) => {
    const recorder = new Recorder();
    await open(nodeId)
      .consumer({ ...options, replacesPredecessor: true })
      .start(recorder);
    await recorder.until("the first join", () => recorder.assignments.length > 0);
    return recorder;
  };
  return { groupId, broker, begin, join, describe: () => describeGroup(broker, groupId) };
}

test("the delay passes without a member, and a consumer that comes too late still joins", async () => {
  await using stack = new AsyncDisposableStack();
  const { begin, join, describe } = await newGroup(stack, delaying.brokers);
  await begin("n1");
  expect((await describe()).members).toEqual([]);
  await waitUntil("the end of the delay", async () => (await describe()).isUnused, 60_000);
  expect((await join("n1")).assignment.generation).toBeGreaterThan(1);
});

test("nodes that start together wait for one delay, and leave no placeholder", async () => {
  await using stack = new AsyncDisposableStack();
  const { begin, join, describe } = await newGroup(stack, delaying.brokers);
  const nodeIds = ["n1", "n2", "n3"];
  const beganAt = performance.now();
  await Promise.all(nodeIds.map((nodeId) => begin(nodeId).then(() => join(nodeId))));
  expectFasterThan(performance.now() - beganAt, 2 * DELAY_MS);
  expect((await describe()).members.map(({ clientId }) => clientId).toSorted()).toEqual(nodeIds.map(clientIdOf));
});

test("a group with members is not rebalanced, also if the broker cannot describe it", async () => {
  await using stack = new AsyncDisposableStack();
  const blind = stack.use(await olderBroker(delaying.port, { [DESCRIBE_GROUPS]: null }));
  for (const { brokers } of [delaying, blind]) {
    const { groupId, broker, begin, join } = await newGroup(stack, brokers);
    const { memberId, generation } = (await join("n1")).assignment;
    await begin("n2");
    expect(await broker.heartbeat({ groupId, memberId, groupGenerationId: generation })).toMatchObject({
      errorCode: 0,
    });
  }
});

test("a broker without a delay gets no placeholder", async () => {
  await using stack = new AsyncDisposableStack();
  const { begin, join } = await newGroup(stack, (await sharedServers()).kafka.brokers);
  await begin("n1");
  expect((await join("n1")).assignment.generation).toBe(1);
});

test("if a broker hides that it has no delay, the placeholders leave after their join", async () => {
  await using stack = new AsyncDisposableStack();
  const hiding = stack.use(await olderBroker((await sharedServers()).kafka.port, { [DESCRIBE_CONFIGS]: null }));
  const { begin, join, describe } = await newGroup(stack, hiding.brokers);
  await Promise.all(["n1", "n2", "n3"].map(begin));
  expect((await describe()).members).toEqual([]);
  expect((await join("n1")).assignment.generation).toBeGreaterThan(1);
});

test("a consumer removes the placeholder of a process that has died", async () => {
  await using stack = new AsyncDisposableStack();
  const { groupId, broker, join } = await newGroup(stack, (await sharedServers()).kafka.brokers);
  const groupProtocols = [{ name: assignerName(CELL), metadata: Buffer.alloc(0) }];
  await broker.joinGroup({ groupId, sessionTimeout: NEVER_MS, rebalanceTimeout: NEVER_MS, groupProtocols });
  expect((await join("n1")).owned()).toEqual([0, 1]);
});
