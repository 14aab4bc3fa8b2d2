/** 0.6.0 gives the follow-ups of `onFailed` other ids. So only the recipe itself can keep a refund from being repeated. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { codeOf } from "../../project/docs/effects/modules.ts";
import { shopModule } from "../../project/docs/shop.ts";
import { namesOf, PaymentCell, TODAY } from "./cell.ts";

const ORDERS = Array.from({ length: 10 }, (_, i) => `order-${i}`);
const SHOP = `${shopModule(`import { appendFileSync, readFileSync } from "node:fs";
  import { FailedForGood } from "vouch";
  function checkStock() {
    throw new FailedForGood("sold out");
  }
  const refund = (name) => appendFileSync(process.env.LEDGER, JSON.stringify({ name }) + "\\n");
  const hasRefund = (name) => readFileSync(process.env.LEDGER, "utf8").includes(name);`)}
  for (const id of ${JSON.stringify(ORDERS)}) await sql\`insert or ignore into orders (id) values (\${id})\`;`;

test("ten orders that 0.6.0 has refunded are rerun after the upgrade and after a rollback, and get no second refund", async () => {
  await using cell = await PaymentCell.open("orders", null);
  const old = await cell.checkOut("97e5ecfb");
  const module = join(cell.folder, "tasks.ts");
  const recipe = codeOf({ file: "docs/tasks/on-failed.md", topic: "refunds" });
  // 0.6.0 refuses the key `retry`, and a closed order could not be rerun.
  await Bun.write(module, recipe.replace(/^ *(retry: .*|return "close";)/gm, ""));
  await Bun.write(join(cell.folder, "shop.ts"), SHOP);
  await cell.admin.createTopic("orders", 2);
  await cell.admin.createTopic("refunds", 1);
  await cell.send(ORDERS.map((id) => ({ id, name: id })));
  for (const [round, root] of [old, TODAY, old].entries()) {
    const node = cell.start("n1", { root, module, options: { singleNode: true } });
    await cell.waitFor("the node", () => cell.isReady(node));
    if (round > 0) await cell.command(["rerun", "orders", ...ORDERS], root).nothrow(); // they fail again
    const sent = (round + 1) * ORDERS.length;
    await cell.waitFor("the refunds", async () => (await cell.offsets("refunds"))[0]!.committed === sent);
    expect(await cell.stop("SIGTERM")).toEqual([0]);
    expect(namesOf(cell.paid()).sort()).toEqual(ORDERS);
  }
});
