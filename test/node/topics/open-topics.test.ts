import { expect, test } from "bun:test";
import type { Coordinator, TopicRecord } from "../../../src/backends/coordinator/coordinator.ts";
import { ConfigurationError, VouchError } from "../../../src/util/errors.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { openTopics } from "../../../src/node/topics/open-topics.ts";
import type { DurableTopic, TaskAdmin, TopicDurability } from "../../../src/backends/task-log/task-log.ts";
import { metadataOf } from "../../core/one-member.ts";
import { partialFake } from "../../support/typed.ts";

const tasks = resolveTasks([
  { name: "orders", exported: { topic: "orders", onUnknown: "park", onError: "retry", execute() {} } },
  { name: "payments", exported: { topic: "payments", onUnknown: "park", onError: "retry", execute() {} } },
]);

const LASTING: TopicDurability = {
  replicas: 3,
  minInSyncReplicas: 2,
  retentionMs: -1,
  retentionBytes: -1,
  cleanupPolicy: "delete",
  recordBytesMax: 2_000_000,
  allowsUncleanElection: false,
};

const cleanupOf = (topic: string) => ({ cleanupPolicy: topic.endsWith(".later") ? "compact" : "delete" });

function make(
  records: Record<string, TopicRecord>,
  existing: Record<string, number>,
  failures = 0,
  more: { tasks?: typeof tasks; hasMoved?: boolean; kafkaBrokers?: readonly string[] } = {},
) {
  const created: string[] = [];
  const log: string[] = [];
  let toFail = failures;
  const ensureTopic = async (topic: string, initial: TopicRecord): Promise<TopicRecord> => {
    if (toFail-- > 0) throw new VouchError("unavailable", "no answer");
    return (records[topic] ??= initial);
  };
  const replaceTopic = async (topic: string, record: TopicRecord): Promise<void> => void (records[topic] = record);
  const describeTopic = async (topic: string) => {
    const partitions = existing[topic];
    return partitions === undefined ? null : { topic, partitions };
  };
  const createTopic = async (topic: string, partitions: number, durable?: DurableTopic): Promise<void> =>
    void created.push(
      `${topic} ${partitions} like ${durable?.like.join()}${durable?.isCompacted === true ? ", compacted" : ""}`,
    );
  const recordsIn: Record<string, number> = {}; // in each partition
  const commitsIn: Record<string, string> = {}; // the metadata in each partition
  const clusterUuid = () => "cell";
  const leaderless = new Set<string>();
  const groupOffsets = async (_group: string, topic: string) => {
    if (leaderless.has(topic)) throw new VouchError("unavailable", "a partition has no leader");
    const commit = { committed: commitsIn[topic] === undefined ? null : 5, metadata: commitsIn[topic] ?? "" };
    const offsets = { ...commit, logStart: 5, logEnd: 5 + (recordsIn[topic] ?? 0) };
    return Array.from({ length: existing[topic] ?? 0 }, () => offsets);
  };
  const changeTopicList = async () => ({
    topics: Object.entries(records).map(([topic, { startAt }]) => ({ topic, startAt })),
  });
  const durabilities: Record<string, Partial<TopicDurability>> = {};
  const describeDurability = async (topics: readonly string[]) =>
    new Map(topics.map((topic) => [topic, { ...LASTING, ...cleanupOf(topic), ...durabilities[topic] }]));
  const leading = { names: [] as string[] };
  const observe = async () => ({ members: [], leader: leading.names.map((nodeId) => ({ nodeId }))[0] ?? null });
  const open = (dedupEpoch = 0, signal = new AbortController().signal, startAt: TopicRecord["startAt"] = "earliest") =>
    openTopics({
      coordinator: partialFake<Coordinator>({ ensureTopic, replaceTopic, changeTopicList, observe, clusterUuid }),
      admin: partialFake<TaskAdmin>({ describeTopic, describeDurability, createTopic, groupOffsets }),
      tasks: more.tasks ?? tasks,
      dedupEpoch,
      journal: { name: "vouch.journal", sources: ["orders", "payments"], bytesMin: 1_000 },
      hasMoved: more.hasMoved ?? false,
      kafkaBrokers: more.kafkaBrokers ?? [],
      startAt,
      groupId: "vouch",
      log: (_level, message) => log.push(message),
      signal,
    });
  return { open, records, created, log, leading, durabilities, recordsIn, commitsIn, leaderless };
}

