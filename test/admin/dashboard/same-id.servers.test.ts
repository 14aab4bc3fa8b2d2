/** An id is sent twice with a delay, and with two amounts. An action takes only what its dialog shows. */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import type { LiveCell } from "../../system/e2e/harness/cell.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";
import { openShop, overviewOf, send } from "./shop.ts";

const opened = new AsyncDisposableStack();
let cell: LiveCell;
let tab: Tab;

beforeAll(async () => {
  const options = { singleNode: true };
  const shop = openShop({ embedded: true, nodes: 1, options, topics: ["invoices"], plainTopicNames: true });
  const [started, browser] = await Promise.all([
    shop.then((each) => opened.use(each)),
    openBrowser().then((each) => opened.use(each)),
  ]);
  cell = started;
  tab = await Tab.open(await browser.newContext({ viewport: WIDE }), cell.nodes[0]!.url);
});
afterEach(() => expect([...tab.faults.splice(0), ...tab.failedLoads.splice(0)]).toEqual([]));
afterAll(() => opened.disposeAsync());

const delayed = async (): Promise<number | undefined> =>
  (await overviewOf(cell.nodes[0]!)).topics[0]?.open?.delayed.count;
const rowOf = (cents: number) => tab.page.locator("tbody tr").filter({ hasText: new RegExp(`cents: ${cents}(?!\\d)`) });
const subjects = (): Promise<string[]> => tab.dialog.locator(".subjects li").allInnerTexts();

async function sendDelayed(cents: number, total: number): Promise<void> {
  await send(cell, "invoices", [{ id: "inv-7", cents, runAt: Date.now() + 3_600_000 }]);
  await cell.waitFor(`${total} delayed`, async () => (await delayed()) === total);
}

async function confirm(button: string): Promise<void> {
  const name = tab.dialog.getByLabel("Your name");
  if (await name.isVisible()) await name.fill("Ada");
  await tab.press(button, tab.dialog);
}

test("a list that lacks a record of the id neither runs nor cancels it, and leads to both rows", async () => {
  await sendDelayed(450, 1);
  await tab.go("list", { state: "delayed" });
  await rowOf(450).getByRole("checkbox").check();
  await sendDelayed(45_000, 2);
  for (const [action, button] of [
    ["Run 1 now", "Run it now"],
    ["Cancel 1", "Cancel it"],
  ] as const) {
    await tab.press(action);
    await confirm(button);
    await tab.shows("that is 1 more than you see here", tab.dialog);
    if (action !== "Cancel 1") await tab.press("Back");
  }
  expect([await delayed(), cell.effects()]).toEqual([2, []]);
  await tab.dialog.getByRole("link", { name: "inv-7" }).click();
  await rowOf(45_000).waitFor();
});

test("the rows of an id are ticked together, and the dialog shows both amounts", async () => {
  await rowOf(450).getByRole("checkbox").check();
  expect(await rowOf(45_000).getByRole("checkbox").isChecked()).toBe(true);
  await rowOf(45_000).getByRole("checkbox").uncheck();
  expect(await tab.page.locator("tbody :checked").count()).toBe(0);
  await rowOf(450).getByRole("checkbox").check();
  await tab.press("Run 2 now");
  const shown = (await subjects()).map((text) => Number(/cents: (\d+)/.exec(text)![1]));
  expect(shown.toSorted((a, b) => a - b)).toEqual([450, 45_000]);
  await tab.press("Back");
  await tab.press("Cancel 2");
  await confirm("Cancel them");
  await tab.shows("2 cancelled", tab.dialog);
  expect(cell.effects()).toEqual([]);
});
