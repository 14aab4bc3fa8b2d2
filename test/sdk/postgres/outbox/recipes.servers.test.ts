/** Runs the manual's code for PostgreSQL as it is printed, in a project that has the package. */
import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { enqueue, postgresTasks } from "../../../../src/sdk/postgres/index.ts";
import type { Fault } from "../../../project/docs/effects/faults.ts";
import { type Module, timesIn, WITH_POSTGRES } from "../../../project/docs/effects/modules.ts";
import { expectEachEffectOnce, expectOneRunEach } from "../../../project/docs/effects/trial.ts";
import { example, keysOf, run as runExample } from "../../../project/docs/guides/examples.ts";
import { recipe } from "../../../project/docs/recipes.ts";
import { ROOT } from "../../../support/cluster-node.ts";
import { RUNTIMES } from "../../../support/nodejs/runtimes.ts";
import { VOUCH } from "../../../support/program.ts";
import { startRestartablePostgres } from "../../../support/servers/postgres.ts";
import { freePort, startProcess, temporaryFolder } from "../../../support/servers/processes.ts";
import { run as runTask } from "../support.ts";
import { LIMIT_MS, newDatabase, until } from "./support.ts";

setDefaultTimeout(600_000);

const stack = new AsyncDisposableStack();
afterAll(() => stack.disposeAsync());
const { url: serverUrl, restart } = await startRestartablePostgres(stack);
const recipesOf = (orm: string): string[] =>
  ["enqueue", "tasks"].map((part) => recipe(`orms/${orm.toLowerCase()}-${part}.js`));

const PRISMA = ["prisma@7.10.1", "@prisma/client@7.10.1", "@prisma/adapter-pg@7.10.1"];
const KYSELY = ["kysely@0.29.10"];
const FILES = {
  "package.json": '{ "type": "module" }',
  "schema.js": `import { integer, pgTable, text } from "drizzle-orm/pg-core";
    export const orders = pgTable("orders", { id: integer(), email: text() });
    export const accounts = pgTable("accounts", { id: integer(), cents: integer() });`,
  "schema.prisma": `generator client {\n provider = "prisma-client-js"\n}\ndatasource db {\n provider = "postgresql"\n}
    model orders {\n id Int @id\n email String\n}\nmodel accounts {\n id Int @id\n cents Int\n}\n`,
  // The second order has the id of the first, so its transaction fails. With `CHECK_AT_COMMIT`, it has enqueued by then.
  "order.js": `import { placeOrder } from "./app.js";
    await placeOrder(1, "ada@example.com");
    await placeOrder(1, "bob@example.com").then(() => process.exit(1), () => process.exit(0));`,
  "deposit.js": `import tasks from "./tasks.js";
    const task = { reference: "deposits/d1", payload: { account: 1, cents: 5 } };
    const run = () => tasks.execute(task, { signal: new AbortController().signal, log: console });
    await run().then(() => process.exit(1), () => undefined);
    await run();
    await run();
    process.exit(0);`,
  "requests.js": `import { placeOrder } from "./app.js";
    let next = 0;
    await Promise.all(Array.from({ length: 8 }, async () => { while (next < 320) await placeOrder(next++, "ada"); }));
    process.exit(0);`,
  "bank.js": "export const bank = { pay() {} };",
  // Calls the example until a call has failed and a later one has succeeded.
  "outlive.js": `const { placeOrder, default: tasks } = await import(process.argv[2]);
    const context = { app: await tasks?.setup?.(), token: 1, log: console };
    const payload = { account: 1, cents: 5, sensor: "s", degrees: 1 };
    const execute = (id) =>
      tasks.execute({ reference: process.argv[2] + id, payload }, { ...context, signal: new AbortController().signal });
    for (let id = 0, hasFailed = false; ; id++) {
      const isDone = await (placeOrder ?? execute)(id, "ada").then(() => true, console.log);
      if (isDone && hasFailed) process.exit(0);
      if (isDone) console.log("the example works");
      hasFailed ||= !isDone;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }`,
};
const CHECK_AT_COMMIT = "ALTER TABLE orders DROP CONSTRAINT orders_pkey, ADD UNIQUE (id) INITIALLY DEFERRED";
/** Each order changes the one account, and notes its turn. */
const CHANGE_ACCOUNT = `ALTER TABLE orders ADD turn int; CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS $$
  BEGIN UPDATE accounts SET cents = cents + 1 RETURNING cents INTO NEW.turn; RETURN NEW; END $$;
  CREATE TRIGGER book BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION book()`;