test("at its first use each topic is recorded, and its side topics are created", async () => {
  const { open, records, created, log } = make({}, { orders: 6, "orders.dead": 1 });
  const opened = await open();
  expect(opened.map(({ task, generation }) => [task.topic, generation])).toEqual([
    ["orders", 1],
    ["payments", 1],
  ]);
  expect(records["orders"]).toEqual({ generation: 1, dedupEpoch: 0, startAt: "earliest" });
  expect(created).toEqual([
    "orders.later 8 like orders, compacted",
    "payments.later 4 like payments, compacted",
    "orders.parked 6 like orders",
    "payments.dead 1 like payments",
    "payments.parked 1 like payments",
  ]);
  expect(log).toEqual(["topic payments does not exist yet: create it, the cell waits for it"]);
});

test("a side topic that is less durable than its source is reported, with the command that repairs it", async () => {
  const existing = { orders: 1, "orders.dead": 1, "orders.parked": 1, payments: 1, "payments.dead": 1 };
  const later = { "orders.later": 2, "payments.later": 4 };
  const { open, log, durabilities } = make({}, { ...existing, ...later, "payments.parked": 1 });
  durabilities["orders.dead"] = { retentionMs: 604_800_000, cleanupPolicy: "compact,delete", recordBytesMax: 1_000 };
  durabilities["orders.parked"] = { replicas: 1, minInSyncReplicas: 1 };
  durabilities["payments.dead"] = { replicas: null, retentionMs: null, minInSyncReplicas: null, cleanupPolicy: null };
  durabilities["payments.parked"] = { minInSyncReplicas: 1, retentionBytes: 5 };
  durabilities["vouch.journal"] = { retentionMs: 604_800_000, retentionBytes: 999, recordBytesMax: 1_000_000 };
  const opened = await open();
  const command = "kafka-configs.sh --bootstrap-server BROKER --alter --entity-type topics --entity-name";
  expect(log).toEqual([
    "topic orders.dead can lose or refuse records: retention.ms is 604800000, should be -1; " +
      "cleanup.policy is compact,delete, should be delete; max.message.bytes is 1000, should be 2000000; " +
      `to do: ${command} orders.dead --add-config retention.ms=-1,cleanup.policy=delete,max.message.bytes=2000000`,
    "topic orders.parked can lose or refuse records: the replication factor is 1, should be 3; " +
      "to do: a reassignment (kafka-reassign-partitions.sh)",
    "topic payments.parked can lose or refuse records: retention.bytes is 5, should be -1; " +
      "min.insync.replicas is 1, should be 2; " +
      `to do: ${command} payments.parked --add-config retention.bytes=-1,min.insync.replicas=2`,
    "topic vouch.journal can lose or refuse records: retention.ms is 604800000, should be -1; " +
      "retention.bytes is 999, should be 1000; the longest safe stop of all nodes is 3 days, then task ids can expire; " +
      `to do: ${command} vouch.journal --add-config retention.ms=-1,retention.bytes=1000`,
  ]);
  // The settings of payments.dead are unknown, so the node assumes that the topic deletes old dead letters.
  expect(opened.map(({ topicsWithTimeRetention }) => topicsWithTimeRetention)).toEqual([
    ["orders.dead"],
    ["payments.dead"],
  ]);
});

test("a retention that is set on .parked itself gets one notice, but .later may not delete by time", async () => {
  const { open, log, durabilities } = make({}, { orders: 1, payments: 1 });
  const own = { retentionMs: 2_592_000_000, hasOwnTimeLimit: true };
  durabilities["orders.later"] = durabilities["orders.parked"] = own;
  durabilities["payments.later"] = { ...own, cleanupPolicy: "compact,delete" };
  await open();
  expect(log).toEqual([
    "topic orders.later is compacted, so its retention.ms deletes nothing",
    expect.stringContaining("payments.later can lose or refuse records: retention.ms is 2592000000, should be -1"),
    expect.stringContaining("topic orders.parked deletes its records after 30 days"),
    expect.stringContaining("topic payments waits: it has its delayed tasks in payments.later"),
  ]);
});

