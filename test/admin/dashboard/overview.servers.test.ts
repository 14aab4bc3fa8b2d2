/** What the overview and a topic's page say about three nodes on the embedded log. The tests build on each other. */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import type { LiveCell } from "../../system/e2e/harness/cell.ts";
import { runHere } from "../../cli/run-here.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";
import { openShop, send, tasksOf } from "./shop.ts";

const opened = new AsyncDisposableStack();
let cell: LiveCell;
let tab: Tab;

const headline = () => tab.page.locator("h1");

async function vouch(...argv: string[]): Promise<string> {
  const { out, err } = await runHere([...argv, "--node", cell.nodes[0]!.url]);
  return (out + err).replaceAll(/\s+/g, " ");
}

beforeAll(async () => {
  const [browser] = await Promise.all([
    openBrowser().then((chromium) => opened.use(chromium)),
    openShop({ embedded: true, plainTopicNames: true }).then((started) => (cell = opened.use(started))),
  ]);
  tab = await Tab.open(await browser.newContext({ viewport: WIDE }), cell.nodes[0]!.url);
});
afterEach(() => expect(tab.faults.splice(0)).toEqual([]));
afterAll(() => opened.disposeAsync());

test("ten ids that are sent five times each are ten tasks everywhere", async () => {
  await send(
    cell,
    "webhooks",
    tasksOf(50, (index) => ({ id: `hook-${index % 10}` })),
  );
  await cell.settled();
  await tab.page.reload();
  await tab.shows("All well: 3 nodes, 10 tasks per minute", headline());
  await tab.shows(/^10 tasks ended/, tab.page.locator(".legend"));
  await tab.shows(/^10$/, tab.page.locator('[data-name="Per minute"]'));
  expect(await vouch("status")).toStartWith("All well: 3 nodes, 10 tasks per minute");
  expect(await vouch("list", "webhooks", "--count")).toMatch(/\b10 tasks\b.* 10 executed/);
});

test("a long reason of a pause is below the headline", async () => {
  const why = "The provider moves to another data centre tonight. Ask Ada before you resume, see ticket 4711.";
  await vouch("pause", "webhooks", "--by", "Bo", "--why", why);
  await tab.shows(/^webhooks is paused by Bo$/, headline());
  await tab.shows(`Why: ${why} Resume webhooks`, tab.page.locator(".health"));
  expect(await vouch("status")).toStartWith(`webhooks is paused by Bo Why: ${why} To go on: vouch resume webhooks`);
  await vouch("resume", "webhooks");
});

test("if every payment fails, and only one node has had enough for its alarm, all pages say so, and why [long]", async () => {
  const payload = JSON.stringify({ error: "the bank's certificate has expired", fails: "for now" });
  const tasks = Array.from({ length: 40 }, (_, index) => {
    return { id: `fails-${index}`, key: null, partition: index < 30 ? 0 : 1 + (index % 2), value: payload };
  });
  await cell.produce(tasks, "payments");
  await tab.shows("All tasks of payments fail", headline());
  await tab.shows("the bank's certificate has expired", tab.page.locator(".health"));
  expect(await vouch("status")).toMatch(/^All tasks of payments fail.*the bank's certificate has expired/);
  await tab.go("topic", { name: "payments" });
  await tab.shows(/All tasks of payments fail.*the bank's certificate has expired/, tab.page.getByRole("alert"));
  expect(await tab.problems()).toEqual([]);
  await tab.go("topic", { name: "webhooks" });
  await tab.shows("webhooks", headline());
  expect(await tab.page.getByRole("alert").count()).toBe(0);
});

test("a killed node that stays away is among the nodes, also for a node that has not seen it go [long]", async () => {
  await tab.page.goto("about:blank");
  await cell.killAll();
  await Promise.all(cell.nodes.slice(0, 2).map((node) => cell.restart(node)));
  await cell.joined();
  await tab.page.goto(cell.nodes[0]!.url);
  await tab.shows(/^n3.*left without a clean stop, \d+ s ago/, tab.page.locator(".node"));
  expect(await vouch("status")).toContain("n3 left without a clean stop");
});
