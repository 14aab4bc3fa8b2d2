/** A bad deploy is rolled back, and the operator finds its period in the chart. The tests build on each other. */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Throughput } from "../../../src/admin/api/throughput.ts";
import type { LiveCell } from "../../system/e2e/harness/cell.ts";
import { gateFile } from "../../system/e2e/harness/tasks.ts";
import { vouch } from "../../support/vouch-command.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";
import { openShop, send, tasksOf } from "./shop.ts";

const opened = new AsyncDisposableStack();
let cell: LiveCell;
let tab: Tab;
let payments = "";
let mails = "";

const tasks = (name: string, count: number) => tasksOf(count, (index) => ({ id: `${name}-${index}` }));
const plot = () => tab.page.getByRole("slider");
const command = () => tab.page.locator(".replay-offer code");
const run = (line: string) => vouch(line.split(" ").slice(1));

async function deploy(): Promise<void> {
  await cell.drainCleanly();
  await cell.restartAll();
  await cell.ready();
}

async function pay(name: string, count: number): Promise<void> {
  await send(cell, payments, tasks(name, count));
  await cell.settled();
}

beforeAll(async () => {
  const modules = [join(import.meta.dir, "deploy-module.ts")];
  const options = { singleNode: true, effectSettleMs: 0 };
  const shop = openShop({ embedded: true, nodes: 1, topics: ["payments", "mails"], modules, options });
  const [browser] = await Promise.all([
    openBrowser().then((chromium) => opened.use(chromium)),
    shop.then((started) => (cell = opened.use(started))),
  ]);
  [payments = "", mails = ""] = cell.topics;
  await pay("before", 20);
  writeFileSync(gateFile(cell.folder, "bad-release"), "");
  await deploy();
  await pay("unpaid", 12);
  rmSync(gateFile(cell.folder, "bad-release"));
  await deploy();
  await pay("after", 1); // the check has missed the unpaid tasks, and is believed again when it finds this one
  const { url } = cell.nodes[0]!;
  const day = async (): Promise<Throughput> => (await fetch(`${url}/throughput`)).json() as Promise<Throughput>;
  await cell.waitFor("three starts", async () => (await day()).starts.length === 3);
  const permissions = ["clipboard-read"];
  const context = await browser.newContext({
    viewport: WIDE,
    hasTouch: true,
    timezoneId: "Asia/Kathmandu",
    permissions,
  });
  tab = await Tab.open(context, url);
});
afterEach(() => expect([...tab.faults.splice(0), ...tab.failedLoads.splice(0)]).toEqual([]));
afterAll(() => opened.disposeAsync());

test("after the rollback, the chart has the tasks before it, the starts, and the browser's clock times", async () => {
  await tab.shows("33 tasks ended", tab.page.locator(".legend"));
  await tab.shows(/3 node starts \d\d:\d\d/, plot());
  expect(await plot().locator(".start").count()).toBe(3);
  expect(await plot().locator(".unknown").count()).toBe(1); // before the cell's first start
  const times = await tab.page.locator(".axis-x span").allInnerTexts();
  expect(times.length).toBeGreaterThanOrEqual(5);
  expect(times.filter((time) => !/^\d\d:\d0$/.test(time))).toEqual([]);
});

