import { afterAll, expect, test } from "bun:test";
import { OUTBOX_SQL } from "../../../../src/sdk/postgres/index.ts";
import { startPgBouncer, startPostgres } from "../../../support/servers/postgres.ts";
import { example } from "../../../project/docs/guides/examples.ts";
import { recipe } from "../../../project/docs/recipes.ts";
import {
  AS_OF_0_4_0,
  EMPTY_THE_COPY,
  insert,
  newDatabase,
  newRelayUser,
  numbered,
  openPool,
  until,
  watchRelay,
} from "./support.ts";

const servers = new AsyncDisposableStack();
afterAll(() => servers.disposeAsync());
const serverUrl = await startPostgres(servers);
const OWNS = /this cell owns/;
const HAND_OVER = /alarm: .* belongs to another cell.* hand it over: (.*)/;

test.concurrent(
  "of two cells behind PgBouncer one claims the outbox, and the other's statement hands it over",
  async () => {
    await using stack = new AsyncDisposableStack();
    const { url, pool, column, left } = await newDatabase(stack, serverUrl);
    const bounced = url.replace(new URL(url).port, new URL(await startPgBouncer(stack, serverUrl)).port);
    const names = ["it's \\a", "it's \\b"];
    const cells = names.map((name) => watchRelay(stack, openPool(stack, bounced), name));
    await insert(pool, ["before"]);
    await until("the first row", async () => (await left()).length === 0);
    const [owner] = await column("SELECT group_id FROM vouch_outbox_owner");
    const [first, second] = owner === names[0] ? cells : cells.toReversed();
    await pool.query(await second!.says(HAND_OVER));
    await insert(pool, ["after"]);
    await until("the second row", async () => (await left()).length === 0);
    await first!.says(HAND_OVER);
    expect([first!.sent, second!.sent, second!.relay.problems()]).toEqual([["before"], ["after"], []]);
  },
);

test.concurrent(
  "the embedded log relays an outbox without claiming it, and takes no row once it has an owner",
  async () => {
    await using stack = new AsyncDisposableStack();
    const { url, pool, column, left } = await newDatabase(stack, serverUrl);
    const own = openPool(stack, await newRelayUser(pool, url));
    const dev = watchRelay(stack, own, "dev", false);
    await insert(pool, ["before"]);
    await until("the row", async () => (await left()).length === 0);
    expect(await column("SELECT cell_uuid FROM vouch_outbox_owner")).toEqual([]);
    const shop = watchRelay(stack, own, "shop");
    await shop.says(OWNS);
    await shop.relay.stop();
    await insert(pool, ["after"]);
    const refusal = await own.query(await dev.says(HAND_OVER)).catch(String);
    expect([dev.sent, await left(), refusal]).toEqual([
      ["before"],
      ["after"],
      expect.stringContaining("permission denied"),
    ]);
  },
);

test.concurrent.each([
  ["Kafka", true, /warn: .* lacks an owner.* Run this migration: (.*)/],
  ["the embedded log", false, /info: .* has no owner.* run: (.*)/],
])("a table of 0.4.0 serves every cell until the migration that a node on %s prints", async (_, isOnKafka, advice) => {
  await using stack = new AsyncDisposableStack();
  const { url, pool, column, left } = await newDatabase(stack, serverUrl);
  await pool.query(AS_OF_0_4_0);
  const relations = () => column("SELECT relname FROM pg_class WHERE relname LIKE 'vouch%' ORDER BY 1");
  const before = await relations();
  await pool.query(OUTBOX_SQL);
  const own = openPool(stack, await newRelayUser(pool, url));
  const shop = watchRelay(stack, own, "shop", isOnKafka);
  const migration = await shop.says(advice);
  await shop.relay.stop();
  const other = watchRelay(stack, own, "other");
  await insert(pool, ["before"]);
  await until("the row", async () => (await left()).length === 0);
  expect([await relations(), other.relay.problems()]).toEqual([before, []]);

  await pool.query(migration);
  await insert(pool, ["after"]);
  await other.says(HAND_OVER);
  const restarted = watchRelay(stack, own, "shop", isOnKafka);
  await until("the next row", async () => (await left()).length === 0);
  expect([other.sent, restarted.sent]).toEqual([["before"], ["after"]]);
  if (isOnKafka) expect(restarted.logged).toEqual(["info: this cell owns public.vouch_outbox"]);
});

const INDEX_COUNT = "SELECT count(*)::int FROM pg_indexes WHERE tablename = 'vouch_outbox'";

test.concurrent.each([
  ["of 0.4.0", AS_OF_0_4_0],
  [
    "without any index",
    `${AS_OF_0_4_0}; DROP INDEX vouch_outbox_key_idx, vouch_outbox_position_idx;
    ALTER TABLE vouch_outbox DROP CONSTRAINT vouch_outbox_pkey`,
  ],
])("the migration for a table %s runs twice, and in a new database, and doubles no index", async (_, makeOld) => {
  await using stack = new AsyncDisposableStack();
  const [old, fresh] = [await newDatabase(stack, serverUrl), await newDatabase(stack, serverUrl)];
  await old.pool.query(makeOld);
  const migration = await watchRelay(stack, old.pool, "shop").says(/Run this migration: (.*)/);
  for (const { pool, column } of [old, fresh]) {
    for (const sql of [migration, OUTBOX_SQL, migration, recipe("outbox.sql")]) await pool.query(sql);
    expect(await column(INDEX_COUNT)).toEqual([4]);
    expect(await column("SELECT group_id FROM vouch_outbox_owner")).toEqual(["shop"]);
  }
});

