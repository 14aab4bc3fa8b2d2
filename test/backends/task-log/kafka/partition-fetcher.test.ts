import { expect, test } from "bun:test";
import type ConsumerGroup from "kafkajs/src/consumer/consumerGroup";
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import { decodeFetchResponse } from "../../../../src/backends/task-log/kafka/fetch/fetch-response.ts";
import { PartitionFetcher } from "../../../../src/backends/task-log/kafka/fetch/partition-fetcher.ts";
import { PartitionPositions } from "../../../../src/backends/task-log/partition-positions.ts";
import type { Assignment, RecordBatch } from "../../../../src/backends/task-log/task-log.ts";
import { until } from "../../../support/until.ts";
import { type BatchSpec, bodyOf, encodeFetchResponse, type PartitionSpec, recordBatch } from "./fetch-bytes.ts";
import { quickOptions } from "./recorder.ts";

const ERROR_CODES = {
  outOfRange: 1,
  corruptMessage: 2,
  unknownTopic: 3,
  notLeader: 6,
  forbidden: 29,
  fencedLeaderEpoch: 74,
  unknownLeaderEpoch: 75,
} as const;

function assignmentOf(count: number): Assignment {
  const partitions = Array.from({ length: count }, (_, partition) => {
    return { topic: "t", partition, committed: null, metadata: "", logStart: 0, logEnd: 100 };
  });
  return { generation: 1, memberId: "m", partitions };
}

function setUp(count = 1) {
  const positions = new PartitionPositions();
  const start = (): void => {
    const assignment = assignmentOf(count);
    const at = assignment.partitions.map(({ partition }) => ({ topic: "t", partition, position: 0, paused: false }));
    positions.replace(assignment, at);
  };
  start();
  const batches: RecordBatch[] = [];
  const problems: string[] = [];
  const details: string[] = [];
  const warnings: string[] = [];
  const requests: unknown[] = [];
  const troubles: string[] = [];
  const broker = {
    leaderEpoch: 9,
    epochEnds: 1_000, // the end offset that the broker reports for every earlier epoch
    epochsAsked: 0,
    boundsFail: 0,
    refreshed: 0,
    epochVersions: { minVersion: 2, maxVersion: 4 },
  };
  let answered = Promise.withResolvers<Buffer>();
  /** The responses to fetches that do not wait for records. They share a connection with commits and heartbeats. */
  const answersAtOnce: Partial<PartitionSpec>[] = [];
  const requestsAtOnce: unknown[] = [];
  const connection = {
    versions: { 23: broker.epochVersions },
    connectionPool: {
      pool: [
        {
          async exchange(request: unknown) {
            requestsAtOnce.push(request);
            const [partition = -1] = askedPartitions(request);
            const at = answersAtOnce.findIndex((each) => each.partition === partition);
            return decodeFetchResponse(buildResponse(at < 0 ? [{ partition }] : answersAtOnce.splice(at, 1)));
          },
        },
        {
          async exchange(request: unknown) {
            requests.push(request);
            const bytes = await answered.promise;
            answered = Promise.withResolvers<Buffer>();
            return decodeFetchResponse(bytes);
          },
        },
      ],
      async send(protocol: { request: { apiName: string; encode(): Promise<unknown> } }) {
        expect(protocol.request.apiName).toBe("OffsetForLeaderEpoch");
        broker.epochsAsked++;
        const current = await leaderEpochIn(protocol.request);
        if (current > broker.leaderEpoch) throw createErrorFromCode(ERROR_CODES.unknownLeaderEpoch);
        if (current >= 0 && current < broker.leaderEpoch) throw createErrorFromCode(ERROR_CODES.fencedLeaderEpoch);
        return { leaderEpoch: 0, endOffset: broker.epochEnds };
      },
    },
    async listOffsets({ topics }: { topics: { partitions: { partition: number; timestamp: number }[] }[] }) {
      if (broker.boundsFail-- > 0) throw new Error("the connection broke");
      const partitions = topics.flatMap((topic) =>
        topic.partitions.map(({ partition, timestamp }) => ({ partition, offset: timestamp === -2 ? "5" : "50" })),
      );
      return { responses: [{ topic: "t", partitions }] };
    },
  };
  const group = {
    cluster: {
      brokerPool: {},
      findTopicPartitionMetadata: () => Array.from({ length: count }, (_, partitionId) => ({ partitionId, leader: 1 })),
      findBroker: async () => connection,
      refreshMetadata: async () => {
        broker.refreshed++;
      },
    },
  } as unknown as ConsumerGroup;
  const handlers = { onDelivery: (): void => undefined, onStale: (): void => undefined };
  const fetch = (nodeId = "1"): Promise<void> => fetcher.fetch(group, nodeId);
  const buildResponse = (partitions: readonly Partial<PartitionSpec>[]): Buffer =>
    encodeFetchResponse(partitions.map((each) => ({ topic: "t", partition: 0, ...each })));
  const answer = (...partitions: readonly Partial<PartitionSpec>[]): void =>
    answered.resolve(buildResponse(partitions));
  const answerThrottled = (throttleMs: number): void => answered.resolve(encodeFetchResponse([], 0, throttleMs));
  const fetcher = new PartitionFetcher(
    quickOptions("g", ["t"]),
    positions,
    {
      onBatch: (batch) => {
        batches.push(batch);
        handlers.onDelivery();
      },
      onProblem: (_, partition, problem, detail = "") => {
        problems.push(`${partition} ${problem}`);
        details.push(detail);
      },
      onReadError: (topic, partition, what) => void troubles.push(`${topic}/${partition} ${what}`),
      onWarning: (message) => warnings.push(message),
    },
    () => handlers.onStale(),
  );
  return {
    positions,
    batches,
    problems,
    details,
    warnings,
    troubles,
    requests,
    start,
    broker,
    handlers,
    fetch,
    answer,
    answerThrottled,
    requestsAtOnce,
    /** Resumes a partition. `found`: what a fetch that does not wait finds there, once. */
    resume: (partition: number, found?: Buffer): void => {
      if (found !== undefined) answersAtOnce.push({ partition, records: found });
      positions.setPaused("t", partition, false);
      fetcher.resumed();
    },
    read: (...partitions: readonly Partial<PartitionSpec>[]): Promise<void> => {
      const fetching = fetch();
      answer(...partitions);
      return fetching;
    },
  };
}

