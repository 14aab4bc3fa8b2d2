import { expect, test } from "bun:test";
import { join } from "node:path";
import { Pool } from "pg";
import { openStage } from "../../../bench/harness/stage.ts";
import { freeListeners } from "../../../src/cli/demo/cell.ts";
import { DEMO_TIMING } from "../../../src/cli/demo/plan.ts";
import { createClient } from "../../../src/sdk/client/index.ts";
import { quarantineMs } from "../../../src/core/protocol/settings.ts";
import { TABLE_SQL } from "../../../src/sdk/postgres/index.ts";
import { ROOT } from "../../support/cluster-node.ts";
import { startPostgres } from "../../support/servers/postgres.ts";
import { startProcess, temporaryFolder, waitUntil } from "../../support/servers/processes.ts";
import { cuttingRelay } from "./support.ts";

const ACCOUNTS = 1_000;
const WAVE = 2_000;
const LIMIT_MS = 240_000;

test("10,000 transfers add up through kills, nodes frozen beyond their quarantine, and cut answers to COMMIT", async () => {
  await using stack = new AsyncDisposableStack();
  const { kafka, zookeeper, admin } = stack.use(await openStage(false));
  await admin.createTopic("transfers", 6);
  const connectionString = await startPostgres(stack);
  const pool = stack.adopt(new Pool({ connectionString }), (each) => each.end());
  await pool.query(`${TABLE_SQL} CREATE TABLE accounts (id int PRIMARY KEY, cents int);
    INSERT INTO accounts SELECT n, 0 FROM generate_series(0, ${ACCOUNTS - 1}) n`);
  const rows = async (): Promise<number> => (await pool.query("SELECT count(*)::int FROM vouch_tasks")).rows[0].count;
  const relay = stack.use(await cuttingRelay(connectionString, 50));

  const config = join(stack.use(await temporaryFolder("vouch-transfers")).path, "config.json");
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
  const listeners = Array.from({ length: 3 }, freeListeners);
  const run = [
    process.execPath,
    join(ROOT, "node.ts"),
    "run",
    join(import.meta.dir, "transfer-tasks.ts"),
    "--config",
    config,
  ];
  const start = (i: number) =>
    stack.use(
      startProcess(`n${i}`, [...run, "--node-id", `n${i}`, ...listeners[i]!.flags], {
        env: { TRANSFERS_URL: relay.url },
      }),
    );
  const nodes = [0, 1, 2].map(start);
  await Promise.all(nodes.map((node) => node.waitForOutput(/registered/, LIMIT_MS)));
  stack.adopt(
    setInterval(() => nodes.forEach((node, i) => node.alive() || stack.disposed || (nodes[i] = start(i))), 500),
    clearInterval,
  );
  const options = { kafkaBrokers: kafka.brokers, node: listeners.map(({ url }) => url), timeoutMs: LIMIT_MS };
  const client = stack.adopt(createClient(options), (each) => each.close());

  const freeze = async (i: number, ms: number): Promise<void> => {
    nodes[i]!.kill("SIGUSR2");
    await nodes[i]!.waitForOutput(/freezes/, LIMIT_MS);
    await Bun.sleep(ms);
    nodes[i]!.kill("SIGCONT");
  };
  const faults: (() => Promise<void> | void)[] = [
    () => freeze(0, 2 * quarantineMs(DEMO_TIMING)), // its transactions are still open when it wakes
    () => freeze(1, 4 * quarantineMs(DEMO_TIMING)), // PostgreSQL has ended them
    () => nodes[2]!.kill("SIGKILL"),
    () => nodes[0]!.kill("SIGKILL"),
    () => nodes.forEach((node) => node.kill("SIGKILL")),
  ];
  const balances = Array.from({ length: ACCOUNTS }, () => 0);
  for (const [wave, fault] of faults.entries()) {
    const tasks = Array.from({ length: WAVE }, (_, i) => {
      const id = wave * WAVE + i;
      // Even accounts pay odd ones, so no repeated transfer can undo another.
      const payload = { from: (id * 2) % ACCOUNTS, to: (id * 14 + 1) % ACCOUNTS, cents: 1 + id };
      balances[payload.from]! -= payload.cents;
      balances[payload.to]! += payload.cents;
      return { id, key: id, payload };
    });
    await client.sendMany("transfers", tasks);
    const ends = Promise.all(tasks.map(({ id }) => client.wait("transfers", id)));
    await waitUntil("the wave to begin", async () => (await rows()) > wave * WAVE + 100, LIMIT_MS);
    expect(await rows()).toBeLessThan((wave + 1) * WAVE);
    await fault();
    expect((await ends).filter(({ outcome }) => outcome !== "executed")).toEqual([]);
  }
  expect((await pool.query("SELECT cents FROM accounts ORDER BY id")).rows.map(({ cents }) => cents)).toEqual(balances);
  expect(await rows()).toBe(10_000);
  expect(relay.cuts()).toBeGreaterThan(150);
}, 900_000);
