import { afterAll, expect, test } from "bun:test";
import type { Pool } from "pg";
import { OUTBOX_SQL, outboxRelay, postgresTasks } from "../../../../src/sdk/postgres/index.ts";
import { FailedForGood } from "../../../../src/tasks/errors/outcome-errors.ts";
import { createClient } from "../../../../src/sdk/client/index.ts";
import type { Overview } from "../../../../src/admin/api/overview.ts";
import { example } from "../../../project/docs/guides/examples.ts";
import { EmbeddedCell, LOCAL } from "../../../support/embedded-cell.ts";
import { startPgBouncer, startPostgres } from "../../../support/servers/postgres.ts";
import { movableAddress, run } from "../support.ts";
import { insert, newDatabase, newRelayUser, numbered, openPool, resolved, until, watchRelay } from "./support.ts";

const servers = new AsyncDisposableStack();
afterAll(() => servers.disposeAsync());
const [serverUrl, newServerUrl] = await Promise.all([startPostgres(servers), startPostgres(servers)]);
const SECURE = "ALTER TABLE vouch_outbox ENABLE ROW LEVEL SECURITY";
const nameOf = (url: string): string => new URL(url).pathname.slice(1);

test.concurrent(
  "row-level security is an alarm without a policy, and a warning for as long as it applies",
  async () => {
    await using stack = new AsyncDisposableStack();
    const { url, pool } = await newDatabase(stack, serverUrl);
    const own = openPool(stack, await newRelayUser(pool, url));
    await pool.query(SECURE);
    await insert(pool, numbered("t", 10));
    const cell = stack.use(await EmbeddedCell.open());
    let runs = 0;
    const orders = {
      topic: "orders",
      onUnknown: "park",
      onError: "retry",
      execute: () => {
        runs++;
      },
    };
    const node = await cell.start(resolved([orders, outboxRelay({ pool: own })]), { httpListen: LOCAL });
    const levels = async (): Promise<string> => {
      const { problems } = (await (await fetch(`http://${node.httpAddress}/overview`)).json()) as Overview;
      return problems.flatMap(({ level, text }) => (/row-level security/i.test(text) ? level : [])).join();
    };
    await until("the alarm", async () => (await levels()).includes("error"));
    await pool.query(
      /has no policy.* Run: (.*;)/.exec(
        node
          .status()!
          .raised.map(({ message }) => message)
          .join("\n"),
      )![1]!,
    );
    await until("the tasks, and only a warning", async () => runs === 10 && (await levels()) === "warning");
    expect(cell.logged).toContainEqual(
      expect.objectContaining({ level: "warn", message: expect.stringContaining("its policies hide") }),
    );
    await pool.query(`ALTER USER relay_${nameOf(url)} BYPASSRLS`);
    await until("the end of the warning", async () => (await levels()) === "");
  },
);

test.concurrent(
  "sent rows that no policy lets the relay delete raise the alarm, and only their topic backs off",
  async () => {
    await using stack = new AsyncDisposableStack();
    const { url, pool, left } = await newDatabase(stack, serverUrl);
    await pool.query(`${SECURE}; CREATE POLICY reads ON vouch_outbox FOR SELECT USING (true);
    CREATE POLICY updates ON vouch_outbox FOR UPDATE USING (true);
    CREATE POLICY deletes ON vouch_outbox FOR DELETE USING (topic = 'mails')`);
    await insert(pool, numbered("t", 10));
    const startedAtMs = performance.now();
    const { relay, sent, says } = watchRelay(stack, openPool(stack, await newRelayUser(pool, url)), "shop");
    await says(/alarm: .* for orders were sent, but not deleted.* policy for DELETE/);
    await insert(pool, ["late"]);
    await until("the topic's next batch", () => sent.includes("late"));
    expect(performance.now() - startedAtMs).toBeGreaterThan(2_000);
    await insert(pool, ["mail"], "mails");
    await until("the other topic", async () => !(await left()).includes("mail"));
    await pool.query(example("outbox", "relay_rows").replace("relay_user", `relay_${nameOf(url)}`));
    await until("the end of the alarm", async () => (await left()).length === 0 && relay.problems().length === 0);
    expect(performance.now() - startedAtMs).toBeGreaterThan(6_000);
    expect(sent).toEqual([...numbered("t", 10), "late", "mail"]);
  },
);