test.concurrent("a migration adds its index once, although another index has the default name", async () => {
  await using stack = new AsyncDisposableStack();
  const { pool, column } = await newDatabase(stack, serverUrl);
  await pool.query("DROP INDEX vouch_outbox_key_idx; CREATE INDEX vouch_outbox_key_idx ON vouch_outbox (key)");
  await pool.query((await watchRelay(stack, pool, "shop").says(/Run this migration: (.*)/)).repeat(2));
  expect(await column(INDEX_COUNT)).toEqual([5]);
});

test.concurrent("the policy that a relay prints for its user can be created twice", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, pool } = await newDatabase(stack, serverUrl);
  await pool.query("ALTER TABLE vouch_outbox ENABLE ROW LEVEL SECURITY");
  const shop = watchRelay(stack, openPool(stack, await newRelayUser(pool, url)), "shop");
  await pool.query((await shop.says(/has no policy.* Run: (.*)/)).repeat(2));
  await insert(pool, ["a"]);
  await until("the row", () => shop.sent.length > 0);
});

test.concurrent.each(["alarm", "page"])(
  "a service that finds another's table in its search_path gets its own as the %s says",
  async (source) => {
    await using stack = new AsyncDisposableStack();
    const { url, pool, column } = await newDatabase(stack, serverUrl);
    const shop = watchRelay(stack, pool, "shop");
    await shop.says(OWNS);
    const own = openPool(stack, url, { options: "-c search_path=billing,public" });
    await own.query(`CREATE SCHEMA billing; ${OUTBOX_SQL}`);
    expect(await column("SELECT to_regclass('billing.vouch_outbox')")).toEqual([null]);
    const billing = watchRelay(stack, own, "billing");
    const printed = await billing.says(/alarm: .*group "shop".* run in that cell.* table of its own: (.*) Only if/);
    const migration = source === "alarm" ? printed : example("outbox", "CREATE SCHEMA") + OUTBOX_SQL;
    for (const sql of [migration, OUTBOX_SQL, migration]) await own.query(sql);
    await Promise.all([insert(pool, numbered("a", 100), "mails"), insert(own, numbered("b", 100), "mails")]);
    await until("the mails", () => shop.sent.length + billing.sent.length >= 200);
    expect([shop.sent, billing.sent]).toEqual([numbered("a", 100), numbered("b", 100)]);
    expect([shop.relay.problems(), billing.relay.problems()]).toEqual([[], []]);
  },
);

test.concurrent("a table of 0.4.0 does not get the owner of an outbox further down the search_path", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, pool } = await newDatabase(stack, serverUrl);
  await watchRelay(stack, pool, "shop").says(OWNS);
  await pool.query(`CREATE SCHEMA "Billing"; SET LOCAL search_path = "Billing"; ${OUTBOX_SQL} ${AS_OF_0_4_0}`);
  const own = openPool(stack, url, { options: '-c search_path="Billing",public' });
  const billing = watchRelay(stack, own, "billing");
  await pool.query(await billing.says(/lacks an owner.* migration: (.*)/));
  await insert(own, ["b"]);
  await until("the row", () => billing.sent.length > 0);
  expect(billing.relay.problems()).toEqual([]);
});

test.concurrent.each([
  ["is emptied as the page says", EMPTY_THE_COPY],
  ["gets a new outbox", `DROP TABLE vouch_outbox; ${OUTBOX_SQL}`],
])("a copied database gives staging no row of production, and serves it after it %s", async (_, reset) => {
  await using stack = new AsyncDisposableStack();
  const { pool } = await newDatabase(stack, serverUrl);
  const production = watchRelay(stack, pool, "production");
  await production.says(OWNS);
  await production.relay.stop();
  await insert(pool, ["copied"]);
  const staging = watchRelay(stack, pool, "staging");
  await staging.says(HAND_OVER);
  await pool.query(reset);
  await insert(pool, ["own"]);
  await until("the row", () => staging.sent.length > 0);
  expect(staging.sent).toEqual(["own"]);
});

test.concurrent.each([
  ["grant", "REVOKE ALL ON vouch_outbox_owner FROM PUBLIC"],
  ["policy", "DROP POLICY anyone_reads ON vouch_outbox_owner"],
])("a relay that lacks the %s to see the owner takes no row, and prints the repair", async (_, hide) => {
  await using stack = new AsyncDisposableStack();
  const { url, pool } = await newDatabase(stack, serverUrl);
  await pool.query("ALTER TABLE vouch_outbox_owner ENABLE ROW LEVEL SECURITY");
  const own = openPool(stack, await newRelayUser(pool, url));
  const shop = watchRelay(stack, own, "shop");
  await shop.says(OWNS);
  await shop.relay.stop();
  await pool.query(hide);
  await insert(pool, ["a"]);
  const dev = watchRelay(stack, own, "dev", false);
  await pool.query((await dev.says(/alarm: .* its owner.* Run: (.*)/)).repeat(2));
  await dev.says(HAND_OVER);
  expect(dev.sent).toEqual([]);
});
