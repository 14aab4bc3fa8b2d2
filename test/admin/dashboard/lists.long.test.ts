/** An operator works through the lists of a cell on the embedded log. The tests build on each other, in this order. */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import type { Locator } from "playwright-core";
import type { FailedPage } from "../../../src/admin/api/failures.ts";
import type { LiveCell } from "../../system/e2e/harness/cell.ts";
import { vouch } from "../../support/vouch-command.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";
import { openShop, overviewOf, send, tasksOf } from "./shop.ts";

/** Only the first has no check. */
const TOPICS = ["mails", "payments"];
const SCREEN = { width: 1_280, height: 800 };

const opened = new AsyncDisposableStack();
let cell: LiveCell;
let tab: Tab;

beforeAll(async () => {
  const shop = openShop({
    embedded: true,
    nodes: 1,
    defaultTiming: true,
    options: { singleNode: true },
    topics: TOPICS,
    plainTopicNames: true,
  });
  const [started, browser] = await Promise.all([
    shop.then((each) => opened.use(each)),
    openBrowser().then((each) => opened.use(each)),
  ]);
  cell = started;
  tab = await Tab.open(await browser.newContext({ viewport: WIDE }), "about:blank");
});
afterEach(() => expect([...tab.faults.splice(0), ...tab.failedLoads.splice(0)]).toEqual([]));
afterAll(() => opened.disposeAsync());

const url = (): string => cell.nodes[0]!.url;
const rows = (): Locator => tab.page.locator("tbody tr");
const box = (id: string): Locator => tab.page.getByLabel(`Select ${id}`, { exact: true });
const selectedIds = (): Promise<string[]> => tab.page.locator("tbody tr:has(:checked) th").allInnerTexts();
const effectsOf = (tasks: readonly { id: string }[]): number[] => tasks.map(({ id }) => cell.effectsOf(id).length);

async function untilOpen(topic: string, kind: "dead" | "parked" | "delayed", count: number): Promise<void> {
  await cell.waitFor(`${count} ${kind} in ${topic}`, async () =>
    (await overviewOf(cell.nodes[0]!)).topics.some((each) => each.topic === topic && each.open?.[kind].count === count),
  );
}

async function confirm(button: string, result: string): Promise<void> {
  await tab.confirm(button);
  await tab.shows(result, tab.dialog.locator(".badges, .notice"));
  await tab.press("Done");
}

test("a kill parks nine mails: the four that were sent are closed, the other five run, and none goes twice", async () => {
  const mails = tasksOf(9, (index) => ({
    id: `mail-${index}`,
    to: `user${index}@example.org`,
    stalls: index % 2 === 1 ? "after its effect" : "before its effect",
  }));
  const sent = mails.filter(({ stalls }) => stalls === "after its effect");
  await send(cell, "mails", mails);
  await cell.started(9);
  await cell.waitFor("four mails", () => !effectsOf(sent).includes(0));
  await cell.nodes[0]!.kill();
  cell.fixHandlers();
  await cell.restartAll();
  await cell.ready();
  await untilOpen("mails", "parked", 9);

  await tab.page.goto(`${url()}/#/failed`);
  await tab.shows("Interrupted");
  expect(await tab.page.locator("main button").count()).toBe(0);
  await tab.follow("Decide for each task");
  await rows().nth(8).waitFor();
  for (const text of await rows().allInnerTexts()) expect(text).toMatch(/mail-(\d).*to: user\1@.*Interrupted/s);
  expect(await tab.page.locator("main button").count()).toBe(0);
  const group = new URLSearchParams(tab.page.url().split("?")[1]).get("key")!;
  const { out } = await vouch(["failed", "mails", "--group", group, "--node", url()]);
  expect(out.match(/ {2}interrupted\n/g)).toHaveLength(9);

  for (const { to } of sent)
    await rows()
      .filter({ hasText: `${to as string}` })
      .getByRole("checkbox")
      .check();
  expect(await tab.page.locator("main .main").count()).toBe(0);
  expect(await tab.problems()).toEqual([]);
  await tab.press("They happened: close 4");
  await tab.shows("user1@example.org", tab.dialog);
  expect(await tab.dialog.getByLabel("It happened").isChecked()).toBe(true);
  expect(await tab.problems()).toEqual([]);
  await confirm("Close 4", "4 closed");

  await rows().nth(5).waitFor({ state: "detached" });
  await tab.page.getByLabel("Select all on this page").check();
  await tab.press("They did not: run 5");
  const hiddenPx =
    "(({ scrollHeight, clientHeight }) => scrollHeight - clientHeight)(document.querySelector('.subjects'))";
  expect(await tab.page.evaluate<number>(hiddenPx)).toBe(0);
  expect(await tab.dialog.locator(":checked").count()).toBe(0);
  await tab.dialog.getByLabel("none of them happened").check();
  await confirm("Run 5 again", "5 ran");
  await tab.shows("No task of this kind is unresolved");
  await tab.shows("No tasks left", tab.page.locator("h1"));
  expect(effectsOf(mails)).toEqual(mails.map(() => 1));
});