/** Fails each COMMIT that has deleted a row. */
async function failCommits(pool: Pool) {
  await pool.query(`CREATE SEQUENCE failures; CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN PERFORM nextval('failures'); RAISE 'no space left on device'; END $$;
    CREATE CONSTRAINT TRIGGER fail AFTER DELETE ON vouch_outbox INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION fail()`);
  const hasFailed = async (times: number): Promise<boolean> =>
    (await pool.query("SELECT FROM failures WHERE is_called AND last_value >= $1", [times])).rowCount === 1;
  return {
    failed: (times: number) => until(`${times} failed commits`, () => hasFailed(times)),
    repair: () => pool.query("DROP TRIGGER fail ON vouch_outbox"),
  };
}

test.concurrent("while the COMMIT fails, dead tasks do not run again, and cancelled ones stay cancelled", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, pool, left } = await newDatabase(stack, serverUrl);
  const commits = await failCommits(pool);
  const [hopeless, cancelled] = [numbered("hopeless", 5), numbered("cancelled", 5)];
  await insert(pool, [...hopeless, ...cancelled]);
  await pool.query("UPDATE vouch_outbox SET run_at = now() + '1 hour' WHERE id = ANY ($1)", [cancelled]);
  const runs: string[] = [];
  const execute = ({ id }: { id: string }): never => {
    runs.push(id);
    throw new FailedForGood("no such account");
  };
  const relay = outboxRelay({ pool: openPool(stack, url) });
  const cell = stack.use(await EmbeddedCell.open());
  const node = await cell.start(resolved([{ topic: "orders", onUnknown: "park", onError: "retry", execute }, relay]), {
    httpListen: LOCAL,
  });
  const client = stack.adopt(createClient({ node: `http://${node.httpAddress}` }), (own) => own.close());
  await until("the hopeless tasks", () => runs.length >= 5);
  await Promise.all(cancelled.map((id) => client.cancel("orders", id)));
  await commits.failed(4);
  await commits.repair();
  await insert(pool, ["last"]);
  await until("the last row", async () => runs.includes("last") && (await left()).length === 0);
  expect(runs.toSorted()).toEqual([...hopeless, "last"]);
  for (const id of cancelled) expect(await client.status("orders", id)).toMatchObject({ state: "cancelled" });
});

test.concurrent("after a failed COMMIT, other rows at the same positions are sent, as after a failover", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, pool, left } = await newDatabase(stack, serverUrl);
  const commits = await failCommits(pool);
  const changes = { id: "new-id", topic: "mails", payload: "2", key: "other", run_at: "now", headers: '{"a":"b"}' };
  await insert(pool, ["same", ...Object.keys(changes)]);
  const { sent } = watchRelay(stack, openPool(stack, url), "shop");
  await commits.failed(1);
  sent.length = 0;
  for (const [column, value] of Object.entries(changes))
    await pool.query(`UPDATE vouch_outbox SET ${column} = $1 WHERE id = $2`, [value, column]);
  await commits.repair();
  await until("an empty outbox", async () => (await left()).length === 0);
  expect(sent.toSorted()).toEqual(["headers", "key", "new-id", "payload", "run_at", "topic"]);
});

test.concurrent("a relay forgets a confirmed row when it has left the table, whoever has removed it", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, pool, left } = await newDatabase(stack, serverUrl);
  const commits = await failCommits(pool);
  await insert(pool, ["a"]);
  const { relay, sent, says } = watchRelay(stack, openPool(stack, url), "shop");
  await says(/alarm: .* no space left/);
  for (const remover of ["someone else", "the relay"]) {
    await pool.query("TRUNCATE vouch_outbox RESTART IDENTITY");
    if (remover === "someone else") await commits.repair();
    await until("a good round", () => relay.problems().length === 0);
    await insert(pool, ["a"]);
    await until("an empty outbox", async () => (await left()).length === 0);
  }
  expect(sent).toEqual(["a", "a", "a"]);
});

