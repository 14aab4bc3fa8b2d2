import { afterAll, expect, test } from "bun:test";
import { outboxRelay } from "../../../../src/sdk/postgres/index.ts";
import { beginWithLock, takeRows } from "../../../../src/sdk/postgres/outbox/table.ts";
import { EmbeddedCell } from "../../../support/embedded-cell.ts";
import { startPostgres } from "../../../support/servers/postgres.ts";
import { expectFasterThan } from "../../../support/speed.ts";
import { AS_OF_0_4_0, insert, newDatabase, numbered, openPool, resolved, until, watchRelay } from "./support.ts";

const servers = new AsyncDisposableStack();
afterAll(() => servers.disposeAsync());
const serverUrl = await startPostgres(servers);
const WHOLE = { skippedTopics: [], missingIndexes: [] };
const NEWSLETTER = `INSERT INTO vouch_outbox (topic, payload, id, key)
  SELECT 'mails', '1', 'n' || n, n::text::bytea FROM generate_series(0, 199999) AS n`;

test("a row behind 200,000 of another topic is in the next batch, which reads few rows whatever the statistics", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, pool } = await newDatabase(stack, serverUrl);
  await pool.query("ALTER TABLE vouch_outbox SET (autovacuum_enabled = off); ANALYZE vouch_outbox");
  await pool.query(NEWSLETTER);
  await insert(pool, ["reset"]);
  for (const statistics of ["of the empty table", "of the backlog"]) {
    const client = stack.adopt(await openPool(stack, url).connect(), (each) => each.release(true));
    await beginWithLock(client);
    expect((await takeRows(client, WHOLE)).map(({ id }) => id)).toEqual([...numbered("n", 999), "reset"]);
    const { rows } = await client.query(`SELECT sum(pg_stat_get_xact_tuples_returned(oid))::int AS read
      FROM pg_class WHERE relname LIKE 'vouch_outbox%'`);
    expect(rows[0].read, statistics).toBeLessThan(3_000);
    await client.query("ROLLBACK; ANALYZE vouch_outbox");
  }
});

test("a password reset runs within 2 s while a node works off 200,000 newsletter rows [long]", async () => {
  await using stack = new AsyncDisposableStack();
  const { pool } = await newDatabase(stack, serverUrl);
  const cell = stack.use(await EmbeddedCell.open());
  let [mails, resets] = [0, 0];
  await cell.start(
    resolved([
      {
        topic: "mails",
        onUnknown: "park",
        onError: "retry",
        execute: () => {
          mails++;
        },
      },
      {
        topic: "resets",
        onUnknown: "park",
        onError: "retry",
        execute: () => {
          resets++;
        },
      },
      outboxRelay({ pool }),
    ]),
  );
  await insert(pool, ["first"], "resets");
  await until("the node", () => resets === 1);
  await pool.query(NEWSLETTER);
  await until("the first mail", () => mails > 0);
  const sentAtMs = performance.now();
  await insert(pool, ["reset"], "resets");
  await until("the reset", () => resets === 2);
  expectFasterThan(performance.now() - sentAtMs, 2_000);
  expect(mails).toBeLessThan(50_000);
});

test("topics with large rows do not use up the bytes of every batch", async () => {
  await using stack = new AsyncDisposableStack();
  const { pool } = await newDatabase(stack, serverUrl);
  await pool.query(`INSERT INTO vouch_outbox (topic, payload, id)
    SELECT 'large' || n % 4, repeat('1', 900000)::bytea, 'l' || n FROM generate_series(0, 7) AS n`);
  await insert(pool, ["reset"]);
  const client = stack.adopt(await pool.connect(), (each) => each.release(true));
  await beginWithLock(client);
  const seen = new Set<string | null>();
  for (let batch = 0; batch < 40 && seen.size < 5; batch++)
    for (const { id } of await takeRows(client, WHOLE)) seen.add(id);
  expect(seen).toEqual(new Set([...numbered("l", 4), "reset"]));
});

test("a table of 0.4.0 is sent in the order of its positions, without the rows behind a refused one", async () => {
  await using stack = new AsyncDisposableStack();
  const { pool } = await newDatabase(stack, serverUrl);
  await insert(pool, ["refused", "held"], "orders", "other");
  await pool.query(`${AS_OF_0_4_0}; UPDATE vouch_outbox SET error = 'too large' WHERE id = 'refused'`);
  await insert(pool, numbered("n", 2_000), "mails");
  await insert(pool, ["reset"]);
  const { sent } = watchRelay(stack, pool, "shop");
  await until("the rows", () => sent.includes("reset"));
  expect(sent).toEqual([...numbered("n", 2_000), "reset"]);
});

test("with 200,000 rows in a table without the indexes, the relay names them at its start, and rows leave", async () => {
  await using stack = new AsyncDisposableStack();
  const { pool, column } = await newDatabase(stack, serverUrl);
  await pool.query(`${AS_OF_0_4_0}; DROP INDEX vouch_outbox_key_idx, vouch_outbox_position_idx;
    ALTER TABLE vouch_outbox ALTER topic TYPE varchar(255), ALTER headers TYPE jsonb; ${NEWSLETTER}`);
  await insert(pool, ["reset"]);
  const before = watchRelay(stack, pool, "shop");
  const migration = await before.says(/^warn: .* the index on the key of refused rows.* migration: (.*)/);
  await until("a batch", () => before.sent.length > 0);
  await before.relay.stop();
  await pool.query(migration);
  expect(await column("SELECT indexname FROM pg_indexes WHERE tablename = 'vouch_outbox'")).toHaveLength(4);
  const after = watchRelay(stack, pool, "shop");
  await until("the reset", () => after.sent.includes("reset"));
  expect(after.sent.indexOf("reset")).toBeLessThan(1_000);
  expect(after.logged).toEqual(["info: this cell owns public.vouch_outbox"]);
});
