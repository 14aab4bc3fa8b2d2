/**
 * Three nodes on Kafka, with the default options. Whatever counts tasks is compared with what the receiver has written
 * down. The tests build on each other.
 */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TaskCount } from "../../../src/admin/api/task-count.ts";
import { DeadLetterHeader } from "../../../src/tasks/records/dead-letter.ts";
import { dayOf, totalsOf } from "../../node/journal/throughput/deploys.ts";
import { deleteRecordsBelow } from "../../support/foreign-client.ts";
import { vouch } from "../../support/vouch-command.ts";
import type { LiveCell, TestNode } from "../../system/e2e/harness/cell.ts";
import { gateFile } from "../../system/e2e/harness/tasks.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";
import type { Payment } from "./deploy-module.ts";
import { openShop, overviewOf, send, tasksOf } from "./shop.ts";

const [DEAD, DELAYED] = [7, 5];
const opened = new AsyncDisposableStack();
let cell: LiveCell;
let tab: Tab;
let beganAt = "";
let sent = 0;
/** The tasks for which the bad release has returned without paying. */
let unpaid = 0;
let replays = 0;

const viewed = (): TestNode => cell.alive().at(-1)!;
const paid = (): string[] => cell.effects().map(({ taskId }) => taskId);

async function ask(...argv: string[]): Promise<string> {
  const { out, err } = await vouch([...argv, "--node", viewed().url]);
  return out + err;
}

const countOf = async (...flags: string[]): Promise<TaskCount> =>
  JSON.parse((await vouch(["list", cell.topic, "--count", "--json", ...flags, "--node", viewed().url])).out);

const dryRun = (since = beganAt): Promise<string> =>
  ask("replay", cell.topic, "--since", since, "--until", new Date().toISOString(), "--dry-run");

/** Each task is sent twice, to two partitions, and every tenth is refused once. */
async function pay(
  count: number,
  payment: Payment = {},
  duplicates: "at once" | "afterwards" = "at once",
): Promise<void> {
  const tasks = tasksOf(count, () => {
    const number = sent++;
    return {
      id: `pay-${number}`,
      key: `customer-${number % 100}`,
      ...payment,
      ...(number % 10 === 0 && { refused: "once" }),
    };
  });
  await send(cell, cell.topic, tasks);
  if (duplicates === "afterwards") await untilAllHaveEnded();
  await send(cell, cell.topic, [...tasks.slice(1), tasks[0]!]);
}

async function untilAllHaveEnded(): Promise<void> {
  const haveEnded = async (): Promise<boolean> => {
    const { executed, dead } = (await countOf()).topics[0]!.tasks;
    return executed === sent && dead === DEAD;
  };
  await cell.settled(180_000);
  await cell.waitFor("the end of all tasks", haveEnded, 120_000);
}

/** Each node reads the journal at its own pace. */
async function onEachNode(what: string, holds: (node: TestNode) => Promise<boolean>): Promise<void> {
  for (const node of cell.alive()) await cell.waitFor(`${what} on ${node.name}`, () => holds(node), 10_000);
}

async function expectPerMinute(count: number): Promise<void> {
  await tab.page.goto(viewed().url);
  await tab.shows(new RegExp(`^${count.toLocaleString("en")}$`), tab.page.locator('[data-name="Per minute"]'));
  await onEachNode(`${count} per minute`, async (node) => (await overviewOf(node)).topics[0]!.perMinute === count);
}

async function expectChartAndTabs(): Promise<void> {
  const ended = sent + DEAD + replays;
  await tab.page.goto(viewed().url);
  await tab.shows(new RegExp(`^${ended.toLocaleString("en")} tasks ended`), tab.page.locator(".legend"));
  await onEachNode(`${ended} in the chart`, async (node) => totalsOf(await dayOf(node, cell.topic))[0] === ended);
  await tab.go("list", { topic: cell.topic });
  const tabs = new RegExp(
    `Running 0 ?Waiting 0 ?Retrying 0 ?Delayed ${DELAYED} ?In doubt 0 ?Finished ?Dead ${DEAD} ?Parked 0`,
  );
  await tab.shows(tabs, tab.page.locator(".tabs"));
}

async function expectCountsToAgree(): Promise<void> {
  const received = new Set(paid()).size;
  expect([paid().length, received + unpaid]).toEqual([received, sent]);
  await expectChartAndTabs();
  const tasks = { executed: sent, dead: DEAD, delayed: DELAYED, total: sent + DEAD + DELAYED };
  expect(await countOf()).toMatchObject({ complete: true, topics: [{ tasks, replays: { total: replays } }] });
}

async function expectAllToAgree(): Promise<void> {
  await expectCountsToAgree();
  expect(await dryRun()).toMatch(new RegExp(`\\b${sent.toLocaleString("en")} would`));
}

beforeAll(async () => {
  beganAt = new Date().toISOString();
  const modules = [join(import.meta.dir, "deploy-module.ts")];
  const options = { effectSettleMs: undefined as never };
  cell = opened.use(await openShop({ topics: ["payments"], partitions: 6, modules, defaultTiming: true, options }));
  tab = await Tab.open(await opened.use(await openBrowser()).newContext({ viewport: WIDE }), viewed().url);
});
afterEach(() => expect(tab.faults.splice(0)).toEqual([]));
afterAll(() => opened.disposeAsync());

