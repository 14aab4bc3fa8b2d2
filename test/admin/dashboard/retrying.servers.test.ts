/** Three incidents, as the dashboard's first screen, `vouch status` and the metrics show them. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { Browser, BrowserContext } from "playwright-core";
import { NothingHappened } from "../../../src/index.ts";
import type { OutgoingRecord } from "../../../src/backends/task-log/task-log.ts";
import { runHere } from "../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";
import { openShop, send } from "./shop.ts";

const HOUR_MS = 3_600_000;

let browser: Browser;
let context: BrowserContext;

beforeAll(async () => {
  browser = await openBrowser();
  context = await browser.newContext({ viewport: WIDE });
});
afterAll(() => browser.close());

const vouch = async (url: string, ...argv: string[]): Promise<string> =>
  (await runHere([...argv, "--node", url, "--timeout-ms", "30000"])).out;

function recordsOf(name: string, length: number, more: Partial<OutgoingRecord> = {}): OutgoingRecord[] {
  return Array.from({ length }, (_, i) => ({
    key: name,
    value: "{}",
    ...more,
    headers: { "task-id": `${name}-${i}`, ...(more.headers as object) },
  }));
}

test("thirty payments wait for a retry: every screen says so, and calls them retrying", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payments", []);
  const tasks = tasksOf({
    topic: "payments",
    retry: { attempts: 5, delaysMs: [HOUR_MS] },
    onError: "unknown",
    execute({ id }) {
      if (id.startsWith("unpaid")) throw new NothingHappened("the bank is down");
    },
  });
  const url = `http://${(await cell.start(tasks, { httpListen: LOCAL })).httpAddress}`;
  // Most payments succeed, so the cell has no problem.
  const healthy = recordsOf("paid", 300);
  await cell.produce("payments", [
    ...recordsOf("unpaid", 30).flatMap((record, i) => [record, ...healthy.slice(10 * i, 10 * i + 10)]),
    ...recordsOf("planned", 4, { headers: { "run-at": String(Date.now() + HOUR_MS) } }),
  ]);
  await using tab = await Tab.open(context, url);
  await tab.shows(/30 tasks of payments are retrying, the oldest for [\d.]+ s/, tab.page.locator("h1"));
  const figure = (name: string) => tab.page.locator(`td[data-name="${name}"]`);
  await tab.shows(/^4$/, figure("Delayed"));
  await tab.shows(/^30$/, figure("Retrying"));
  await tab.shows(/^30$/, figure("Left"));
  await tab.shows(/\d s$/, figure("Oldest unfinished"));
  expect(await tab.problems()).toEqual([]);
  expect(tab.faults).toEqual([]);

  const status = await vouch(url, "status");
  expect(status).toStartWith("30 tasks of payments are retrying, the oldest for ");
  expect(status).toContain("They go on by themselves.\n  To see them: vouch list payments --state retrying --node");
  expect(status).toMatch(/^payments +30 +0 +30 +4 +0 +0$/m);
  expect(JSON.parse(await vouch(url, "status", "--json"))).toMatchObject({
    sentence: expect.stringMatching(/^All well/),
    problems: [],
  });
  for (const flags of [["--state", "retrying"], [], ["--key", "unpaid"], ["--key", "unpaid", "--state", "retrying"]])
    expect((await vouch(url, "list", ...flags)).match(/^retrying .* unpaid-/gm)).toHaveLength(30);
  expect((await vouch(url, "list", "--json")).match(/"state":"delayed"/g)).toHaveLength(34);
  const metrics = await (await fetch(`${url}/metrics`)).text();
  expect(metrics).toContain('vouch_topic_retrying{topic="payments"} 30\n');
  expect(Number(/vouch_topic_retrying_oldest_seconds\{topic="payments"\} (.*)/.exec(metrics)![1])).toBeWithin(5, 300);
});

test("one tenant's key is wrong: no node is blamed, and the link lists only that tenant's tasks", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payments", [], 2);
  const gate = Promise.withResolvers<void>();
  const tasks = tasksOf({
    topic: "payments",
    concurrency: 8,
    handlerTimeoutMs: HOUR_MS,
    async execute({ id }) {
      if (id.startsWith("globex")) throw new NothingHappened("HTTP 401 from /charges");
      await gate.promise;
    },
  });
  const nodes = await cell.startTogether(tasks, ["n1", "n2"], { httpListen: LOCAL, startAt: "earliest" });
  using _ = { [Symbol.dispose]: () => gate.resolve() };
  const url = `http://${nodes[0]!.httpAddress}`;
  await cell.produce("payments", [
    ...recordsOf("acme", 100, { partition: 0 }),
    ...recordsOf("globex", 40, { partition: 1, key: null }),
  ]);
  await using tab = await Tab.open(context, url);
  await tab.shows("Tasks of payments keep failing in some partitions", tab.page.locator("h1"));
  await tab.shows("The commonest error is", tab.page.locator(".health"));
  expect(await tab.page.locator(".health").innerText()).not.toMatch(/\bn[12]\b/);
  // Until the retrying tasks are counted, the link and the advice lead to all unfinished ones.
  await tab.shows("See the failing tasks", tab.page.locator("a[href*=retrying]"));
  const status = (await vouch(url, "status")).replaceAll(/\s+/g, " ");
  expect(status).not.toMatch(/\bn[12]\b/);
  for (const words of [/slows the topic/g, /HTTP 401/g]) expect(status.match(words)).toHaveLength(1);
  expect(status).toContain("To see the failing tasks: vouch list payments --state retrying");

  await tab.follow("See the failing tasks");
  await tab.shows("globex-", tab.page.locator("tbody"));
  expect(await tab.page.locator("main").innerText()).not.toContain("acme");
});

test("a node is killed, and one card was declined: the node is the headline [long]", async () => {
  await using cell = await openShop({ embedded: true });
  const [first, , victim] = cell.nodes;
  await send(cell, cell.topics[0]!, [{ id: "declined", error: "the card was declined" }]);
  await using tab = await Tab.open(context, first!.url);
  await tab.shows("died in the last minute", tab.page.locator("h1"));
  await victim!.kill();
  await tab.shows(`${victim!.name} left without a clean stop`, tab.page.locator("h1"));
  await tab.shows("died in the last minute", tab.page.locator(".health li"));
  expect(await vouch(first!.url, "status")).toStartWith(`${victim!.name} left without a clean stop`);
});

test("when many topics fail, the first problems are shown, and the others are folded [long]", async () => {
  const topics = Array.from({ length: 8 }, (_, i) => `queue-${i}`);
  await using cell = await openShop({ embedded: true, topics });
  for (const topic of cell.topics) await send(cell, topic, [{ id: "declined", error: "the card was declined" }]);
  await using tab = await Tab.open(context, cell.nodes[0]!.url);
  const deaths = tab.page.locator(".health :is(h1, li)").filter({ hasText: "died in the last minute" });
  await deaths.nth(7).waitFor({ state: "attached" });
  expect(await tab.page.locator(".health li:visible").count()).toBe(4);
  await tab.page.getByText(/^\d+ more problems$/).press("Enter");
  await deaths.nth(7).waitFor();
  expect(await tab.problems()).toEqual([]);
});