test.concurrent.each(["directly", "behind PgBouncer"])(
  "an idle relay leaves a read-only server whose address lasts 2 s longer, %s",
  async (route) => {
    await using stack = new AsyncDisposableStack();
    const old = await newDatabase(stack, serverUrl);
    const name = nameOf(old.url);
    await openPool(stack, newServerUrl).query(`CREATE DATABASE ${name}`);
    const moved = openPool(stack, newServerUrl.replace(/\w+$/, name));
    await moved.query(OUTBOX_SQL);
    let target = serverUrl;
    const address = stack.use(await movableAddress(old.url, () => target));
    const url = route === "directly" ? address.url : (await startPgBouncer(stack, address.url)).replace(/\w+$/, name);
    const { relay, sent } = watchRelay(stack, openPool(stack, url), "shop");
    await until("the relay", () => relay.backlog() !== null);
    await old.pool.query(`ALTER DATABASE ${name} SET default_transaction_read_only = on`);
    await old.pool.query(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity
    WHERE datname = current_database() AND pid <> pg_backend_pid()`);
    await Bun.sleep(2_000);
    target = newServerUrl;
    await insert(moved, ["a"]);
    await until("the new server's row", () => sent.length > 0 && relay.problems().length === 0);
    expect(sent).toEqual(["a"]);
  },
);

test.concurrent("an empty outbox that stays read-only raises the alarm, but not at once", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, pool } = await newDatabase(stack, serverUrl);
  await pool.query(`ALTER DATABASE ${nameOf(url)} SET default_transaction_read_only = on`);
  const startedAtMs = performance.now();
  await watchRelay(stack, openPool(stack, url), "shop").says(/alarm: .* read-only/);
  expect(performance.now() - startedAtMs).toBeGreaterThan(5_000);
});

test.concurrent.each([
  ["with the manual's connectionTimeoutMillis, work goes on", 5_000],
  ["without connectionTimeoutMillis, the warning and the alarm name it", undefined],
])("new connections get no answer for 3 s: %s", async (_, connectionTimeoutMillis) => {
  await using stack = new AsyncDisposableStack();
  const database = await newDatabase(stack, serverUrl);
  let firstAtMs: number | undefined;
  const target = (): string | null =>
    performance.now() - (firstAtMs ??= performance.now()) < 3_000 ? null : serverUrl;
  // The address closes before the pool, whose end would wait for the silent connections.
  const pools = stack.use(new AsyncDisposableStack());
  const address = stack.use(await movableAddress(database.url, target));
  const pool = openPool(pools, address.url, { max: 1, connectionTimeoutMillis }).on("error", () => undefined);
  const cell = stack.use(await EmbeddedCell.open());
  let runs = 0;
  await insert(database.pool, numbered("t", 10));
  const orders = postgresTasks({
    topic: "orders",
    pool,
    execute: () => {
      runs++;
    },
  });
  const node = await cell.start(resolved([orders, outboxRelay({ pool })]));
  const warnings = cell.logged.filter(
    ({ level, message }) => level === "warn" && /has no connectionTimeoutMillis/.test(message!),
  );
  expect(warnings).toHaveLength(connectionTimeoutMillis === undefined ? 1 : 0);
  if (connectionTimeoutMillis !== undefined) return await until("the tasks", () => runs === 10);
  await until("the alarm", () =>
    node
      .status()!
      .raised.map(({ message }) => message)
      .join()
      .includes("connectionTimeoutMillis"),
  );
  const hasty = postgresTasks({ topic: "orders", pool, handlerTimeoutMs: 200, execute() {} });
  expect(String(await run(hasty))).toContain("connectionTimeoutMillis");
});

test.concurrent("a full pool whose connectionTimeoutMillis ends the wait is still called full", async () => {
  await using stack = new AsyncDisposableStack();
  const pool = openPool(stack, serverUrl, { max: 1 });
  stack.adopt(await pool.connect(), (client) => client.release());
  pool.options.connectionTimeoutMillis = 50;
  const failure = await run(postgresTasks({ topic: "orders", pool, execute() {} }));
  expect(String(failure)).toEndWith("no free connection for 50 ms: lower concurrency, or raise the pool's max");
});
