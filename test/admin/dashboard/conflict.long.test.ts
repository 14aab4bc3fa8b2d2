import { expect, test } from "bun:test";
import { OutcomeUnknown } from "../../../src/tasks/errors/outcome-errors.ts";
import { createClient } from "../../../src/sdk/client/index.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";

test("the page closes a conflict, and the parked task with its id stays unresolved", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", []);
  const tasks = tasksOf({ onUnknown: "park", execute: () => Promise.reject(new OutcomeUnknown("no answer")) });
  const node = `http://${(await cell.start(tasks, { httpListen: LOCAL })).httpAddress}`;
  const client = createClient({ node });
  const openTasks = async (count: number) => {
    for (; ; await Bun.sleep(100)) {
      const { open } = await client.task("pay-1");
      if (open.length === count) return open;
    }
  };
  await client.send("orders", 1, { id: "pay-1" });
  const parked = await openTasks(1);
  await client.send("orders", 2, { id: "pay-1" });
  await openTasks(2);

  await using browser = await openBrowser();
  await using tab = await Tab.open(await browser.newContext({ viewport: WIDE }), node);
  await tab.go("task", { id: "pay-1" });
  await tab.press("Close task", tab.page.locator("section.card").filter({ hasNotText: "Run again" }));
  await tab.page.getByLabel("It did not happen").check();
  await tab.page.getByLabel("Your name").fill("Ada");
  await tab.press("Close it");
  await tab.shows(/1 (closed|refused)/, tab.dialog);
  expect(await tab.dialog.innerText()).toContain("1 closed");
  expect(await openTasks(1)).toEqual(parked);
});
