/** A standstill on real Kafka and in real time, as `vouch status`, the metrics and the probes show it. */
import { expect, test } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { runHere } from "../../../cli/run-here.ts";
import { withCell } from "../../../system/e2e/harness/cell.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

test("a topic without a slot stands still; one with only markers, aborted and filtered records does not", async () => {
  await withCell({ nodes: 0, partitions: 1 }, async (cell) => {
    await using here = await EmbeddedCell.open();
    await using stack = new AsyncDisposableStack();
    const { name, topic, servers } = cell;
    const [starved, empty] = [`${name}-mails`, `${name}-events`];
    for (const each of [starved, empty]) await cell.createTopic(each, 1);
    const handler = Promise.withResolvers<void>();
    stack.defer(handler.resolve);
    const tasks = tasksOf(
      { topic, handlerTimeoutMs: 600_000, execute: () => handler.promise },
      { topic: starved },
      { topic: empty, filter: () => false },
    );
    const brokers = [servers.kafka.brokers];
    const onKafka = { coordinator: "kafka", kafkaBrokers: brokers, kafkaGroupId: name, cell: name } as const;
    const node = await here.start(tasks, { ...onKafka, concurrency: 1, httpListen: LOCAL });
    await cell.produceMany("video", 1);
    await cell.waitFor("the long handler", () => node.status()!.core.running === 1);

    const producer = new Kafka({ brokers, logLevel: logLevel.NOTHING }).producer({
      transactionalId: name,
      idempotent: true,
      createPartitioner: Partitioners.DefaultPartitioner,
    });
    await producer.connect();
    stack.defer(() => producer.disconnect());
    for (const [to, end] of [
      [empty, "commit"],
      [empty, "abort"],
      [starved, "commit"],
    ] as const) {
      const transaction = await producer.transaction();
      await transaction.send({ topic: to, messages: [{ value: "{}", headers: { "task-id": "mail-1" } }] });
      await transaction[end]();
    }

    const standing = () => node.status()!.topicStatus!.filter(({ standstill }) => (standstill?.forMs ?? 0) >= 60_000);
    await waitUntil("the standstill", () => standing().length > 0, 120_000);
    const url = `http://${node.httpAddress}`;
    const { code, out } = await runHere(["status", "--node", url]);
    expect(out).toMatch(new RegExp(`^${starved} has stood still for \\d+ s: its oldest task, mail-1, waits`));
    expect([code, (await fetch(`${url}/readyz`)).status, (await fetch(`${url}/livez`)).status]).toEqual([0, 200, 200]);
    const metrics = await (await fetch(`${url}/metrics`)).text();
    for (const each of [topic, empty]) expect(metrics).toContain(`vouch_topic_standstill_seconds{topic="${each}"} 0\n`);
  });
}, 300_000);
