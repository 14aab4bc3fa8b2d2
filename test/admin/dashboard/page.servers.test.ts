/** An operator uses the dashboard of a cell on Kafka and ZooKeeper. The tests build on each other, in this order. */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import type { Browser, BrowserContext } from "playwright-core";
import type { LiveCell } from "../../system/e2e/harness/cell.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";
import { openShop, overviewOf, send, tasksOf } from "./shop.ts";

const SCRIPT_ID = `<script>document.title = "ran"</script><img src=x> #?&%2F+\u202e${"long".repeat(40)}`;
const SCRIPT_ERROR = '<img src="http://127.0.0.1:9/x" onerror="alert(1)">\u001b[2J\u202e';

const dead = tasksOf(500, (index) => ({
  id: `hook-${index}`,
  key: "shop",
  error: `POST /hooks/${index} answered 410`,
}));
const parked = tasksOf(10, (index) => ({ id: `refund-${index}`, fails: "unknown", error: "the bank is silent" }));

const opened = new AsyncDisposableStack();
let cell: LiveCell;
let browser: Browser;
let context: BrowserContext;
let tab: Tab;
let payments = "";
let webhooks = "";

beforeAll(async () => {
  [cell, browser] = await Promise.all([
    // The browser takes processor time from the nodes. With short leases, they would lose tasks that the tests count.
    openShop({ defaultTiming: true }).then((shop) => opened.use(shop)),
    openBrowser().then((chromium) => opened.use(chromium)),
  ]);
  [payments = "", webhooks = ""] = cell.topics;
  context = await browser.newContext({ viewport: WIDE });
  tab = await Tab.open(context, cell.nodes[0]!.url);
});
afterEach(() => expect([...tab.faults.splice(0), ...tab.failedLoads.splice(0)]).toEqual([]));
afterAll(() => opened.disposeAsync());

const row = (text: string) => tab.page.locator("li, tr").filter({ hasText: text });
const runsOf = (id: string): [starts: number, effects: number] => {
  const key = encodeURIComponent(id);
  return [cell.starts(key).length, cell.effectsOf(key).length];
};

async function find(id: string): Promise<void> {
  await tab.page.getByRole("searchbox").fill(id);
  await tab.page.keyboard.press("Enter");
}

/** A round of the search by key ends after some seconds, however far it has come. */
async function searchUntil(text: RegExp): Promise<void> {
  const status = tab.page.locator(".pager [role=status]");
  for (;;) {
    await tab.shows(/Searched .*\.\s*$/, status);
    const shown = await status.innerText();
    if (text.test(shown)) return;
    await tab.press("Search further");
    // Until the round has a result, the page shows that of the last one.
    await status.filter({ hasNotText: shown.trim() }).waitFor();
  }
}

test("a cell at work is well, and a task's time line says that it ran", async () => {
  await send(cell, payments, [{ id: "payment-1" }]);
  await tab.shows("All well: 3 nodes", tab.page.locator("h1"));
  expect(await tab.page.getByRole("link", { name: "Send a task" }).count()).toBe(0);
  await find("payment-1");
  await tab.shows(/executed/i, tab.page.locator(".timeline"));
});

test("a topic fails: the overview says so, and leads to the topic, the errors and each task", async () => {
  await send(cell, webhooks, [...dead, { id: SCRIPT_ID, error: SCRIPT_ERROR }]);
  await send(cell, payments, parked);
  await tab.follow("Overview");
  await tab.shows(`501 dead in ${webhooks}`);
  await tab.shows(`10 parked in ${payments}`);
  await tab.shows("100 %", row(webhooks));
  await tab.shows(webhooks, tab.page.locator(".health"));
  expect(await tab.page.locator(".health").innerText()).not.toContain("vouch failed");
  expect(await tab.problems()).toEqual([]);

  await row(webhooks).getByRole("link", { name: webhooks, exact: true }).click();
  await tab.shows("attempts failed");
  expect(await tab.problems()).toEqual([]);

  await tab.follow("501 dead");
  await tab.shows("501 unresolved failures of 2 kinds");
  expect(await tab.problems()).toEqual([]);

  await tab.follow("answered");
  await tab.shows("500 dead tasks");
  await tab.shows("shop", tab.page.locator("td.key"));
  await tab.shows("Next page");
  expect(await tab.problems()).toEqual([]);
  const ids = tab.page.locator("tbody th");
  const firstPage = await ids.allInnerTexts();
  await tab.follow("Next page");
  await tab.shows("First page");
  await ids.first().waitFor();
  expect(new Set([...firstPage, ...(await ids.allInnerTexts())]).size).toBe(100);
});

