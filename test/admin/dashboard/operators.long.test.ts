/** An operator's page beside other topics, colleagues and actions that end half way. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { Browser } from "playwright-core";
import { FailedForGood, NothingHappened } from "../../../src/index.ts";
import { runHere } from "../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";

let browser: Browser;
beforeAll(async () => void (browser = await openBrowser()));
afterAll(() => browser.close());

const open = async (url: string): Promise<Tab> => Tab.open(await browser.newContext({ viewport: WIDE }), url);
const records = (length: number) =>
  Array.from({ length }, (_, i) => ({ value: "{}", headers: { "task-id": `task-${i}` } }));

test("of two failing topics each page has its own error and button, and a colleague's limit stays", async () => {
  await using cell = await EmbeddedCell.open();
  const failing = (topic: string) => ({
    topic,
    retry: { attempts: 5, delaysMs: [300_000] },
    execute: () => Promise.reject(new NothingHappened(`the service of ${topic} answers 429`)),
  });
  await cell.produce("mails", records(90));
  await cell.produce("texts", records(30));
  const url = `http://${(await cell.start(tasksOf(failing("mails"), failing("texts")), { httpListen: LOCAL })).httpAddress}`;
  const limitAsBob = (rate: string) => runHere(["limit", "texts", "--per-second", rate, "--by", "Bob", "--node", url]);
  await using tab = await open(url);
  await tab.shows("All tasks of mails and texts fail");
  await tab.go("topic", { name: "texts" });
  await tab.shows("the service of texts answers 429");
  expect(await tab.page.locator("main").innerText()).not.toContain("mails");
  await tab.picture("second-topic");

  await tab.press("Set a limit that it allows");
  await tab.page.getByLabel("Starts per second").fill("50");
  await limitAsBob("2");
  await tab.confirm("Limit it");
  await tab.shows("Bob has changed the limit meanwhile: texts is limited to 2 per second", tab.dialog);
  await tab.press("Done");

  await tab.press("Clear limit");
  await tab.shows("Limited to 2 per second by Bob", tab.dialog);
  await tab.picture("clear-limit");
  await limitAsBob("1");
  await tab.press("Clear it");
  await tab.shows("Bob has changed the limit meanwhile: texts is limited to 1 per second", tab.dialog);
  await tab.press("Done");
  await tab.shows("Bob limited texts to 1 per second");
  await tab.press("Clear limit");
  await tab.press("Clear it");
  await tab.shows("without an operator's limit", tab.dialog);
  expect(tab.faults).toEqual([]);
});

test("six tasks wait five minutes for their next attempt, and their error still shows after 70 s", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", records(6));
  const retry = { attempts: 5, delaysMs: [300_000] };
  const tasks = tasksOf({ retry, execute: () => Promise.reject(new NothingHappened("the bank is down")) });
  await using tab = await open(`http://${(await cell.start(tasks, { httpListen: LOCAL })).httpAddress}`);
  await tab.go("topic", { name: "orders" });
  await tab.shows("the bank is down");
  await Bun.sleep(70_000);
  await tab.shows("Tasks are retrying after NothingHappened: the bank is down");
  await tab.picture("retrying-error");
});

test("a refused and a stopped rerun leave the rest ticked, and Back keeps the place in the list", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", records(40));
  const ran: string[] = [];
  let isBroken = true;
  const tasks = tasksOf({
    execute({ id }) {
      if (isBroken) throw new FailedForGood("gone");
      ran.push(id);
    },
  });
  await using tab = await open(`http://${(await cell.start(tasks, { httpListen: LOCAL })).httpAddress}`);
  const { page } = tab;
  await tab.go("list", { topic: "orders", state: "dead" });
  await page.locator("tbody tr").nth(39).waitFor();
  isBroken = false;

  const link = page.locator("tbody tr").nth(35).getByRole("link").first();
  await link.scrollIntoViewIfNeeded();
  const place = await page.evaluate<number>("scrollY");
  expect(place).toBeGreaterThan(300);
  await link.click();
  await tab.shows("task-", page.locator("h1"));
  expect(await page.evaluate<number>("scrollY")).toBe(0);
  await page.goBack();
  await waitUntil("the old place", async () => (await page.evaluate<number>("scrollY")) === place, 60_000, 100);

  const boxes = page.locator("tbody").getByRole("checkbox");
  await boxes.nth(0).click();
  await boxes.nth(29).click({ modifiers: ["Shift"] });
  await page.route("**/actions", (route) => route.fulfill({ status: 502 }), { times: 1 });
  await tab.press("Run 30 again");
  await page.getByLabel("Tasks per second").fill("1");
  await tab.confirm("Run 30 again");
  await tab.shows("HTTP 502", tab.dialog);
  await tab.shows("30 selected");

  await tab.press("Run 30 again", tab.dialog);
  await tab.shows(/\d+ ran/, tab.dialog);
  await tab.press("Stop");
  await tab.shows(/Stopped\..*At least \d+ of 30 sent, \d+ ran/, tab.dialog);
  expect(await tab.problems()).toEqual([]);
  await tab.picture("stopped");
  await tab.press("Done");
  const isRestTicked = async (): Promise<boolean> =>
    (await page.locator("tbody :checked").count()) === 30 - ran.length && (await boxes.count()) === 40 - ran.length;
  await waitUntil("the ticks of the tasks that are left", isRestTicked, 60_000, 200);
  await tab.picture("left-ticked");
  await tab.press(/^Run \d+ again$/);
  await tab.dialog.getByRole("button", { name: /^Run/ }).click();
  await tab.press("Done");
  await tab.shows("Select tasks to act on them");
  expect([ran.length, new Set(ran).size, tab.faults]).toEqual([30, 30, []]);
});
