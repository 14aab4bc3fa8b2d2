/** What the lists say is true, and stays where the operator left it. The tests build on each other, in this order. */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import type { Locator } from "playwright-core";
import type { LiveCell } from "../../system/e2e/harness/cell.ts";
import { vouch } from "../../support/vouch-command.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";
import { openShop, overviewOf, send, tasksOf } from "./shop.ts";

const opened = new AsyncDisposableStack();
let cell: LiveCell;
let tab: Tab;

beforeAll(async () => {
  // Only the first topic has no check.
  const topics = ["mails", "payments"];
  const shop = openShop({
    embedded: true,
    nodes: 1,
    defaultTiming: true,
    options: { singleNode: true },
    topics,
    plainTopicNames: true,
  });
  const [started, browser] = await Promise.all([
    shop.then((each) => opened.use(each)),
    openBrowser().then((each) => opened.use(each)),
  ]);
  cell = started;
  tab = await Tab.open(await browser.newContext({ viewport: WIDE }), cell.nodes[0]!.url);
});
afterEach(async () => {
  if (await tab.dialog.isVisible()) await tab.press(/^(Done|Back)$/);
  expect([...tab.faults.splice(0), ...tab.failedLoads.splice(0)]).toEqual([]);
});
afterAll(() => opened.disposeAsync());

const url = (): string => cell.nodes[0]!.url;
const rows = (): Locator => tab.page.locator("tbody tr");
const box = (id: string): Locator => tab.page.getByLabel(`Select ${id}`, { exact: true });
const command = async (...argv: string[]): Promise<string> => (await vouch([...argv, "--node", url()])).out;

async function untilOpen(topic: string, kind: "dead" | "parked" | "delayed", count: number): Promise<void> {
  await cell.waitFor(`${count} ${kind} in ${topic}`, async () =>
    (await overviewOf(cell.nodes[0]!)).topics.some((each) => each.topic === topic && each.open?.[kind].count === count),
  );
}

const selectedIds = (): Promise<string[]> => tab.page.locator("tbody tr:has(:checked) th").allInnerTexts();
const tabs = (): Locator => tab.page.locator(".tabs");

test("an id search keeps the tab Dead, and every tab shows a task's present state, with its actions", async () => {
  const dead = (id: string, succeedsAt = 100) => ({ id, error: "declined", succeedsAt });
  await send(cell, "mails", [dead("inv-1"), dead("inv-2"), dead("inv-3"), dead("other-1")]);
  await send(cell, "mails", [{ id: "inv-4", fails: "unknown", error: "no answer", succeedsAt: 100 }, { id: "inv-5" }]);
  await untilOpen("mails", "dead", 4);
  await untilOpen("mails", "parked", 1);
  await command("close", "mails", "inv-1", "--did-not-happen");
  await command("rerun", "mails", "inv-2");

  await tab.go("list", { state: "dead" });
  await tab.page.getByLabel("Id begins with").fill("inv-");
  await tab.press("Search");
  await tab.shows("Totals");
  await box("inv-2").waitFor();
  expect(await tabs().locator("[aria-current]").innerText()).toMatch(/^Dead/);
  expect(await rows().locator("th").allInnerTexts()).toEqual(["inv-3", "inv-2"]);
  await tab.picture("dead-search");

  await tab.follow(/^All/);
  await box("inv-4").waitFor();
  const states = await rows().evaluateAll((all) =>
    all.map(
      (row) =>
        `${row.querySelector("th").innerText} ${row.querySelector(".badge").innerText}${row.querySelector("input") ? " ☐" : ""}`,
    ),
  );
  expect(states.toSorted()).toEqual([
    "inv-1 closed",
    "inv-2 dead ☐",
    "inv-3 dead ☐",
    "inv-4 parked ☐",
    "inv-5 executed",
  ]);
  expect(await rows().filter({ hasText: "inv-5" }).locator(".text").innerText()).toMatch(/^executed by n1/);
  expect(await command("list", "--state", "finished", "--prefix", "inv-1")).toMatch(/dead.*resolved\s+since/s);
});

