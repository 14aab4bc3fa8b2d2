/** The dashboard and the commands in a cell of two of today's nodes and one of 0.9.0. Needs the repository's history. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { openBrowser, Tab, WIDE } from "../../admin/dashboard/browser.ts";
import { type ClusterServers, NEVER_KILLED } from "../../support/cluster-servers.ts";
import { startKafka } from "../../support/servers/kafka.ts";
import type { ChildProcess } from "../../support/servers/processes.ts";
import { partialFake } from "../../support/typed.ts";
import { addressOf, PaymentCell, TODAY } from "./cell.ts";

let kafka: Awaited<ReturnType<typeof startKafka>>;
let browser: Browser;
beforeAll(async () => void ([kafka, browser] = await Promise.all([startKafka(NEVER_KILLED), openBrowser()])), 120_000);
afterAll(() => Promise.all([browser.close(), kafka[Symbol.asyncDispose]()]));

const PARTITIONS = [0, 1, 2, 3, 4, 5];
const OLD_NODE_MISSING = "the tasks of node old are missing: it is of an older release";

/** Each node gets some tasks of each kind. The commands of `cell` go to one of today's nodes. */
async function startMixedCell(cell: PaymentCell, leader: string): Promise<void> {
  cell.coordinator = "kafka";
  const [topic, mails] = [cell.name, `${cell.name}-mails`];
  for (const name of [topic, mails]) await cell.admin.createTopic(name, PARTITIONS.length);
  const old = await cell.checkOut("61217003");
  const setting = { module: join(import.meta.dir, "screens-tasks.ts"), options: { startAt: "earliest" } };
  const start = (id: string): ChildProcess => cell.start(id, { ...setting, root: id === "old" ? old : TODAY });
  const first = start(leader);
  await cell.waitFor("the election", () => first.output().includes(`${leader} leads epoch`));
  for (const id of ["old", "n1", "n2"]) if (id !== leader) start(id);
  const ownsPartition = async (node: ChildProcess): Promise<boolean> => {
    if (!(await cell.isReady(node))) return false;
    const status = await (await fetch(`http://${addressOf(node)}/status`)).json();
    return status.core.partitions.some(({ pid }: { pid: number }) => pid < PARTITIONS.length);
  };
  await cell.waitFor("a partition on each node", async () =>
    (await Promise.all(cell.nodes.map(ownsPartition))).every(Boolean),
  );
  const producer = cell.log.producer();
  for (const name of ["paid", "dead", "retrying", "parked"]) {
    const records = PARTITIONS.map((partition) => {
      return { partition, key: name, value: JSON.stringify({ name }), headers: { "task-id": `${name}-${partition}` } };
    });
    await producer.send(name === "parked" ? mails : topic, records);
  }
  await producer.close();
  await cell.waitFor("all tasks, and a scheduled run", async () => {
    const status = await cell.command(["status"]).nothrow().text();
    return [/ 6 +6 +0$/m, /-mails .* 0 +6$/m, /^Last runs of interest.*executed/m].every((line) => line.test(status));
  });
}

test.each(["old", "n1"])(
  "under the leader %s, the screens show all tasks, and the count of retries as unknown",
  async (leader) => {
    await using cell = await PaymentCell.open(`led-by-${leader}`, partialFake<ClusterServers>({ kafka }));
    await startMixedCell(cell, leader);
    const topic = cell.name;

    expect(await cell.command(["status"]).nothrow().text()).toMatch(/^led-by-\w+ +\? +0 +\? +6 +6 +0$/m);
    const retrying = await cell.command(["list", "--state", "retrying"]).nothrow();
    expect([retrying.exitCode, retrying.stderr.toString()]).toEqual([4, expect.stringContaining(OLD_NODE_MISSING)]);
    for (const root of [await cell.checkOut("61217003"), TODAY]) {
      const vouch = (...argv: string[]): Promise<string> => cell.command(argv, root).text();
      expect(await vouch("status")).toMatch(/Unresolved: .*6 parked/);
      expect((await vouch("list", "--state", "delayed")).match(/ retrying-\d /g)).toHaveLength(6);
      expect((await vouch("list", "--key", "retrying")).match(/ retrying-\d /g)).toHaveLength(6);
      expect((await vouch("history", topic)).match(/\(task paid-\d\) +executed/g)).toHaveLength(6);
      expect(await vouch("failed")).toContain("6 dead in");
      expect(await vouch("task", "retrying-0")).toContain("Error: the bank is down");
      expect(await vouch("rerun", topic, "--all", "--dry-run")).toContain("6 would");
    }

    await using context = await browser.newContext({ viewport: WIDE });
    await using tab = await Tab.open(context, `http://${addressOf(cell.nodes.at(-1)!)}`);
    const row = tab.page.locator("tr", { has: tab.page.getByRole("link", { name: topic, exact: true }) });
    for (const [name, figure] of Object.entries({ Delayed: /^6$/, Retrying: /^\?$/, Left: /^\?$/ }))
      await tab.shows(figure, row.locator(`td[data-name="${name}"]`));
    await tab.shows("✓", tab.page.locator(".scheduled"));

    const lists = { "": "retrying", delayed: "retrying", finished: "paid", dead: "dead", parked: "parked" };
    for (const [state, name] of Object.entries(lists)) {
      await tab.go("list", { state });
      for (const partition of PARTITIONS) await tab.shows(`${name}-${partition}`, tab.page.locator("tbody"));
      await tab.shows(/Retrying \?\s*Delayed 6/, tab.page.locator(".tabs"));
    }
    for (const state of ["running", "waiting", "in-doubt"]) {
      await tab.go("list", { state });
      await tab.shows("None.");
    }
    await tab.go("list", { state: "retrying" });
    await tab.shows(OLD_NODE_MISSING);
    for (const [name, word] of Object.entries({
      paid: "Executed",
      dead: "Dead",
      retrying: "Retrying",
      parked: "Parked",
    }))
      for (const partition of PARTITIONS) {
        await tab.go("task", { id: `${name}-${partition}` });
        await tab.shows(`${name}-${partition}`, tab.page.locator("h1"));
        await tab.shows(word, tab.page.locator(".task-headline"));
      }
    expect([tab.faults, tab.failedLoads]).toEqual([[], []]);

    // A command of 0.9.0 closes tasks that nodes of both releases have parked.
    const close = ["close", `${topic}-mails`, ...PARTITIONS.map((partition) => `parked-${partition}`), "--happened"];
    expect(await cell.command(close, await cell.checkOut("61217003")).text()).toContain("6 closed");
  },
  400_000,
);
