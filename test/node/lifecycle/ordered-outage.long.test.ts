import { expect, test } from "bun:test";
import { waitUntil } from "../../support/servers/processes.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";

test("restarts in an outage cost tasks with an order no attempt", async () => {
  await using cell = await EmbeddedCell.open();
  const records = Array.from({ length: 31 }, (_, i) => ({ key: `account-${i}`, value: "1" }));
  await cell.produce("orders", records.slice(1), 2);
  let [isDown, failures, successes] = [true, 0, 0];
  const execute = (): void => {
    if (isDown) throw new Error(`the ledger refuses call ${++failures}`);
    successes++;
  };
  const tasks = tasksOf({ execute, order: "key", retry: { attempts: 2, delaysMs: [1_000] } });
  for (let starts = 0; starts < 3; starts++) {
    const node = await cell.start(tasks);
    await waitUntil("the first attempts", () => failures >= 30, 60_000);
    await Bun.sleep(4_000);
    await node.stop();
  }
  expect(failures).toBe(30);
  isDown = false;
  await cell.start(tasks);
  await Bun.sleep(2_000);
  await cell.produce("orders", records.slice(0, 1), 2);
  await waitUntil("all tasks", () => successes === 31, 60_000);
});
