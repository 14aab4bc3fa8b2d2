import { afterEach, expect, test } from "bun:test";
import type ConsumerGroup from "kafkajs/src/consumer/consumerGroup";
import { yieldToEventLoop } from "../../../../src/util/waiting.ts";
import { decodeFetchResponse } from "../../../../src/backends/task-log/kafka/fetch/fetch-response.ts";
import { GroupSession } from "../../../../src/backends/task-log/kafka/group/group-session.ts";
import { NO_OWNERSHIP } from "../../../../src/backends/task-log/kafka/group/sticky-assigner.ts";
import type { RecordBatch } from "../../../../src/backends/task-log/task-log.ts";
import { encodeFetchResponse, recordBatch } from "./fetch-bytes.ts";
import { fromCommitted, quickOptions } from "./recorder.ts";

let sessions: GroupSession[] = [];

afterEach(async () => {
  await Promise.all(sessions.map((session) => session.close({ leave: false })));
  sessions = [];
});

function setUp(sessionTimeoutMs = 60_000) {
  const seen: string[] = [];
  const batches: RecordBatch[] = [];
  const answers = new Map<string, PromiseWithResolvers<Buffer>>();
  const script = { coordinatorAnswers: true, assigned: Promise.resolve() };
  const session = new GroupSession(
    { brokers: ["127.0.0.1:1"], clientId: "test" },
    { ...quickOptions("g", ["t"]), sessionTimeoutMs, maxWaitMs: 20, heartbeatIntervalMs: sessionTimeoutMs / 2 },
    {
      onRevoke: async () => void seen.push("revoke"),
      onAssign: async ({ generation, partitions }) => {
        await script.assigned;
        seen.push(`assign ${generation}`);
        return partitions.map(fromCommitted);
      },
      onBatch: (batch) => {
        seen.push(`batch ${batch.partition}`);
        batches.push(batch);
      },
      onProblem: () => undefined,
      onReadError: () => undefined,
      onWarning: () => undefined,
      onMissing: () => undefined,
    },
    { memberId: null, ownership: NO_OWNERSHIP },
  );
  sessions.push(session);
  const findBrokerById = (nodeId: string) => ({
    connectionPool: {
      pool: [
        { exchange: async () => decodeFetchResponse(encodeFetchResponse([])) },
        {
          async exchange() {
            const held = Promise.withResolvers<Buffer>();
            answers.set(nodeId, held);
            return decodeFetchResponse(await held.promise);
          },
        },
      ],
    },
    async listOffsets({ topics }: { topics: { topic: string; partitions: { partition: number }[] }[] }) {
      return {
        responses: topics.map(({ topic, partitions }) => ({
          topic,
          partitions: partitions.map(({ partition }) => ({ partition, offset: "0" })),
        })),
      };
    },
  });
  const membership = { generationId: 0, memberId: "m" };
  const group = {
    groupId: "g",
    memberId: "m",
    get offsetManager() {
      return { ...membership };
    },
    coordinator: {
      nodeId: 0,
      offsetFetch: async () => {
        if (!script.coordinatorAnswers) throw new Error("the coordinator does not answer");
        return { responses: [] };
      },
    },
    assigned: () => [{ topic: "t", partitions: [0, 1] }],
    checkForStaleAssignment: () => undefined,
    recoverFromFetch: async (error: unknown) => {
      throw error;
    },
    cluster: {
      brokerPool: {},
      findTopicPartitionMetadata: () => [0, 1].map((partitionId) => ({ partitionId, leader: partitionId })),
      findBroker: async ({ nodeId }: { nodeId: string }) => findBrokerById(nodeId),
      refreshMetadata: async () => undefined,
      refreshMetadataIfNecessary: async () => undefined,
    },
  } as unknown as ConsumerGroup;
  let joins = 0;
  return {
    session,
    group,
    seen,
    batches,
    joins: () => joins,
    script,
    join: () =>
      session.join(group, async () => {
        joins++;
        membership.generationId++;
        await Bun.sleep(1);
      }),
    answer: (partition: number, baseOffset = 0) => {
      const records = recordBatch({ baseOffset });
      answers.get(String(partition))?.resolve(encodeFetchResponse([{ topic: "t", partition, records }]));
    },
  };
}

