import { expect, test } from "bun:test";
import { FailedForGood } from "../../../../src/tasks/errors/outcome-errors.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import type { Overview } from "../../../../src/admin/api/overview.ts";
import type { CellView } from "../../../../src/admin/requests/cell-status.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { readJson } from "../../../support/typed.ts";

const get = (node: RunningNode, path: string) => fetch(`http://${node.httpAddress}${path}`);

test("a schema or a handler refuses all tasks: they die at once, and the metric, the alarm and the sentence say so", async () => {
  await using cell = await EmbeddedCell.open();
  const topics = ["mails", "orders"];
  const good = { value: '{"to":"a"}' };
  for (const topic of topics) await cell.produce(topic, [good, ...Array(600).fill({ value: '{"recipient":"a"}' })]);
  const isGood = (payload: unknown): boolean => "to" in (payload as object);
  const validate = (value: unknown) => (isGood(value) ? { value } : { issues: [{ message: "to is missing" }] });
  const tasks = tasksOf(
    { concurrency: 2, schema: { "~standard": { version: 1, validate } } },
    {
      topic: "mails",
      concurrency: 2,
      execute({ payload }) {
        if (!isGood(payload)) throw new FailedForGood("to is missing");
      },
    },
  );
  const node = await cell.start(tasks, { httpListen: LOCAL });
  const alarms = () => node.status()!.raised!.filter(({ alarm }) => alarm === "topic-fails");
  const problems = async (): Promise<string[]> =>
    (await readJson<Overview>(get(node, "/overview"))).problems.map(({ text }) => text);

  while (node.status()!.core.counters.dead < 1_200) await Bun.sleep(20); // slowed, this would take five minutes
  const metrics = await (await get(node, "/metrics")).text();
  for (const topic of topics) expect(metrics).toContain(`vouch_topic_attempts_failed_total{topic="${topic}"} 600`);
  while (alarms().length < 2) await Bun.sleep(20);
  for (const { message } of alarms()) expect(message).toMatch(/to is missing.*dead at once/);
  expect((await problems())[0]).toMatch(/^All tasks of \w+ and \w+ fail$/);

  for (const topic of topics) await cell.produce(topic, [good]);
  while (alarms().length > 0) await Bun.sleep(20);
  expect(await problems()).toContain("600 tasks of orders died in the last minute");
});

test("after a restart, the cell counts until it has all dead tasks, also those that died just before", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", Array(20).fill({ value: "{}" }));
  const tasks = tasksOf({ execute: () => Promise.reject(new FailedForGood("no")) });
  const first = await cell.start(tasks);
  while (first.status()!.core.counters.dead < 20) await Bun.sleep(1);
  await first.stop();

  const node = await cell.start(tasks, { httpListen: LOCAL });
  const { members, counting } = await readJson<CellView & { counting?: true }>(get(node, "/cell"));
  if (members[0]!.status!.openLetters!["orders"] === undefined) expect(counting).toBe(true);
  while (node.status()!.openLetters!["orders"] === undefined) await Bun.sleep(1);
  expect(node.status()!.openLetters).toEqual({ orders: { dead: 20, parked: 0 } });
});
