/** R23b: a `batched` function without a check uses `Promise.all`, and one of its 20 tasks throws. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { batched, FailedForGood, NothingHappened, type Task } from "../../../../src/definitions.ts";
import { idsOf, inShop } from "../replays/shop.ts";

beforeAll(loadKeyHash);

const IDS = idsOf("pay", 20);

test.each([
  ["park", new NothingHappened("locked")],
  ["drop", new NothingHappened("locked")],
  ["drop", new NothingHappened("busy", { retryAfterMs: 1_000 })],
  ["drop", new FailedForGood("no such account")],
])("under onUnknown %s, no task runs twice, and all of the call are parked: %s", (onUnknown, error) => {
  const paid: string[] = [];
  let failedCall: string[] = [];
  const execute = batched<number>(async (tasks) => {
    const isFirstOfSeveral = tasks.length > 1 && failedCall.length === 0;
    if (isFirstOfSeveral) failedCall = tasks.map(({ id }) => id);
    const pay = async ({ id }: Task<number>): Promise<void> => {
      if (isFirstOfSeveral && id === failedCall[0]) throw error;
      paid.push(id);
    };
    await Promise.all(tasks.map(pay));
  });
  inShop({ definition: () => ({ execute, onUnknown, check: undefined }) }, async (shop) => {
    await shop.send(IDS);
    await Bun.sleep(20_000);
    expect(paid.toSorted()).toEqual(IDS.filter((id) => id !== failedCall[0]).toSorted());
    expect(await shop.failed()).toEqual([`${failedCall.length} parked`]);
    expect(JSON.stringify(await shop.client.task(failedCall[1]!))).toContain("return one outcome for each task");
  });
});