test("R14: records that arrive after a join has begun are never delivered", async () => {
  const { session, group, seen, batches, join, answer, script } = setUp();
  await join();
  const first = session.fetch(group, "0");
  const second = session.fetch(group, "1");
  await Bun.sleep(5);
  answer(0);
  await first;
  expect(batches.map(({ partition, generation }) => [partition, generation])).toEqual([[0, 1]]);

  const assigned = Promise.withResolvers<void>();
  script.assigned = assigned.promise;
  const joining = join();
  answer(1); // requested in group generation 1, answered while generation 2 is being assigned
  await second;
  assigned.resolve();
  await joining;
  expect(seen).toEqual(["revoke", "assign 1", "batch 0", "revoke", "assign 2"]);

  const third = session.fetch(group, "1");
  await Bun.sleep(5);
  answer(1);
  await third;
  await Bun.sleep(1);
  expect(batches.at(-1)).toMatchObject({ partition: 1, generation: 2, fetchedFrom: 0 });
});

test("R14: a fetch that begins during a join requests nothing", async () => {
  const { session, group, seen, join, script } = setUp();
  const assigned = Promise.withResolvers<void>();
  script.assigned = assigned.promise;
  const joining = join();
  const fetching = session.fetch(group, "0");
  await Bun.sleep(5);
  assigned.resolve();
  await Promise.all([joining, fetching]);
  expect(seen).toEqual(["revoke", "assign 1"]);
});

test("records are delivered while kafkajs sends a heartbeat, and no fetch follows a heartbeat that has failed", async () => {
  const { session, group, batches, join, answer } = setUp();
  await join();
  await session.fetch(group, "0");
  const deliver = async (offset: number): Promise<void> => {
    answer(0, offset);
    await yieldToEventLoop();
    await Bun.sleep(10); // this timer fires after the pause that follows a long wait
    await yieldToEventLoop();
  };
  await deliver(0);
  session.heartbeatFailed(new Error("the group rebalances"));
  await deliver(1);
  await deliver(2);
  expect(batches.map(({ nextPosition }) => nextPosition)).toEqual([1, 2]);
});

test("two joins at the same time become one", async () => {
  const { join, joins, seen } = setUp();
  await Promise.all([join(), join()]);
  expect(joins()).toBe(1);
  expect(seen).toEqual(["revoke", "assign 1"]);
});

test("R14: if a join could not read the committed positions, the next fetch asks for another join", async () => {
  const { session, group, seen, join, script } = setUp(300);
  script.coordinatorAnswers = false;
  const failed = await join().catch((error: unknown) => error);
  expect(String(failed)).toContain("the coordinator does not answer");
  const asked = await session.fetch(group, "0").catch((error: unknown) => error);
  expect(asked).toMatchObject({ type: "REBALANCE_IN_PROGRESS" });
  script.coordinatorAnswers = true;
  await join();
  expect(seen).toEqual(["revoke", "revoke", "assign 2"]);
});

test("a suspended session delivers nothing, and refuses every fetch and join when it closes", async () => {
  const { session, group, seen, join, answer } = setUp();
  await join();
  const fetching = session.fetch(group, "0");
  await Bun.sleep(5);
  session.suspend();
  answer(0);
  await fetching;
  await session.fetch(group, "0"); // must not fail: after an error the node leaves the group before its last commit
  const joining = join().catch((error: unknown) => String(error));
  await session.close({ leave: false });
  expect(await joining).toContain("stopping");
  expect(await session.fetch(group, "0").catch((error: unknown) => String(error))).toContain("stopping");
  expect(seen).toEqual(["revoke", "assign 1"]);
});
