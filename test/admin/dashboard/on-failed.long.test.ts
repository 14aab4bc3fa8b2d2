import { expect, test } from "bun:test";
import { FailedForGood, OutcomeUnknown } from "../../../src/definitions.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";

const charge = (id: string) => ({ key: `buyer-of-${id}`, value: "1250", headers: { "task-id": id } });

test("a call is named after its task, is not green, and its topic shows only while calls wait or fail", async () => {
  await using cell = await EmbeddedCell.open();
  const tasks = tasksOf({
    topic: "charges",
    execute: () => Promise.reject(new FailedForGood("the card has expired")),
    onFailed({ id }) {
      if (id === "late") throw new Error("the database is read-only");
      if (id === "lost") throw new FailedForGood("no such order");
    },
  });
  await cell.produce(
    "charges",
    Array.from({ length: 22 }, (_, i) => charge(`pay-${i}`)),
  );
  const node = await cell.start(tasks, { httpListen: LOCAL });
  await until(async () => (await cell.offsets("charges.dead"))[0]?.committed === 22, { everyMs: 100 });
  await using browser = await openBrowser();
  const tab = await Tab.open(await browser.newContext({ viewport: WIDE }), `http://${node.httpAddress}`);
  const topics = tab.page.locator(".topics tbody th");
  await tab.shows("22 dead in charges");
  await topics.nth(1).waitFor({ state: "detached" });
  for (const [view, query] of [
    ["key", { key: "buyer-of-pay-7" }],
    ["list", { state: "finished" }],
  ] as const) {
    await tab.go(view, query);
    await tab.shows("onFailed of pay-7");
    expect(await tab.page.locator("table .good").count()).toBe(0);
  }
  await tab.follow("onFailed of pay-7");
  await tab.shows("onFailed of pay-7", tab.page.locator("h1"));

  await cell.produce("charges", [charge("late"), charge("lost")]);
  await tab.go("");
  await tab.shows("charges.dead onFailed", topics);
  await tab.shows("1 dead call of onFailed");
  expect([await topics.count(), await tab.problems(), tab.faults]).toEqual([2, [], []]);
  await tab.go("list", { topic: "charges.dead" });
  await tab.shows("onFailed of late");
});

test("an id that is parked twice, a resent id and a scheduled run show no contradiction", async () => {
  await using cell = await EmbeddedCell.open();
  const scheduled = Promise.withResolvers<string>();
  let resentRuns = 0;
  const tasks = tasksOf({
    onError: "unknown",
    retry: { attempts: 30, delaysMs: [10] },
    schedules: { often: { cron: "*/5 * * * * *" } },
    execute({ id }) {
      if (id === "unclear") throw new OutcomeUnknown("no answer");
      if (id !== "resent") scheduled.resolve(id);
      else if (++resentRuns === 1) throw new FailedForGood("the card has expired");
    },
    onFailed() {},
  });
  await cell.produce("orders", ["unclear", "unclear", "resent", "resent"].map(charge));
  const node = await cell.start(tasks, { httpListen: LOCAL, startAt: "earliest" });
  await using browser = await openBrowser();
  const tab = await Tab.open(await browser.newContext({ viewport: WIDE }), `http://${node.httpAddress}`);
  await tab.go("task", { id: "unclear", topic: "orders" });
  await tab.shows("1 finished, 1 skipped");
  await tab.shows("1 of 30");
  await tab.go("task", { id: await scheduled.promise, topic: "orders" });
  await tab.shows("This is a scheduled run");
  await tab.go("key", { key: "buyer-of-resent", topic: "orders" });
  await tab.shows("it was dead");
  const badges = await tab.page.locator("tbody .badge").allInnerTexts();
  expect([badges.toSorted(), tab.faults]).toEqual([["executed", "resolved"], []]);
});
