/** Which tasks count as retrying after a rebalance. Real nodes, in virtual time. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Overview } from "../../../../src/admin/api/overview.ts";
import { nodeUrls } from "../http.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { idsOf, inShop, type Shop } from "../replays/shop.ts";

beforeAll(loadKeyHash);

async function countRetrying({ cell }: Shop): Promise<number | undefined> {
  const { topics } = (await (await fetch(`${nodeUrls(cell)[0]}/overview`, {})).json()) as Overview;
  return topics.find(({ topic }) => topic === FIRST_TOPIC)!.retrying;
}

test("24 long tasks in their first attempt are not retrying when a node joins", () => {
  inShop({ nodes: 3, definition: () => ({ handlerTimeoutMs: 600_000 }) }, async (shop) => {
    shop.cell.time.after(0, () => shop.cell.drain("c"), null);
    await Bun.sleep(20_000);
    shop.before = () => Bun.sleep(60_000);
    await shop.send(idsOf("export", 24));
    shop.cell.time.after(0, () => shop.cell.start("c"), null);
    const counts = new Set<number | undefined>();
    while (shop.paid.length < 24) {
      counts.add(await countRetrying(shop));
      await Bun.sleep(2_000);
    }
    expect([...counts].filter((count) => count !== undefined)).toEqual([0]);
  });
});
