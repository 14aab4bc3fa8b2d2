/**
 * The README's picture: the page of a payment that meets two gateway timeouts, and is then sent again. Only the second
 * request reaches the bank, so the check first allows a retry, and then prevents one. The waits are the defaults.
 */
import { createClient } from "../../../src/sdk/client/index.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { openBrowser, Tab } from "./browser.ts";

const ID = "order-4711";

export async function shootCheckedPayment(path: string): Promise<void> {
  const booked = new Set<string>();
  const tasks = tasksOf({
    topic: "payments",
    retry: undefined,
    effectSettleMs: undefined,
    async execute({ reference }, { attempt }): Promise<void> {
      await Bun.sleep(200);
      if (attempt === 2) booked.add(reference);
      throw new Error("the bank answered 504 Gateway Timeout");
    },
    check: ({ reference }) => (booked.has(reference) ? "executed" : "not-executed"),
  });
  await using cell = await EmbeddedCell.open();
  await cell.produce("payments", [], 3);
  const [node] = await cell.startTogether(tasks, ["n1", "n2", "n3"], { cell: "shop", httpListen: LOCAL });
  const url = `http://${node!.httpAddress}`;
  const client = createClient({ node: url });
  const send = () => client.send("payments", { account: "anna", cents: 500 }, { id: ID, key: "anna" });
  await send();
  await client.wait("payments", ID, { timeoutMs: 120_000 });
  await send();
  await client.close();

  await using browser = await openBrowser();
  await using tab = await Tab.open(await browser.newContext({ viewport: { width: 1_000, height: 400 } }), url);
  await tab.go("task", { id: ID });
  await tab.shows("duplicate");
  await tab.page.screenshot({ path, fullPage: true });
}