const TABLES = `CREATE TABLE task_fences (reference text PRIMARY KEY, token text COLLATE "C" NOT NULL);
  CREATE TABLE readings (reference text, sensor text, degrees int)`;
const ORMS: [name: string, mark: string, packages: readonly string[]][] = [
  ["drizzle", "", []],
  ["Kysely", " [long]", KYSELY],
  ["Prisma", " [long]", PRISMA],
];
/** The first COMMIT of a task's row fails, after its handler has ended. */
const FAIL_ONCE = `CREATE SEQUENCE commits; CREATE FUNCTION fail_once() RETURNS trigger LANGUAGE plpgsql AS $$
  BEGIN IF nextval('commits') = 1 THEN RAISE 'the first commit fails'; END IF; RETURN NULL; END $$;
  CREATE CONSTRAINT TRIGGER fail_once AFTER INSERT ON vouch_tasks INITIALLY DEFERRED
    FOR EACH ROW EXECUTE FUNCTION fail_once()`;

/** `packages` are installed. They are too heavy for the repository's own dependencies. */
async function openProject([app, tasks]: readonly string[], packages: readonly string[] = []) {
  const { path } = stack.use(await temporaryFolder("vouch-outbox"));
  const database = await newDatabase(stack, serverUrl);
  database.pool.on("error", () => undefined); // a later test restarts the server
  for (const [name, text] of Object.entries({ ...FILES, "app.js": app!, "tasks.js": tasks! }))
    await Bun.write(join(path, name), text);
  // With the last two, Prisma neither downloads the engine for migrations, nor asks for a newer version.
  const env = { DATABASE_URL: database.url, PRISMA_SCHEMA_ENGINE_BINARY: Bun.which("true")!, CHECKPOINT_DISABLE: "1" };
  const start = (...argv: string[]) => stack.use(startProcess(argv[0]!, argv, { cwd: path, env }));
  const run = async (...argv: string[]): Promise<void> => {
    const child = start(...argv);
    expect(await child.exited, child.output()).toBe(0);
  };
  const flags = ["--prefer-offline", "--no-audit", "--ignore-scripts"];
  if (packages.length > 0) await run("npm", "install", ...flags, "pg@8.23.1", ...packages);
  mkdirSync(join(path, "node_modules"), { recursive: true });
  symlinkSync(ROOT, join(path, "node_modules/vouch"));
  for (const name of packages.length > 0 ? [] : ["pg", "drizzle-orm"])
    symlinkSync(join(ROOT, "node_modules", name), join(path, "node_modules", name));
  if (packages === PRISMA) await run("node", "node_modules/prisma/build/index.js", "generate");
  return { ...database, path, start, run };
}

test("the example sends from Node.js, and vouch dev relays and runs its task", async () => {
  const { run, start } = await openProject([example("outbox", "placeOrder"), example("outbox", "outboxRelay")]);
  await run("node", "order.js");
  const dev = start(...VOUCH, "dev", "tasks.js", "--http-listen", `127.0.0.1:${await freePort()}`);
  await dev.waitForOutput(/a mail about order 1/, LIMIT_MS);
  dev.kill("SIGTERM");
  expect(await dev.exited, dev.output()).toBe(0);
});

