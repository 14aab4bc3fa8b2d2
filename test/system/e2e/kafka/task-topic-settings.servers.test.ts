/** A real node and `vouch doctor` meet task topics whose compaction or retention would delete tasks. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import type { TaskDefinition } from "../../../../src/tasks/definition/define.ts";
import { runHere } from "../../../cli/run-here.ts";
import { sharedServers } from "../../../support/cluster-servers.ts";
import { EmbeddedCell, tasksOf } from "../../../support/embedded-cell.ts";
import { configure } from "../../../support/foreign-client.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

const WAIT_MS = 90_000;
const DAY_MS = 86_400_000;

/** A cell of one node. Its group has the name of its first topic. */
async function openCell(prefix: string) {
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
  await admin.createTopic(name, 1);
  return {
    name,
    ran,
    admin,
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

test.concurrent("a new compacted topic fails doctor, and waits until its definition has allowCompaction", async () => {
  await using cell = await openCell("compacted-new");
  await cell.configure("cleanup.policy", "compact");
  await cell.send("first");
  expect(await cell.doctor()).toMatchObject({ code: 1, out: expect.stringMatching(/^PROBLEM .* is compacted/m) });
  expect(await cell.doctor("allowCompaction: true")).toMatchObject({ code: 0 });

  const waiting = await cell.start();
  expect(await alarmOf(waiting, "start-at")).toContain(`topic ${cell.name} waits: it is compacted`);
  await waiting.stop();
  expect(cell.ran).toEqual([]);

  const allowed = await cell.start({ allowCompaction: true });
  await cell.hasRun("first");
  expect([...messagesOf(allowed, "start-at"), ...messagesOf(allowed, "topic-settings")]).toEqual([]);
});

test.concurrent("a compacted topic that the cell already reads raises an alarm, and its tasks run", async () => {
  await using cell = await openCell("compacted-old");
  await (await cell.start()).stop();
  await cell.configure("cleanup.policy", "compact");
  const node = await cell.start();
  expect(await alarmOf(node, "topic-settings")).toContain(`topic ${cell.name} is compacted`);
  await cell.send("first");
  await cell.hasRun("first");
});

test.concurrent(
  "a task that has used half of the retention raises an alarm, also in a topic without a handler",
  async () => {
    await using cell = await openCell("retention");
    const unhandled = `${cell.name}-unhandled`;
    await cell.admin.createTopic(unhandled, 2);
    await (await cell.start({}, { topic: unhandled })).stop();
    await cell.send("old", Date.now() - 4 * DAY_MS, unhandled);
    await cell.send("young", Date.now() - DAY_MS);
    const node = await cell.start();
    expect(await alarmOf(node, "retention")).toBe(
      `the oldest unfinished record of ${unhandled} is 4 days old, and Kafka deletes it after 7 days (retention.ms); ` +
        `to do: kafka-configs.sh --bootstrap-server BROKER --alter --entity-type topics --entity-name ${unhandled} ` +
        `--add-config retention.ms=${14 * DAY_MS}`,
    );
  },
);
