/** A cell with ZooKeeper loses both its records and its group's offsets. */
import { expect, test } from "bun:test";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import { valueOf, withClient } from "../../../backends/conformance/zookeeper-client.ts";
import { EmbeddedCell, tasksOf } from "../../../support/embedded-cell.ts";
import { adminOf } from "../../../support/foreign-client.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import { withCell } from "../harness/cell.ts";

const WAIT_MS = 90_000;

test("without records and offsets, no node starts until watermarks put the old tasks in doubt", async () => {
  await withCell({ nodes: 0, partitions: 1 }, async (cell) => {
    const { topic, name, servers } = cell;
    const [kafkaBrokers, zookeeper] = [[servers.kafka.brokers], servers.zookeeper.address];
    await using stack = new AsyncDisposableStack();
    const here = stack.use(await EmbeddedCell.open());
    const admin = stack.use(await adminOf(servers));
    const log = openKafkaTaskLog({ brokers: kafkaBrokers, clientId: "test", onWarning: () => undefined });
    stack.defer(() => log.close());
    const ran: unknown[] = [];
    const tasks = tasksOf({
      topic,
      startAt: "earliest",
      execute: ({ payload }) => void ran.push(payload),
      check: ({ payload }) => (ran.includes(payload) ? "executed" : "not-executed"),
    });
    const send = (payload: string): Promise<void> => log.producer().send(topic, [{ value: JSON.stringify(payload) }]);
    // Another root stands for an ensemble that has lost its data.
    const start = (root: string): Promise<RunningNode> =>
      here.start(tasks, { kafkaBrokers, kafkaGroupId: name, zookeeper, zookeeperRoot: `/${name}-${root}`, cell: name });
    const restore = (root: string, more: Readonly<Record<string, string>> = {}): Promise<void> =>
      withClient(zookeeper, async (client) => {
        const base = `/${name}-${root}/${name}`;
        for (const folder of [`/${name}-${root}`, base]) valueOf(await client.create(folder, "", "persistent"));
        for (const [record, text] of Object.entries({ uuid: "a".repeat(32), epoch: "100", ...more }))
          valueOf(await client.create(`${base}/${record}`, text, "persistent"));
      });

    const first = await start("first");
    await send("before");
    await cell.waitFor("the first task", () => ran.includes("before"), WAIT_MS);
    await first.stop();
    await cell.waitFor("the group's deletion", () => admin.deleteGroups([name]).then(Boolean, () => false));
    await send("meanwhile");

    await restore("partly");
    const refusal = await start("partly").then(async () => {
      await cell.waitFor("the second task", () => ran.includes("meanwhile"), WAIT_MS);
      return `it ran ${ran.join(", ")}`;
    }, String);
    expect(refusal).toContain("ZooKeeper has no watermarks");
    expect(await start("empty").then(() => "started", String)).toBe(refusal);
    expect(await start("empty").then(() => "restarted", String)).toBe(refusal);

    await restore("whole", { watermarks: /\{"vouch".*\}/.exec(refusal)![0] });
    await start("whole");
    await cell.waitFor(
      "the commit",
      async () => (await log.admin().groupCommits(name)).some(({ position }) => position === 2),
      WAIT_MS,
    );
    expect(ran).toEqual(["before", "meanwhile"]);
  });
}, 280_000);