test("the keyboard selects the time between two starts, and the copied command pays just its tasks", async () => {
  await plot().focus();
  const startsOf = async (): Promise<number> => Number(await plot().getAttribute("aria-valuenow"));
  const { starts } = (await (await fetch(`${cell.nodes[0]!.url}/throughput`)).json()) as Throughput;
  await tab.page.keyboard.press("End");
  while ((await startsOf()) > starts[1]!.atMs) await tab.page.keyboard.press("PageUp");
  await tab.page.keyboard.press("Shift+PageDown");
  // The first topic by its name has had no task.
  expect(await tab.page.getByLabel("Topic to replay").inputValue()).toBe(payments);
  await tab.shows(`vouch replay ${payments} --since`, command());
  expect(await tab.problems()).toEqual([]);

  await tab.press("Copy");
  const copied = await tab.page.evaluate<string>("navigator.clipboard.readText()");
  expect(copied).toBe(await command().innerText());
  expect(copied).toEndWith(" --dry-run");
  expect(await run(copied)).toMatchObject({ code: 0, out: expect.stringMatching(/\b12 would/) });
  expect((await run(copied)).out).toMatch(/only\s+if\s+the\s+topic's\s+check\s+finds\s+no\s+effect/);
  expect(cell.effects().length).toBe(21);

  expect(await run(copied.replace(" --dry-run", ""))).toMatchObject({ code: 0 });
  await cell.waitFor("the payments", () => cell.effects().length >= 33);
  const paid = cell.effects().map(({ taskId }) => taskId);
  expect(paid.sort()).toEqual(
    [...tasks("before", 20), ...tasks("unpaid", 12), ...tasks("after", 1)].map(({ id }) => id).sort(),
  );
  await plot().press("Escape");
  await command().waitFor({ state: "detached" });
});

test("a click lists starts and stops, and two choices select from the bad release's start to its stop", async () => {
  const { starts, stops } = (await (await fetch(`${cell.nodes[0]!.url}/throughput`)).json()) as Throughput;
  const [deployMs, rollbackMs] = [starts[1]!.atMs, stops[1]!.atMs];
  await plot().click();
  await tab.page.getByLabel(/^From/).selectOption(String(deployMs));
  await tab.page.getByLabel(/^Until/).selectOption(String(rollbackMs));
  await tab.page.getByLabel("Topic to replay").selectOption(payments);
  await tab.shows("This topic has a check: code that looks up");
  const times = (await command().innerText()).match(/\S+Z/g)!;
  expect(times.map((time) => Date.parse(time))).toEqual([deployMs, rollbackMs]);
  await tab.press("Clear");
});

test("the dialog of a replay says that the topic has a check", async () => {
  await tab.go("task", { id: "before-1" });
  await tab.press("Replay");
  await tab.shows("This topic has a check", tab.dialog);
  expect(await tab.dialog.locator(":checked").count()).toBe(0);
  await tab.press("Back");
  await tab.go("");
});

test("a mouse selects from before the journal to beyond the present, and the command still runs", async () => {
  const { x, y, width } = (await plot().boundingBox())!;
  await tab.page.mouse.move(x + width / 10, y + 20);
  await tab.shows("? tasks ended", tab.page.locator(".legend"));
  await tab.page.mouse.down();
  expect(await tab.page.getByLabel("Topic to replay").inputValue()).toBe("");
  await tab.page.mouse.move(x + width + 10, y + 20, { steps: 3 });
  await tab.page.mouse.up();
  await tab.page.getByLabel("Topic to replay").selectOption(payments);
  await tab.shows("begins only at");
  expect(await run(await command().innerText())).toMatchObject({ code: 0, err: "" });
});

test("a finger selects on a topic's page, and without a check there is no command until the operator chooses", async () => {
  await tab.go("topic", { name: mails });
  await tab.shows(mails, tab.page.locator("h1"));
  await tab.shows(/^0 tasks ended/, tab.page.locator(".legend"));
  const { x, y, width } = (await plot().boundingBox())!;
  const screen = await tab.page.context().newCDPSession(tab.page);
  const touch = (type: "touchStart" | "touchMove" | "touchEnd", ...shares: number[]): Promise<unknown> =>
    screen.send("Input.dispatchTouchEvent", {
      type,
      touchPoints: shares.map((at) => ({ x: x + at * width, y: y + 20 })),
    });
  await touch("touchStart", 0.5);
  for (const share of [0.6, 0.8, 1.005]) await touch("touchMove", share);
  await touch("touchEnd");
  await tab.shows("has no check");
  expect([await command().count(), await tab.page.locator("input:checked").count()]).toEqual([0, 0]);
  await tab.page.getByLabel("None of them had its effect").check();
  expect(await run(await command().innerText())).toMatchObject({ code: 0, err: "" });
  expect(await tab.problems()).toEqual([]);
});

test("after a kill, the chart has all tasks, and its failed attempts do not look exact [long]", async () => {
  await tab.go("");
  await tab.shows(/^\d+ tasks ended/, tab.page.locator(".legend"));
  const before = Number(await tab.page.locator(".legend .ended b").innerText());
  await tab.page.goto("about:blank");
  await pay("uncounted", 6);
  await cell.nodes[0]!.kill();
  await cell.restartAll();
  await cell.ready();
  await tab.page.goto(cell.nodes[0]!.url);
  await tab.shows(new RegExp(`^${before + 6} tasks ended\\? attempts failed`), tab.page.locator(".legend"));

  await plot().click();
  const { starts } = (await (await fetch(`${cell.nodes[0]!.url}/throughput`)).json()) as Throughput;
  await tab.page.getByLabel(/^From/).selectOption(String(starts[2]!.atMs));
  await tab.page.getByLabel(/^Until/).selectOption("the present");
  const untilMs = Date.parse((await command().innerText()).match(/\S+Z/g)![1]!);
  expect(untilMs).toBeGreaterThan(starts[3]!.atMs);
  expect(await run(await command().innerText())).toMatchObject({ code: 0, err: "" });
});

test("a bad release without a check is killed: the page offers its last row, and no mail goes out twice [long]", async () => {
  const [unsent, sent] = [tasks("unsent", 388), tasks("sent", 259)];
  const node = cell.nodes[0]!;
  await tab.page.goto("about:blank");
  writeFileSync(gateFile(cell.folder, "bad-release"), "");
  await deploy();
  await send(cell, mails, unsent);
  await cell.settled();
  await node.kill();
  rmSync(gateFile(cell.folder, "bad-release"));
  await cell.restartAll();
  await cell.ready();
  await send(cell, mails, sent);
  await cell.settled();
  const { starts } = (await (await fetch(`${node.url}/throughput`)).json()) as Throughput;
  const runs = tab.page.locator(".executed-by");
  const [bad, good] = [388, 259].map((count) => String.raw`${count} tasks by ${node.name} \(started .+\), until .+`);
  const both = new RegExp(String.raw`${bad}\s*${good}\s*Those that a good release`);

  await tab.page.goto(node.url);
  await tab.go("task", { id: "sent-1" });
  await tab.press("Replay");
  await tab.shows(`1 task by ${node.name} (started`, tab.dialog);
  await tab.press("Back");

  await tab.go("topic", { name: mails });
  await tab.shows(/^647 tasks ended/, tab.page.locator(".legend"));
  await plot().click();
  await tab.page.getByLabel(/^From/).selectOption(String(starts.at(-2)!.atMs));
  const until = tab.page.getByLabel(/^Until/);
  await until.selectOption("the present");
  await tab.shows(both, runs);
  await tab.page.getByLabel("None of them had its effect").check();
  expect((await run(await command().innerText())).out).toMatch(both);

  const lastRow = until.locator("option", { hasText: `last row of ${node.name}, which was killed` });
  await until.selectOption(await lastRow.getAttribute("value"));
  await tab.shows(new RegExp(`^Executed so far:\\s*${bad}$`), runs);
  await tab.page.mouse.move(0, 0);
  await tab.shows(/^388 tasks ended/, tab.page.locator(".legend"));
  await tab.picture("selection");
  expect(await tab.problems()).toEqual([]);
  const { code, out } = await run((await command().innerText()).replace(" --dry-run", ""));
  expect(out).toMatch(
    new RegExp(`^These tasks run even if no check can tell. Executed so far:\\n  ${bad}\\n388 executed`),
  );
  expect(code).toBe(0);
  const mailed = cell.effects().flatMap(({ taskId }) => (taskId.includes("sent-") ? taskId : []));
  expect(mailed.sort()).toEqual([...unsent, ...sent].map(({ id }) => id).sort());
});
