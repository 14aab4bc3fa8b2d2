/**
 * Ids that were sent twice, corrected, promoted or in conflict, on three nodes. Every screen is compared with what the
 * receiver got. With SCREENSHOTS=FOLDER, this also saves pictures.
 */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { ListPage } from "../../../src/admin/api/task-list.ts";
import { LiveCell, type TestNode } from "../../system/e2e/harness/cell.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";
import type { Payout } from "./payouts-module.ts";

const opened = new AsyncDisposableStack();
const TOMORROW = { "run-at": String(Date.now() + 86_400_000) };
const URGENT = { "run-first": "true" };
let cell: LiveCell;
let own: TestNode;
let tab: Tab;

beforeAll(async () => {
  const modules = [join(import.meta.dir, "payouts-module.ts")];
  const options = { retryInPlaceMs: 2_000 };
  cell = opened.use(await LiveCell.open({ topics: ["payouts"], partitions: 3, modules, options, defaultTiming: true }));
  own = (await cell.followers())[0]!;
  const browser = opened.use(await openBrowser());
  tab = await Tab.open(await browser.newContext({ viewport: WIDE }), own.url);
});
afterEach(() => expect(tab.faults.splice(0)).toEqual([]));
afterAll(() => opened.disposeAsync());

/** The key is the id. */
function send(id: string, payout: Payout, headers = {}, partition = 0): Promise<void> {
  return cell.produce([{ id, key: id, partition, value: JSON.stringify(payout), headers }]);
}

function paid(id: string): number[] {
  const file = join(cell.folder, "paid");
  const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n") : [];
  return lines.filter((line) => line.startsWith(`${id} `)).map((line) => Number(line.split(" ")[1]));
}

async function delayed(id: string): Promise<number> {
  return ((await (await fetch(`${own.url}/list?state=delayed&prefix=${id}`)).json()) as ListPage).tasks.length;
}

/** The amount and the badges of each row, sorted. */
function rows(): Promise<string[]> {
  return tab.page.evaluate(`[...document.querySelectorAll("tbody tr")].map((row) => [
    /cents: (\\d+)/.exec(row.querySelector(".payload").innerText)?.[1] ?? "not known",
    ...[...row.querySelectorAll(".badge")].map((badge) => badge.innerText),
  ].join(" ")).sort()`);
}

async function expectRows(expected: string[], refresh?: () => Promise<void>): Promise<void> {
  const isSo = async (): Promise<boolean> => Bun.deepEquals(await rows(), expected);
  for (const endsAt = performance.now() + 60_000; performance.now() < endsAt;) {
    await refresh?.();
    if ((await cell.secondsUntil(isSo, 5_000)) < 5) break;
  }
  expect(await rows()).toEqual(expected);
}

async function expectSearch(key: string, ...expected: string[]): Promise<void> {
  await tab.go("key", { key });
  await expectRows(expected, () => tab.press("Search"));
}

async function expectList(state: string, prefix: string, ...expected: string[]): Promise<void> {
  await tab.go("list", { state, prefix });
  await expectRows(expected);
}

/** The task's page and `vouch task` begin with this word and this amount. */
async function expectPage(id: string, word: string, cents: number): Promise<void> {
  await tab.go("task", { id });
  await tab.shows(new RegExp(`^${word}`), tab.page.locator(".task-headline"));
  expect(await tab.page.locator("section.card").first().innerText()).toContain(`"cents": ${cents}`);
  const out = await cell.ask("task", id);
  expect([/: (\w+)/.exec(out)![1], Number(/"cents":(\d+)/.exec(out)![1])]).toEqual([word, cents]);
}

const amountsOfDialog = async (): Promise<number[]> =>
  (await tab.dialog.locator(".subjects li").allInnerTexts()).map((text) => Number(/cents: (\d+)/.exec(text)![1]));
const rowOf = (cents: number) =>
  tab.page
    .locator("tbody tr")
    .filter({ hasText: `cents: ${cents}` })
    .first();