test("duplicates and retries count once, and a node that is killed afterwards takes no count with it", async () => {
  await send(cell, cell.topic, [
    ...tasksOf(DEAD, (index) => ({ id: `dead-${index}`, key: "customer-7", refused: "for good" })),
    ...tasksOf(DELAYED, (index) => ({ id: `later-${index}`, key: "customer-7", runAt: Date.now() + 86_400_000 })),
  ]);
  await pay(600);
  await untilAllHaveEnded();
  await cell.nodes[0]!.kill();
  await expectPerMinute(paid().length + DEAD);
  await cell.restartAll();
  await cell.ready();
  await expectAllToAgree();
});

test("the leader is killed in the middle of its work", async () => {
  const leader = await cell.leader();
  const before = paid().length;
  await pay(3_000, { ms: 200 });
  await cell.waitFor("a third of the payments", () => paid().length > before + 1_000);
  await leader.kill();
  await cell.restartAll();
  await cell.ready();
  await untilAllHaveEnded();
  await expectAllToAgree();
});

test("a bad node is replaced by starting the good one first, and the page's replay pays what it has left out", async () => {
  const release = gateFile(cell.folder, "bad-release");
  writeFileSync(release, "");
  const bad = await cell.addNode();
  await cell.nodes[0]!.drain();
  await cell.ready();
  const before = sent;
  // A duplicate that is sent at once can overtake its task, on a good node.
  await pay(300, {}, "afterwards");
  await untilAllHaveEnded();
  const leftOut = sent - paid().length;
  rmSync(release);
  await cell.addNode();
  await pay(300, {}, "afterwards");
  await untilAllHaveEnded();
  expect(await bad.drain()).toBe(0);
  await cell.ready();
  const inPeriod = sent - before;
  await pay(100);
  await untilAllHaveEnded();
  unpaid = sent - paid().length;
  expect([leftOut > 0, unpaid > leftOut]).toEqual([true, true]);
  await expectAllToAgree();

  await tab.go("");
  await tab.page.getByRole("slider").click();
  for (const [label, hasText] of [
    [/^From/, `start of ${bad.name}`],
    [/^Until/, `stop of ${bad.name}`],
  ] as const) {
    const select = tab.page.getByLabel(label);
    await select.selectOption(await select.locator("option", { hasText }).getAttribute("value"));
  }
  const command = (await tab.page.locator(".replay-offer code").innerText()).split(" ").slice(1);
  expect((await vouch(command)).out).toMatch(new RegExp(`\\b${inPeriod} would`));
  await cell.waitFor("a quiet minute", async () => (await overviewOf(viewed())).topics[0]!.perMinute === 0, 90_000);
  expect(await vouch(command.filter((word) => word !== "--dry-run"))).toMatchObject({ code: 0 });
  [unpaid, replays] = [0, inPeriod];
  await expectPerMinute(replays);
  await expectAllToAgree();
}, 400_000);

test("after Kafka has deleted the tasks' records, the counts stay, and a search says what it can find", async () => {
  for (const { partition, logEnd } of await cell.offsets(cell.topic)) await deleteRecordsBelow(cell, partition, logEnd);
  await expectCountsToAgree();
  expect(await dryRun()).toContain(`${sent.toLocaleString("en")} refused (first: its record is gone from the topic`);
  const found = await ask("list", cell.topic, "--key", "customer-7");
  // Payments have a copy in `.later` if they were in doubt after the kill, or have moved to an idle node.
  const moved = (await cell.readSideTopic("later"))
    .filter(({ headers }) => /\bpay-(\d+0)?7$/.test(headers[DeadLetterHeader.taskId] ?? ""))
    .map(({ headers }) => headers[DeadLetterHeader.origin]);
  const copies = DEAD + DELAYED + new Set(moved).size;
  expect(found).toMatch(new RegExp(`\\b${copies} tasks in .*an older task is found only by its copy in \\.later`));
  const finished = await ask("list", cell.topic, "--state", "finished", "--prefix", "pay-359");
  expect(finished.match(/ executed by /g)).toHaveLength(11);
  expect(await ask("task", "pay-3599")).toStartWith("pay-3599: executed");
  await tab.go("key", { key: "customer-7" });
  await tab.shows("dead-1");
});

test("after Kafka has deleted the journal's old rows, a count says so, and is exact for the time since", async () => {
  const journal = { servers: cell.servers, topic: `${cell.name}.journal` };
  const [{ logEnd } = { logEnd: 0 }] = await cell.offsets(journal.topic);
  await pay(50);
  await untilAllHaveEnded();
  await deleteRecordsBelow(journal, 0, logEnd);
  await Bun.sleep(1_000);
  const since = new Date().toISOString();
  await pay(80);
  await cell.waitFor("the payments", () => paid().length === sent);
  await cell.settled();
  await expectChartAndTabs();
  expect(await countOf()).toMatchObject({ complete: false, troubles: [expect.stringContaining("retention")] });
  expect(await countOf("--since", since)).toMatchObject({ complete: true, topics: [{ tasks: { executed: 80 } }] });
  expect(await dryRun()).toContain("where the journal begins");
  expect(await dryRun(since)).toMatch(/\b80 would/);
});
