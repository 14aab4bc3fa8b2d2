import { afterAll, beforeEach, expect, test } from "bun:test";
import { createServer } from "node:http";
import { connect, Server } from "node:net";
import { buffer } from "node:stream/consumers";
import { SQL } from "bun";
import { drizzle } from "drizzle-orm/node-postgres";
import { pgTable, text } from "drizzle-orm/pg-core";
import { Client, Pool, type PoolClient, Query } from "pg";
import { judgeThrown } from "../../../src/tasks/errors/outcome-errors.ts";
import { FailedForGood, httpTasks } from "../../../src/definitions.ts";
import { createHandler } from "../../../src/sdk/http/index.ts";
import { type PostgresTaskDefinition, postgresTasks, pruneTasks, TABLE_SQL } from "../../../src/sdk/postgres/index.ts";
import { endText } from "../../../src/admin/text/task-end-text.ts";
import { describeError } from "../../../src/util/errors.ts";
import { resolveTasks, TASK_DEFAULTS } from "../../../src/tasks/loading/resolve.ts";
import { runHere } from "../../cli/run-here.ts";
import { createClient } from "../../../src/sdk/client/index.ts";
import { EmbeddedCell, LOCAL } from "../../support/embedded-cell.ts";
import { startPostgres } from "../../support/servers/postgres.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { PAYLOAD, rehearse, ROOT, verdictOf } from "../testing/rehearsal/rehearse.ts";
import { ask, callOf, cuttingRelay, type Given, listen, postByHand, run, SILENT } from "./support.ts";

const stack = new AsyncDisposableStack();
const connectionString = await startPostgres(stack);
const pool = stack.adopt(new Pool({ connectionString }), (each) => each.end());
afterAll(() => stack.disposeAsync());
await Promise.all([TABLE_SQL, TABLE_SQL, TABLE_SQL, "CREATE TABLE effects (id text)"].map((sql) => pool.query(sql)));
beforeEach(() => pool.query("DELETE FROM effects; DELETE FROM vouch_tasks"));

type Definition = PostgresTaskDefinition<unknown, string, Pool>;
const write = (tx: PoolClient, id: string) => tx.query("INSERT INTO effects VALUES ($1)", [id]);
const effects = async () => (await pool.query("SELECT id FROM effects ORDER BY id")).rows.map(({ id }) => id);

/** The handler writes its id, and then does `next`. */
function tasksOf(next: Definition["execute"] = () => {}, more: Partial<Definition> = {}) {
  return postgresTasks({
    topic: "orders",
    pool,
    execute: (task, tx, context) => write(tx, task.id).then(() => next(task, tx, context)),
    ...more,
  });
}

test("twenty runs of a task at once have one effect for each service", async () => {
  expect(await ask(tasksOf())).toBe("not-executed");
  const ends = await Promise.all(Array.from({ length: 20 }, () => run(tasksOf())));
  expect([new Set(ends), await effects(), await ask(tasksOf())]).toEqual([new Set([null]), ["t-1"], "executed"]);
  await run(tasksOf(undefined, { service: "audit" }));
  expect(await effects()).toEqual(["t-1", "t-1"]);
});

test("PostgreSQL ends a transaction that is idle beyond handlerTimeoutMs, unless its run is debugged", async () => {
  const tasks = tasksOf(() => Bun.sleep(1_200), { handlerTimeoutMs: 400 });
  expect([await run(tasks), await effects()]).toEqual([expect.any(Error), []]);
  expect([await run(tasks, { isDebugged: true }), await effects()]).toEqual([null, ["t-1"]]);
});

test("the node's time limit is the transaction's, if the definition has none", async () => {
  await using cell = await EmbeddedCell.open();
  const limit = Promise.withResolvers<unknown>();
  const exported = tasksOf(async (_, tx) => limit.resolve(await tx.query("SHOW idle_in_transaction_session_timeout")));
  await cell.produce("orders", [{ value: "{}", headers: { "task-id": "t-1" } }]);
  await cell.start(resolveTasks([{ name: "test", exported }], { ...TASK_DEFAULTS, handlerTimeoutMs: 600_000 }));
  expect(await limit.promise).toMatchObject({ rows: [{ idle_in_transaction_session_timeout: "10min" }] });
});