test("own topics that allow unclean elections, or need every replica, are reported", async () => {
  const { open, log, durabilities } = make({}, { orders: 1, payments: 1 });
  durabilities["orders.later"] = { allowsUncleanElection: true };
  durabilities["orders.dead"] = { replicas: 2, minInSyncReplicas: 1 };
  durabilities["vouch.journal"] = { replicas: 2, minInSyncReplicas: 2 };
  await open();
  const reassign = "the replication factor is 2, should be 3; to do: a reassignment (kafka-reassign-partitions.sh)";
  expect(log).toEqual([
    expect.stringMatching(/^topic orders.later .* --add-config unclean.leader.election.enable=false$/),
    `topic orders.dead can lose or refuse records: ${reassign}`,
    `topic vouch.journal can lose or refuse records: ${reassign}; ` +
      "until then it refuses writes while one broker is away (min.insync.replicas is 2)",
  ]);
});

test("topics that share one dead-letter topic create it once, as durable as the most durable of them", async () => {
  const sharing = (topic: string) => ({
    topic,
    deadTopic: "dlq",
    parkedTopic: "dlq",
    onUnknown: "park",
    onError: "retry",
    execute() {},
  });
  const shared = resolveTasks([{ name: "both", exported: [sharing("orders"), sharing("payments")] }]);
  const { open, created } = make({}, { orders: 3, payments: 8 }, 0, { tasks: shared });
  await open();
  expect(created.at(-1)).toBe("dlq 8 like orders,payments");
  expect(created).toHaveLength(3);
});

test("a topic with more than 32,768 partitions is refused", async () => {
  const { open } = make({}, { orders: 32_768, payments: 32_769 });
  const refused = await open().catch((error: unknown) => error);
  expect((refused as ConfigurationError).violations).toEqual([
    "topic payments: expected at most 32768 partitions, got 32769",
  ]);
});

test("the recorded topic generation is used", async () => {
  const recorded: TopicRecord = { generation: 4, dedupEpoch: 0, startAt: "earliest" };
  const { open } = make({ orders: recorded }, {});
  expect((await open())[0]!.generation).toBe(4);
});

test("R7: a higher dedup epoch is recorded, and a lower one is refused", async () => {
  const recorded: TopicRecord = { generation: 1, dedupEpoch: 2, startAt: "earliest" };
  const { open, records } = make({ orders: recorded, payments: recorded }, {});
  await open(3);
  expect(records["orders"]!.dedupEpoch).toBe(3);
  const refused = await open(1).catch((error: unknown) => error);
  expect(refused).toBeInstanceOf(ConfigurationError);
  expect((refused as ConfigurationError).violations).toEqual([
    "dedup-epoch: topic orders is at dedup epoch 3 in this cell, expected at least that, got 1",
    "dedup-epoch: topic payments is at dedup epoch 3 in this cell, expected at least that, got 1",
  ]);
});

test("a topic that begins at the group's offsets because of a higher dedup epoch gets no warning about its startAt", async () => {
  const recorded: TopicRecord = { generation: 1, dedupEpoch: 0, startAt: "earliest" };
  const { open, log } = make({ orders: recorded, payments: recorded }, {});
  await open(1);
  await open(1);
  expect(log.filter((line) => line.includes("begins at"))).toEqual([]);
});

test("R7: a higher dedup epoch waits until no node leads under the lower one", async () => {
  const recorded: TopicRecord = { generation: 1, dedupEpoch: 2, startAt: "earliest" };
  const { open, records, log, leading } = make({ orders: recorded, payments: recorded }, {});
  leading.names.push("a");
  const opening = open(3);
  while (log.length === 0) await Bun.sleep(1);
  expect(log[0]).toContain("dedup epoch 3 begins when every node under dedup epoch 2 is stopped, and a leads the cell");
  expect(records["orders"]!.dedupEpoch).toBe(2);
  leading.names.pop();
  await opening;
  expect(records["orders"]!.dedupEpoch).toBe(3);
});