test("a handler's follow-up commits with its deposit, once, in the manual's table, until the row is pruned", async () => {
  const { pool, column } = await newDatabase(stack, serverUrl);
  pool.on("error", () => undefined); // a later test restarts the server
  await pool.query(`DROP TABLE vouch_tasks; ${example("postgres", "CREATE TABLE")} ${FAIL_ONCE}`);
  const keys = await keysOf(example("postgres", "enqueue(tx"), { enqueue });
  const tasks = postgresTasks({ topic: "deposits", service: "shop", pool, ...keys });
  const deposit = () => runTask(tasks, { value: '{"account":1,"cents":5}' });
  const stored = () => Promise.all(["SELECT cents FROM accounts", "SELECT topic FROM vouch_outbox"].map(column));
  expect(await deposit()).toBeInstanceOf(Error);
  expect(await stored()).toEqual([[0], []]);
  expect([await deposit(), await deposit()]).toEqual([null, null]);
  expect(await stored()).toEqual([[5], ["receipts"]]);

  const prune = async () => (await runExample(example("postgres", "pruneTasks"), { pool })).deleted;
  expect(await prune()).toBe(0);
  await pool.query("UPDATE vouch_tasks SET executed_at = now() - interval '91 days'");
  expect(await prune()).toBe(1);
});

test("a handler survives a unique violation in a nested transaction", async () => {
  const { pool, column } = await newDatabase(stack, serverUrl);
  pool.on("error", () => undefined); // a later test restarts the server
  const tasks = postgresTasks({
    topic: "orders",
    service: "shop",
    pool,
    execute: ({ payload }, tx) => runExample(example("postgres", "23505"), { payload, tx }),
  });
  for (const id of ["first", "second"]) expect(await runTask(tasks, { id, value: '{"order":1}' })).toBeNull();
  expect(await column("SELECT id FROM orders")).toEqual([1]);
  expect(await column("SELECT reference FROM vouch_tasks ORDER BY 1")).toEqual(["orders/first", "orders/second"]);
});

test.each(ORMS)("with %s, a rollback sends nothing, and a deposit is booked once%s", async (name, _, packages) => {
  const code = recipesOf(name);
  const { pool, column, path, run } = await openProject(code, packages);
  await pool.query(`${FAIL_ONCE}; ${CHECK_AT_COMMIT}`);
  const reset =
    "TRUNCATE vouch_outbox, vouch_tasks, orders; UPDATE accounts SET cents = 0; ALTER SEQUENCE commits RESTART";
  for (const runtime of ["node", process.execPath]) {
    await run(runtime, "order.js");
    const rows = await column("SELECT convert_from(key || payload, 'UTF8') FROM vouch_outbox");
    expect(rows).toEqual(['ada@example.com{"order":1}']);
    await run(runtime, "deposit.js");
    expect(await column("SELECT cents FROM accounts")).toEqual([5]);
    await pool.query(reset);
  }
  if (packages !== PRISMA) return;
  // What the page warns of.
  await Bun.write(
    join(path, "tasks.js"),
    `${code[1]!.split("export default")[0]} import pg from "pg"; import { postgresTasks } from "vouch/postgres";
    export default postgresTasks({ topic: "deposits", pool: new pg.Pool({ connectionString: process.env.DATABASE_URL }),
      execute: () => prisma.accounts.update({ where: { id: 1 }, data: { cents: { increment: 5 } } }) });`,
  );
  await run("node", "deposit.js");
  expect(await column("SELECT cents FROM accounts")).toEqual([10]);
});

test.each(ORMS)(
  "with %s, eight requests that change one account enqueue in the order of their changes%s",
  async (name, _, packages) => {
    const { pool, column, run } = await openProject(recipesOf(name), packages);
    await pool.query(CHANGE_ACCOUNT);
    await run("node", "requests.js");
    const enqueued = await column(
      "SELECT convert_from(payload, 'UTF8')::json -> 'order' FROM vouch_outbox ORDER BY position",
    );
    const changed = await column("SELECT id FROM orders ORDER BY turn");
    expect([enqueued.length, enqueued.filter((id, i) => id !== changed[i]).length]).toEqual([320, 0]);
  },
);

