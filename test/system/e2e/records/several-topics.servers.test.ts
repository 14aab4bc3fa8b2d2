import { expect, test } from "bun:test";
import { judge } from "../../../../src/cli/demo/proof.ts";
import type { TaskReport } from "../../../../src/admin/api/task-answer.ts";
import { runHere } from "../../../cli/run-here.ts";
import { addPartitions } from "../../../support/foreign-client.ts";
import { withCell } from "../harness/cell.ts";
import { taskKey } from "../harness/tasks.ts";
import { STEADY_TIMING } from "../harness/timing.ts";

const TASKS = 5_000;

test("a task id in two topics is two tasks, and both run [long]", async () => {
  const setting = { nodes: 0, topics: ["orders", "mails"], partitions: 3, options: STEADY_TIMING };
  await withCell({ ...setting, tasks: { check: "none" } }, async (cell) => {
    const [orders, mails] = cell.topics as [string, string];
    await addPartitions({ servers: cell.servers, topic: mails }, 8);
    await cell.waitFor("the new partitions to have leaders", async () => (await cell.offsets(mails)).length === 8);
    await cell.start(3);
    await cell.waitFor("every partition of both topics with an owner", async () => {
      const owned = [...(await cell.owners()).values()];
      return owned.length === 3 && owned.every(({ length }) => length >= 3) && owned.flat().length === 3 + 8;
    });

    // Half of the payloads are the same in both topics.
    await cell.load(TASKS, () => ({}), orders);
    const names = Array.from({ length: TASKS }, (_, index) => `task-${index}`);
    const mail = (name: string, index: number) => ({
      partition: index % 8,
      id: name,
      work: { name, ms: index % 2 || undefined },
    });
    await cell.produce(names.map(mail), mails);
    await cell.settled();
    const tasks = 2 * TASKS;
    const keys = cell.topics.flatMap((topic) => names.map((name) => taskKey(topic, name)));
    expect(judge(cell.effects(), keys)).toMatchObject({ executed: tasks, executedTwice: 0, foreign: 0, starts: tasks });
    expect(new Set(cell.effects().map(({ node }) => node)).size).toBe(3);
    expect([cell.counter("parked"), cell.counter("dead"), cell.counter("dropped")]).toEqual([0, 0, 0]);

    const found = async (...more: string[]): Promise<string[]> => {
      const { records } = JSON.parse(await cell.ask("task", "task-17", "--json", ...more)) as TaskReport;
      return records.map(({ topic, state }) => `${topic} ${state}`).toSorted();
    };
    expect(await found()).toEqual([`${mails} executed`, `${orders} executed`]);
    expect(await found("--topic", mails)).toEqual([`${mails} executed`]);
  });
});

test('a topic that a rolling deploy adds with "latest" runs every task that is sent once a new node is ready [long]', async () => {
  await withCell({ nodes: 2, partitions: 2 }, async (cell) => {
    const added = `${cell.topic}.other`;
    const { brokers } = cell.servers.kafka;
    // The settings of a node: with them, produce uses Kafka although a folder is named.
    const environment = { KAFKA_BROKERS: brokers, ZOOKEEPER_CONNECT: "127.0.0.1:1", VOUCH_DATA_DIR: "unused" };
    const old = await runHere(`produce ${added} --count 6 --id-prefix old- --partitions 2`.split(" "), environment);
    expect(old.err).toContain("--data-dir unused is not used");
    expect(old.err).toContain(`(Kafka ${brokers})`);

    const node = await cell.startNode({ tasks: { topics: [cell.topic, added] }, options: { startAt: "latest" } });
    await cell.waitFor("the new node to be ready", async () => (await node.readyz()).code === 200);
    const fresh = [0, 1, 2, 3].map((index) => ({ id: `new-${index}`, partition: index % 2 }));
    await cell.produce([...fresh, { id: "latin1", partition: 0, value: Buffer.from('"Bär"', "latin1") }], added);
    await cell.waitFor("the new topic to be committed", async () =>
      (await cell.offsets(added)).every(({ committed, logEnd }) => committed === logEnd),
    );
    expect(cell.executed().toSorted()).toEqual(fresh.map(({ id }) => id));
    expect(await cell.written("dead", added)).toBe(1); // the value that is not UTF-8
  });
});
