/** The node's clock is set so that a bar of the chart begins soon. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { STEP_MS } from "../../../src/admin/api/throughput.ts";
import { dayOf, totalsOf } from "../../node/journal/throughput/deploys.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";
import { openShop, send, tasksOf } from "./shop.ts";

const START_MS = 20_000;

test("300 tasks in the first second of a bar are not in the bar before", async () => {
  const edgeMs = Date.now() + START_MS;
  const environment = { CLOCK_AHEAD_MS: String(STEP_MS - (edgeMs % STEP_MS)) };
  const modules = [join(import.meta.dir, "clock-module.ts")];
  const options = { singleNode: true };
  await using cell = await openShop({ embedded: true, nodes: 1, topics: ["payments"], modules, environment, options });
  const node = cell.nodes[0]!;
  const tasks = tasksOf(300, (index) => ({ id: `pay-${index}` }));
  await Bun.sleep(edgeMs + 5 - Date.now());
  await send(cell, cell.topic, tasks);
  await cell.waitFor("all tasks", async () => totalsOf(await dayOf(node))[0] === 300);
  expect((await dayOf(node)).ended.slice(-2)).toEqual([0, 300]);

  await using browser = await openBrowser();
  await using tab = await Tab.open(await browser.newContext({ viewport: WIDE }), node.url);
  await tab.page.getByRole("slider").press("End");
  await tab.shows(/^300 tasks ended/, tab.page.locator(".legend"));
  await tab.page.keyboard.press("ArrowLeft");
  // The node has started in that bar, so its beginning is unknown.
  await tab.shows(/^\? tasks ended/, tab.page.locator(".legend"));
});