test("a selection outlasts polls, and its rerun leaves out a task that has been parked again since", async () => {
  const unclear = (id: string) => ({ id, fails: "unknown", error: "no answer", succeedsAt: 100 }) as const;
  await send(cell, "mails", [unclear("again")]);
  await untilOpen("mails", "parked", 1);
  await send(cell, "mails", [unclear("other")]);
  await untilOpen("mails", "parked", 2);
  await tab.go("list", { state: "parked" });
  await box("other").waitFor();
  await box("again").check();
  await vouch(["rerun", "mails", "again", "--did-not-happen", "--node", url()]);
  await send(cell, "mails", [unclear("newer")]);
  await tab.page.waitForResponse(
    async (got) => got.url().includes("failed/tasks") && (await got.text()).includes("newer"),
  );
  await tab.shows("Parked 3", tab.page.locator(".tabs"));
  expect([await selectedIds(), await rows().count()]).toEqual([["again"], 2]);

  await box("other").check();
  await tab.press("They did not: run 2");
  await tab.dialog.getByLabel("none of them happened").check();
  await tab.press("Run 2 again", tab.dialog);
  await tab.shows("1 changed meanwhile and still open", tab.dialog.locator(".notice.warning"));
  await tab.shows("again it has failed again since, and is still open", tab.dialog.locator(".results li"));
  await tab.press("Done");
  expect(["again", "other", "newer"].map((id) => cell.starts(id).length)).toEqual([2, 2, 1]);
  await box("newer").waitFor();
  expect(await selectedIds()).toEqual([]);
});

test("delayed tasks take one line each, and are selected by range and by keyboard, to run now or be cancelled", async () => {
  const note = `<img src=x>\u202e${"€".repeat(200)}`;
  const runAt = Date.now() + 7_200_000;
  const tasks = tasksOf(20, (index) => ({
    id: `${"long-".repeat(20)}${index}`,
    key: "acme",
    runAt: runAt + 60_000 * index,
    note,
  }));
  await send(cell, "payments", tasks);
  await untilOpen("payments", "delayed", 20);
  await tab.page.setViewportSize(SCREEN);
  await tab.go("list", { state: "delayed" });
  await tab.shows("Delayed 20", tab.page.locator(".tabs"));
  const twelfth = (await rows().nth(11).boundingBox())!;
  expect(twelfth.y + twelfth.height).toBeLessThan(SCREEN.height);
  expect(await rows().first().innerText()).toContain('note: "<img src=x>\\u202e€€');
  expect(await tab.page.locator("main img").count()).toBe(0);

  await box(tasks[1]!.id).click();
  await box(tasks[3]!.id).click({ modifiers: ["Shift"] });
  expect(await rows().nth(11).boundingBox()).toEqual(twelfth);
  await tab.press("Run 3 now");
  await confirm("Run them now", "3 due now");
  await rows().nth(17).waitFor({ state: "detached" });

  await box(tasks[4]!.id).focus();
  for (const key of ["Space", "Escape", "ArrowDown", "Shift+ArrowDown", "Shift+ArrowDown"])
    await tab.page.keyboard.press(key);
  await tab.press("Cancel 3");
  await tab.shows("Dry run: 3 would be cancelled", tab.dialog);
  expect(await tab.problems()).toEqual([]);
  await confirm("Cancel them", "3 cancelled");
  expect(tab.actions.at(-1)).toMatchObject({ action: "cancel", ids: tasks.slice(5, 8).map(({ id }) => id) });
  await cell.waitFor("the three tasks", () => !effectsOf(tasks.slice(1, 4)).includes(0));
  expect(effectsOf(tasks).filter(Boolean)).toHaveLength(3);
});

