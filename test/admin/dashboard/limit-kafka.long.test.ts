/** An operator slows a backlog from the page. With SCREENSHOTS=FOLDER, this also saves pictures of the views. */
import { expect, test } from "bun:test";
import { NARROW, openBrowser, Tab, WIDE } from "./browser.ts";
import { openShop, send, tasksOf } from "./shop.ts";

const PER_SECOND = 10;
/** docs/reference/limits.md: one burst for the leader, and one for each of three nodes. */
const BURSTS = 4 * (1 + PER_SECOND / 5);
const TASKS = 6_000;

async function look(tab: Tab, name: string): Promise<void> {
  expect(await tab.problems()).toEqual([]);
  const folder = process.env["SCREENSHOTS"];
  if (folder === undefined) return;
  for (const size of [NARROW, WIDE]) {
    await tab.page.setViewportSize(size);
    await tab.page.screenshot({ path: `${folder}/limit-${name}-${size.width}.png` });
  }
}

test("a backlog is limited to 10 a second, which holds through a kill of the leader", async () => {
  await using cell = await openShop({ defaultTiming: true });
  await using browser = await openBrowser();
  const topic = cell.topics[1]!;
  const [own] = await cell.followers();
  const tab = await Tab.open(await browser.newContext({ viewport: WIDE }), own!.url);
  const count = (kind: string): number => cell.effects().filter((line) => line.kind === kind).length;
  const expectLimited = async (starts: number, meanwhile?: () => Promise<unknown>): Promise<void> => {
    const [since, before] = [performance.now(), count("start")];
    await meanwhile?.();
    await cell.waitFor(`${starts} more starts`, () => count("start") >= before + starts, 120_000);
    expect(count("start") - before).toBeLessThanOrEqual((PER_SECOND * (performance.now() - since)) / 1_000 + BURSTS);
  };

  await tab.go("topic", { name: topic });
  await tab.press("Limit");
  await tab.page.getByLabel("Starts per second").fill(`${PER_SECOND}`);
  await tab.page.getByLabel("Your name").fill("Ada <b>");
  await look(tab, "dialog");
  await send(
    cell,
    topic,
    tasksOf(TASKS, (index) => ({ id: `hook-${index}`, ms: 500 })),
  );
  await cell.waitFor("the backlog to run", () => count("start") > 100);
  await tab.press("Limit it");
  await tab.shows("limited to 10 per second, confirmed by 3 nodes", tab.dialog);
  await expectLimited(50);
  await tab.press("Done");
  await tab.shows(`Ada <b> limited ${topic} to 10 per second`);
  await look(tab, "topic");
  await tab.follow("Overview");
  await tab.shows("All well", tab.page.locator("h1"));
  await tab.shows("waits for the limit of 10 per second");
  await look(tab, "overview");

  await expectLimited(50, async () => (await cell.leader()).kill());
  await expectLimited(50);

  await tab.go("topic", { name: topic });
  await tab.press("Clear limit");
  await tab.press("Clear it");
  await tab.shows("without an operator's limit", tab.dialog);
  await look(tab, "cleared");
  await cell.waitFor("the whole backlog", () => count("effect") >= TASKS, 120_000);
  const done = cell.effects().flatMap(({ kind, taskId }) => (kind === "effect" ? taskId : []));
  expect([done.length, new Set(done).size, tab.faults]).toEqual([TASKS, TASKS, []]);
}, 400_000);
