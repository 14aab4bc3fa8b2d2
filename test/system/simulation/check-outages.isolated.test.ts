/** R20: real nodes, whose check asks the same provider as their handler. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import type { Task, TaskContext } from "../../../src/tasks/definition/define.ts";
import { firstInGate } from "../../support/first-in-gate.ts";
import { FIRST_TOPIC } from "./partition-numbers.ts";
import { DEFAULT_RETRY, readLetters } from "./receivers/default-cell.ts";
import { idsOf, inShop, type Shop, type ShopPlan } from "./replays/shop.ts";

beforeAll(loadKeyHash);

const MINUTE_MS = 60_000;
const ORDERED = { order: "key", retry: { attempts: 2, delaysMs: [1_000] }, effectSettleMs: 30_000 } as const;

/** Handler and check throw for each task that `isDown` accepts. */
function withProvider(isDown: (id: string) => boolean, definition: object): NonNullable<ShopPlan["definition"]> {
  const call =
    (reach: (task: Task<number>, context: TaskContext) => Promise<unknown>): typeof reach =>
    (task, context) =>
      isDown(task.id) ? Promise.reject(new Error("the provider answered 502")) : reach(task, context);
  return (shop) => ({ execute: call(shop.execute), check: call(shop.check), ...definition });
}

function outageAlarms({ cell }: Shop): string[] {
  const messages: string[] = [];
  for (const { process, running } of cell.nodes.values())
    process.enter(() => {
      for (const { alarm, message } of running!.status()!.raised) if (alarm === "check-outage") messages.push(message);
    });
  return messages;
}

test.each(["drop", "park"])(
  "after an outage of 70 minutes, tasks are paid that have 30 attempts and %j [long]",
  (onUnknown) => {
    let isDown = true;
    const definition = withProvider(() => isDown, { onUnknown, retry: DEFAULT_RETRY, effectSettleMs: 30_000 });
    inShop({ definition }, async (shop) => {
      await shop.send(idsOf("pay", 5));
      await Bun.sleep(70 * MINUTE_MS);
      expect(outageAlarms(shop)).toEqual([expect.stringMatching(/about pay-\d and 4 more, and no task/)]);
      isDown = false;
      await Bun.sleep(MINUTE_MS);
      expect([shop.paid, await shop.failed(), outageAlarms(shop)]).toEqual([idsOf("pay", 5), [], []]);
    });
  },
);

test("in an ordered topic with two attempts, a bad record holds up 2,021 tasks of other keys for a minute or two [long]", () => {
  const READ_AHEAD = 20_000;
  const definition = withProvider((id) => id === "bad", ORDERED);
  inShop({ definition, world: { spanMax: READ_AHEAD } }, async (shop) => {
    shop.cell.produce(0, "bad", 1, { key: "bad" });
    const others = READ_AHEAD - 1 + 2_021;
    for (let i = 0; i < others; i++) shop.cell.produce(0, `pay-${i}`, 1, { key: `key-${i % 500}` });
    await Bun.sleep(MINUTE_MS);
    expect(others - shop.payments.length).toBe(2_021);
    await Bun.sleep(1.5 * MINUTE_MS);
    expect([shop.payments.length, await shop.failed()]).toEqual([others, ["1 parked"]]);
  });
});

firstInGate([
  ["with an id", "pay"],
  ["without an id", null],
])("a success on another node, %s, shows that there is no outage", (_, id) => {
  const definition = withProvider((each) => each === "bad", { ...ORDERED, onUnknown: "drop" });
  inShop({ definition, nodes: 2 }, async (shop) => {
    const { cell } = shop;
    cell.produce(0, "bad", 1, { key: "bad" });
    await Bun.sleep(3 * MINUTE_MS);
    expect([readLetters(cell, "parked"), outageAlarms(shop).length]).toEqual([[], 1]);
    const elsewhere = [1, 2].find((partition) => cell.owner[partition] !== cell.owner[0])!;
    cell.produce(elsewhere, id, 1, { key: "good" });
    await Bun.sleep(2 * MINUTE_MS);
    expect([await shop.failed(), outageAlarms(shop)]).toEqual([["1 parked"], []]);
  });
});

test("a bad record holds the only key, and the alarm's forced cancel lets the key go on", () => {
  inShop({ definition: withProvider((id) => id === "bad", ORDERED) }, async (shop) => {
    await shop.send(["bad", "next"], { key: "ann" });
    await Bun.sleep(3 * MINUTE_MS);
    expect([shop.paid, outageAlarms(shop)]).toEqual([[], [expect.stringContaining(`the check of ${FIRST_TOPIC} has`)]]);
    await shop.act({ action: "cancel", ids: ["bad"], force: true });
    await Bun.sleep(2 * MINUTE_MS);
    expect([shop.paid, await shop.failed()]).toEqual([["next"], ["1 parked"]]);
  });
});
