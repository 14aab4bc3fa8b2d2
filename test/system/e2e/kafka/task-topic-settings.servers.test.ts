/** A real node and `vouch doctor` meet task topics whose compaction or retention would delete tasks. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import type { TopicOverview } from "../../../../src/admin/api/overview.ts";
import { censusOfView } from "../../../../src/admin/cell-health/cell-facts.ts";
import { assessCell } from "../../../../src/admin/cell-health/cell-overview.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import type { TaskDefinition } from "../../../../src/tasks/definition/define.ts";
import { runHere } from "../../../cli/run-here.ts";
import { sharedServers } from "../../../support/cluster-servers.ts";
import { EmbeddedCell, tasksOf } from "../../../support/embedded-cell.ts";
import { installKafkaTools } from "../../../support/servers/kafka-tools.ts";
import { adminOf, configure, createTopics, deleteRecordsBelow } from "../../../support/foreign-client.ts";
import { alarmsBesidesSpeed } from "../../../support/raised-alarms.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

const WAIT_MS = 90_000;
const DAY_MS = 86_400_000;

/** A cell of one node. Its group has the name of its first topic, which Vouch creates unless `isMissing`. */
async function openCell(prefix: string, isMissing = false) {
  const name = `${prefix}-${Date.now()}`;
  const servers = await sharedServers();
  const brokers = [servers.kafka.brokers];
  const stack = new AsyncDisposableStack();
  const log = stack.adopt(openKafkaTaskLog({ brokers, clientId: "test", onWarning() {} }), (each) => each.close());
  const here = stack.use(await EmbeddedCell.open());
  const admin = log.admin();
  const ran: string[] = [];
  const definition = {
    topic: name,
    startAt: "earliest",
    execute: ({ id }: { id: string }) => void ran.push(id),
  } as const;
  if (!isMissing) await admin.createTopic(name, 1);
  return {
    name,
    ran,
    admin,
    servers,
    logged: () => here.logged.map(({ message }) => message),
    /** As a team's own tools do: with the broker's retention, unless `settings` say otherwise. */
    async createByHand(topic: string, settings: Readonly<Record<string, string>> = {}): Promise<void> {
      await using company = await adminOf(servers);
      const configEntries = Object.entries(settings).map(([name, value]) => ({ name, value }));
      await createTopics(company, [{ topic, numPartitions: topic.endsWith(".later") ? 4 : 1, configEntries }]);
    },
    /** Runs the end of the message in a shell, with Kafka's own tool. */
    async paste(message: string): Promise<void> {
      await installKafkaTools(here.path);
      const command = message.slice(message.indexOf("kafka-configs.sh"));
      await Bun.$`bash -c ${command}`.env({ PATH: `${here.path}:${process.env["PATH"]}` }).quiet();
    },
    settings: async (topic = name) => (await admin.describeDurability([topic])).get(topic)!,
    async configure(setting: "cleanup.policy" | "retention.ms", value: string | number, topic = name): Promise<void> {
      await configure(servers, topic, { [setting]: value });
      const isSet = async (): Promise<boolean> =>
        Object.values((await admin.describeDurability([topic])).get(topic)!).includes(value);
      await waitUntil(`the new ${setting}`, isSet, WAIT_MS);
    },
    send: (id: string, timestampMs = Date.now(), topic = name) =>
      log.producer().send(topic, [{ key: "customer", value: "{}", headers: { "task-id": id }, timestampMs }]),
    start: (first: Partial<TaskDefinition> = {}, ...more: readonly Partial<TaskDefinition>[]) =>
      here.start(tasksOf({ ...definition, ...first }, ...more), {
        coordinator: "kafka",
        kafkaBrokers: brokers,
        kafkaGroupId: name,
        drainTimeoutMs: 30_000,
      }),
    async doctor(more = "") {
      const module = join(here.path, `tasks-${more.length}.ts`);
      await Bun.write(module, `export default { topic: "${name}", onUnknown: "execute", execute() {}, ${more} };`);
      const flags = ["--kafka-brokers", brokers[0]!, "--kafka-group-id", name, "--coordinator", "kafka"];
      return runHere(["doctor", module, ...flags, "--timeout-ms", "60000"]);
    },
    hasRun: (id: string) => waitUntil(`the run of ${id}`, () => ran.includes(id), WAIT_MS),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

function messagesOf(node: RunningNode, name: string): string[] {
  return (node.status()?.raised ?? []).flatMap(({ alarm, message }) => (alarm === name ? message : []));
}

async function alarmOf(node: RunningNode, name: string): Promise<string> {
  await waitUntil(`the alarm ${name}`, () => messagesOf(node, name).length > 0, WAIT_MS);
  return messagesOf(node, name).join();
}

test.concurrent(
  "a new compacted topic fails doctor, and waits until its definition has allowCompaction [long]",
  async () => {
    await using cell = await openCell("compacted-new");
    await cell.configure("cleanup.policy", "compact");
    await cell.send("first");
    expect(await cell.doctor()).toMatchObject({ code: 1, out: expect.stringMatching(/^PROBLEM .* is compacted/m) });
    expect(await cell.doctor('allowCompaction: true, startAt: "earliest"')).toMatchObject({ code: 0 });

    const waiting = await cell.start();
    expect(await alarmOf(waiting, "start-at")).toContain(`topic ${cell.name} waits: it is compacted`);
    const overview = (): readonly TopicOverview[] => {
      const status = waiting.status()!;
      const members = [{ nodeId: status.nodeId, url: "", status, error: "" }];
      return assessCell(censusOfView({ leader: null, members })).topics;
    };
    await waitUntil("the count of its records", () => overview()[0]?.left === 1, 20_000);
    expect(overview()).toMatchObject([{ topic: cell.name, stuck: false }]);
    await waiting.stop();
    expect(cell.ran).toEqual([]);
    expect((await cell.doctor()).out).not.toContain("has no offsets");

    const allowed = await cell.start({ allowCompaction: true });
    await cell.hasRun("first");
    expect([...messagesOf(allowed, "start-at"), ...messagesOf(allowed, "topic-settings")]).toEqual([]);
  },
);

test.concurrent("a compacted topic that the cell already reads raises an alarm, and its tasks run [long]", async () => {
  await using cell = await openCell("compacted-old");
  await (await cell.start()).stop();
  await cell.configure("cleanup.policy", "compact");
  const node = await cell.start();
  expect(await alarmOf(node, "topic-settings")).toContain(`topic ${cell.name} is compacted`);
  await cell.send("first");
  await cell.hasRun("first");
});

test.concurrent(
  "a task that has used half of the retention raises an alarm, also in a topic without a handler [long]",
  async () => {
    await using cell = await openCell("retention");
    const unhandled = `${cell.name}-unhandled`;
    await cell.createByHand(unhandled);
    await (await cell.start({}, { topic: unhandled, allowExpiry: true })).stop();
    await cell.send("old", Date.now() - 4 * DAY_MS, unhandled);
    await cell.send("young", Date.now() - DAY_MS);
    const node = await cell.start();
    expect(await alarmOf(node, "retention")).toBe(
      `the oldest unfinished record of ${unhandled} is 4 days old, and Kafka deletes it after 7 days (retention.ms); ` +
        `to do: kafka-configs.sh --bootstrap-server ${cell.servers.kafka.brokers} --alter --entity-type topics ` +
        `--entity-name ${unhandled} --add-config retention.ms=-1,retention.bytes=-1,delete.retention.ms=604800868`,
    );
  },
);

test.concurrent(
  "a team's own topic has one refusal, and runs after the pasted command, without a restart",
  async () => {
    await using cell = await openCell("own", true);
    const other = `${cell.name}-other`;
    await Promise.all([
      cell.createByHand(cell.name, { "retention.ms": String(30 * DAY_MS) }),
      cell.admin.createTopic(other, 1),
    ]);
    const { code, out } = await cell.doctor();
    expect(await cell.doctor("allowExpiry: true")).toMatchObject({ code: 0 });

    const node = await cell.start(
      { startAt: undefined },
      { topic: other, execute: ({ id }) => void cell.ran.push(id) },
    );
    const refusal = await alarmOf(node, "start-at");
    expect(refusal).toStartWith(`topic ${cell.name} waits: it deletes its records after 30 days (retention.ms)`);
    expect(refusal).toContain("allowExpiry: true");
    expect({ code, out }).toEqual({
      code: 1,
      out: expect.stringContaining(refusal.slice(refusal.indexOf("if tasks"))),
    });
    await cell.send("meanwhile");
    await cell.send("other", Date.now(), other);
    await cell.hasRun("other");
    expect(cell.ran).toEqual(["other"]);

    await cell.paste(refusal);
    await cell.hasRun("meanwhile");
    expect(await cell.settings()).toMatchObject({ retentionMs: -1, keepsFinishedMs: 30 * DAY_MS });
    expect(alarmsBesidesSpeed(node.status()!)).toEqual([]);
    expect(cell.logged().filter((line) => line.includes(" waits: "))).toEqual([refusal]);
  },
);

test.concurrent(
  "older records, a size limit, compaction and a .later that deletes are one refusal [long]",
  async () => {
    await using cell = await openCell("own-all", true);
    await cell.createByHand(cell.name, { "cleanup.policy": "compact,delete", "retention.bytes": "1000000000" });
    await cell.createByHand(`${cell.name}.later`);
    await cell.send("older");
    const first = await cell.start({ startAt: undefined });
    const refusal = await alarmOf(first, "start-at");
    expect(refusal).toMatch(
      /set startAt.*compacted.*retention.bytes=1000000000.*\.later.*allowCompaction.*allowExpiry/,
    );
    await cell.paste(refusal);
    await first.stop();

    const node = await cell.start({ startAt: "earliest", allowCompaction: true });
    await cell.hasRun("older");
    expect(alarmsBesidesSpeed(node.status()!)).toEqual([]);
    expect(await cell.settings()).toMatchObject({ cleanupPolicy: "compact,delete", retentionBytes: -1 });
  },
);

test.concurrent(
  "doctor asks for a startAt if a new topic has records, until the cell has begun with it [long]",
  async () => {
    await using cell = await openCell("older");
    expect(await cell.doctor()).toMatchObject({ code: 0 });
    await cell.send("older");
    const { code, out } = await cell.doctor();
    expect(out).toMatch(/^PROBLEM .* would wait: it has 1 record from before this cell.*set startAt/m);
    expect(code).toBe(1);
    expect(await cell.doctor('startAt: "latest"')).toMatchObject({ code: 0 });
    await (await cell.start()).stop();
    expect(await cell.doctor()).toMatchObject({ code: 0 });
  },
);

test.concurrent("a topic that appears with a retention while the node runs waits too", async () => {
  await using cell = await openCell("appears", true);
  const node = await cell.start();
  await waitUntil("the node in its group", () => node.status()?.groupJoined === true, WAIT_MS);
  expect(node.status()!.missingTopics).toEqual([cell.name]);
  await cell.createByHand(cell.name);
  await cell.send("first");
  expect(await alarmOf(node, "start-at")).toContain("after 7 days");
  expect([cell.ran, node.status()!.missingTopics]).toEqual([[], []]);
  await cell.configure("retention.ms", -1);
  await cell.hasRun("first");
});

test.concurrent(
  "a topic that the cell already reads runs with a retention, and its alarm has both ways out",
  async () => {
    await using cell = await openCell("expiry-old");
    await (await cell.start()).stop();
    await cell.configure("retention.ms", DAY_MS);
    const node = await cell.start();
    expect(await alarmOf(node, "topic-settings")).toMatch(/deletes its records.*allowExpiry: true.*kafka-configs.sh/);
    await cell.send("first");
    await cell.hasRun("first");
    expect(messagesOf(node, "start-at")).toEqual([]);
  },
);

test.concurrent(
  "tasks that were deleted during a stop raise an alarm, although the topic is mended since [long]",
  async () => {
    await using cell = await openCell("lost");
    const first = await cell.start();
    await cell.send("first");
    await cell.hasRun("first");
    await first.stop();
    for (const id of ["lost-1", "lost-2"]) await cell.send(id);
    await deleteRecordsBelow({ servers: cell.servers, topic: cell.name }, 0, 3);
    expect(await alarmOf(await cell.start(), "retention")).toBe(
      `Kafka has deleted 2 records of ${cell.name} that the cell had not finished`,
    );
  },
);

test.concurrent("a node is ready without its topic, and runs what vouch produce sends into the new one", async () => {
  await using cell = await openCell("produced", true);
  const node = await cell.start({ startAt: undefined });
  await waitUntil("the node's readiness", () => cell.logged().some((line) => line.includes("ready for")), WAIT_MS);
  await runHere(["produce", cell.name, "--count", "20", "--kafka-brokers", cell.servers.kafka.brokers]);
  await waitUntil("all tasks", () => cell.ran.length === 20, WAIT_MS);
  expect(node.status()).toMatchObject({ raised: [], missingTopics: [] });
});
