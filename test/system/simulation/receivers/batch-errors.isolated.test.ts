/** R23b: a `batched` function without a check uses `Promise.all`, and one of its 20 tasks throws. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { batched, FailedForGood, NothingHappened, type Task } from "../../../../src/definitions.ts";
import type { FailedReport } from "../../../../src/admin/api/failures.ts";
import { nodeUrls } from "../http.ts";
import { idsOf, inShop } from "../replays/shop.ts";

beforeAll(loadKeyHash);

const IDS = idsOf("pay", 20);

test.each([
  ["park", new NothingHappened("locked")],
  ["drop", new NothingHappened("locked")],
  ["drop", new NothingHappened("busy", { retryAfterMs: 1_000 })],
  ["park", new NothingHappened("busy", { cause: new Response(null, { status: 429 }) })],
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
    const story = JSON.stringify(await shop.client.task(failedCall[1]!));
    expect(story).toContain("return one outcome for each task");
    expect(story).not.toContain("throw NothingHappened");
    const { groups } = (await (await fetch(`${nodeUrls(shop.cell)[0]}/failed`, {})).json()) as FailedReport;
    expect(groups[0]!.error).toStartWith(
      `its batch has failed, and some of its tasks may have had their effect: ${error.name}: ${error.message}`,
    );
  });
});
