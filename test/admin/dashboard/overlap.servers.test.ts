/** A bad node is replaced by starting the good one, and stopping the bad one 5 s later. */
import { expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { vouch } from "../../support/vouch-command.ts";
import { gateFile } from "../../system/e2e/harness/tasks.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";
import { openShop, send, tasksOf } from "./shop.ts";

test("the chart's advice pays all 60 tasks, also those that the bad node ran after the good one had started [long]", async () => {
  const modules = [join(import.meta.dir, "deploy-module.ts")];
  const options = { minInSync: 1, effectSettleMs: 0 };
  await using cell = await openShop({ embedded: true, nodes: 0, topics: ["payments"], modules, options });
  const pay = async (name: string): Promise<void> => {
    await send(
      cell,
      cell.topics[0]!,
      tasksOf(30, (index) => ({ id: `${name}-${index}` })),
    );
    await cell.settled();
  };
  writeFileSync(gateFile(cell.folder, "bad-release"), "");
  const bad = await cell.addNode();
  await pay("alone");
  rmSync(gateFile(cell.folder, "bad-release"));
  const good = await cell.addNode();
  await Promise.all([pay("overlap"), Bun.sleep(5_000)]);
  await bad.drain();
  await cell.ready();
  expect(cell.effects().length).toBeLessThan(30);

  await using browser = await openBrowser();
  await using tab = await Tab.open(await browser.newContext({ viewport: WIDE }), good.url);
  await tab.page.getByRole("slider").click();
  await tab.shows("Choose the first start and the last stop of the bad release");
  for (const [label, text] of [
    [/^From/, `start of ${bad.name}`],
    [/^Until/, `stop of ${bad.name}`],
  ] as const) {
    const select = tab.page.getByLabel(label);
    await select.selectOption(await select.locator("option", { hasText: text }).getAttribute("value"));
  }
  const command = await tab.page.locator(".replay-offer code").innerText();
  expect(await vouch(command.replace(" --dry-run", "").split(" ").slice(1))).toMatchObject({ code: 0 });
  const paid = cell.effects().map(({ taskId }) => taskId);
  expect([paid.length, new Set(paid).size, tab.faults]).toEqual([60, 60, []]);
});