test("an id and an error with <script> stay text, also in the URL, and the task can be closed", async () => {
  await tab.follow("Failures");
  await tab.follow("onerror");
  await tab.follow("<script>");
  await tab.page.reload();
  await tab.shows("Payload");
  const shown = await tab.page.innerText("h1");
  expect(JSON.parse(shown)).toBe(SCRIPT_ID);
  await tab.shows('onerror="alert(1)">\\u001b[2J\\u202e', tab.page.locator("pre"));
  await tab.shows("shop-module.ts", tab.page.locator("pre"));
  await tab.page.getByText("Key and").click();
  expect(await tab.page.locator("main :is(script, img)").count()).toBe(0);
  expect((await tab.page.innerText("body")) + (await tab.page.title())).not.toContain("\u202e");
  expect(await tab.problems()).toEqual([]);

  await tab.press("Close task");
  await tab.page.getByLabel("It did not happen").check();
  await tab.page.getByLabel("Your name").fill("Ada");
  expect(await tab.problems()).toEqual([]);
  await tab.press("Close it");
  await tab.shows("1 closed", tab.dialog);
  await tab.press("Done");
  await find(shown);
  await tab.shows("Ada", tab.page.locator(".timeline"));
  expect(tab.actions.splice(0)).toEqual([
    {
      action: "close",
      topic: webhooks,
      ids: [SCRIPT_ID],
      only: [{ origin: expect.stringContaining(webhooks), asOf: expect.any(Number), isCancelled: false }],
      group: expect.any(String),
      asOf: expect.any(Number),
      happened: false,
      by: "Ada",
    },
  ]);

  await tab.go("list", { prefix: SCRIPT_ID.slice(0, 60) });
  await tab.shows(new RegExp(`${webhooks}: 1 task\\s*1 closed`), tab.page.locator(".totals"));
  expect(await tab.page.locator("main :is(script, img)").count()).toBe(0);
  expect(await tab.problems()).toEqual([]);
});

test("a page of another origin cannot act, read, or frame the page", async () => {
  const target = cell.nodes[0]!.url;
  using site = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    // As text/plain, the form sends `name=value`, which is this JSON.
    fetch: () =>
      new Response(
        `<iframe src="${target}/"></iframe>
        <form method="post" enctype="text/plain" action="${target}/actions">
          <input name='{"action":"pause","topic":"${payments}","by":"other","why":"' value='"}'><button>Send</button>
        </form>`,
        { headers: { "content-type": "text/html" } },
      ),
  });
  await using foreign = await Tab.open(context, site.url.href);
  const body = JSON.stringify({ action: "pause", topic: payments, by: "other", why: "a foreign page" });
  const read = (path: string, init: RequestInit): Promise<string> =>
    foreign.page.evaluate(`fetch("${target}${path}", ${JSON.stringify(init)}).then((got) => got.text(), () => "")`);
  expect([
    await read("/actions", { method: "POST", body, headers: { "content-type": "application/json" } }),
    await read("/actions", { method: "POST", body, mode: "no-cors" }),
    await read("/task/story?id=hook-1", {}),
  ]).toEqual(["", "", ""]);
  expect(foreign.faults.join("\n")).toContain("frame-ancestors");
  const [answer] = await Promise.all([
    foreign.page.waitForResponse((response) => response.request().isNavigationRequest()),
    foreign.press("Send"),
  ]);
  expect(answer.status()).toBe(403);
  await send(cell, payments, [{ id: "payment-2" }]);
  await cell.waitFor("a task of the topic", () => runsOf("payment-2")[1] === 1);
  expect((await overviewOf(cell.nodes[0]!)).topics.map(({ pause }) => pause)).toEqual([null, null]);
});