/** Gives each of the modules a database. */
async function withDatabases(names: readonly (keyof typeof WITH_POSTGRES)[]): Promise<Record<string, Module>> {
  const modules: Record<string, Module> = {};
  for (const name of names) {
    const { pool, url, column } = await newDatabase(stack, serverUrl);
    pool.on("error", () => undefined); // a later test restarts the server
    await pool.query(TABLES);
    const sum = name === "bulk-insert" ? "SELECT sum(degrees) FROM readings" : "SELECT cents FROM accounts";
    const count = async (fault: Fault) => timesIn((await column(sum))[0], fault);
    modules[name] = { ...WITH_POSTGRES[name], database: url, ...(name !== "fences" && { count }) };
  }
  return modules;
}

test.each(RUNTIMES)("on %s, each handler that needs no further package runs its task once", async (_, runtime) => {
  const { path } = await openProject(["", ""]);
  await expectOneRunEach(path, await withDatabases(["pg", "drizzle", "bulk-insert", "fences"]), runtime);
});

test.each(RUNTIMES)(
  "[long] on %s, each handler has its effect once through a second send, a rerun and a crash",
  async (_, runtime) => {
    const { path, run } = await openProject(["", ""], [...KYSELY, ...PRISMA, "drizzle-orm@0.45.4"]);
    await run("node", "node_modules/prisma/build/index.js", "generate");
    const names = Object.keys(WITH_POSTGRES) as (keyof typeof WITH_POSTGRES)[];
    await expectEachEffectOnce(path, await withDatabases(names), runtime);
  },
);

const PG_EXAMPLES = [
  example("outbox", "placeOrder"),
  example("postgres", "postgresTasks"),
  example("batches", "new pg.Pool"),
  recipe("fences.js"),
];

test.each<[string, string, readonly string[], readonly string[], string]>([
  ["pg", "", [], PG_EXAMPLES, "node"],
  ["pg", ", on Bun [long]", [], PG_EXAMPLES, process.execPath],
  ...ORMS.map((orm): [...typeof orm, string[], string] => [...orm, recipesOf(orm[0]), "node"]),
])(
  "the examples with %s outlive a restart of PostgreSQL in the middle of a transaction%s",
  async (_, __, packages, examples, program) => {
    const { pool, column, path, start } = await openProject(examples, packages);
    await pool.query(TABLES);
    await Promise.all(examples.map((code, i) => Bun.write(join(path, `${i}.ts`), code)));
    const children = examples.map((_, i) => start(program, "outlive.js", `./${i}.ts`));
    await Promise.all(children.map((child) => child.waitForOutput(/the example works/, LIMIT_MS)));
    const holder = (await pool.connect()).on("error", () => undefined);
    await holder.query("BEGIN; LOCK orders, accounts, task_fences, readings");
    await until(
      "each example to wait",
      async () => (await column("SELECT 1 FROM pg_locks WHERE NOT granted")).length >= examples.length,
    );
    await restart();
    holder.release(true);
    for (const child of children) expect(await child.exited, child.output()).toBe(0);
  },
);

test("each pool of pg in the manual and the examples has connectionTimeoutMillis", async () => {
  const files = ["docs/**/*.md", "examples/*/src/*.ts", "examples/recipes/**/*.{ts,js}"].flatMap((glob) => [
    ...new Bun.Glob(glob).scanSync(ROOT),
  ]);
  const texts = await Promise.all(files.map((file) => Bun.file(join(ROOT, file)).text()));
  const pools = texts.join().match(/(new (pg\.)?Pool\(|new PrismaPg\(|drizzle\(process)[^)]*/g)!;
  expect(pools.length).toBeGreaterThan(10);
  expect(pools.filter((pool) => !pool.includes("connectionTimeoutMillis"))).toEqual([]);
});
