/** J14: an id has a dead letter, is sent again, and is paid behind a 504. What is said of the letter pays nothing twice. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Action } from "../../../../src/admin/api/actions.ts";
import { nodeIdOf } from "../../../../src/core/protocol/identity.ts";
import { FailedForGood } from "../../../../src/definitions.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inShop, type Shop } from "../replays/shop.ts";

beforeAll(loadKeyHash);

const DID_NOT_HAPPEN = { action: "close", ids: ["pay"], happened: false } as const;
const definition = () => ({ effectSettleMs: 30_000, retry: { attempts: 3, delaysMs: [600_000] } });

/** Leaves a dead letter. */
const FAILURES = {
  async dead(shop: Shop): Promise<void> {
    shop.before = () => Promise.reject(new FailedForGood("no such account"));
    await shop.send(["pay"]);
  },
  async parked(shop: Shop): Promise<void> {
    shop.before = () => Promise.reject(new Error("the request was lost"));
    shop.cannotTell = true;
    await shop.send(["pay"]);
    await shop.client.reschedule(FIRST_TOPIC, "pay", Date.now());
    await Bun.sleep(45_000);
    shop.cannotTell = false;
  },
};

/** The payment is booked 20 s after the 504, so the early check does not find it. */
async function sendAndLoseAnswer(shop: Shop): Promise<void> {
  shop.before = (task) => {
    shop.before = () => {};
    setTimeout(() => shop.payments.push(task), 20_000);
    throw new Error("the gateway has answered 504");
  };
  await shop.send(["pay"]);
  await Bun.sleep(40_000);
}

test.each<[keyof typeof FAILURES, string, Action]>([
  ["dead", "closed as not happened", DID_NOT_HAPPEN],
  ["parked", "closed as not happened", DID_NOT_HAPPEN],
  ["dead", "closed as happened", { ...DID_NOT_HAPPEN, happened: true }],
  ["dead", "rerun", { action: "rerun", ids: ["pay"] }],
  ["dead", "rerun as not happened", { action: "rerun", ids: ["pay"], didNotHappen: true }],
  ["parked", "rerun as not happened", { action: "rerun", ids: ["pay"], didNotHappen: true }],
])("the %s letter is %s, and the id is sent a third time", (kind, _, action) => {
  inShop({ definition }, async (shop) => {
    await FAILURES[kind](shop);
    expect(await shop.failed()).toEqual([`1 ${kind}`]);
    await sendAndLoseAnswer(shop);
    await shop.act(action);
    await shop.send(["pay"]);
    expect([shop.paid, await shop.failed()]).toEqual([["pay"], []]);
  });
});

test("the dead letter is closed as not happened, and the third send meets a new leader", () => {
  inShop({ definition, nodes: 3 }, async (shop) => {
    await FAILURES.dead(shop);
    await sendAndLoseAnswer(shop);
    expect((await shop.act(DID_NOT_HAPPEN)).outcomes).toEqual({ closed: 1 });
    const { cell } = shop;
    const { epoch } = cell;
    cell.kill(nodeIdOf(cell.leader!.incarnation));
    await Bun.sleep(30_000);
    await shop.send(["pay"]);
    await Bun.sleep(60_000);
    expect([shop.paid, cell.epoch > epoch]).toEqual([["pay"], true]);
  });
});

test("the dead letter has left the dedup window when the id is sent again, and is then closed as not happened", () => {
  inShop({ definition, config: { remember: 100 } }, async (shop) => {
    await FAILURES.dead(shop);
    await shop.forget();
    await sendAndLoseAnswer(shop);
    expect((await shop.act(DID_NOT_HAPPEN)).outcomes).toEqual({ closed: 1 });
    await shop.send(["pay"]);
    expect(shop.paid).toEqual(["pay"]);
  });
});

test("without a second send, the close frees the id although its attempts have ended in doubt", () => {
  inShop({ definition: () => ({ effectSettleMs: 30_000, retry: { attempts: 1, delaysMs: [1] } }) }, async (shop) => {
    shop.before = () => Promise.reject(new Error("the request was lost"));
    await shop.send(["pay"]);
    await Bun.sleep(40_000);
    expect(await shop.failed()).toEqual(["1 dead"]);
    await shop.act(DID_NOT_HAPPEN);
    Object.assign(shop, { before() {}, cannotTell: true });
    await shop.send(["pay"]);
    expect(shop.paid).toEqual(["pay"]);
  });
});