test("R15: a takeover of the group's offsets begins only when no node leads the cell", async () => {
  const recorded: TopicRecord = { generation: 1, dedupEpoch: 0, startAt: "earliest" };
  const { open, records, log, leading } = make({ orders: recorded, payments: recorded }, {});
  const asked = async () => (await open(0, undefined, "committed")).map(({ startAt }) => startAt);
  leading.names.push("a");
  expect(await asked()).toEqual(["earliest", "earliest"]);
  expect(log[0]).toContain("once every node of the cell was stopped");
  leading.names.pop();
  expect(await asked()).toEqual(["committed", "committed"]);
  expect(records["orders"]!.startAt).toBe("committed");
  expect((await open()).map(({ startAt }) => startAt)).toEqual(["committed", "committed"]);
});

test("R15: the recorded start position is used, which may differ from topic to topic", async () => {
  const latest: TopicRecord = { generation: 1, dedupEpoch: 0, startAt: "latest" };
  const recorded = make({ orders: latest, payments: latest }, {});
  expect((await recorded.open()).map(({ startAt }) => startAt)).toEqual(["latest", "latest"]);
  expect(recorded.log.join()).toContain('begins at "latest"');
  const mixed = await make({ orders: latest }, {}).open();
  expect(mixed.map(({ startAt }) => startAt)).toEqual(["latest", "earliest"]);
});

test("a topic that has records at its first use waits until somebody says where to begin", async () => {
  const cell = make({}, { orders: 2, payments: 1 });
  cell.recordsIn["orders"] = 1_000;
  const first = await cell.open(0, undefined, "wait");
  expect(first.map(({ startAt }) => startAt)).toEqual(["wait", "earliest"]);
  expect(first[0]!.waiting).toContain("topic orders waits: it has 2,000 records from before this cell");
  expect(cell.log).toContain(first[0]!.waiting);
  const said = await cell.open(0, undefined, "latest");
  expect(said.map(({ startAt, waiting }) => [startAt, waiting])).toEqual([
    ["latest", ""],
    ["earliest", ""],
  ]);
  expect((await cell.open(0, undefined, "wait")).map(({ startAt }) => startAt)).toEqual(["latest", "earliest"]);
});

test("a new compacted topic waits whatever its startAt is, until it is no longer compacted", async () => {
  const cell = make({}, { orders: 2, payments: 1 });
  cell.durabilities["orders"] = { cleanupPolicy: "compact,delete" };
  for (const asked of ["earliest", "wait", "latest"] as const) {
    const [orders, payments] = await cell.open(0, undefined, asked);
    expect([orders!.record.startAt, payments!.record.startAt]).toEqual(["wait", "earliest"]);
    expect(orders!.waiting).toContain("topic orders waits: it is compacted");
  }
  delete cell.durabilities["orders"];
  expect((await cell.open())[0]).toMatchObject({ startAt: "earliest", waiting: "" });
});

test("a new compacted topic with older records names allowCompaction and startAt at once", async () => {
  const cell = make({}, { orders: 2, payments: 1 });
  cell.durabilities["orders"] = { cleanupPolicy: "compact" };
  cell.recordsIn["orders"] = 1;
  expect((await cell.open(0, undefined, "wait"))[0]!.waiting).toMatch(/set startAt.*set allowCompaction/);
});

test("an empty topic that waits for its settings is not asked for startAt when it has got tasks meanwhile", async () => {
  const cell = make({}, { orders: 2, payments: 1 });
  cell.durabilities["orders"] = { retentionMs: 604_800_000 };
  expect((await cell.open(0, undefined, "wait"))[0]!.waiting).toContain("allowExpiry: true");
  cell.recordsIn["orders"] = 3;
  delete cell.durabilities["orders"];
  expect((await cell.open(0, undefined, "wait"))[0]!.waiting).toBe("");
  expect(cell.records["orders"]).toEqual({ generation: 1, dedupEpoch: 0, startAt: "earliest" });
});