test.each<[string, Definition["execute"]]>([
  ["a bug", () => Promise.reject(new Error("a bug"))],
  ["answered with ROLLBACK.*division by zero", (_, tx) => tx.query("SELECT 1/0").catch(() => {})],
  ["answered with ROLLBACK", (_, tx) => void tx.query("SELECT 1/0")],
  ["terminat", (_, tx) => tx.query("SELECT pg_terminate_backend(pg_backend_pid())")],
  ["in a transaction already", (_, tx) => tx.query("commit and chain")],
  [
    "after a commit",
    (_, tx) =>
      drizzle(tx)
        .transaction(async () => {})
        .then(() => Promise.reject(new Error("after a commit"))),
  ],
  ["in a transaction already", (_, tx) => tx.query("SELECT ';'; COMMIT")],
  ["in a transaction already", (_, tx) => tx.query("SELECT 1 AS a$b$; -- it's over\nROLLBACK; SELECT 'x' AS c$b$")],
  ["savepoint .* does not exist", (_, tx) => tx.query("/* app='shop' */ ROLLBACK")],
  ["savepoint .* does not exist", (_, tx) => tx.query("/* a /* b */ c */ COMMIT")],
  ["in a transaction already", (_, tx) => tx.query("SELECT 1 /* /* */ ' */; COMMIT -- '")],
  ["in a transaction already", (_, tx) => tx.query("SELECT $ä$'$ä$; COMMIT -- '")],
  ["in a transaction already", (_, tx) => new Promise((end) => setTimeout(() => tx.query("END AND CHAIN", end)))],
  ["set the key isolation", (_, tx) => tx.query("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")],
  ["set the key isolation", (_, tx) => tx.query("BEGIN ISOLATION LEVEL SERIALIZABLE")],
  ["still open", (_, tx) => tx.query("BEGIN")],
  [
    "overlapped",
    (_, tx) =>
      Promise.allSettled([
        drizzle(tx).transaction(() => write(tx, "committed")),
        drizzle(tx).transaction((inner) => write(tx, "undone").then(() => inner.rollback())),
      ]),
  ],
  ["not stored", (_, __, { send }) => void send("mails", 1)],
])("a failed run leaves neither row nor effect: %s", async (reason, next) => {
  const given = { send: () => Bun.sleep(5).then(() => Promise.reject(new Error("not stored"))) } as Given;
  expect(describeError(await run(tasksOf(next), given))).toMatch(new RegExp(reason));
  expect([await effects(), await ask(tasksOf()), pool.idleCount]).toEqual([[], "not-executed", pool.totalCount]);
});

test("onFailed runs after the rollback, and writes through the pool", async () => {
  await using cell = await EmbeddedCell.open();
  const exported = tasksOf(() => Promise.reject(new FailedForGood("sold out")), {
    setup: () => pool,
    onFailed: ({ id }, { app }) => (app as Pool).query("INSERT INTO effects VALUES ($1)", [`${id} failed`]),
  });
  await cell.produce("orders", [{ value: "{}", headers: { "task-id": "t-1" } }]);
  await cell.start(resolveTasks([{ name: "test", exported }]));
  await waitUntil("the call", async () => (await effects()).length > 0, 90_000);
  expect([await effects(), (await pool.query("SELECT FROM vouch_tasks")).rowCount]).toEqual([["t-1 failed"], 0]);
});

