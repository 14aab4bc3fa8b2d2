import { expect, test } from "bun:test";
import { join } from "node:path";
import { openStage } from "../../../../bench/harness/stage.ts";
import { freeListeners } from "../../../../src/cli/demo/cell.ts";
import { DEMO_TIMING } from "../../../../src/cli/demo/plan.ts";
import { VOUCH } from "../../../support/program.ts";
import { startPostgres } from "../../../support/servers/postgres.ts";
import { startProcess, waitUntil } from "../../../support/servers/processes.ts";
import { newDatabase } from "./support.ts";

const TRANSACTIONS = 10_000;
const LIMIT_MS = 300_000;

test("of 10,000 transactions, each committed task runs once and in order, through kills and a restart of the broker", async () => {
  await using stack = new AsyncDisposableStack();
  const { kafka, zookeeper, admin, folder } = stack.use(await openStage(false));
  await admin.createTopic("mails", 6);
  const { url, pool, column, left } = await newDatabase(stack, await startPostgres(stack));
  await pool.query(
    "CREATE SEQUENCE begun; CREATE TABLE mails (turn serial, order_id int); CREATE INDEX ON mails (order_id)",
  );
  const until = (what: string, condition: () => boolean | Promise<boolean>) =>
    waitUntil(what, condition, LIMIT_MS, 200);
  const count = async (query: string): Promise<number> => Number((await column(query))[0]);

  const config = join(folder, "config.json");
  const servers = {
    kafkaBrokers: kafka.brokers,
    kafkaGroupId: "vouch",
    zookeeper: zookeeper.address,
    startAt: "earliest",
  };
  await Bun.write(
    config,
    JSON.stringify({ ...DEMO_TIMING, kafkaSessionMs: 6_000, kafkaRebalanceMs: 6_000, ...servers }),
  );
  const run = [...VOUCH, "run", join(import.meta.dir, "mail-tasks.ts"), "--config", config];
  const listeners = Array.from({ length: 3 }, freeListeners);
  const env = { DATABASE_URL: url };
  const start = (i: number) =>
    stack.use(startProcess(`n${i}`, [...run, "--node-id", `n${i}`, ...listeners[i]!.flags], { env }));
  const nodes = [0, 1, 2].map(start);
  const registered = () => Promise.all(nodes.map((node) => node.waitForOutput(/registered/, LIMIT_MS)));
  await registered();
  const restartEnded = () => nodes.forEach((node, i) => node.alive() || stack.disposed || (nodes[i] = start(i)));
  stack.adopt(setInterval(restartEnded, 500), clearInterval);
  const startShop = () =>
    stack.use(startProcess("shop", [process.execPath, join(import.meta.dir, "shop.ts"), url, String(TRANSACTIONS)]));

  const faults: (() => Promise<void> | void)[] = [
    async () => {
      const [node] = nodes;
      node!.kill("SIGUSR2");
      await node!.exited;
    },
    () => nodes[1]!.kill("SIGKILL"),
    async () => {
      await kafka.kill("SIGKILL");
      await until("a backlog", async () => (await left()).length > 1_000);
      await kafka.restart();
    },
    () => nodes.forEach((node) => node.kill("SIGKILL")),
  ];
  let shop = startShop();
  for (const [index, fault] of faults.entries()) {
    await until("more orders", async () => (await count("SELECT last_value FROM begun")) > 1_000 + index * 2_000);
    shop.kill("SIGKILL");
    await shop.exited;
    shop = startShop();
    await fault();
  }
  expect(await shop.exited, shop.output()).toBe(0);

  const committed = await column("SELECT id FROM orders ORDER BY id");
  await until("an empty outbox", async () => (await left()).length === 0);
  const offsets = () => admin.groupOffsets("vouch", "mails");
  await until("the commits", async () => (await offsets()).every(({ committed, logEnd }) => committed === logEnd));
  await until("the mails", async () => (await count("SELECT count(*) FROM mails")) >= committed.length);
  expect(await column("SELECT order_id FROM mails ORDER BY order_id")).toEqual(committed);
  const overtaken = `SELECT id FROM (SELECT id, lag(id) OVER (PARTITION BY email ORDER BY turn) AS before
    FROM orders JOIN mails ON order_id = id) AS pairs WHERE before > id`;
  expect(await column(overtaken)).toEqual([]);
  // Each kill of the shop takes up to four open transactions with it.
  expect(committed.length).toBeGreaterThanOrEqual(6_667 - 4 * faults.length);
  const records = (await offsets()).reduce((sum, { logEnd }) => sum + logEnd, 0);
  expect(records).toBeGreaterThan(committed.length);
  console.log(`${committed.length} committed tasks ran once, from ${records} records`);
}, 900_000);