test("a dead and a parked task are selected together, and each kind gets its own question", async () => {
  await box("inv-3").check();
  await box("inv-4").check();
  await tab.picture("two-kinds");
  expect(await tab.problems()).toEqual([]);
  await tab.press("It happened: close 1");
  expect(await tab.dialog.locator(".subjects .id").first().innerText()).toBe("inv-4");
  await tab.confirm("Close it");
  await tab.shows("1 closed", tab.dialog);
  await tab.press("Done");
  expect(await selectedIds()).toEqual(["inv-3"]);
  await tab.press("Close 1");
  await tab.shows("Close 1 dead task", tab.dialog);
  expect(await tab.dialog.locator(":checked").count()).toBe(0);
  await tab.dialog.getByLabel("It did not happen").check();
  await tab.confirm("Close it");
  await tab.shows("1 closed", tab.dialog);
  expect(tab.actions.slice(-2)).toMatchObject([
    { ids: ["inv-4"], happened: true },
    { ids: ["inv-3"], happened: false },
  ]);
});

test("a key has 42 tasks among 8,002: the page says that there are more, adds them to a selection, and keeps both", async () => {
  const runAt = Date.now() + 7_200_000;
  const tasks = tasksOf(8_002, (index) =>
    index % 191 === 0
      ? { id: `order-${index}`, key: "customer-0042", runAt }
      : { id: `bulk-${index}`, key: `k-${index}` },
  );
  // The last row must be order-0, and records of different partitions are ordered only by their times.
  await send(cell, "payments", tasks.slice(0, 1));
  await Bun.sleep(2);
  await send(cell, "payments", tasks.slice(1));
  await untilOpen("payments", "delayed", 42);
  await tab.go("key", { key: "customer-0042", topic: "payments" });
  const further = tab.page.getByRole("button", { name: "Search further", disabled: false });
  await further.waitFor();
  await tab.shows(/tasks in [\d,]+ records so far: older records can have more/);
  await rows().first().getByRole("checkbox").check();
  const selected = await selectedIds();
  const status = tab.page.locator(".pager [role=status]");
  while ((await status.innerText()).includes("so far")) {
    const before = await status.innerText();
    await further.click();
    await status.filter({ hasNotText: before }).filter({ hasNotText: "Searching" }).waitFor();
  }
  await tab.shows(/42 tasks in [\d,]+ records\. Searched all/);
  await rows().last().getByRole("checkbox").check();
  selected.push("order-0");

  await rows().nth(30).locator("th a").click();
  await tab.shows("Time line");
  await tab.page.goBack();
  await rows().first().waitFor();
  expect([await rows().count(), await selectedIds()]).toEqual([42, selected]);
  await tab.picture("key");

  await tab.press("Cancel 2");
  await tab.confirm("Cancel them");
  await tab.shows("2 cancelled", tab.dialog);
  await tab.press("Done");
  await tab.shows("cancelled", rows().last());
  expect([await rows().count(), await selectedIds()]).toEqual([42, []]);
});

test("a list's selection is there again after Back, but not after a link to the list", async () => {
  await tab.go("list", { state: "delayed" });
  await tab.shows("Delayed 40", tabs());
  for (const id of ["order-191", "order-382"]) await box(id).check();
  const selected = await selectedIds();
  await tab.follow("order-573");
  await tab.shows("Time line");
  await tab.page.goBack();
  await tab.shows("2 selected");
  expect(await selectedIds()).toEqual(selected);
  await tab.follow("Overview");
  await tab.go("list", { state: "delayed" });
  await box("order-191").waitFor();
  expect(await selectedIds()).toEqual([]);
});