test("the dead tasks of all topics come in pages, and a key's list closes those of one topic", async () => {
  const dead = (topic: string) =>
    tasksOf(30, (index) => ({ id: `${topic}-${index}`, key: `shop-${index}`, error: "gone", succeedsAt: 100 }));
  for (const topic of TOPICS) await send(cell, topic, dead(topic));
  for (const topic of TOPICS) await untilOpen(topic, "dead", 30);
  await tab.shows("Dead 60", tab.page.locator(".tabs"));
  await tab.follow("Dead 60");
  await tab.shows("Next page");
  const firstPage = await rows().locator("th").allInnerTexts();
  await tab.follow("Next page");
  await tab.shows("First page");
  const ids = [...firstPage, ...(await rows().locator("th").allInnerTexts())];
  expect([ids.length, new Set(ids).size]).toEqual([60, 60]);

  await tab.go("key", { key: "shop-7" });
  await tab.shows("error: gone", rows());
  await box("mails-7").waitFor();
  await box("payments-7").check();
  await tab.press("Close 1");
  expect(await tab.dialog.locator(":checked").count()).toBe(0);
  await tab.dialog.getByLabel("It did not happen").check();
  await confirm("Close it", "1 closed");
  expect(tab.actions.at(-1)).toMatchObject({ topic: "payments", ids: ["payments-7"], asOf: expect.any(Number) });
  await tab.shows("closed", rows().filter({ hasText: "payments-7" }));
});

test("a list has payloads only on request, and only for a caller who may see keys", async () => {
  for (const path of ["failed/tasks?topic=mails", "list?state=delayed"]) {
    const first = async (query: string) =>
      ((await (await fetch(`${url()}/${path}${query}`)).json()) as FailedPage).tasks[0]!;
    expect(await first("")).not.toHaveProperty("preview");
    expect(await first("&previews=true")).toHaveProperty("preview.encoding", "utf8");
    const proxied = await fetch(`${url()}/${path}&previews=true`, { headers: { "x-forwarded-for": "127.0.0.1" } });
    expect(proxied.status).toBe(403);
    expect(await (await fetch(`${url()}/${path}&previews=yes`)).text()).toContain("expected true or false");
  }
  const { out } = await vouch(["list", "--key", "shop-7", "--json", "--node", url()]);
  expect([out.includes("mails-7"), out.includes("preview")]).toEqual([true, false]);
});

test("the cancel of retrying tasks that may have had their effect warns that it can be too late", async () => {
  const tasks = tasksOf(2, (index) => ({ id: `charge-${index}`, fails: "unknown", error: "timeout", succeedsAt: 100 }));
  await send(cell, "payments", tasks);
  await tab.go("list", { state: "retrying" });
  await tab.shows("Retrying 2", tab.page.locator(".tabs"));
  await box("charge-1").check();
  await tab.press("Cancel 1");
  await tab.shows(/Dry run: .*too late/, tab.dialog);
  expect(await tab.dialog.innerText()).not.toContain("would be cancelled");
  await tab.press("Back");
});

test("a selection's rerun leaves out a task that is marked as cancelled", async () => {
  const tasks = tasksOf(2, (index) => ({ id: `letter-${index}`, fails: "unknown", error: "silence", succeedsAt: 100 }));
  await send(cell, "mails", tasks);
  await tab.page.goto(`${url()}/#/failed`);
  await tab.follow("silence");
  await tab.shows("2 parked tasks");
  await vouch(["cancel", "mails", "letter-0", "--force", "--close-dead", "--node", url()]);
  await tab.shows("Cancelled", rows());
  await tab.page.getByLabel("Select all on this page").check();
  await tab.press("It did not: run 1");
  await tab.shows("Not included: 1 task marked as cancelled", tab.dialog);
  await tab.dialog.getByLabel("it did not happen").check();
  await confirm("Run it again", "1 failed again");
  expect(tasks.map(({ id }) => cell.starts(id).length)).toEqual([1, 2]);
});

test("the tasks of a group's other pages are selected only on request", async () => {
  await send(
    cell,
    "payments",
    tasksOf(70, (index) => ({ id: `card-${index}`, error: "declined", succeedsAt: 100 })),
  );
  await tab.page.goto(`${url()}/#/failed`);
  await tab.shows("70 dead");
  await tab.follow("declined");
  await tab.page.getByLabel("Select all on this page").check();
  await tab.shows("50 selected");
  await tab.press("Select all 70");
  await tab.press("Close tasks");
  await tab.dialog.getByLabel("It did not happen").check();
  await confirm("Close 70", "70 closed");
});