/**
 * Leaves out the empty batches that only report a log's end. Paused partitions get them once the process is 4 s old.
 */
const withRecords = (batches: readonly RecordBatch[]): RecordBatch[] =>
  batches.filter(({ records: { length } }) => length > 0);

const records = (...specs: readonly BatchSpec[]): Buffer => Buffer.concat(specs.map(recordBatch));
const three = records({ baseOffset: 0, deltas: [0, 1, 2] });

test("records are delivered, and the next fetch begins after them", async () => {
  const { batches, positions, read } = setUp();
  await read({ records: three });
  expect(batches).toHaveLength(1);
  expect(batches[0]).toMatchObject({
    topic: "t",
    partition: 0,
    generation: 1,
    fetchedFrom: 0,
    nextPosition: 3,
    logEnd: 100,
  });
  expect(positions.get("t", 0)?.position).toBe(3);
});

test("a response has records beyond its own high watermark: the log's end is reported after them", async () => {
  const { batches, read } = setUp();
  await read({ records: three, highWatermark: 2 });
  expect(batches).toMatchObject([{ nextPosition: 3, logEnd: 3 }]);
});

test.each([
  ["this broker", { nodeId: "1", epoch: 4 }, false],
  ["another broker", { nodeId: "2", epoch: 4 }, true],
  ["an unknown broker", { nodeId: "1", epoch: 9 }, true],
])("rule C1: records that %s wrote show whether they may follow an election", async (_, leader, may) => {
  const { batches, positions, read } = setUp();
  positions.recordLeader("t", 0, leader);
  for (const baseOffset of [0, 1]) await read({ records: records({ baseOffset, deltas: [0], leaderEpoch: 4 }) });
  expect(batches.map(({ mayFollowElection }) => mayFollowElection)).toEqual([true, may]);
});

test("R14: a batch of an old assignment is never delivered", async () => {
  const { fetch, answer, batches, positions, start } = setUp();
  const fetching = fetch();
  await Bun.sleep(1);
  start(); // the same partition at the same position, in a new assignment
  answer({ records: three });
  await fetching;
  expect(batches).toEqual([]);
  expect(positions.get("t", 0)?.position).toBe(0);
});