test("500 dead and 10 parked tasks run again once, though two tabs on two nodes press the button", async () => {
  cell.fixHandlers();
  await using second = await Tab.open(context, `${cell.nodes[1]!.url}/#/failed`);
  await tab.follow("Failures");
  const both = (step: (each: Tab) => Promise<unknown>) => Promise.all([tab, second].map(step));
  const propose = (each: Tab, count: string): Promise<void> =>
    each.press("Run again", each.page.getByRole("listitem").filter({ hasText: count }));

  await both((each) => propose(each, "500 dead"));
  await second.page.getByLabel("Your name").fill("Grace");
  await both((each) => each.dialog.getByRole("button", { name: "Run 500 again" }).click());
  await both((each) => each.dialog.getByRole("button", { name: "Done", exact: true }).waitFor());
  expect(await tab.problems()).toEqual([]);
  await both((each) => each.press("Done"));

  await both((each) => each.follow("Decide for each task"));
  await both((each) => each.page.getByLabel("Select all on this page").check());
  await both((each) => each.press("They did not: run 10"));
  await tab.press("Run 10 again");
  expect(tab.actions).toHaveLength(1); // nobody has said yet that they did not happen
  await both((each) => each.page.getByLabel("none of them happened").check());
  await both((each) => each.press("Run 10 again"));
  await both((each) => each.press("Done"));

  const rerun = { action: "rerun", group: expect.any(String), asOf: expect.any(Number) };
  const only = parked.map(() => ({ origin: expect.any(String), asOf: expect.any(Number), isCancelled: false }));
  const sentBy = (by: string): object[] => [
    { ...rerun, all: true, by, topic: webhooks, didNotHappen: false },
    {
      ...rerun,
      ids: expect.arrayContaining(parked.map(({ id }) => id)),
      only,
      by,
      topic: payments,
      didNotHappen: true,
    },
  ];
  expect([tab.actions.splice(0), second.actions]).toEqual([sentBy("Ada"), sentBy("Grace")]);
  await both((each) => each.follow(/^Failures/));
  await both((each) => each.shows("No task is dead or parked"));
  await cell.settled();
  expect([...dead, ...parked].filter(({ id }) => runsOf(id).join() !== "2,1")).toEqual([]);
  expect(runsOf(SCRIPT_ID)).toEqual([1, 0]);
  expect([...second.faults, ...second.failedLoads]).toEqual([]);
});

test("a user's id leads to her follow-up mail, its three attempts, and back", async () => {
  const mail = { to: "ines@example.org", error: "<b>451</b> greylisted", fails: "for now", succeedsAt: 3 } as const;
  await send(cell, payments, [{ id: "user-4711", mail }]);
  await cell.waitFor("the signup", () => runsOf("user-4711")[1] === 1);
  await find("user-4711");
  await tab.follow("user-4711~");
  await tab.shows(/executed by n\d.* at attempt 3/, tab.page.locator(".timeline"));
  for (const attempt of [1, 2]) await tab.shows(/failed on n\d.*<b>451<\/b> greylisted/, row(`attempt ${attempt}:`));
  await tab.shows(`Topic${webhooks}Key${mail.to}Sent`, tab.page.locator(".summary"));
  await tab.shows(`"to": "${mail.to}"`, tab.page.locator("pre"));
  expect(await tab.problems()).toEqual([]);
  await tab.follow(/^user-4711$/);
  await tab.shows("Follow-ups");
});

test("an address leads to her dead mail, and to the order that has sent it", async () => {
  const to = "<i>jo</i>@example.org";
  const mail = { to, error: "550 no such mailbox", succeedsAt: 100 };
  await send(cell, payments, [{ id: "order-17", key: to, mail }]);
  await cell.waitFor("the dead mail", async () =>
    (await overviewOf(cell.nodes[0]!)).topics.some(({ open }) => open?.dead.count === 1),
  );
  await cell.settled(); // the page searches only once, so both tasks must have ended
  await find(to);
  await searchUntil(/^2 tasks in .* Searched all that Kafka still has, back to/);
  await tab.shows(/^order-17~.*dead.*order-17.*executed/, tab.page.locator("tbody"));
  expect(await tab.page.locator("main i").count()).toBe(0);
  expect(await tab.problems()).toEqual([]);

  await tab.follow("order-17~");
  await tab.shows(mail.error, tab.page.locator("pre"));
  await tab.shows(/^dead.*Waited[\d.]+ m?s/, tab.page.locator(".summary"));
  await tab.follow(/^order-17$/);
  await tab.shows(/^executed, but 1 follow-up did not succeed.*Follow-ups1 dead/, tab.page.locator(".summary"));
  await tab.shows("no attempt can succeed", tab.page.locator(".follow-ups"));
  expect(await tab.problems()).toEqual([]);

  await tab.follow(to);
  await tab.shows("Tasks of a key", tab.page.locator("h1"));
  await tab.page.getByLabel("Key", { exact: true }).fill("shop");
  await tab.press("Search");
  await tab.shows("hook-");
  await searchUntil(/^([3-9]\d|\d{3}) tasks/);
  await tab.go("topic", { name: webhooks });
  await tab.shows(/Whole cell, last \d.*Wait.*\d tasks.*Median.*Run.*99th percentile/);
});

