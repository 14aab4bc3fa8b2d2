/** R33: a handler without an effect looks like a blind check, until one task has its effect. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { idsOf, inShop } from "./shop.ts";

beforeAll(loadKeyHash);

const IDS = idsOf("pay", 20);

test.each([
  ["a new task has succeeded", (shop) => shop.send(["new"]), ["new"]],
  ["one task was replayed by its id", (shop) => shop.replay({ ids: ["pay-0"], didNotHappen: true }), []],
])("after a bad first release, a replay is refused until %s", (_, prove, more) =>
  inShop({}, async (shop) => {
    shop.hasTestedCheck = false;
    const period = await shop.badDeploy(() => shop.send(IDS));
    await Bun.sleep(60_000);
    const refusal = await shop.replay(period).catch(String);
    expect(refusal).toContain("wait until a new task succeeds, or replay one by its id with --did-not-happen");
    await prove(shop);
    await Bun.sleep(5_000);
    await shop.replay(period);
    await Bun.sleep(5_000);
    expect([shop.paid, await shop.failed()]).toEqual([[...IDS, ...more].toSorted(), []]);
  }),
);