test("R14: a batch that was requested before a pause or a seek is not delivered", async () => {
  const paused = setUp();
  const first = paused.fetch();
  await Bun.sleep(1);
  paused.positions.get("t", 0)!.paused = true;
  paused.answer({ records: three });
  await first;
  expect(paused.batches).toEqual([]);

  const sought = setUp();
  const second = sought.fetch();
  await Bun.sleep(1);
  sought.positions.seek("t", 0, 0); // even a seek to the same position makes the running fetch void
  sought.answer({ records: three });
  await second;
  expect(sought.batches).toEqual([]);
  expect(sought.positions.get("t", 0)?.position).toBe(0);
});

test("after a handler pauses or seeks the partition, or ends the assignment, it gets no more batches of the same fetch", async () => {
  const twoRuns = records({ baseOffset: 0, leaderEpoch: 1 }, { baseOffset: 1, leaderEpoch: 2 });
  for (const act of ["pause", "seek", "end"] as const) {
    const { batches, positions, read, handlers } = setUp();
    handlers.onDelivery = () => {
      if (act === "pause") positions.get("t", 0)!.paused = true;
      if (act === "seek") positions.seek("t", 0, 77);
      if (act === "end") positions.clear();
    };
    await read({ records: twoRuns });
    expect(batches.map(({ leaderEpoch }) => leaderEpoch)).toEqual([1]);
    if (act === "seek") expect(positions.get("t", 0)?.position).toBe(77);
  }
});

test("R14: a leader epoch that falls from one batch to the next stops the partition", async () => {
  const { batches, problems, positions, read } = setUp();
  await read({ records: records({ baseOffset: 0, deltas: [0, 1], leaderEpoch: 4 }) });
  await read({ records: records({ baseOffset: 2, leaderEpoch: 2 }) });
  expect(batches).toHaveLength(1);
  expect(problems).toEqual(["0 truncated"]);
  expect(positions.get("t", 0)).toMatchObject({ position: 2, paused: true });
});

const higher = records({ baseOffset: 3, leaderEpoch: 9, deltas: [0, 1] });

test("E18: records of a new leader are delivered only if its log has all records that were read before", async () => {
  for (const [end, kept] of [
    [3, true],
    [2, false],
    [-1, true], // the leader does not know the old epoch
  ] as const) {
    const { batches, problems, details, positions, read, broker } = setUp();
    await read({ records: three });
    broker.epochEnds = end;
    await read({ records: higher });
    expect([batches.length, broker.epochsAsked]).toEqual([1, 0]); // only the next `read` asks the leader
    await read({ records: higher });
    expect(broker.epochsAsked).toBe(1);
    expect(batches.length).toBe(kept ? 2 : 1);
    expect(problems).toEqual(kept ? [] : ["0 truncated"]);
    expect(positions.get("t", 0)).toMatchObject({ position: kept ? 5 : 3, paused: !kept });
    if (!kept) expect(details[0]).toContain("its leader of epoch 9 has them up to 2 only");
  }
});

test("a new leader without OffsetForLeaderEpoch is not asked, and its records are delivered", async () => {
  const { positions, problems, read, broker } = setUp();
  broker.epochVersions.maxVersion = 2;
  for (const fetched of [three, higher, higher]) await read({ records: fetched });
  expect([broker.epochsAsked, problems, positions.get("t", 0)?.position]).toEqual([0, [], 5]);
});

test("E18: a new owner asks the leader where the last epoch that was read ends, once per leader epoch", async () => {
  const { batches, positions, read, broker } = setUp();
  const assignment = assignmentOf(1);
  positions.replace(assignment, [
    { topic: "t", partition: 0, position: 3, paused: false, known: { readTo: 3, logEpoch: 4 } },
  ]);
  positions.recordLeader("t", 0, { nodeId: "1", epoch: 4 });
  positions.recordLeader("t", 0, { nodeId: "1", epoch: 9 });
  for (let i = 0; i < 2; i++) {
    await read({ records: i === 0 ? Buffer.alloc(0) : higher });
    positions.recordLeader("t", 0, { nodeId: "1", epoch: 9 });
  }
  expect(broker.epochsAsked).toBe(1);
  expect(batches.map(({ fetchedFrom, nextPosition }) => [fetchedFrom, nextPosition])).toEqual([
    [3, 3], // an empty batch that reports the log's end
    [3, 5],
  ]);
});