/** A task that has just failed gets its entry, and so its checkbox, a moment later. */
async function tickFailure(cents: number): Promise<void> {
  const box = rowOf(cents).getByRole("checkbox");
  while ((await cell.secondsUntil(() => box.isVisible(), 5_000)) >= 5) await tab.press("Search");
  await box.check();
}

test("a key without tasks gets one, and the same search finds it, also from the top bar", async () => {
  await tab.go("key", { key: "late" });
  await tab.shows("No task has this key");
  await send("late", { cents: 100 });
  await expectRows(["100 executed"], () => tab.press("Search"));
  const find = async (): Promise<void> => {
    await tab.page.getByRole("searchbox").fill("jo@example.org");
    await tab.page.keyboard.press("Enter");
  };
  await find();
  await tab.shows("No task has this key");
  await cell.produce([{ id: "for-jo", key: "jo@example.org", value: '{"cents":200}' }]);
  await expectRows(["200 executed"], find);
});

test.each(["search", "forced search", "page"])("a task that was sent twice is cancelled from the %s", async (where) => {
  const id = `twice-from-${where.replace(" ", "-")}`;
  for (const partition of [0, 1]) await send(id, { cents: 100 }, TOMORROW, partition);
  await expectList("delayed", id, "100", "100");
  if (where === "page") {
    await tab.go("task", { id });
    await tab.press("Cancel task", tab.page.locator(".summary"));
  } else {
    await expectSearch(id, "100 delayed", "100 delayed");
    await rowOf(100).getByRole("checkbox").check();
    await tab.press("Cancel 2");
  }
  expect(await amountsOfDialog()).toEqual([100, 100]);
  if (where === "forced search") await tab.dialog.getByLabel("Force it").check();
  await tab.picture(id);
  await tab.confirm("Cancel them");
  await tab.shows(/^\d cancelled$/, tab.dialog.locator(".notice.good"));
  await tab.press("Done");
  await expectSearch(id, "100 cancelled", "100 cancelled");
  await expectList("finished", id, "100 cancelled", "100 cancelled");
  await expectPage(id, "cancelled", 100);
  expect([await delayed(id), paid(id)]).toEqual([0, []]);
});

test("a task dies with 100 cents, is sent again with 200, fails once, and succeeds", async () => {
  await send("corrected", { cents: 100, dies: true });
  await expectSearch("corrected", "100 dead");
  await send("corrected", { cents: 200, fails: 1 }, {}, 1);
  await expectSearch("corrected", "100 resolved", "200 executed");
  await tab.picture("corrected-search");
  await expectList("finished", "corrected", "200 executed");
  await expectPage("corrected", "executed", 200);
  await tab.picture("corrected-page");
  expect(paid("corrected")).toEqual([200]);
});

test("of 100 and 200 delayed cents, the first runs, and the conflict is closed from the search", async () => {
  await send("conflict", { cents: 100 }, TOMORROW);
  await cell.waitFor("the first", async () => (await delayed("conflict")) === 1);
  await send("conflict", { cents: 200 }, { "run-at": String(Date.now() + 2 * 86_400_000) }, 2);
  await expectSearch("conflict", "100 delayed", "200 delayed");
  await expectPage("conflict", "delayed", 100);
  await tab.press("Run now", tab.page.locator(".summary"));
  expect(await amountsOfDialog()).toEqual([100]);
  await tab.confirm("Run it now");
  await tab.shows("1 due now, 1 not selected", tab.dialog);
  expect((await tab.dialog.innerText()).match(/\d (not selected|refused)/g)).toEqual(["1 not selected"]);
  await tab.picture("not-selected");
  await tab.press("Done");
  await expectSearch("conflict", "100 executed", "200 parked");
  await tab.picture("conflict-search");
  await expectPage("conflict", "executed", 100);
  await expectList("finished", "conflict", "100 executed", "200 parked");
  await expectSearch("conflict", "100 executed", "200 parked");
  await tickFailure(200);
  await tab.press("Close 1");
  expect(await amountsOfDialog()).toEqual([200]);
  await tab.dialog.getByLabel("It did not happen").check();
  await tab.confirm("Close it");
  await tab.shows("1 closed", tab.dialog);
  await tab.press("Done");
  await expectSearch("conflict", "100 executed", "200 closed");
  await expectList("finished", "conflict", "100 executed", "200 closed");
  await tab.picture("finished");
  expect(paid("conflict")).toEqual([100]);
});

