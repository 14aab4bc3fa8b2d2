import { expect, test } from "bun:test";
import { mergeTask } from "../../../src/admin/task-state/task-merge.ts";
import { reportText } from "../../../src/admin/text/task-text.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";

const TOPICS = ["emails", "payments"];

test("the e-mail and the payment of one order both run, and each is found by its topic", async () => {
  await using cell = await EmbeddedCell.open();
  const ids = ["order-17", "order-18"];
  for (const topic of TOPICS) {
    const values = ["{}", `"${topic}"`];
    const records = ids.map((id, index) => ({ value: values[index]!, headers: { "task-id": id } }));
    await cell.produce(topic, records);
  }
  const runs: string[] = [];
  const gate = Promise.withResolvers<void>();
  const definitions = TOPICS.map((topic) => ({
    topic,
    async execute({ id }: { readonly id: string }) {
      runs.push(`${topic}/${id}`);
      if (topic === "payments") await gate.promise;
    },
  }));
  const node = await cell.start(tasksOf(...definitions));
  while (node.status()!.core.counters.executed < 2 || runs.length < 4) await Bun.sleep(5);
  expect(runs.toSorted()).toEqual(TOPICS.flatMap((topic) => ids.map((id) => `${topic}/${id}`)));

  const ask = async (id: string, topic = "") => {
    const question = { id, topic };
    return mergeTask(question, [{ nodeId: "a", url: "", error: "", answer: await node.task(question) }], null);
  };
  while ((await ask("emails:0:1")).state !== "executed") await Bun.sleep(5);
  const both = await ask("order-17");
  expect(both.records).toMatchObject([
    { topic: "payments", offset: 0, state: "in-flight" },
    { topic: "emails", offset: 0, state: "executed" },
  ]);
  expect(reportText(both)).toStartWith("order-17: running in payments, executed in emails\n\npayments:0:0 ");
  expect((await ask("order-17", "emails")).records).toMatchObject([{ topic: "emails", state: "executed" }]);
  expect((await ask("payments:0:0", "emails")).records).toEqual([]);
  gate.resolve();
  await node.stop();
  expect(node.status()!.core.counters).toMatchObject({ executed: 4, dropped: 0, parked: 0 });
});

test("a long task id is found by its text and by its hash", async () => {
  await using cell = await EmbeddedCell.open();
  const id = `order-${"x".repeat(300)}`;
  await cell.produce("orders", [{ value: "{}", headers: { "task-id": id } }]);
  const started = Promise.withResolvers<string>();
  const gate = Promise.withResolvers<void>();
  const execute = (task: { readonly id: string }): Promise<void> => {
    started.resolve(task.id);
    return gate.promise;
  };
  const node = await cell.start(tasksOf({ execute }));
  const hash = await started.promise;
  expect(hash).toStartWith("sha256:");
  for (const text of [id, hash]) {
    const answer = await node.task({ id: text, topic: "" });
    expect(answer?.records).toMatchObject([{ topic: "orders", offset: 0, taskId: hash }]);
  }
  gate.resolve();
});