test("E18: the response of a broker that is no longer the leader is ignored", async () => {
  const { positions, problems, read, broker } = setUp();
  positions.replace(assignmentOf(1), [
    { topic: "t", partition: 0, position: 3, paused: false, known: { readTo: 3, logEpoch: 4 } },
  ]);
  positions.recordLeader("t", 0, { nodeId: "1", epoch: 9 });
  broker.leaderEpoch = 4; // this broker does not know leader epoch 9 yet
  await read({ records: Buffer.alloc(0) });
  expect([problems.length, broker.refreshed]).toEqual([0, 1]);
  broker.leaderEpoch = 10;
  broker.epochEnds = 2;
  await read({ records: higher });
  expect(problems).toEqual(["0 truncated"]);
});

test("E18: if the log lost final records above the position, new records at their offsets are not delivered", async () => {
  for (const [end, kept] of [
    [5, true],
    [4, false],
  ] as const) {
    const { batches, positions, problems, details, read, broker } = setUp();
    const at = { topic: "t", partition: 0, position: 3, paused: false, known: { readTo: 5, logEpoch: 4 } };
    positions.replace(assignmentOf(1), [at]);
    broker.epochEnds = end;
    const log = records({ baseOffset: 3, leaderEpoch: 4 }, { baseOffset: 4, leaderEpoch: 9, deltas: [0, 1] });
    for (let i = 0; i < 2; i++) {
      await read({ records: log });
    }
    expect(batches.map(({ leaderEpoch }) => leaderEpoch)).toEqual(kept ? [4, 9] : [4]);
    expect(problems).toEqual(kept ? [] : ["0 truncated"]);
    if (!kept) expect(details[0]).toContain("offsets up to 5 were read in leader epoch 4");
  }
});

test("E18: records of leader epochs that were already read are delivered without asking the leader", async () => {
  const { batches, positions, read, broker } = setUp();
  positions.replace(assignmentOf(1), [
    { topic: "t", partition: 0, position: 3, paused: false, known: { readTo: 5, logEpoch: 4 } },
  ]);
  const log = records({ baseOffset: 3, leaderEpoch: 2 }, { baseOffset: 4, leaderEpoch: 4, deltas: [0, 1] });
  await read({ records: log });
  expect([batches.length, broker.epochsAsked]).toEqual([2, 0]);
});

test("E18: a log is truncated if it ends below the offsets already read, but not if only its high watermark does", async () => {
  for (const [readTo, problem] of [
    [51, "0 truncated"], // the log ends at 50
    [50, ""],
  ] as const) {
    const { batches, positions, problems, details, read } = setUp();
    positions.seek("t", 0, 0, { readTo, logEpoch: -1 });
    await read({ records: three, highWatermark: 3 });
    expect([batches.length, problems.join()]).toEqual([0, problem]);
    if (problem !== "") {
      expect(details[0]).toStartWith("the log lost its end (it ends at 50, and was read up to 51): ");
      continue;
    }
    await read({ records: three, highWatermark: 50 });
    expect(batches).toHaveLength(1);
  }
});

test("E18: a seek can name the records that the log must still have", async () => {
  for (const known of [undefined, { readTo: 3, logEpoch: 4 }]) {
    const { batches, positions, problems, read, broker } = setUp();
    positions.seek("t", 0, 3, known);
    broker.epochEnds = 2;
    for (let i = 0; i < 2 && batches.length + problems.length === 0; i++) {
      await read({ records: higher });
    }
    expect([batches.length, problems]).toEqual(known === undefined ? [1, []] : [0, ["0 truncated"]]);
  }
});

test("E18: after a seek ahead, a new leader is not asked about records that nobody read", async () => {
  const { positions, read, broker, problems, batches } = setUp();
  await read({ records: three });
  positions.recordLeader("t", 0, { nodeId: "1", epoch: 9 });
  positions.seek("t", 0, 10);
  broker.epochEnds = -1;
  await read({ records: records({ baseOffset: 10, deltas: [0] }) });
  expect(problems).toEqual([]);
  expect(broker.epochsAsked).toBe(0);
  expect(batches.at(-1)).toMatchObject({ fetchedFrom: 10, nextPosition: 11 });
});