test("a promoted task runs once, and an urgent one has a badge that is not cut off", async () => {
  await send("promoted", { cents: 100 }, TOMORROW);
  await expectSearch("promoted", "100 delayed");
  await send("promoted", { cents: 100 }, URGENT);
  await expectSearch("promoted", "100 duplicate", "100 executed urgent");
  await tab.picture("promoted-search");
  await expectPage("promoted", "executed", 100);
  await expectList("delayed", "promoted");
  expect(paid("promoted")).toEqual([100]);

  await send("urgent", { cents: 300 }, { ...URGENT, ...TOMORROW });
  await expectSearch("urgent", "300 delayed urgent");
  await expectList("delayed", "urgent", "300 urgent");
  const [text, badge] = await Promise.all([".text", ".badge"].map((part) => rowOf(300).locator(part).boundingBox()));
  expect(badge!.x + badge!.width).toBeLessThan(text!.x + text!.width);
  expect((await rowOf(300).locator(".text").innerText()).match(/urgent/g)).toHaveLength(1);
  await tab.picture("urgent-list");
  expect(await tab.problems()).toEqual([]);
});

test("a retrying task begins with its error, and a dead one whose id is a position can be closed", async () => {
  await send("unpaid", { cents: 100, fails: 2 });
  await cell.waitFor("the second failure", async () => (await cell.ask("task", "unpaid")).includes("3 of 5"));
  await expectSearch("unpaid", "100 retrying");
  expect(await rowOf(100).locator(".text").innerText()).toMatch(
    /^retrying +NothingHappened: the bank is closed; waits/,
  );
  await tab.picture("retrying-search");

  const id = `${cell.topic}:0:0`;
  await send(id, { cents: 700, dies: true });
  await expectPage(id, "dead", 700);
  await expectSearch(id, "700 dead");
  await tickFailure(700);
  await tab.press("Close 1");
  await tab.dialog.getByLabel("It did not happen").check();
  await tab.confirm("Close it");
  await tab.shows("1 closed", tab.dialog);
  await tab.press("Done");
  await expectList("finished", id, "700 closed");
});

test.each([
  ["the leader", "Cancel"],
  ["a follower", "Run"],
])("%s is silent during the action %s on two records", async (who, action) => {
  const id = `silent-${action}`;
  const amounts = action === "Cancel" ? [100, 200] : [100, 100];
  await cell.ready();
  const leader = await cell.leader();
  const others = cell.alive().filter((node) => node !== own);
  const silent = others.find((node) => (node === leader) === (who === "the leader")) ?? others[0]!;
  for (const [partition, cents] of amounts.entries()) await send(id, { cents }, TOMORROW, partition);
  await cell.waitFor("both entries", async () => (await delayed(id)) === 2);
  await expectSearch(id, ...amounts.map((cents) => `${cents} delayed`));
  await rowOf(100).getByRole("checkbox").check();
  await tab.press(action === "Cancel" ? "Cancel 2" : "Run 2 now");
  expect((await amountsOfDialog()).toSorted((a, b) => a - b)).toEqual(amounts);
  silent.pause();
  try {
    await tab.confirm(action === "Cancel" ? "Cancel them" : "Run them now");
    await tab.shows("Done", tab.dialog);
    await tab.picture(id);
    expect(await tab.dialog.locator(".notice:visible").innerText()).toBe(
      action === "Cancel" ? "2 cancelled" : "2 due now",
    );
    await tab.press("Done");
  } finally {
    silent.continue();
  }
  await cell.ready();
  if (action === "Cancel") await expectSearch(id, "100 cancelled", "200 cancelled");
  else await expectSearch(id, "100 duplicate", "100 executed");
  await cell.settled();
  expect([await delayed(id), paid(id)]).toEqual([0, action === "Cancel" ? [] : [100]]);
});
