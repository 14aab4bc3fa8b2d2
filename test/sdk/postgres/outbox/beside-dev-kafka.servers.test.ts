import { expect, test } from "bun:test";
import { join } from "node:path";
import { freeListeners } from "../../../../src/cli/demo/cell.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import { ROOT } from "../../../support/cluster-node.ts";
import { sharedServers, TEST_TIMING } from "../../../support/cluster-servers.ts";
import { VOUCH } from "../../../support/program.ts";
import { startPostgres } from "../../../support/servers/postgres.ts";
import { freePort, startProcess, temporaryFolder } from "../../../support/servers/processes.ts";
import { LIMIT_MS, newDatabase, until } from "./support.ts";

const TASKS = 100;

test(
  "three nodes run each task of their outbox once, through a kill, beside vouch dev on the same database [long]",
  async () => {
    await using stack = new AsyncDisposableStack();
    const [{ kafka, zookeeper }, serverUrl] = await Promise.all([sharedServers(), startPostgres(stack)]);
    const { url, pool, column, left } = await newDatabase(stack, serverUrl);
    await pool.query("CREATE TABLE mails (order_id int, ran_in text DEFAULT current_setting('application_name'))");
    const name = `outbox-owner-${Date.now()}`;
    const log = stack.adopt(openKafkaTaskLog({ brokers: [kafka.brokers], clientId: name, onWarning() {} }), (each) =>
      each.close(),
    );
    const admin = log.admin();
    await admin.createTopic(name, 3);
    const { path } = stack.use(await temporaryFolder("vouch-outbox"));
    const config = join(path, "config.json");
    const cell = { kafkaBrokers: kafka.brokers, zookeeper: zookeeper.address, cell: name, kafkaGroupId: name };
    await Bun.write(config, JSON.stringify({ ...TEST_TIMING, ...cell, startAt: "earliest" }));
    const start = (command: "run" | "dev", ...flags: string[]) => {
      const env = { DATABASE_URL: `${url}?application_name=${command}`, MAILS_TOPIC: name };
      const argv = [...VOUCH, command, join(ROOT, "test/sdk/postgres/outbox/mail-tasks.ts"), ...flags];
      return stack.use(startProcess(command, argv, { cwd: path, env }));
    };
    const dev = start("dev", "--http-listen", `127.0.0.1:${await freePort()}`);
    const nodes = ["a", "b", "c"].map((id) =>
      start("run", "--config", config, "--node-id", id, ...freeListeners().flags),
    );
    await Promise.all(nodes.map((node) => node.waitForOutput(/this cell owns/, LIMIT_MS)));
    await dev.waitForOutput(/tasks are kept in/, LIMIT_MS);

    // The victim dies between a write to Kafka and its DELETE, so rows keep coming until it has had a batch.
    const victim = nodes[0]!;
    const committed: number[] = [];
    await until("the kill", async () => {
      const order = committed.length;
      await pool.query("INSERT INTO vouch_outbox (topic, payload, key) VALUES ($1, $2, $2)", [name, String(order)]);
      if (committed.push(order) === TASKS / 2) victim.kill("SIGUSR2");
      return committed.length >= TASKS && !victim.alive();
    });
    await until("an empty outbox", async () => (await left()).length === 0);
    const offsets = () => admin.groupOffsets(name, name);
    await until("the commits", async () => (await offsets()).every((each) => each.committed === each.logEnd));
    await until("the tasks", async () => (await column("SELECT 1 FROM mails")).length >= committed.length);
    expect(await column("SELECT DISTINCT ran_in FROM mails")).toEqual(["run"]);
    expect(await column("SELECT order_id FROM mails ORDER BY 1")).toEqual(committed);
    expect((await offsets()).reduce((sum, { logEnd }) => sum + logEnd, 0)).toBeGreaterThan(committed.length);
    await dev.waitForOutput(/belongs to another cell.* hand it over: UPDATE .*;/, LIMIT_MS);
    dev.kill("SIGTERM");
    expect(await dev.exited, dev.output()).toBe(0);
  },
  3 * LIMIT_MS,
);
