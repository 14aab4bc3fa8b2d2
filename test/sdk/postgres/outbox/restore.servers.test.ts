/** Production's dump is loaded into the database of staging, whose relay keeps running. */
import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { $ } from "bun";
import { findPostgres } from "../../../../scripts/setup/programs.ts";
import { startPostgres } from "../../../support/servers/postgres.ts";
import { temporaryFolder } from "../../../support/servers/processes.ts";
import {
  AS_OF_0_4_0,
  insert,
  newDatabase,
  newRelayUser,
  numbered,
  openPool,
  EMPTY_THE_COPY,
  until,
  watchRelay,
} from "./support.ts";

const servers = new AsyncDisposableStack();
afterAll(() => servers.disposeAsync());
const serverUrl = await startPostgres(servers);
const folder = servers.use(await temporaryFolder("vouch-dumps")).path;

const OWNS = /this cell owns/;
const FOREIGN = /belongs to another cell \(group "production"/;
const RESTORING = /is being restored.* run: (.*)/;
const COPIED = numbered("production-", 50);
const NO_POLICIES = "DROP POLICY anyone_reads ON vouch_outbox_owner; DROP POLICY anyone_claims ON vouch_outbox_owner;";
const AS_OF_AN_ORM = `${NO_POLICIES} ALTER TABLE vouch_outbox_owner DROP CONSTRAINT vouch_outbox_owner_singleton_check;`;
const NO_KEY = "ALTER TABLE vouch_outbox_owner DROP CONSTRAINT vouch_outbox_owner_pkey;";

/**
 * Two tables whose rows load only when the test frees a lock, as if they were huge. By their names, and with `--jobs`
 * by their sizes, they are loaded between the outbox and its owner.
 */
const SLOW_TABLES = ["a", "b"]
  .map(
    (name) => `CREATE TABLE vouch_outbox_${name} (n int CHECK (pg_advisory_xact_lock_shared(1)::text = ''));
    INSERT INTO vouch_outbox_${name} SELECT generate_series(1, 300);`,
  )
  .join("");

type Database = Awaited<ReturnType<typeof newDatabase>>;
type Watched = ReturnType<typeof watchRelay>;

/** Resolves with the exit code and the errors. */
async function run(program: string, ...args: string[]): Promise<[code: number, errors: string]> {
  const { exitCode, stderr } = await $`${join(findPostgres()!, program)} ${args}`.nothrow().quiet();
  return [exitCode, stderr.toString()];
}

async function dumpProduction(name: string, change: string): Promise<{ url: string; archive: string; script: string }> {
  const { url, pool } = await newDatabase(servers, serverUrl);
  await pool.query(
    `${SLOW_TABLES} ${change} INSERT INTO vouch_outbox_owner VALUES (true, 'uuid-production', 'production')`,
  );
  await insert(pool, COPIED, "orders", "k".repeat(1_000));
  await pool.query("ANALYZE");
  const [archive, script] = [join(folder, `${name}.dump`), join(folder, `${name}.sql`)];
  expect(await run("pg_dump", "--format=custom", "--file", archive, url)).toEqual([0, ""]);
  expect(await run("pg_dump", "--clean", "--if-exists", "--file", script, url)).toEqual([0, ""]);
  return { url, archive, script };
}

const { url: productionUrl, archive, script } = await dumpProduction("usual", "");
const ofOrm = await dumpProduction("orm", AS_OF_AN_ORM);
const CLEAN = ["--clean", "--if-exists"];

/** Resolves when the restore waits at the slow tables. The function that it returns lets the restore finish. */
async function beginRestore(
  stack: AsyncDisposableStack,
  { url, pool, column }: Database,
  [program, ...args]: readonly string[],
) {
  const gate = stack.adopt(await pool.connect(), (own) => own.release(true));
  await gate.query("SELECT pg_advisory_lock(1)");
  const ended = run(program!, "--dbname", url, ...args);
  const waiting = "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'";
  await until("the slow tables", async () => (await column(waiting)).length > 0);
  return async (): Promise<void> => {
    await gate.query("SELECT pg_advisory_unlock(1)");
    expect(await ended).toEqual([0, ""]);
  };
}

/** Also ends when a row is sent, so that a failure comes at once. */
async function expectRefusal({ relay, sent }: Watched, alarm: RegExp): Promise<void> {
  await until(String(alarm), () => sent.length > 0 || relay.problems().some(([, text]) => alarm.test(text)));
  expect(sent).toEqual([]);
}

async function expectOnlyOwnRowsAreSent({ pool, column, left }: Database, staging: Watched): Promise<void> {
  await expectRefusal(staging, FOREIGN);
  expect([await left(), await column("SELECT group_id FROM vouch_outbox_owner")]).toEqual([COPIED, ["production"]]);
  await pool.query(EMPTY_THE_COPY);
  await insert(pool, ["own"]);
  await until("the row", () => staging.sent.length > 0);
  expect(staging.sent).toEqual(["own"]);
}

test.concurrent.each([
  ["pg_restore --clean", ["pg_restore", ...CLEAN, archive], RESTORING, true],
  ["pg_restore --clean, under the embedded log,", ["pg_restore", ...CLEAN, archive], RESTORING, false],
  ["pg_restore --jobs", ["pg_restore", ...CLEAN, "--jobs=2", archive], RESTORING, true],
  ["pg_restore --jobs of an ORM's tables", ["pg_restore", ...CLEAN, "--jobs=2", ofOrm.archive], RESTORING, true],
  ["pg_restore --single-transaction", ["pg_restore", ...CLEAN, "--single-transaction", archive], /has locked/, true],
  ["psql", ["psql", "--no-psqlrc", "--file", script], RESTORING, true],
  ["psql, with an ORM's tables,", ["psql", "--no-psqlrc", "--file", ofOrm.script], RESTORING, true],
])("%s loads 50 rows of production, and staging sends none", async (_, command, alarm, isOnKafka) => {
  await using stack = new AsyncDisposableStack();
  const database = await newDatabase(stack, serverUrl);
  const staging = watchRelay(stack, database.pool, "staging", isOnKafka);
  await staging.says(isOnKafka ? OWNS : /has no owner/);
  const finish = await beginRestore(stack, database, command);
  await expectRefusal(staging, alarm);
  await finish();
  await expectOnlyOwnRowsAreSent(database, staging);
});

test.concurrent("a relay with a user of its own starts during pg_restore --data-only, and sends no row", async () => {
  await using stack = new AsyncDisposableStack();
  const database = await newDatabase(stack, serverUrl);
  await database.pool.query(`${SLOW_TABLES} TRUNCATE accounts`);
  const own = openPool(stack, await newRelayUser(database.pool, database.url));
  const finish = await beginRestore(stack, database, ["pg_restore", "--data-only", archive]);
  const staging = watchRelay(stack, own, "staging");
  await expectRefusal(staging, RESTORING);
  await finish();
  await expectOnlyOwnRowsAreSent(database, staging);
});

test.concurrent(
  "pg_restore --data-only --single-transaction loads no row into an outbox that staging owns",
  async () => {
    await using stack = new AsyncDisposableStack();
    const { url, pool, left } = await newDatabase(stack, serverUrl);
    await pool.query(`${SLOW_TABLES} TRUNCATE accounts`);
    const staging = watchRelay(stack, pool, "staging");
    await staging.says(OWNS);
    const ended = await run("pg_restore", "--dbname", url, "--data-only", "--single-transaction", archive);
    expect([ended, await left(), staging.sent]).toEqual([
      [1, expect.stringContaining("vouch_outbox_owner_pkey")],
      [],
      [],
    ]);
  },
);

test.concurrent(
  "a dump without the rows, as the manual advises for --data-only, leaves staging's outbox as it is",
  async () => {
    await using stack = new AsyncDisposableStack();
    const { url, pool, left } = await newDatabase(stack, serverUrl);
    await pool.query(`${SLOW_TABLES} TRUNCATE accounts`);
    const staging = watchRelay(stack, pool, "staging");
    await staging.says(OWNS);
    const file = join(folder, "without-rows.sql");
    await run("pg_dump", "--data-only", "--exclude-table-data=*.vouch_outbox*", "--file", file, productionUrl);
    const ended = await run("psql", "--no-psqlrc", "--dbname", url, "--file", file);
    expect([ended, await left(), staging.sent]).toEqual([[0, ""], [], []]);
  },
);

test.concurrent("between the sections of a restore, when no program is connected, staging claims nothing", async () => {
  await using stack = new AsyncDisposableStack();
  const database = await newDatabase(stack, serverUrl);
  const restore = (...flags: string[]) => run("pg_restore", "--dbname", database.url, ...flags, archive);
  await restore(...CLEAN, "--section=pre-data");
  await restore("--data-only", "--table=vouch_outbox");
  const staging = watchRelay(stack, database.pool, "staging");
  await expectRefusal(staging, RESTORING);
  await restore("--data-only", "--table=vouch_outbox_owner");
  expect(await restore("--section=post-data")).toEqual([0, ""]);
  await expectOnlyOwnRowsAreSent(database, staging);
});

test.concurrent(
  "a second restore has dropped the owner's table, but not yet the first one's rows: none is sent",
  async () => {
    await using stack = new AsyncDisposableStack();
    const database = await newDatabase(stack, serverUrl);
    await run("pg_restore", "--dbname", database.url, ...CLEAN, archive);
    const reader = await database.pool.connect();
    await reader.query("BEGIN; SELECT FROM vouch_outbox_a");
    const ended = run("psql", "--no-psqlrc", "--dbname", database.url, "--file", script);
    await until(
      "the drop",
      async () => (await database.column("SELECT to_regclass('vouch_outbox_owner')"))[0] === null,
    );
    const staging = watchRelay(stack, database.pool, "staging");
    await expectRefusal(staging, RESTORING).finally(() => reader.release(true));
    expect(await ended).toEqual([0, ""]);
    await expectOnlyOwnRowsAreSent(database, staging);
  },
);

test.concurrent("a table without a key names staging first and production second: no row is sent", async () => {
  await using stack = new AsyncDisposableStack();
  const { pool } = await newDatabase(stack, serverUrl);
  await pool.query(`${NO_KEY} INSERT INTO vouch_outbox_owner
    VALUES (true, 'uuid-staging', 'staging'), (true, 'uuid-production', 'production')`);
  await insert(pool, COPIED);
  await expectRefusal(watchRelay(stack, pool, "staging"), FOREIGN);
});

test.concurrent("an owner's table only looks half restored: the alarm's statement lets the relay go on", async () => {
  await using stack = new AsyncDisposableStack();
  const { pool } = await newDatabase(stack, serverUrl);
  await pool.query(NO_KEY + NO_POLICIES);
  await insert(pool, ["own"]);
  const shop = watchRelay(stack, pool, "shop");
  await expectRefusal(shop, RESTORING);
  await pool.query(await shop.says(RESTORING));
  await until("the row", () => shop.sent.length > 0);
});

test.concurrent.each([
  ["a new outbox", "psql", ""],
  ["an ORM's tables", "psql", AS_OF_AN_ORM],
  ["an owner's table without a key", "psql", NO_KEY],
  ["an owner's table with nothing but columns", "shop", AS_OF_AN_ORM + NO_KEY],
  ["a table of 0.4.0", "pg_restore", AS_OF_0_4_0],
  ["its own outbox", "pg_restore", "INSERT INTO vouch_outbox_owner VALUES (true, 'uuid-shop', 'shop')"],
  ["a database that hides its sessions", "shop", "REVOKE SELECT ON pg_stat_activity FROM PUBLIC"],
])("a relay serves %s, while %s is connected", async (_, program, change) => {
  await using stack = new AsyncDisposableStack();
  const { url, pool } = await newDatabase(stack, serverUrl);
  await openPool(stack, url, { application_name: program, idleTimeoutMillis: 0 }).query(change);
  await insert(pool, ["own"]);
  const shop = watchRelay(stack, openPool(stack, await newRelayUser(pool, url)), "shop");
  await until("the row", () => shop.sent.length > 0);
  expect(shop.relay.problems()).toEqual([]);
});
