/** With a stale page, a double click and a second operator, no action takes more than its dialog has shown. */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import type { Locator } from "playwright-core";
import type { ListPage } from "../../../src/admin/api/task-list.ts";
import type { LiveCell } from "../../system/e2e/harness/cell.ts";
import { vouch } from "../../support/vouch-command.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";
import { openShop, overviewOf, send } from "./shop.ts";

const opened = new AsyncDisposableStack();
let cell: LiveCell;
let tab: Tab;

beforeAll(async () => {
  // Only the first topic has no check.
  const topics = ["mails", "payments"];
  const shop = openShop({
    embedded: true,
    nodes: 1,
    defaultTiming: true,
    options: { singleNode: true },
    topics,
    plainTopicNames: true,
  });
  const [started, browser] = await Promise.all([
    shop.then((each) => opened.use(each)),
    openBrowser().then((each) => opened.use(each)),
  ]);
  cell = started;
  tab = await Tab.open(await browser.newContext({ viewport: WIDE }), cell.nodes[0]!.url);
});
afterEach(async () => {
  if (await tab.dialog.isVisible()) await tab.press(/^(Done|Back)$/);
  expect([...tab.faults.splice(0), ...tab.failedLoads.splice(0)]).toEqual([]);
});
afterAll(() => opened.disposeAsync());

const url = (): string => cell.nodes[0]!.url;
const box = (id: string): Locator => tab.page.getByLabel(`Select ${id}`, { exact: true });
const command = async (...argv: string[]): Promise<string> => (await vouch([...argv, "--node", url()])).out;

async function untilOpen(topic: string, kind: "dead" | "parked" | "delayed", count: number): Promise<void> {
  await cell.waitFor(`${count} ${kind} in ${topic}`, async () =>
    (await overviewOf(cell.nodes[0]!)).topics.some((each) => each.topic === topic && each.open?.[kind].count === count),
  );
}

const LATER = Date.now() + 7_200_000;
const dead = (id: string, error: string) => ({ id, error, succeedsAt: 100 });
const unclear = (id: string) => ({ id, fails: "unknown", error: "no answer", succeedsAt: 100 }) as const;
const startsOf = (...ids: string[]): number[] => ids.map((id) => cell.starts(id).length);
const warns = (text: string | RegExp): Promise<void> => tab.shows(text, tab.dialog.locator(".notice.warning"));

async function payloadsOf(list: string): Promise<string[]> {
  const { tasks } = (await (await fetch(`${url()}/${list}&previews=true`)).json()) as ListPage;
  return tasks.map(({ preview }) => preview!.text).toSorted();
}

test.each([
  ["a cancel", false],
  ["a forced cancel", true],
])("%s leaves the records that arrive while its dialog is open, delayed or in the backlog", async (_, isForced) => {
  const id = `twin-${isForced}`;
  const [delayed, waiting] = ["delayed", "waiting"].map((state) => `list?state=${state}&prefix=${id}`);
  await send(cell, "mails", [{ id, cents: 450, runAt: LATER }]);
  await tab.go("list", { state: "delayed", prefix: id });
  await box(id).check();
  await tab.press("Cancel 1");
  await tab.shows("1 would be cancelled", tab.dialog);
  if (isForced) await tab.dialog.getByLabel("Force it").check();
  await send(cell, "mails", [{ id, cents: 45_000, runAt: LATER }]);
  await cell.waitFor("the second record", async () => (await payloadsOf(delayed!)).length === 2);
  await command("pause", "mails", "--why", "a test");
  await send(cell, "mails", [{ id, cents: 9 }]);
  await tab.confirm("Cancel it");
  await warns("1 cancelled, 1 not selected");
  expect(await payloadsOf(delayed!)).toEqual(['{"cents":45000}']);
  await command("resume", "mails");
  await cell.waitFor("the record of the backlog", () => cell.effectsOf(id).length === 1);
  expect(await payloadsOf(waiting!)).toEqual([]);
});