test("after a seek back, records of an older leader epoch are accepted", async () => {
  const { batches, problems, positions, read } = setUp();
  await read({ records: records({ baseOffset: 0, leaderEpoch: 4 }) });
  positions.seek("t", 0, 0);
  await read({ records: records({ baseOffset: 0, leaderEpoch: 3 }) });
  expect([batches.length, problems.length]).toEqual([2, 0]);
});

test("R14: a position outside the log pauses only its partition, and the problem shows at which end", async () => {
  const { batches, problems, positions, read } = setUp(3);
  positions.seek("t", 1, 60); // the log is [5, 50)
  await read(
    { partition: 0, errorCode: ERROR_CODES.outOfRange },
    { partition: 1, errorCode: ERROR_CODES.outOfRange },
    { partition: 2, records: three },
  );
  expect(problems).toEqual(["0 out-of-range", "1 truncated"]);
  expect([0, 1, 2].map((partition) => positions.get("t", partition)?.paused)).toEqual([true, true, false]);
  expect(batches.map(({ partition }) => partition)).toEqual([2]);
});

test("R14: if the log's bounds cannot be read, the next fetch reports the position outside the log", async () => {
  const { problems, positions, read, broker } = setUp();
  broker.boundsFail = 1;
  expect(await read({ errorCode: ERROR_CODES.outOfRange }).catch(String)).toContain("the connection broke");
  expect([problems, positions.get("t", 0)?.paused]).toEqual([[], false]);
  await read({ errorCode: ERROR_CODES.outOfRange });
  expect([problems, positions.get("t", 0)?.paused]).toEqual([["0 out-of-range"], true]);
});

test("a damaged batch pauses only its partition, and the records before it are still delivered", async () => {
  const { fetch, answer, batches, problems, warnings, positions } = setUp(2);
  const fetching = fetch();
  const damaged = records({ baseOffset: 3, compression: "lz4" });
  damaged[70]! ^= 1;
  answer({ partition: 0, records: Buffer.concat([three, damaged]) }, { partition: 1, records: three });
  await fetching;
  expect(problems).toEqual(["0 unreadable"]);
  expect(warnings).toHaveLength(1);
  expect(warnings[0]).toContain("t#0 is stopped, because the record batch at offset 3 cannot be read: its checksum");
  expect(positions.get("t", 0)).toMatchObject({ position: 3, paused: true });
  expect(positions.get("t", 1)).toMatchObject({ position: 3, paused: false });
  expect(batches.map(({ partition, nextPosition }) => [partition, nextPosition])).toEqual([
    [0, 3],
    [1, 3],
  ]);
});

test("a batch that the broker cannot read pauses only its partition", async () => {
  const { batches, problems, warnings, positions, read } = setUp(2);
  await read({ partition: 0, errorCode: ERROR_CODES.corruptMessage }, { partition: 1, records: three });
  expect(problems).toEqual(["0 unreadable"]);
  expect(warnings[0]).toContain("its broker returns CORRUPT_MESSAGE at offset 0");
  expect(positions.get("t", 0)).toMatchObject({ position: 0, paused: true });
  expect(batches.map(({ partition }) => partition)).toEqual([1]);
});

test("when the broker is no longer the leader, the metadata is refreshed", async () => {
  const { batches, problems, positions, read, broker } = setUp();
  await read({ errorCode: ERROR_CODES.notLeader });
  expect([broker.refreshed, batches.length, problems.length, positions.get("t", 0)?.position]).toEqual([1, 0, 0, 0]);
});

test("E18: after a fetch from a deleted topic, its id is asked for at once, and again when it is back", async () => {
  const { read, broker, handlers } = setUp();
  const refreshes: number[] = [];
  handlers.onStale = () => void refreshes.push(broker.refreshed);
  await read({ errorCode: ERROR_CODES.unknownTopic });
  expect(refreshes).toEqual([0, 1]);
});