test("a search by key tries again if the node is busy with other searches", async () => {
  const busy = { status: 429, json: { error: "expected at most 4 searches at once, got more" } };
  await tab.page.route("**/tasks/search", (route) => route.fulfill(busy), { times: 1 });
  await tab.go("key", { key: "nobody" });
  await tab.shows(/0 tasks in .* Searched/);
  expect(tab.failedLoads.splice(0)).toEqual([expect.stringContaining("429")]);
});

test("a search by key that finds nothing shows how the topic's keys look", async () => {
  await send(cell, payments, [{ id: "sampled", key: "shop" }]);
  await tab.go("key", { key: "Shop", topic: payments });
  await tab.shows(`Keys of ${payments} look like: `);
});

test("an export's progress is watched from another node; it is aborted, and runs again from its start [long]", async () => {
  const id = "export-17";
  await send(cell, webhooks, [{ id, key: "acme", report: { pages: 40, waitsAfter: [10, 30] } }]);
  await cell.waitFor("the export's start", () => cell.starts(id).length === 1);
  const other = cell.nodes.find(({ name }) => name !== cell.starts(id)[0]!.node)!;
  await using ownContext = await browser.newContext({ viewport: WIDE });
  await using watcher = await Tab.open(ownContext, `${other.url}/#/list?state=running`);
  const bar = watcher.page.locator(".task-progress");
  await watcher.shows("25 % page 10 of 40", bar);
  expect(await watcher.problems()).toEqual([]);

  await watcher.follow(id);
  await watcher.shows("response=<h1>Slow down</h1>\\r\\n");
  cell.openGate("page-10");
  await watcher.shows("75 % page 30 of 40", bar);
  expect(await bar.getByRole("progressbar").getAttribute("value")).toBe("0.75");
  expect(await watcher.page.locator(".task-log li").count()).toBe(20);
  expect(await watcher.problems()).toEqual([]);

  await watcher.press("Abort task");
  await watcher.page.getByLabel("Your name").fill("Ada");
  await watcher.press("Abort it");
  await watcher.shows("1 aborted", watcher.dialog);
  await watcher.press("Done");
  await watcher.shows("parked", watcher.page.locator(".task-headline b"));
  await watcher.shows("aborted by Ada");
  expect([runsOf(id), await bar.count()]).toEqual([[1, 0], 0]);

  await watcher.press("Run again");
  await watcher.press("Run it again");
  await cell.waitFor("the second start", () => cell.starts(id).length === 2);
  // The rerun comes from another partition, which any node may own.
  for (const { url } of cell.nodes)
    await cell.waitFor("the rerun's progress", async () =>
      (await (await fetch(`${url}/task/story?id=${id}`)).text()).includes("page 30 of 40"),
    );
  cell.openGate("page-30");
  await watcher.shows("1 ran", watcher.dialog);
  expect(runsOf(id)).toEqual([2, 1]);
  expect([...watcher.faults, ...watcher.failedLoads]).toEqual([]);
});

test("a task that has succeeded is replayed from its page, which then shows who has asked", async () => {
  await send(cell, payments, [{ id: "replayed", key: "shop" }]);
  await tab.go("task", { id: "replayed", topic: payments });
  await tab.press("Replay");
  await tab.page.getByLabel("For a second effect").check();
  const name = tab.page.getByLabel("Your name");
  if (await name.isVisible()) await name.fill("Ada");
  expect(await tab.problems()).toEqual([]);
  await tab.press("Replay it");
  await tab.shows(/1 (ran|done)/, tab.dialog);
  await tab.press("Done");
  await tab.shows("Ada asks to run it again as replayed~vouch-again-1", tab.page.locator(".timeline"));
  expect(tab.actions.splice(0).at(-1)).toMatchObject({ action: "replay", ids: ["replayed"], again: true });
});