test("keys can be told apart, JSON has no needless escapes, and Avro is binary, also on the command line", async () => {
  const headers = { "run-at": `${Date.now() + 7_200_000}` };
  const city = String.raw`{"city": "K\u00f6ln"}`;
  await cell.produce(
    [
      { id: "text-1", key: "customer-0042", value: city, headers },
      { id: "text-2", key: "customer-0043", value: Buffer.from("\0\0\0\0\u0007\nAlice\u0002"), headers },
      { id: "text-3", key: `${"tenant-of-europe/".repeat(4)}customer-0044`, value: "{}", headers },
    ],
    "mails",
  );
  await untilOpen("mails", "delayed", 3);
  await tab.go("list", { state: "delayed", topic: "mails" });
  await tab.shows("city: Köln", rows());
  await tab.shows("binary, 12 bytes", rows());
  for (const width of [360, 920, WIDE.width]) {
    await tab.page.setViewportSize({ ...WIDE, width });
    const seesEnds = await tab.page.locator("td.key").evaluateAll((cells) =>
      cells.map((each) => {
        const range = each.ownerDocument.createRange();
        range.selectNode(each.querySelector("bdi").lastChild);
        return range.getBoundingClientRect().right <= each.querySelector("a").getBoundingClientRect().right + 1;
      }),
    );
    expect([width, seesEnds]).toEqual([width, [true, true, true]]);
  }
  await tab.picture("texts");
  await tab.follow("text-1");
  await tab.shows('"city": "Köln"', tab.page.locator("pre"));
  await tab.go("task", { id: "text-2" });
  await tab.shows("12 bytes, binary");
  expect(await command("task", "text-1")).toContain('"Köln"');
  expect(await command("task", "text-2")).toMatch(/binary\s+payload\s+of\s+12 bytes/);
});

test("after a cancel, the task's page and the lists have changed by the time of the answer", async () => {
  const ask = async (path: string): Promise<unknown> => (await fetch(`${url()}/${path}`)).json();
  await command("pause", "mails", "--why", "a test");
  await send(cell, "mails", [{ id: "held-1" }]);
  for (const [id, state] of [
    ["text-1", "delayed"],
    ["held-1", "waiting"],
  ] as const) {
    await tab.go("task", { id, topic: "mails" });
    await tab.press("Cancel task");
    await tab.confirm("Cancel it");
    const story = tab.page.waitForResponse(
      async (got) => got.url().includes("task/story") && (await tab.dialog.innerText()).includes("Done"),
    );
    await tab.shows("1 cancelled", tab.dialog);
    expect(await ask(`list?state=${state}&prefix=${id}`)).toMatchObject({ tasks: [] });
    expect(await (await story).json()).toMatchObject({ state: "cancelled", open: [] });
    await tab.press("Done");
    await tab.shows("cancelled", tab.page.locator(".task-headline b"));
    expect(await tab.page.locator(".summary button").count()).toBe(0);
  }
  await command("resume", "mails");
});

test("the empty form of a limit says what to fill in, and sends nothing", async () => {
  await tab.go("topic", { name: "mails" });
  const sent = tab.actions.length;
  await tab.press("Limit");
  await tab.confirm("Limit it");
  await tab.shows('Fill in "Starts per second", "Tasks at a time", or both.', tab.dialog);
  await tab.picture("limit");
  expect(tab.actions).toHaveLength(sent);
});

test("after a kill during six runs, each tab counts its own rows", async () => {
  await using killed = await openShop({
    embedded: true,
    nodes: 1,
    options: { singleNode: true, effectSettleMs: 120_000 },
    topics: ["mails", "payments"],
    plainTopicNames: true,
  });
  await send(
    killed,
    "payments",
    tasksOf(6, (index) => ({ id: `pay-${index}`, stalls: "before its effect" })),
  );
  await killed.started(6);
  await killed.nodes[0]!.kill();
  await killed.restartAll();
  await killed.ready();
  await using own = await Tab.open(tab.page.context(), `${killed.nodes[0]!.url}/#/list`);
  await own.shows(/Running 0.*Waiting 0.*Retrying 0.*Delayed 0.*In doubt 6/, own.page.locator(".tabs"));
  await own.follow("Waiting 0");
  await own.shows("None.");
  await own.follow("In doubt 6");
  await own.page.locator("tbody tr").first().waitFor();
  expect(await own.page.locator("tbody tr").count()).toBe(6);
  await own.picture("in-doubt");
});