test("progress and log show while the transaction is open", async () => {
  await using cell = await EmbeddedCell.open();
  const [reported, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const exported = tasksOf(async (_, __, { progress, log, yieldTurn }) => {
    await yieldTurn!();
    progress!(0.5, "half");
    log.info("written");
    reported.resolve();
    return mayEnd.promise;
  });
  await cell.produce("orders", [{ value: "{}", headers: { "task-id": "t-1" } }]);
  const node = await cell.start(resolveTasks([{ name: "test", exported }]), { httpListen: LOCAL });
  await reported.promise;
  const { out } = await runHere(["task", "t-1", "--node", `http://${node.httpAddress}`]);
  const client = createClient({ node: `http://${node.httpAddress}` });
  const status = await client.status("orders", "t-1");
  const before = await effects();
  mayEnd.resolve();
  expect(status).toEqual({ state: "running", progress: { fraction: 0.5, text: "half" } });
  expect([out, before]).toEqual([expect.stringMatching(/50 % half\n.*info +written/), []]);
  await waitUntil("the end", async () => (await client.status("orders", "t-1")).state === "executed", 60_000);
  expect(await effects()).toHaveLength(1);
});

test("an abort rolls the transaction back, and a rerun has the only effect", async () => {
  await using cell = await EmbeddedCell.open();
  let runs = 0;
  const exported = tasksOf((_, tx) => tx.query(`SELECT pg_sleep(${runs++ === 0 ? 600 : 0})`));
  await cell.produce("orders", [{ value: "{}", headers: { "task-id": "t-1" } }]);
  const node = await cell.start(resolveTasks([{ name: "test", exported }]), { httpListen: LOCAL });
  const act = (action: string) => runHere([action, "orders", "t-1", "--node", `http://${node.httpAddress}`]);
  await waitUntil("the first run", () => runs === 1, 60_000);
  expect([await act("abort"), await effects()]).toMatchObject([{ code: 0 }, []]);
  expect([await act("rerun"), await effects()]).toMatchObject([{ code: 0 }, ["t-1"]]);
});

test("drizzle works on tx, with transactions of its own, and not after the handler's end", async () => {
  const table = pgTable("effects", { id: text() });
  let late = (): unknown => null;
  const tasks = tasksOf(async (_, tx) => {
    const db = drizzle(tx);
    const undone = (inner: Parameters<Parameters<typeof db.transaction>[0]>[0]) =>
      inner
        .insert(table)
        .values({ id: "undone" })
        .then(() => inner.rollback());
    await db.transaction(undone).catch(() => {});
    await db.transaction(async (inner) => {
      await inner.transaction(undone).catch(() => {});
      await inner.insert(table).values({ id: "kept" });
    });
    late = () => write(tx, "late");
  });
  expect(await run(tasks)).toBeNull();
  expect(late).toThrow("after the end of its handler");
  expect([await effects(), await ask(tasks)]).toEqual([["kept", "t-1"], "executed"]);
});

test.each([
  "SELECT 'it''s; commit', E'\\'; end', 1 AS \"; abort\" -- ; rollback",
  "DO $body$ BEGIN PERFORM $$;end$$; END $body$; /* ; commit */ SELECT CASE WHEN true THEN 1\nEND",
  "/* /* */ ; COMMIT */ SELECT '/*'",
  'SAVEPOINT "a"; ROLLBACK TO "a"',
])("tx passes on a query that only seems to end the transaction: %#", async (sql) => {
  expect([await run(tasksOf((_, tx) => tx.query(sql))), await effects()]).toEqual([null, ["t-1"]]);
});

test.each<[string, (tx: PoolClient, text: string, callback: (error?: Error) => void) => unknown]>([
  ["in its object", (tx, text, callback) => tx.query({ text, callback } as never)],
  ["beside a named statement", (tx, text, callback) => tx.query({ text, name: text }, callback)],
  ["in a Query", (tx, text, callback) => tx.query(new Query(text, callback))],
])("an inner transaction calls a callback %s", async (_, send) => {
  const tasks = tasksOf(async (__, tx) => {
    for (const text of ["BEGIN", "INSERT INTO effects VALUES ('undone')", "ROLLBACK", "BEGIN", "/* /**/ */ COMMIT"])
      await new Promise((resolve, reject) => send(tx, text, (error) => (error ? reject(error) : resolve(null))));
  });
  expect([await run(tasks), await effects()]).toEqual([null, ["t-1"]]);
});

test.each(["read committed", "repeatable read", "serializable"] as const)(
  "isolation sets the level %s, which an inner transaction may name again",
  async (isolation) => {
    const level = (tx: PoolClient) => tx.query("INSERT INTO effects SELECT current_setting('transaction_isolation')");
    const tasks = tasksOf((_, tx) => drizzle(tx).transaction(() => level(tx), { isolationLevel: isolation }), {
      isolation,
    });
    expect([await run(tasks), await effects()]).toEqual([null, [isolation, "t-1"]]);
    expect(() => tasksOf(undefined, { isolation: "snapshot" as never })).toThrow(/isolation: expected .*"snapshot"/);
  },
);

const raise = (code: string) => `DO $$ BEGIN RAISE SQLSTATE '${code}'; END $$`;

test.each<[string, Definition["execute"]]>([
  ["a deadlock", (_, tx) => tx.query(raise("40P01"))],
  ["a conflict that drizzle wraps", (_, tx) => drizzle(tx).execute(raise("40001"))],
  ["a conflict that is caught", (_, tx) => tx.query(raise("40001")).catch(() => {})],
  ["a conflict that another error hides", (_, tx) => tx.query(raise("40001")).catch(() => tx.query("SELECT 1"))],
])("%s uses no attempt, and needs no check", async (_, next) => {
  const { end, serviceFailure } = judgeThrown(await run(tasksOf(next)), true);
  expect([end, serviceFailure?.retryAfterMs, await effects()]).toEqual(["failed", expect.any(Number), []]);
});

test("a lost response to the COMMIT is in doubt, although the handler has recovered from a deadlock", async () => {
  using relay = await cuttingRelay(connectionString, 1);
  await using own = new AsyncDisposableStack();
  const relayed = own.adopt(new Pool({ connectionString: relay.url }), (each) => each.end());
  const recover: Definition["execute"] = (_, tx) =>
    drizzle(tx)
      .transaction((inner) => inner.execute(raise("40P01")))
      .catch(() => {});
  const { end } = judgeThrown(await run(tasksOf(recover, { pool: relayed })), true);
  expect([end, await effects()]).toEqual(["threw", ["t-1"]]);
});

test("a handler can give up after a conflict", async () => {
  const tasks = tasksOf((_, tx) =>
    tx.query(raise("40001")).catch((cause) => Promise.reject(new FailedForGood("", { cause }))),
  );
  expect(await run(tasks)).toBeInstanceOf(FailedForGood);
});

test("a conflict at the COMMIT uses no attempt", async () => {
  const readAll = (tx: PoolClient) => tx.query("SELECT count(*) FROM effects");
  const more = { isolation: "serializable" } as const;
  const other = tasksOf((_, tx) => readAll(tx), more);
  const tasks = tasksOf((_, tx) => readAll(tx).then(() => run(other, { id: "t-2" })), more);
  const { end, serviceFailure } = judgeThrown(await run(tasks), true);
  expect([end, serviceFailure?.retryAfterMs, await effects()]).toEqual(["failed", expect.any(Number), ["t-2"]]);
});

test.each([
  ["6", 6, { retry: { attempts: 1, delaysMs: [] } }],
  ["6, with retry", 6, { retry: { delaysMs: [86_400_000] } }],
  ["600 [long]", 600, { retry: { attempts: 1, delaysMs: [] } }],
])(
  "in a node, serializable deposits on one account are all booked with one attempt each: %s",
  async (_, count, keys) => {
    await pool.query("DROP TABLE IF EXISTS account; CREATE TABLE account AS SELECT 0 AS cents");
    const deposit: Definition["execute"] = (__, tx) => tx.query("UPDATE account SET cents = cents + 1");
    const exported = tasksOf(deposit, { isolation: "serializable", concurrency: 8, ...keys });
    await using cell = await EmbeddedCell.open();
    await cell.produce("orders", Array(count).fill({ value: "1" }));
    await cell.start(resolveTasks([{ name: "test", exported }]));
    await waitUntil("all deposits", async () => (await effects()).length === count, 120_000);
    expect((await pool.query("SELECT cents FROM account")).rows).toEqual([{ cents: count }]);
  },
);

test.each([
  ["a run", run],
  ["a check", ask],
])("%s closes a connection that has stayed read-only after a failover", async (_, call) => {
  const single = stack.adopt(new Pool({ connectionString, max: 1 }), (each) => each.end());
  await single.query("SET default_transaction_read_only = on");
  const tasks = tasksOf(undefined, { pool: single });
  expect(String(await call(tasks))).toStartWith("NothingHappened");
  expect([await run(tasks), await effects()]).toEqual([null, ["t-1"]]);
});

test("a connection is closed after the error with which a standby refuses a serializable transaction", async () => {
  const single = stack.adopt(new Pool({ connectionString, max: 1 }), (each) => each.end());
  await run(tasksOf((_, tx) => tx.query(raise("0A000")), { pool: single }));
  expect(single.totalCount).toBe(0);
});

test("SET LOCAL in an inner transaction lasts beyond its COMMIT, but not beyond the task", async () => {
  const single = stack.adopt(new Pool({ connectionString, max: 1 }), (each) => each.end());
  const note = "INSERT INTO effects SELECT 'tenant ' || current_setting('app.tenant')";
  const next: Definition["execute"] = async (_, tx) => {
    for (const sql of ["BEGIN", "SET LOCAL app.tenant = 'a'", "COMMIT", note]) await tx.query(sql);
  };
  await run(tasksOf(next, { pool: single }));
  await single.query(note);
  expect(await effects()).toEqual(["t-1", "tenant ", "tenant a"]);
});

test("a handler that returns an error commits, unless the error is one of Vouch's", async () => {
  expect(await run(tasksOf(async () => new FailedForGood("declined")))).toBeInstanceOf(FailedForGood);
  expect([await effects(), await ask(tasksOf())]).toEqual([[], "not-executed"]);
  expect(await run(tasksOf(async () => new Error("caught after the effect")))).toBeNull();
  expect([await effects(), await ask(tasksOf())]).toEqual([["t-1"], "executed"]);
});

test("a handler that records a declined order and returns { ok: false } commits, and the node sees a success", async () => {
  const definition = tasksOf(async () => ({ ok: false, error: "declined" }));
  expect(await definition.execute(...callOf(definition))).toBeUndefined();
  expect([await effects(), await ask(definition)]).toEqual([["t-1"], "executed"]);
});

test("a node that does not name its group has no second effect under another name", async () => {
  const handler = createHandler(tasksOf(), { secret: "s", logger: SILENT });
  await using server = createServer((...call) => void handler(...call));
  await run(tasksOf(), { group: "billing" } as Given);
  const answer = await postByHand(`http://127.0.0.1:${await listen(server)}`, "s");
  expect([await effects(), answer.status]).toEqual([["t-1"], 503]);
  expect(await answer.text()).toContain("service");
});

test("while a run stands still the check has no answer; PostgreSQL ends it, and it cannot commit later", async () => {
  const [began, thaw] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const stand = () => (began.resolve(), thaw.promise);
  const slow = run(tasksOf(stand));
  await began.promise;
  const frozen = run(tasksOf(stand, { handlerTimeoutMs: 300 }), { id: "t-2" });
  expect(await ask(tasksOf())).toContain("open transaction");
  expect(await run(tasksOf(), { id: "t-2" })).toBeNull();
  thaw.resolve();
  expect([await slow, await frozen, await effects()]).toEqual([null, expect.any(Error), ["t-1", "t-2"]]);
});

test("an abort ends a run that waits for a query, and one that waits for a connection", async () => {
  const small = new Pool({ connectionString, max: 1 });
  const tasks = tasksOf((_, tx) => tx.query("SELECT pg_sleep(600)"), { pool: small });
  const controller = new AbortController();
  const first = run(tasks, { id: "sleeps", signal: controller.signal });
  expect(await run(tasks, { signal: AbortSignal.timeout(100) })).toMatchObject({ name: "TimeoutError" });
  const sleeps = async () => (await pool.query("SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'")).rowCount;
  await waitUntil("the query to begin", async () => (await sleeps()) === 1, 10_000);
  controller.abort();
  expect(await first).toBeInstanceOf(Error);
  if (process.platform === "linux") await waitUntil("the query to end", async () => (await sleeps()) === 0, 10_000);
  await small.end();
});

test("in a node, a task is executed if the response to its last COMMIT is lost, and so is a duplicate that the cell does not know", async () => {
  using relay = await cuttingRelay(connectionString, 1);
  const exported = tasksOf((_, __, { send }) => send("mails", 1), {
    retry: { attempts: 1, delaysMs: [] },
    setup: () => new Pool({ connectionString: relay.url }),
    close: (app) => (app as Pool).end(),
    pool: (app) => app as Pool,
  });
  for (const dedupEpoch of [0, 1]) {
    await using cell = await EmbeddedCell.open();
    await cell.produce("orders", [{ value: "1", headers: [["task-id", "o-1"]] }]);
    await cell.produce("mails", []);
    const config = { dedupEpoch, kafkaGroupId: "billing" };
    const node = await cell.start(resolveTasks([{ name: "test", exported }], cell.config(config)), config);
    const end = async () => (await node.task({ id: "o-1", topic: "" }))!.journal!.ends[0]?.outcome;
    await waitUntil("its end", async () => (await end()) !== undefined, 30_000);
    expect(await end()).toBe(dedupEpoch === 0 ? "checked" : "executed");
    expect(JSON.stringify(cell.logged)).not.toContain("check-follow-ups");
  }
  const { rows } = await pool.query("SELECT service, reference FROM vouch_tasks");
  expect([relay.cuts(), await effects(), rows]).toEqual([
    1,
    ["o-1"],
    [{ service: "billing", reference: "orders/o-1" }],
  ]);
});

test("a connection whose end is read together with its greeting fails the run, and not the process", async () => {
  await using relay = new Server((near) => {
    const far = near.on("error", () => {}).pipe(connect(Number(new URL(connectionString).port), "127.0.0.1"));
    void buffer(far).then((all) => near.end(all, () => near.destroy()));
  });
  const url = connectionString.replace(/:\d+/, `:${await listen(relay)}`);
  const ending = new Pool({ connectionString: url, options: "-c idle_session_timeout=10" }).on("error", () => {});
  expect(await run(tasksOf(undefined, { pool: ending }))).toMatchObject({ name: "NothingHappened" });
  await ending.end();
});

test("a wrapper around the pool need not take a callback", async () => {
  expect(await run(tasksOf(undefined, { pool: { connect: () => pool.connect() } as Pool }))).toBeNull();
});
test.each([
  ["passes a write through tx", "tx", 2, [0, "passed"]],
  ["finds a write beside tx [long]", "pool", 8, [1, "wrong", "effect-repeated"]],
])("a rehearsal %s", async (_, through, kills, verdict) => {
  const module = `
    import pg from "${ROOT}/node_modules/pg";
    import { postgresTasks } from "${ROOT}/src/sdk/postgres/index.ts";
    const pool = new pg.Pool({ connectionString: "${connectionString}" });
    const execute = ({ id }, tx) => ${through}.query("INSERT INTO effects VALUES ($1)", [id]);
    export default postgresTasks({ topic: "orders", pool, execute });`;
  const argv = ["tasks.js", ...PAYLOAD, "--yes", "--json", "--later-ms", "100", "--kills", String(kills)];
  expect(verdictOf(await rehearse(argv, { files: { "tasks.js": module } }))).toEqual(verdict);
});

test("a run gives up its wait for a full pool before its time is over, and takes no connection later", async () => {
  const small = stack.adopt(new Pool({ connectionString, max: 1 }), (each) => each.end());
  const taken = await small.connect();
  const failure = await run(tasksOf(undefined, { pool: small, handlerTimeoutMs: 200 }));
  taken.release();
  expect(String(failure)).toMatch(/^NothingHappened.*no free connection for 50 ms/);
  expect(judgeThrown(failure, true).isUncounted).toBe(true);
  expect(await ask(tasksOf(undefined, { pool: small }))).toBe("not-executed");
});

test("pruneTasks deletes only old rows", async () => {
  await run(tasksOf());
  await pool.query(
    "INSERT INTO vouch_tasks SELECT least(n, 2), n, now() - interval '91 days' FROM generate_series(1, 10002) n",
  );
  const olderThanMs = 90 * 86_400_000;
  expect(await pruneTasks(pool, { olderThanMs, service: "1" })).toBe(1);
  expect([await pruneTasks(pool, { olderThanMs }), await ask(tasksOf())]).toEqual([10_001, "executed"]);
  expect(await pruneTasks(pool, { olderThanMs: -1 }).catch(String)).toContain("expected a number from 0, got -1");
});

test("a missing table and a wrong pool are named", async () => {
  const other = new Pool({ connectionString, options: "-c search_path=elsewhere" });
  expect(String(await run(tasksOf(undefined, { pool: other })))).toMatch(/^NothingHappened.*TABLE_SQL/);
  await other.end();
  for (const wrong of [undefined, connectionString, new Client({ connectionString })])
    expect(() => tasksOf(undefined, { pool: wrong as never })).toThrow("pool: expected a Pool of pg");
});

test("the sql of another client is refused at the start, also if a function returns it", async () => {
  await using sql = new SQL(connectionString);
  expect(() => tasksOf(undefined, { pool: sql as never })).toThrow("got the sql of postgres.js or Bun");
  await using cell = await EmbeddedCell.open();
  let closes = 0;
  const start = (find: (app: { sql: unknown; typo?: unknown }) => unknown) => {
    const exported = tasksOf(undefined, { setup: () => ({ sql }), close: () => closes++, pool: find as never });
    return cell.start(resolveTasks([{ name: "test", exported }])).catch(String);
  };
  expect(await start((app) => app.sql)).toMatch(/topic orders: pool: expected .* got the sql of postgres.js/);
  expect(await start(() => sql)).toContain("got the sql of postgres.js");
  expect(await start((app) => app.typo)).toContain("got nothing");
  expect(closes).toBe(3);
});

test("a pool that the program sets after the start is accepted, and tasks wait for it", async () => {
  const tasks = tasksOf(undefined, { pool: () => undefined as never });
  await createHandler(tasks, { secret: "s", logger: SILENT }).ready;
  expect(await run(tasks)).toMatchObject({ name: "NothingHappened", retryAfterMs: 0 });
});

test("tasks that have lost two conflicts take turns", async () => {
  const ids = ["a", "b", "c"];
  let conflicts = 2 * ids.length;
  const events: string[] = [];
  const tasks = tasksOf(async ({ id }, tx) => {
    if (conflicts-- > 0) await tx.query(raise("40001"));
    events.push(id);
    await tx.query("SELECT pg_sleep(0.01)");
    events.push(id);
  });
  for (let round = 0; round < 3; round++) await Promise.all(ids.map((id) => run(tasks, { id })));
  expect(events.join("")).toBe("aabbcc");
});

test.each(["in a node", "under createHandler"])(
  "%s, the story tells a task whose row is there from one that ran",
  async (where) => {
    const handler = createHandler(tasksOf(), { secret: "s", logger: SILENT });
    const server = stack.adopt(
      createServer((...call) => void handler(...call)),
      (each) => void each.close(),
    );
    const execute = `http://127.0.0.1:${await listen(server)}`;
    const overHttp = httpTasks({ topic: "orders", onUnknown: "park", execute, headers: { authorization: "Bearer s" } });
    await run(tasksOf(), { id: "old" });
    await using cell = await EmbeddedCell.open();
    const ids = ["old", "new"];
    await cell.produce(
      "orders",
      ids.map((id) => ({ value: "1", headers: [["task-id", id]] })),
    );
    const node = await cell.start(
      resolveTasks([{ name: "test", exported: where === "in a node" ? tasksOf() : overHttp }]),
    );
    const textsOf = async (id: string) => (await node.task({ id, topic: "" }))!.journal!.ends.map(endText);
    const texts = async () => (await Promise.all(ids.map(textsOf))).flat();
    await waitUntil("their ends", async () => (await texts()).length === 2, 30_000);
    expect(await texts()).toEqual([
      expect.stringContaining("the handler was not called"),
      expect.stringMatching(/^executed by a in/),
    ]);
  },
);

test("a plain replay finds the task's row, --again runs its handler once, and the dry run warns of enqueue", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: "{}", headers: { "task-id": "t-1" } }]);
  const node = await cell.start(resolveTasks([{ name: "test", exported: tasksOf() }]), { httpListen: LOCAL });
  await waitUntil("the commit", async () => (await cell.offsets("orders"))[0]?.committed === 1, 60_000);
  const replay = async (...flags: string[]) => {
    const { out } = await runHere([
      "replay",
      "orders",
      "t-1",
      ...flags,
      "--json",
      "--node",
      `http://${node.httpAddress}`,
    ]);
    return [JSON.parse(out).outcomes, await effects()];
  };
  const { out } = await runHere(["replay", "orders", "t-1", "--dry-run", "--node", `http://${node.httpAddress}`]);
  expect(out.replaceAll(/\s+/g, " ")).toMatch(
    /`enqueue` again. Without an id, .* a second time. With one, .* cancelled/,
  );
  expect(await replay()).toEqual([{ checked: 1 }, ["t-1"]]);
  expect(await replay("--again")).toEqual([{ executed: 1 }, ["t-1", "t-1"]]);
  expect(await replay("--again")).toEqual([{ checked: 1 }, ["t-1", "t-1"]]);
});