test("a colleague replaces the ticked 450 cents by 45,000, and Run now pays nothing", async () => {
  await send(cell, "mails", [{ id: "inv-7", cents: 450, runAt: LATER }]);
  await tab.go("list", { state: "delayed", prefix: "inv-7" });
  await box("inv-7").check();
  await tab.press("Run 1 now");
  await command("cancel", "mails", "inv-7");
  await send(cell, "mails", [{ id: "inv-7", cents: 45_000, runAt: LATER }]);
  await cell.waitFor("the new record", async () => (await payloadsOf("list?state=delayed&prefix=inv-7")).length === 1);
  await tab.confirm("Run it now");
  await warns("1 not selected");
  expect([await payloadsOf("list?state=delayed&prefix=inv-7"), startsOf("inv-7")]).toEqual([['{"cents":45000}'], [0]]);
});

test("a stale row still cancels its task after a colleague has rescheduled it", async () => {
  await box("inv-7").check();
  await command("reschedule", "mails", "inv-7", "--run-at", new Date(LATER + 60_000).toISOString());
  await tab.press("Cancel 1");
  await tab.confirm("Cancel it");
  await tab.shows("1 cancelled", tab.dialog.locator(".notice.good"));
});

test("a group's rerun, and the rerun of all, leave out what has failed since their dialogs opened", async () => {
  await send(cell, "payments", [dead("a-1", "declined"), dead("a-2", "declined"), dead("b-1", "expired")]);
  await untilOpen("payments", "dead", 3);
  await tab.go("failed", { topic: "payments" });
  await tab.press("Run all 3 again");
  await command("rerun", "payments", "a-1");
  await send(cell, "payments", [dead("a-3", "declined")]);
  await untilOpen("payments", "dead", 4);
  await tab.confirm("Run 3 again");
  await warns("Left alone: 1 task");
  await tab.picture("left-alone");
  expect(startsOf("a-1", "a-2", "a-3", "b-1")).toEqual([2, 2, 1, 2]);
  await tab.press("Done");

  await tab.press("Close tasks", tab.page.locator(".groups li").filter({ hasText: /^3 dead/ }));
  await send(cell, "payments", [dead("a-4", "declined")]);
  await untilOpen("payments", "dead", 5);
  await tab.dialog.getByLabel("It did not happen").check();
  await tab.confirm("Close 3");
  await tab.shows("3 closed", tab.dialog);
  await untilOpen("payments", "dead", 2);
});

test("a rerun does not overrule a cancel that a colleague has made since its dialog opened", async () => {
  await send(cell, "mails", [unclear("letter")]);
  await tab.go("task", { id: "letter", topic: "mails" });
  await tab.press("Run again");
  await command("cancel", "mails", "letter", "--force", "--close-dead");
  await tab.dialog.getByLabel("it did not happen").check();
  await tab.confirm("Run it again");
  await tab.shows("it was cancelled since, and is still open", tab.dialog);
  expect(startsOf("letter")).toEqual([1]);
  await tab.press("Done");
  await tab.shows("Cancelled by");
  await tab.press("Run again");
  await tab.dialog.getByLabel("it did not happen").check();
  await tab.confirm("Run it again");
  await warns("1 failed again");
});

test("closing one conflict of an id leaves its other conflict open", async () => {
  await send(cell, "mails", [{ id: "clash", cents: 1 }]);
  await cell.waitFor("the first run", () => cell.effectsOf("clash").length === 1);
  const conflicts = (): Promise<string[]> => payloadsOf("failed/tasks?topic=mails&prefix=clash");
  for (const cents of [2, 3]) await send(cell, "mails", [{ id: "clash", cents }]);
  await cell.waitFor("two conflicts", async () => (await conflicts()).length === 2);
  await tab.go("task", { id: "clash", topic: "mails" });
  await tab.press("Close task", tab.page.locator("section.card").filter({ hasText: '"cents": 3' }));
  await tab.dialog.getByLabel("It did not happen").check();
  await tab.confirm("Close it");
  await tab.shows("1 closed", tab.dialog.locator(".notice.good"));
  expect(await conflicts()).toEqual(['{"cents":2}']);
});