test("a partition that the client may not read is reported and left out of the next fetch", async () => {
  const { requests, troubles, read } = setUp(2);
  await read({ errorCode: ERROR_CODES.forbidden });
  expect(troubles).toEqual(["t/0 its broker returns TOPIC_AUTHORIZATION_FAILED"]);
  await read({ errorCode: 0 });
  expect(askedPartitions(requests.at(-1))).toEqual([1]);
});

test("each fetch begins with the unpaused partition that has waited longest, and no request is sent if there is none", async () => {
  const { fetch, requests, positions, read } = setUp(4);
  positions.get("t", 1)!.paused = true;
  const orders: number[][] = [];
  for (let round = 0; round < 2; round++) {
    await read({ records: three }, { partition: 2, records: three });
    orders.push(askedPartitions(requests.at(-1)));
  }
  expect(orders).toEqual([
    [0, 2, 3],
    [3, 0, 2],
  ]);
  await fetch("2");
  positions.clear();
  await fetch();
  expect(requests).toHaveLength(2);
});

test("a partition that resumes during a fetch is read at once, up to its end", async () => {
  const { fetch, answer, resume, positions, batches, requests, requestsAtOnce } = setUp(2);
  positions.setPaused("t", 1, true);
  const fetching = fetch();
  await Bun.sleep(1);
  resume(1, three);
  await until(() => requestsAtOnce.length === 2, { everyMs: 1 }); // the second finds no records, so the next request may wait for some
  expect(withRecords(batches)).toMatchObject([{ partition: 1, fetchedFrom: 0, nextPosition: 3 }]);
  answer({ records: three });
  await fetching;
  expect(requests).toHaveLength(1);
  expect(withRecords(batches).map(({ partition }) => partition)).toEqual([1, 0]);
});

test("partitions that resume together are all read at once", async () => {
  const { fetch, answer, resume, positions, batches } = setUp(3);
  positions.setPaused("t", 1, true);
  positions.setPaused("t", 2, true);
  const fetching = fetch();
  await Bun.sleep(1);
  resume(1, three);
  resume(2, three);
  await until(() => withRecords(batches).length === 2, { everyMs: 1 });
  expect(new Set(withRecords(batches).map(({ partition }) => partition))).toEqual(new Set([1, 2]));
  answer({});
  await fetching;
});

test("R14: after a seek back during a fetch, the response for the old position is dropped", async () => {
  const { fetch, answer, resume, positions, batches, read, requestsAtOnce } = setUp();
  await read({ records: three });
  const fetching = fetch(); // from offset 3
  await Bun.sleep(1);
  positions.seek("t", 0, 0);
  resume(0); // finds no records, as if the client had used up its quota
  await until(() => requestsAtOnce.length === 1, { everyMs: 1 });
  await Bun.sleep(1);
  answer({ records: records({ baseOffset: 3, deltas: [0] }) });
  await fetching;
  expect(batches).toHaveLength(1);
  expect(positions.get("t", 0)?.position).toBe(0);
});

test("a throttled client sends no second fetch while one waits", async () => {
  const { fetch, answer, answerThrottled, resume, positions, requestsAtOnce } = setUp(2);
  const first = fetch();
  answerThrottled(1);
  await first;
  await Bun.sleep(5);
  positions.setPaused("t", 1, true);
  const fetching = fetch();
  await Bun.sleep(1);
  resume(1, three);
  await Bun.sleep(5);
  expect(requestsAtOnce).toEqual([]);
  answer({});
  await fetching;
});

/** Expects an OffsetForLeaderEpoch request of version 3 about topic "t". */
async function leaderEpochIn(request: { encode(): Promise<unknown> }): Promise<number> {
  const { buffer } = (await request.encode()) as { buffer: Buffer };
  return buffer.readInt32BE(4 + 4 + 2 + 1 + 4 + 4);
}

/** Expects a Fetch request of version 10 with one topic entry per partition. */
function askedPartitions(request: unknown): number[] {
  const buffer = bodyOf(request);
  const count = buffer.readInt32BE(25);
  const entryBytes = 2 + 1 + 4 + 28; // the name "t", the number of partitions, one partition
  return Array.from({ length: count }, (_, index) => buffer.readInt32BE(29 + index * entryBytes + 7));
}
