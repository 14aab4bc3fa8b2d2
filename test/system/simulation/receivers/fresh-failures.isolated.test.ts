/** Actions on tasks that have only just died. Real nodes, in virtual time. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { FailedForGood } from "../../../../src/definitions.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { idsOf, inShop } from "../replays/shop.ts";

beforeAll(loadKeyHash);

test.each([
  [{ action: "rerun", all: true }, { executed: 20 }],
  [{ action: "close", all: true, happened: false }, { closed: 20 }],
] as const)("%j takes the 20 tasks that a client has just seen dead", (action, outcomes) => {
  inShop({ nodes: 2, definition: () => ({ onFailed: undefined }) }, async (shop) => {
    shop.before = () => Promise.reject(new FailedForGood("declined"));
    const { client } = shop;
    const ids = idsOf("pay", 20);
    await client.sendMany(
      FIRST_TOPIC,
      ids.map((id) => ({ id, payload: 100 })),
    );
    const ends = await Promise.all(ids.map((id) => client.wait(FIRST_TOPIC, id)));
    expect(new Set(ends.map(({ outcome }) => outcome))).toEqual(new Set(["dead"]));
    shop.before = () => {};
    expect((await shop.act(action)).outcomes).toEqual(outcomes);
  });
});
