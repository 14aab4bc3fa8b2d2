/** An id is sent twice with a delay, and with two amounts. An action takes only what its dialog shows. */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import type { FailedPage } from "../../../src/admin/api/failures.ts";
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
const ask = async (path: string): Promise<unknown> => (await fetch(`${cell.nodes[0]!.url}/${path}`)).json();
const subjects = (): Promise<string[]> => tab.dialog.locator(".subjects li").allInnerTexts();

async function sendDelayed(id: string, cents: number): Promise<void> {
  const total = (await delayed())! + 1;
  await send(cell, "invoices", [{ id, cents, runAt: Date.now() + 3_600_000 }]);
  await cell.waitFor(`${total} delayed`, async () => (await delayed()) === total);
}

test("the rows of an id are ticked together, the dialog shows both amounts, and the rows go with the answer", async () => {
  await cell.waitFor("the count", async () => (await delayed()) === 0);
  await sendDelayed("inv-7", 45_000);
  await sendDelayed("inv-7", 450);
  await tab.go("list", { state: "delayed" });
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
  await tab.confirm("Cancel them");
  await tab.shows("2 cancelled", tab.dialog.locator(".notice.good"));
  // The entries in `invoices.later` are deleted seconds later.
  const [list, story] = await Promise.all(["list?state=delayed", "task/story?id=inv-7"].map(ask));
  expect([list, story]).toMatchObject([{ tasks: [] }, { open: [] }]);
  await tab.press("Done");
  await tab.shows("Delayed 0", tab.page.locator(".tabs"));
  expect(cell.effects()).toEqual([]);
});

test("a search is repeated, finds an urgent task that was sent twice, and its cancel takes both records", async () => {
  await tab.go("key", { key: "jo" });
  await tab.shows("No task has this key");
  const headers = { "run-at": String(Date.now() + 3_600_000), "run-first": "true" };
  const task = { id: "inv-6", key: "jo", value: '{"cents":100}', headers };
  await cell.produce([task, task], "invoices");
  await tab.press("Search");
  await tab.shows("2 tasks");
  expect(await rowOf(100).locator(".badge").allInnerTexts()).toEqual(["delayed", "urgent", "delayed", "urgent"]);
  await rowOf(100).first().getByRole("checkbox").check();
  await tab.press("Cancel 2");
  await tab.confirm("Cancel them");
  await tab.shows("2 cancelled", tab.dialog.locator(".notice.good"));
  await tab.press("Done");
});

test("a record that arrives while the dialog is open is not run, and the answer names it", async () => {
  await cell.waitFor("no entry", async () => (await delayed()) === 0);
  await sendDelayed("inv-8", 450);
  await tab.go("task", { id: "inv-8" });
  await tab.press("Run now");
  expect(await subjects()).toEqual([expect.stringContaining("cents: 450")]);
  await sendDelayed("inv-8", 45_000);
  await tab.confirm("Run it now");
  await tab.shows("1 due now, 1 not selected", tab.dialog.locator(".notice.warning"));
  await tab.shows("inv-8 another record with this id", tab.dialog.locator(".results"));
  expect(await tab.dialog.innerText()).not.toContain("refused");
  await tab.picture("not-selected");
  await tab.press("Done");
  // Once an id has run, its other payload is parked as a conflict.
  const failed = async (): Promise<FailedPage> =>
    (await ask("failed/tasks?topic=invoices&previews=true")) as FailedPage;
  await cell.waitFor("the conflict", async () => (await failed()).tasks.length > 0);
  expect((await failed()).tasks).toMatchObject([{ reason: "conflict", preview: { text: '{"cents":45000}' } }]);
  expect(cell.effectsOf("inv-8")).toHaveLength(1);
});

test.each([45_000, 450])(
  "the page of an id begins with the record that is due first, and then with the one that has run: %d [long]",
  async (cents) => {
    const id = `inv-9-${cents}`;
    const payload = tab.page.locator("section.card").first();
    await cell.waitFor("no entry", async () => (await delayed()) === 0);
    await sendDelayed(id, 45_000);
    await sendDelayed(id, 450);
    await tab.go("task", { id });
    await tab.shows("Due in");
    expect(await payload.innerText()).toContain('"cents": 45000');
    await tab.page
      .getByRole("button", { name: "Run now" })
      .nth(cents === 450 ? 1 : 0)
      .click();
    await tab.confirm("Run it now");
    await tab.press("Done");
    await tab.shows("it needs a new id", tab.page.locator("section.card"));
    expect(/"cents": (\d+)/.exec(await payload.innerText())![1]).toBe(String(cents));
  },
);

test("Run now on a task's page or row does not overrule a colleague who has put the task off since [long]", async () => {
  const putOff = async (runAt: string): Promise<string> => {
    const body = JSON.stringify({ action: "reschedule", topic: "invoices", ids: ["inv-10"], runAt, by: "bob" });
    const headers = { "content-type": "application/json" };
    return (await fetch(`${cell.nodes[0]!.url}/actions`, { method: "POST", headers, body })).text();
  };
  const isRefused = async (year: number): Promise<void> => {
    await putOff(`${year}-01-01T00:00:00Z`);
    await tab.confirm("Run it now");
    await tab.shows("somebody has rescheduled it meanwhile", tab.dialog.locator(".results"));
    await tab.press("Done");
  };
  await cell.waitFor("no entry", async () => (await delayed()) === 0);
  await sendDelayed("inv-10", 10);
  await tab.go("task", { id: "inv-10" });
  await tab.press("Run now");
  await isRefused(2100);
  await tab.go("list", { state: "delayed" });
  await rowOf(10).getByRole("checkbox").check();
  await tab.press("Run 1 now");
  await isRefused(2101);
  expect(cell.effectsOf("inv-10")).toEqual([]);
});