test("an abort spares the run that a colleague has started since, and then takes the run that it shows", async () => {
  await send(cell, "mails", [{ id: "export", report: { pages: 2, waitsAfter: [1] } }]);
  await tab.go("task", { id: "export", topic: "mails" });
  await tab.press("Abort task");
  await command("abort", "mails", "export");
  const rerun = command("rerun", "mails", "export", "--did-not-happen");
  await cell.waitFor("the second run", () => cell.starts("export").length === 2);
  await tab.confirm("Abort it");
  await warns("the selected run has ended");
  await tab.press("Done");
  await tab.press("Abort task");
  await tab.shows("report: {pages: 2", tab.dialog);
  await tab.confirm("Abort it");
  const story = tab.page.waitForResponse(
    async (got) => got.url().includes("task/story") && (await tab.dialog.innerText()).includes("Done"),
  );
  await tab.shows("1 aborted", tab.dialog);
  expect(await (await story).json()).toMatchObject({ state: "parked" });
  await tab.press("Done");
  await tab.shows("Run again", tab.page.locator(".summary"));
  expect(await tab.page.locator(".summary button").allInnerTexts()).toEqual(["Run again", "Close task"]);
  await rerun;
});

test("two operators replay one task for a second effect, and it gets one", async () => {
  await send(cell, "mails", [{ id: "receipt" }]);
  await tab.go("task", { id: "receipt", topic: "mails" });
  await using second = await Tab.open(tab.page.context(), tab.page.url());
  for (const each of [tab, second]) {
    await each.press("Replay");
    await each.dialog.getByLabel("For a second effect").check();
  }
  for (const each of [tab, second]) {
    await each.confirm("Replay it");
    await each.press("Done");
  }
  expect(cell.effects().filter(({ kind, taskId }) => kind === "effect" && taskId.startsWith("receipt"))).toHaveLength(
    2,
  );
});

test("a double click or a held Enter answers no question, and triggers one extra run", async () => {
  const { mouse, keyboard } = tab.page;
  const secondClickOn = async (target: Locator): Promise<void> => {
    await target.hover();
    await mouse.down({ clickCount: 2 });
    await mouse.up({ clickCount: 2 });
  };
  await tab.go("topic", { name: "mails" });
  const sent = tab.actions.length;
  await tab.press(/^Trigger/);
  const extra = tab.dialog.getByLabel("An extra run");
  await secondClickOn(extra);
  expect(await extra.isChecked()).toBe(false);
  await extra.check();
  await secondClickOn(tab.dialog.getByRole("button", { name: "Trigger it" }));
  expect(tab.actions).toHaveLength(sent);
  await tab.dialog.getByRole("button", { name: "Trigger it" }).dblclick({ delay: 100 });
  await tab.shows("1 triggered", tab.dialog);
  await tab.press("Done");
  expect(tab.actions).toHaveLength(sent + 1);

  await command("pause", "mails", "--why", "a deploy");
  await tab.page.getByRole("button", { name: "Resume", exact: true }).focus();
  for (let repeat = 0; repeat < 10; repeat++) await keyboard.down("Enter");
  await keyboard.up("Enter");
  await tab.shows("a deploy", tab.dialog);
  expect(tab.actions).toHaveLength(sent + 1);
});

test("a resume leaves the pause that a colleague has made since its dialog opened", async () => {
  await tab.press("Resume");
  await tab.shows("a deploy", tab.dialog);
  await tab.picture("resume");
  await command("resume", "mails");
  await command("pause", "mails", "--why", "double payments");
  await tab.confirm("Resume it");
  await tab.shows("has paused mails meanwhile", tab.dialog);
  expect((await overviewOf(cell.nodes[0]!)).topics[0]!.pause).toMatchObject({ why: "double payments" });
});