test("a task's page says that it is marked as cancelled, and later that its replay has failed [long]", async () => {
  const act = async (action: object) => {
    const body = JSON.stringify({ topic: payments, ids: ["leaver"], by: "Ada", ...action });
    const headers = { "content-type": "application/json" };
    await (await fetch(`${cell.nodes[0]!.url}/actions`, { method: "POST", headers, body })).text();
  };
  await send(cell, payments, [{ id: "leaver", fails: "unknown", error: "the bank is silent", succeedsAt: 9 }]);
  await tab.go("task", { id: "leaver", topic: payments });
  await tab.shows("Run again");
  await act({ action: "cancel", force: true, closeDead: true, why: "<b>has left" });
  await tab.shows('Ada ("<b>has left")', tab.page.locator(".summary"));
  expect(await tab.page.getByRole("button", { name: "Run again" }).getAttribute("class")).not.toBe("main");
  await act({ action: "close", happened: true });
  await act({ action: "replay", again: true });
  await tab.shows("but its replay is parked", tab.page.locator(".summary"));
  expect(await tab.problems()).toEqual([]);
  await act({ action: "close", happened: false, ids: ["leaver~vouch-again-1"] });
});

test("a schedule is triggered, and the dialog leads to its tick", async () => {
  await tab.go("topic", { name: payments });
  await tab.press("Trigger");
  await tab.dialog.getByLabel("An extra run").check();
  await tab.dialog.getByLabel("Why?").fill("<img src=x> the bank asks");
  await confirmAsAda(tab, "Trigger it");
  await tab.dialog.getByRole("link", { name: "leap-day:" }).click();
  await tab.shows("leap-day:", tab.page.locator("h1"));
  const id = await tab.page.innerText("h1");
  await cell.waitFor("the tick", () => runsOf(id)[1] === 1);
  await tab.shows(/triggered by .+ \("<img src=x> the bank asks"\)/);
});

test("a schedule is triggered for a past time, in the browser's zone, only after the dialog has shown that tick [long]", async () => {
  await using tokyo = await browser.newContext({ viewport: WIDE, timezoneId: "Asia/Tokyo" });
  await using ada = await Tab.open(tokyo, `${cell.nodes[0]!.url}/#/topic?name=${payments}`);
  const id = "leap-day:2024-02-29T06:00:00Z";
  const show = async (time: string, text: string | RegExp): Promise<void> => {
    await ada.dialog.getByLabel("in Asia/Tokyo").fill(time);
    await ada.press("Show the tick");
    await ada.shows(text, ada.dialog);
  };
  await ada.press("Trigger");
  await ada.dialog.getByLabel("Your name").fill("Ada");
  await ada.dialog.getByLabel("another past time").check();
  await show("2024-02-30 15:00", /expected a time .* got "2024-02-30 15:00"/);
  await show("2024-02-29 06:00", "or 29 Feb 2024, 15:00:00, got 29 Feb 2024, 06:00:00");
  await show("2020-02-29T06:00:00Z", "leap-day:2020-02-29T06:00:00Z is the tick of");
  await show("2024-02-29 15:00", /is the tick of 29 Feb 2024, 15:00:00, [\d,]+ days ago/);
  expect(await ada.problems()).toEqual([]);
  expect(ada.actions.splice(0)).toMatchObject(Array.from({ length: 4 }, () => ({ dryRun: true })));

  await ada.press("Trigger it");
  await ada.shows("1 triggered", ada.dialog);
  await cell.waitFor("the tick", () => runsOf(id)[1] === 1);
  expect(ada.actions).toEqual([
    { action: "trigger", topic: payments, schedule: "leap-day", at: "2024-02-29T06:00:00.000Z", by: "Ada" },
  ]);
  expect(ada.faults).toEqual([]);
});

/** The long tests run without the others, so nobody may have given a name yet. */
async function confirmAsAda(who: Tab, button: string): Promise<void> {
  await who.shows(button, who.dialog);
  const name = who.dialog.getByLabel("Your name");
  if (await name.isVisible()) await name.fill("Ada");
  await who.press(button);
}

