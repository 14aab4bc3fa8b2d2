/** An operator meets a nightly payout that fails, or was missed. The node runs on the embedded log. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { Browser } from "playwright-core";
import { startPayouts } from "../../node/schedules/payout-node.ts";
import { EmbeddedCell } from "../../support/embedded-cell.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";

let browser: Browser;
beforeAll(async () => void (browser = await openBrowser()));
afterAll(() => browser.close());

const choicesOf = (tab: Tab): Promise<string[]> => tab.dialog.locator(".choice b").allInnerTexts();
const ALWAYS = ["The regular run of another past time.", "An extra run, for the present time."];

test("a failing payout is the headline, and the trigger dialog has no default that pays it twice", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payouts", []);
  await using node = await startPayouts(cell);
  await using context = await browser.newContext({ viewport: WIDE, timezoneId: "UTC" });
  await using tab = await Tab.open(context, node.url);
  node.bank.answer = "is down";
  node.jumpTo("02T03:00");
  await tab.shows("The last run of the schedule nightly in payouts is retrying", tab.page.locator(".health"));
  await tab.shows("2 Mar retrying", tab.page.locator(".scheduled"));

  await tab.go("topic", { name: "payouts" });
  await tab.press("Trigger");
  await tab.shows("is retrying, and goes on by itself", tab.dialog);
  expect(await choicesOf(tab)).toEqual(ALWAYS);
  await tab.dialog.getByLabel("Your name").fill("Ada");
  await tab.page.keyboard.press("Enter");
  await tab.press("Trigger it");
  expect(await tab.dialog.locator("[name=tick]:invalid").count()).toBe(2);
  expect(await tab.problems()).toEqual([]);

  await tab.follow("its page");
  await tab.shows("nightly:2100-03-02T03:00:00Z", tab.page.locator("h1"));
  expect([tab.actions, tab.faults]).toEqual([[], []]);
});

test("the dialog offers the missed runs, but none that was cancelled or closed, or was never due [long]", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payouts", []);
  await using node = await startPayouts(cell);
  node.bank.answer = "declines";
  node.jumpTo("02T03:00");
  await node.untilRuns("dead");
  await node.vouch("close", "payouts", "nightly:2100-03-02T03:00:00Z", "--did-not-happen");
  node.bank.answer = "is down";
  node.jumpTo("03T03:00");
  await node.untilRuns("closed retrying");
  await node.vouch("cancel", "payouts", "nightly:2100-03-03T03:00:00Z");
  node.bank.answer = "pays";
  node.jumpTo("05T09:00");
  await node.untilRuns("closed cancelled missed executed");

  await using context = await browser.newContext({ viewport: WIDE, timezoneId: "UTC" });
  await using tab = await Tab.open(context, node.url);
  await tab.shows("The schedule nightly in payouts has missed a run", tab.page.locator(".health"));
  expect(await tab.problems()).toEqual([]);
  await tab.press("Run it");
  expect(await tab.dialog.getByLabel("The missed run of 4 Mar").isChecked()).toBe(true);
  await tab.press("Back");
  await tab.press("Run 4 Mar");
  await tab.shows("The missed run", tab.dialog);
  expect(await choicesOf(tab)).toEqual([expect.stringContaining("The missed run of 4 Mar"), ...ALWAYS]);
  await tab.dialog.getByLabel("Your name").fill("Ada");

  // An operator can still type their times, and is told who has ended these runs.
  await tab.dialog.getByLabel("The regular run of another past time").check();
  for (const [time, end] of Object.entries({ "2100-03-02 03:00": "closed", "2100-03-03 03:00": "cancelled" })) {
    await tab.dialog.getByLabel("Its time").fill(time);
    await tab.press("Show the tick");
    await tab.shows(`${time.replace(" ", "T")}:00Z is the tick`, tab.dialog);
    expect(await tab.dialog.innerText()).toMatch(new RegExp(`this run was ${end} by .* a trigger overrules that`));
  }
  await tab.dialog.getByLabel("The missed run of 4 Mar").check();
  await tab.press("Trigger it");
  await tab.shows("1 triggered", tab.dialog);
  await tab.press("Done");
  await tab.shows("4 Mar ✓", tab.page.locator(".scheduled"));
  expect(await tab.page.getByRole("button", { name: /^Run / }).count()).toBe(0);
  expect([node.bank.paid, tab.faults]).toEqual([["2100-03-05T03:00", "2100-03-04T03:00"], []]);
});

test("with hashed ids, the page of a scheduled run replays it for its own time", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payouts", []);
  await using node = await startPayouts(cell, {}, { journalIds: "hashed" });
  node.jumpTo("02T03:00");
  await node.untilRuns("executed");
  await using context = await browser.newContext({ viewport: WIDE, timezoneId: "UTC" });
  await using tab = await Tab.open(context, node.url);
  await tab.go("task", { topic: "payouts", id: "nightly:2100-03-02T03:00:00Z" });
  await tab.press("Replay");
  await tab.dialog.getByLabel("it did not happen").check();
  await tab.dialog.getByLabel("Your name").fill("Ada");
  await tab.press("Replay it");
  await tab.shows(/1 (ran|refused)/, tab.dialog);
  expect([node.bank.paid, tab.faults]).toEqual([["2100-03-02T03:00", "2100-03-02T03:00"], []]);
});

test("31 missed runs show with their period, also after the last is made up, and so does an extra run that dies", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payouts", []);
  await using node = await startPayouts(cell);
  node.jumpToMonth("04-02T09:00");
  await using context = await browser.newContext({ viewport: WIDE, timezoneId: "Asia/Katmandu" });
  await using tab = await Tab.open(context, node.url);
  const [headline, runs] = [tab.page.locator("h1"), tab.page.locator(".scheduled")];
  await tab.shows("The schedule nightly in payouts has missed 31 runs", headline);
  await tab.shows(/Missed: 31 runs, from 2 Mar.* to 1 Apr/, runs);

  await tab.shows("due from 2 Mar 2100, 08:45:00 to 1 Apr 2100, 08:45:00", tab.page.locator(".health"));

  await tab.press("Run the last of them");
  await tab.shows("That is 31 runs", tab.dialog);
  await tab.picture("missed-nights");
  await tab.dialog.getByLabel("Your name").fill("Ada");
  await tab.press("Trigger it");
  await tab.press("Done");
  await tab.shows("has missed 30 runs", headline);
  await tab.shows(/1 Apr ✓.*Missed: 30 runs, from 2 Mar.* to 31 Mar/, runs);
  expect(await node.vouch("status")).toStartWith(
    "The schedule nightly in payouts has missed 30 runs They were due from 2100-03-02 03:00:00.000 UTC to 2100-03-31 03:00:00.000 UTC.",
  );

  node.bank.answer = "declines";
  await node.vouch("trigger", "payouts", "nightly");
  await tab.shows(/2 Apr ✓extra 14:4\d dead/, runs);
  await tab.shows("An extra run of the schedule nightly in payouts is dead", tab.page.locator(".health"));
  for (const argv of [["status"], ["task", "nightly"]])
    expect(await node.vouch(...argv)).toContain("executed, executed, dead (extra). Missed: 30 runs, from 2100-03-02");
  expect([await tab.problems(), tab.faults]).toEqual([[], []]);
});