test('"latest" skips no task that is sent while the topic waits for its settings', async () => {
  const cell = make({}, { orders: 2, payments: 1 });
  cell.durabilities["orders.later"] = { cleanupPolicy: "delete", retentionMs: 604_800_000 };
  cell.recordsIn["orders"] = 10;
  await cell.open(0, undefined, "earliest");
  expect((await cell.open(0, undefined, "latest"))[0]!.waiting).toContain("delayed tasks in orders.later");
  cell.recordsIn["orders"] = 20;
  delete cell.durabilities["orders.later"];
  expect((await cell.open(0, undefined, "latest"))[0]!.record).toMatchObject({
    startAt: "latest",
    startOffsets: [15, 15],
  });
});

test("a missing topic has not begun on Kafka, where it may get a retention, but has on the embedded log", async () => {
  const startsOn = async (kafkaBrokers: readonly string[]) => (await make({}, {}, 0, { kafkaBrokers }).open())[0]!;
  expect(await startsOn(["k1:9092"])).toMatchObject({ record: { startAt: "wait" }, waiting: "" });
  expect(await startsOn([])).toMatchObject({ record: { startAt: "earliest" }, waiting: "" });
});

test("a compacted topic does not wait if the cell has a record of it, or commits in it", async () => {
  const cell = make({ orders: { generation: 1, dedupEpoch: 0, startAt: "earliest" } }, { orders: 2, payments: 1 });
  cell.durabilities["orders"] = cell.durabilities["payments"] = { cleanupPolicy: "compact" };
  cell.commitsIn["payments"] = metadataOf({ position: 5 });
  expect((await cell.open()).map(({ startAt }) => startAt)).toEqual(["earliest", "earliest"]);
});

test("the coordinator's records were lost: a topic does not wait if the group has commits of this cell", async () => {
  const cell = make({}, { orders: 2, payments: 1 });
  Object.assign(cell.recordsIn, { orders: 1_000, payments: 1_000 });
  cell.commitsIn["orders"] = metadataOf({ position: 5 });
  cell.commitsIn["payments"] = metadataOf({ position: 5, clusterUuid: "other" });
  expect((await cell.open(0, undefined, "wait")).map(({ startAt }) => startAt)).toEqual(["earliest", "wait"]);
});

test('"latest" is recorded as offsets at the first start, or when a waiting topic gets it, and then stays', async () => {
  for (const waitsFirst of [false, true]) {
    const cell = make({}, { orders: 2 });
    const starts = async () => (await cell.open(0, undefined, "latest")).map(({ record }) => record.startOffsets);
    cell.recordsIn["orders"] = 10;
    if (waitsFirst) await cell.open(0, undefined, "wait");
    expect(await starts()).toEqual([[15, 15], waitsFirst ? undefined : []]);
    cell.recordsIn["orders"] = 20;
    expect((await starts())[0]).toEqual([15, 15]);
  }
});

test('once "latest" is recorded, a node starts although a partition has no leader', async () => {
  const cell = make({}, { orders: 2 });
  await cell.open(0, undefined, "latest");
  cell.leaderless.add("orders");
  const [orders] = await cell.open(0, AbortSignal.timeout(3_000), "latest");
  expect(orders?.record.startOffsets).toEqual([5, 5]);
});

test("while a server does not answer, opening the topics is retried until it is aborted", async () => {
  const { open, log } = make({}, {}, 1);
  await open();
  expect(log[0]).toContain("cannot be opened yet");
  const stop = new AbortController();
  const waiting = make({}, {}, Number.POSITIVE_INFINITY).open(0, stop.signal);
  stop.abort();
  expect(await waiting.catch((error: unknown) => (error as VouchError).code)).toBe("closed");
});

test("J11: after a move to another Kafka cluster, each topic counts as another one, once", async () => {
  const recorded: TopicRecord = { generation: 1, dedupEpoch: 0, startAt: "earliest", topicId: "A" };
  const { open, log } = make({ orders: recorded, payments: recorded }, {}, 0, { hasMoved: true });
  for (let start = 0; start < 2; start++)
    expect((await open()).map(({ generation, startAt }) => [generation, startAt])).toEqual([
      [2, "committed"],
      [2, "committed"],
    ]);
  expect(log.filter((line) => line.includes("is in another Kafka cluster now"))).toHaveLength(2);
});