test("a delayed task is cancelled, and another one runs now [long]", async () => {
  await send(
    cell,
    webhooks,
    ["reminder", "invoice"].map((id) => ({ id, runAt: Date.now() + 7_200_000 })),
  );
  await tab.follow("Overview");
  await tab.shows(/^2$/, row(webhooks).locator("[data-name=Delayed]"));
  await find("reminder");
  await tab.shows("Due in 2 h");
  await using colleague = await Tab.open(context, tab.page.url());
  await colleague.press("Run now");
  await tab.press("Cancel task");
  await confirmAsAda(tab, "Cancel it");
  await tab.shows("1 cancelled", tab.dialog);
  await tab.press("Done");
  await confirmAsAda(colleague, "Run it now");
  await colleague.shows("it was cancelled before", colleague.dialog);
  await tab.shows(/cancelled/i, tab.page.locator(".timeline"));

  await find("invoice");
  await tab.shows("invoice", tab.page.locator("h1"));
  await tab.press("Run now");
  await tab.press("Run it now");
  await tab.shows("1 due now", tab.dialog);
  await tab.press("Done");
  await cell.waitFor("the task that was delayed", () => runsOf("invoice")[1] === 1);
  expect(runsOf("reminder")).toEqual([0, 0]);
});

test("with the keyboard alone, a topic is paused and resumed; a task that is cancelled meanwhile does not run", async () => {
  const { keyboard } = tab.page;
  const focused = (): Promise<string> => tab.page.evaluate("document.activeElement.textContent");
  await tab.go("topic", { name: payments });
  await tab.shows("What holds it up");
  await keyboard.press("Tab");
  await keyboard.press("Tab");
  expect(await focused()).toBe("Pause");
  await keyboard.press("Enter");
  await tab.shows("Pause the topic");
  await keyboard.type("the bank moves");
  await keyboard.press("Enter");
  await tab.shows("Done", tab.dialog);
  await keyboard.press("Enter");
  await tab.shows(/Ada paused .*: the bank moves/);

  await send(cell, payments, [{ id: "mistake" }]);
  await send(cell, payments, [{ id: "payment-3" }]);
  await tab.shows(/^Left2$/, tab.page.locator("dl > div"));
  await using watcher = await Tab.open(context, cell.nodes[1]!.url);
  await watcher.shows("waits for an operator to resume", watcher.page.locator(".held"));
  expect(await watcher.problems()).toEqual([]);
  await watcher.shows(`Resume ${payments}`, watcher.page.locator(".health button"));
  await watcher.go("task", { id: "mistake" });
  await watcher.press("Cancel task");
  await watcher.dialog.getByLabel("Force it").check();
  const forced = watcher.page.waitForRequest(
    (request) => request.url().includes("/actions") && !request.postDataJSON().dryRun,
  );
  await watcher.press("Cancel it");
  expect((await forced).postDataJSON()).toMatchObject({ ids: ["mistake"], force: true });
  await watcher.shows("1 cancelled", watcher.dialog);
  expect([runsOf("payment-3"), await focused()]).toEqual([[0, 0], "Resume"]);
  await keyboard.press("Enter");
  await tab.press("Resume it");
  await tab.shows("Done", tab.dialog);
  await keyboard.press("Escape");
  await cell.waitFor("the task that waited", () => runsOf("payment-3")[1] === 1);
  expect(runsOf("mistake")).toEqual([0, 0]);
});

test("a node is killed, and then the page's own: the page says both, and links to the last node", async () => {
  const own = cell.node("n1");
  const last = cell.node("n2");
  const other = cell.node("n3");
  const card = (name: string) => tab.page.locator(".node").filter({ has: tab.page.getByText(name, { exact: true }) });
  await tab.follow("Overview");
  await other.kill();
  await tab.shows("n3", tab.page.locator(".health"));
  await tab.shows("no answer", card("n3"));

  await own.kill();
  await tab.shows("Lost contact with n1", tab.page.getByRole("alert"));
  expect(await tab.page.locator("main button:enabled").count()).toBe(0);
  expect(await tab.problems()).toEqual([]);
  await tab.follow(`n2 at ${last.url}`);
  await tab.shows("Live from n2");
  await tab.shows("no answer", card("n1"));
  expect(tab.failedLoads.splice(0).filter((text) => !text.includes(own.url))).toEqual([]);
});
