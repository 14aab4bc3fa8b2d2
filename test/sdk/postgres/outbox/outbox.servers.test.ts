import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { Kafka, logLevel } from "kafkajs";
import { enqueue, OUTBOX_SQL, outboxRelay, postgresTasks } from "../../../../src/sdk/postgres/index.ts";
import { beginWithLock, takeRows } from "../../../../src/sdk/postgres/outbox/table.ts";
import type { Task } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood } from "../../../../src/tasks/errors/outcome-errors.ts";
import { listResourceNames } from "../../../../src/cli/doctor/plan.ts";
import { nodeConfig } from "../../../../src/config/node-config.ts";
import type { TaskStory } from "../../../../src/admin/api/task-story.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import { startTestCell } from "../../../../src/sdk/testing/index.ts";
import { statusWord } from "../../../../src/admin/text/story-events.ts";
import { ROOT } from "../../../support/cluster-node.ts";
import { sharedServers } from "../../../support/cluster-servers.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { readTopicOf } from "../../../support/read-topic.ts";
import { startPgBouncer, startPostgres } from "../../../support/servers/postgres.ts";
import { startProcess } from "../../../support/servers/processes.ts";
import { cuttingRelay, SILENT } from "../support.ts";
import {
  insert,
  LIMIT_MS,
  newDatabase,
  numbered,
  openPool,
  producerInto,
  resolved,
  startRelay,
  until,
} from "./support.ts";
import { example } from "../../../project/docs/guides/examples.ts";
import { recipe } from "../../../project/docs/recipes.ts";

const servers = new AsyncDisposableStack();
afterAll(() => servers.disposeAsync());
const serverUrl = await startPostgres(servers);
const bouncerUrl = await startPgBouncer(servers, serverUrl);
const throughBouncer = (url: string): string => url.replace(new URL(url).port, new URL(bouncerUrl).port);
const repairSql = example("outbox", "SET error = NULL");
const insertSql = example("outbox", "convert_to");
const lockersSql = example("outbox", "pg_locks");

test("enqueue refuses a pool and bad input, and leaves the transaction usable", async () => {
  await using stack = new AsyncDisposableStack();
  const { pool, left } = await newDatabase(stack, serverUrl);
  const tx = stack.adopt(await pool.connect(), (client) => client.release());
  await tx.query("BEGIN");
  const refusals: [unknown[], string][] = [
    [[pool, "orders", 1], "tx: expected a client in a transaction, got a pool"],
    [[{ query: {} }, "orders", 1], "docs/tasks/postgres.md#orms"],
    [[undefined, "orders", 1], "tx: expected a client of pg, got nothing"],
    [[tx, "no topic", 1], "topic: expected"],
    [[tx, "orders", Number.NaN], "payload: expected a finite number"],
    [[tx, "orders", 1, { id: undefined }], "id: expected"],
    [[tx, "orders", 1, { id: "a\0b" }], "id: expected no zero character"],
    [[tx, "orders", 1, { delay: 5 }], "only id, key, runAt, urgent, headers"],
  ];
  for (const [given, message] of refusals)
    expect(await Reflect.apply(enqueue, null, given).catch(String)).toContain(message);
  const { id } = await enqueue(tx, "orders", 1, { runAt: "9999-12-31T23:59:59.999Z" });
  expect(await left()).toEqual([]);
  await tx.query("COMMIT");
  expect(await left()).toEqual([id]);
  expect(OUTBOX_SQL.replace(/\s+/g, " ")).toBe(recipe("outbox.sql").replace(/^--.*/, "").trim().replace(/\s+/g, " "));
});

test("outboxRelay refuses bad options, and the tools that run no node accept it", async () => {
  const pool = openPool(servers, serverUrl);
  expect(() => outboxRelay(pool as never)).toThrow("expected { pool }, got");
  expect(() => outboxRelay({ pool: serverUrl, every: 1 } as never)).toThrow(/unknown key "every"[^]*expected a Pool/);
  expect(() => resolved(outboxRelay({ pool }))).toThrow("expected the definitions of its topics too");
  const tasks = [
    outboxRelay({ pool }),
    { topic: "orders", onUnknown: "park", onError: "retry", execute() {} },
  ] as const;
  const warnings: string[] = [];
  const logger = { ...SILENT, warn: (message: string) => void warnings.push(message) };
  await using cell = await startTestCell(tasks, { logger, timeoutMs: LIMIT_MS });
  expect((await cell.run("orders", 1)).result).toBe("executed");
  expect(warnings.join()).toMatch(/outboxRelay does not run in a test cell/);
  const target = { config: nodeConfig({ dataDir: "unused" }), tasks: resolved(tasks), sendsTo: [], timeoutMs: 1 };
  expect(listResourceNames(target).destinations).toEqual(["orders"]);
});

test.concurrent(
  "behind PgBouncer, committed tasks run with their options, also those of a handler and of plain SQL",
  async () => {
    await using stack = new AsyncDisposableStack();
    const { url, pool, column } = await newDatabase(stack, serverUrl);
    const cell = stack.use(await EmbeddedCell.open());
    const mails = new Map<string, Task<unknown>>();
    let [setups, early] = [0, 0];
    // The handlers and the relay share one connection.
    const setup = () => (setups++, openPool(servers, throughBouncer(url), { max: 1 }));
    const orders = postgresTasks({
      topic: "orders",
      setup,
      pool: (app) => app,
      async execute({ payload }: Task<number>, tx, { attempt }) {
        await enqueue(tx, "mails", { order: payload });
        await tx.query("INSERT INTO orders VALUES ($1)", [payload]);
        if (payload === 0 && attempt === 1) throw new Error("rolled back");
      },
    });
    const execute = async (task: Task<{ order: number }>): Promise<void> => {
      mails.set(task.id, task);
      if (task.key === null && !(await column("SELECT id FROM orders")).includes(task.payload.order)) early++;
    };
    const relay = outboxRelay({ setup, pool: (app) => app });
    await cell.start(resolved([orders, relay, { topic: "mails", onUnknown: "park", onError: "retry", execute }]));

    const tx = stack.adopt(await pool.connect(), (client) => client.release());
    for (let order = 0; order < 9; order++) {
      await tx.query("BEGIN");
      await enqueue(tx, "orders", order);
      await tx.query(order % 3 === 2 ? "ROLLBACK" : "COMMIT");
    }
    const runAt = new Date(Date.now() + 300);
    const [key, headers] = [Buffer.from([0, 255]), { text: "ü\0\\", bytes: Buffer.from([200]), number: 7 }];
    await enqueue(tx, "mails", Buffer.from('{ "order": 1.10 }'), { id: "full", key, headers, runAt, urgent: true });
    await tx.query(insertSql);
    await until("the mails", () => mails.size >= 8);
    const full = mails.get("full")!;
    expect([full.key, String(full.value), String(full.headers["text"])]).toEqual([key, '{ "order": 1.10 }', "ü\0\\"]);
    expect([full.headers["bytes"], String(full.headers["number"])]).toEqual([headers.bytes, "7"]);
    expect(String(full.headers["run-first"])).toBe("true");
    const numbers = [...mails.values()].map(({ payload }) => (payload as { order: number }).order);
    expect(numbers.toSorted((a, b) => a - b)).toEqual([0, 1, 1.1, 3, 4, 6, 7, 17]);
    expect([setups, early]).toEqual([1, 0]);
  },
);

test.concurrent("the tasks that a handler has enqueued and committed are its follow-ups, in both stories", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, pool } = await newDatabase(stack, serverUrl);
  const cell = stack.use(await EmbeddedCell.open());
  // The handler may not read the outbox. A key may be used once, which is checked only at the COMMIT.
  await pool.query(`CREATE ROLE sender; GRANT INSERT ON vouch_outbox TO sender; GRANT ALL ON vouch_tasks TO sender;
    CREATE TABLE once (key int UNIQUE DEFERRABLE INITIALLY DEFERRED); GRANT INSERT ON once TO sender;
    INSERT INTO vouch_outbox (topic, payload, key, error) VALUES ('mails', '1', 'held', 'refused')`);
  const copy = `${join(ROOT, "src/sdk/postgres/outbox/enqueue.ts")}?copy`;
  const other = (await import(copy)) as { readonly enqueue: typeof enqueue };
  expect(other.enqueue).not.toBe(enqueue);
  let runs = 0;
  const orders = postgresTasks({
    topic: "orders",
    pool: openPool(servers, url, { max: 1, options: "-c role=sender" }),
    async execute(_, tx) {
      if (++runs <= 2) {
        await enqueue(tx, "mails", "rolled back");
        if (runs === 1) throw new Error("the handler fails");
        await tx.query("INSERT INTO once VALUES (1), (1)");
        return;
      }
      await other.enqueue(tx, "mails", "bounces", { id: "dead", headers: { own: "kept" } });
      for (const [begin, rollBack] of [
        ["BEGIN", "ROLLBACK"],
        ["SAVEPOINT own", "ROLLBACK TO own"],
      ] as const) {
        await tx.query(begin);
        await enqueue(tx, "mails", "rolled back");
        await tx.query(rollBack);
      }
      await enqueue({ query: (text, values) => tx.query(text, [...values]) }, "mails", 1, { id: "wrapped" });
      await drizzle(tx).transaction((trx) =>
        enqueue({ query: (text, values) => trx.execute(sql(text.split(/\$\d+/) as never, ...values)) }, "mails", 1, {
          id: "drizzle",
        }),
      );
      await enqueue(tx, "mails", 1, { id: "held", key: "held" });
      await enqueue(tx, "invoices", 1, { key: "by-rule" });
    },
  });
  const headers = new Map<string, Task<unknown>["headers"]>();
  const execute = (task: Task<unknown>): void => {
    headers.set(task.id, task.headers);
    if (task.payload === "bounces") throw new FailedForGood("no such mailbox");
  };
  const mails = { topic: "mails", onUnknown: "park", onError: "retry", execute };
  const invoices = { ...mails, topic: "invoices", taskId: ({ key }: Task<unknown>) => String(key) };
  const traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
  await cell.produce("orders", [{ value: "1", headers: { "task-id": "order-1", traceparent } }]);
  const tasks = resolved([orders, mails, invoices, outboxRelay({ pool })]);
  const node = await cell.start(tasks, { httpListen: LOCAL, startAt: "earliest" });
  const storyOf = async (id: string): Promise<TaskStory> =>
    (await fetch(`http://${node.httpAddress}/task/story?id=${id}`)).json() as Promise<TaskStory>;
  const untilStates = (held: string): Promise<unknown> =>
    until(`the follow-ups, with one ${held}`, async () => {
      const states = (await storyOf("order-1")).followUpStates!.map((each) => `${each.id} ${statusWord(each)}`);
      return states.join() === `dead dead,wrapped executed,drizzle executed,held ${held},by-rule executed`;
    });

  await until("the order", async () => (await storyOf("order-1")).state === "executed");
  await untilStates("unknown");
  expect((await storyOf("order-1")).followUps).toHaveLength(5);
  await until("the held row's text", async () =>
    (await storyOf("order-1")).followUpStates![3]!.text.includes("still in an outbox"),
  );
  await pool.query("DELETE FROM vouch_outbox WHERE error IS NOT NULL");
  await untilStates("executed");
  expect([headers.size, String(headers.get("dead")!["own"])]).toEqual([5, "kept"]);
  for (const [id, own] of headers) {
    expect(String(own["traceparent"])).toBe(traceparent);
    await until(`the parent of ${id}`, async () =>
      Bun.deepEquals((await storyOf(id)).sent?.[0]?.parent, { topic: "orders", id: "order-1" }),
    );
  }
});

test.concurrent(
  "a refused row is reported, holds up only its key, and is retried or removed as the page says",
  async () => {
    await using stack = new AsyncDisposableStack();
    const { pool, left } = await newDatabase(stack, serverUrl);
    const cell = stack.use(await EmbeddedCell.open());
    await pool.query(`ALTER TABLE vouch_outbox ALTER position RESTART 16;
    INSERT INTO vouch_outbox (id, topic, key, headers, payload) VALUES ('a1', 'orders', 'a', NULL, '1'),
      ('a2', 'orders', 'a', '[]', '1'), ('a3', 'orders', 'a', NULL, '1'), ('undefined', 'orders', NULL, NULL, '1'),
      ('b1', 'orders', 'b', NULL, '1'), ('none', 'orders', NULL, NULL, '1')`);
    const ran: string[] = [];
    const orders = {
      topic: "orders",
      onUnknown: "park",
      onError: "retry",
      execute: ({ id }: Task<unknown>) => ran.push(id),
    };
    const node = await cell.start(resolved([orders, outboxRelay({ pool })]), { httpListen: LOCAL });
    await until(
      "the report",
      () =>
        ran.length >= 3 &&
        node
          .status()!
          .raised.map(({ message }) => message)
          .join()
          .includes("2 refused rows"),
    );
    expect([ran.toSorted(), await left()]).toEqual([
      ["a1", "b1", "none"],
      ["a2", "a3", "undefined"],
    ]);
    const metrics = await (await fetch(`http://${node.httpAddress}/metrics`)).text();
    expect(metrics).toMatch(/^vouch_outbox_waiting 1$[^]*^vouch_outbox_refused 2$/m);
    expect(metrics).toContain('vouch_alarm{alarm="outbox"} 1');
    expect(cell.logged).toContainEqual(expect.objectContaining({ level: "error", position: "17", topic: "orders" }));
    expect(
      node
        .status()!
        .raised.map(({ message }) => message)
        .join(),
    ).toContain('position 17, for "orders": headers');

    const [, retry, remove] = repairSql.split(";");
    await pool.query(`UPDATE vouch_outbox SET headers = NULL; ${retry}; ${remove!.replace("17", "19")}`);
    await until("the key", () => ran.length >= 5 && !node.status()!.raised!.some(({ alarm }) => alarm === "outbox"));
    // A task can run before the relay has deleted its row.
    await until("an empty table", async () => (await left()).length === 0);
    expect(ran.slice(3).toSorted()).toEqual(["a2", "a3"]);
  },
);

test.concurrent("rows are checked as a node checks them, and wait for a relay that has their definition", async () => {
  await using stack = new AsyncDisposableStack();
  const { pool, left } = await newDatabase(stack, serverUrl);
  const sent: string[] = [];
  const types = [
    ...tasksOf(
      { order: "key", retry: { delaysMs: [200] } },
      { topic: "keyed", taskId: "key" },
      { topic: "nameless", taskId: () => null },
      { topic: "placed", taskId: ({ offset }) => `at-${offset}` },
      { topic: "daily", taskId: ({ timestampMs }) => new Date(timestampMs).toDateString() },
    ),
  ];
  const uuid = `'${crypto.randomUUID()}'`;
  const rows: [columns: string, values: string, error: string | null][] = [
    ["topic, key", "'keyed', 'k1'", null],
    ["topic, key, id", "'keyed', 'k2', 'other'", "expected the id that it finds"],
    ["topic, key, id, has_own_id", `'keyed', 'k3', ${uuid}, true`, "expected the id that it finds"],
    ["topic", "'nameless'", "a repeated send would run twice"],
    ["topic", "'placed'", "changes with the record's position"],
    ["topic", "'daily'", "changes with the record's position or time"],
    ["topic", "'it''s'", "topic: expected 1 to 249"],
    ["topic", "'new'", "expected a topic of this cell"],
    ["topic, id", "'orders', ''", "is a value missing?"],
    ["topic, run_at", "'orders', 'infinity'", "runAt: expected"],
    ["topic, key, run_at", "'orders', 'k', now()", "a key or runAt"],
    ["topic, headers", `'orders', '{"task-id":"x"}'`, "no header that Vouch uses itself"],
    ["topic, key", "'orders', convert_to(repeat('k', 1000001), 'UTF8')", "at most 1000000 bytes"],
    ["topic, key", "'orders', convert_to(repeat('k', 9000000), 'UTF8')", "at most 1000000 bytes"],
    ["topic, id", "'orders', 'last'", null],
  ];
  await insert(pool, ["foreign"], "foreign");
  for (const [columns, values] of rows)
    await pool.query(`INSERT INTO vouch_outbox (payload, ${columns}) VALUES ('1', ${values})`);
  const cellTopics = () => ["foreign", ...types.map(({ topic }) => topic)];
  const producer = producerInto((ids) => sent.push(...ids));
  stack.use(startRelay(pool, types, producer, { cellTopics }));
  await until("the last row", async () => !(await left()).includes("last"));
  expect((await pool.query("SELECT error FROM vouch_outbox ORDER BY position")).rows.map(({ error }) => error)).toEqual(
    [null, ...rows.flatMap(([, , error]) => (error === null ? [] : expect.stringContaining(error)))],
  );
  types.push(...tasksOf({ topic: "new" }, { topic: "foreign" }));
  await until("the new topics", () => new Set(sent).size === 4);
});

test.concurrent(
  "on Kafka, a record that is refused stops its key there, and a missing topic marks no row",
  async () => {
    await using stack = new AsyncDisposableStack();
    const { pool, column, left } = await newDatabase(stack, serverUrl);
    const brokers = [(await sharedServers()).kafka.brokers];
    const log = stack.adopt(openKafkaTaskLog({ brokers, clientId: "outbox", onWarning() {} }), (each) => each.close());
    const [topic, missing] = [`outbox-${Date.now()}`, `outbox-missing-${Date.now()}`];
    const admin = stack.adopt(new Kafka({ brokers, logLevel: logLevel.NOTHING }).admin(), (each) => each.disconnect());
    const configEntries = [
      { name: "max.message.bytes", value: "2000" },
      { name: "cleanup.policy", value: "compact" },
    ];
    await admin.createTopics({ topics: [{ topic, numPartitions: 1, configEntries }], waitForLeaders: false });
    const tx = stack.adopt(await pool.connect(), (client) => client.release());
    await insert(
      pool,
      Array.from({ length: 1_100 }, (_, i) => `m${i}`),
      missing,
    );
    for (const id of ["a1", "b1", "a2", "a3", "b2", "keyless", "b3"]) {
      const payload = id === "a2" ? crypto.getRandomValues(new Uint8Array(5_000)) : 1;
      await enqueue(tx, topic, payload, { id, key: id === "keyless" ? null : id[0] });
    }
    const relay = stack.use(startRelay(pool, tasksOf({ topic }, { topic: missing }), () => log.producer()));
    await until("the other keys", async () => (await left()).length === 1_103 && !(await left()).includes("b3"));
    await until("the outage", () => relay.problems().join().includes(`create topic ${missing}`));
    expect(await column("SELECT id FROM vouch_outbox WHERE error IS NOT NULL ORDER BY 1")).toEqual(["a2", "keyless"]);
    const ids = (await readTopicOf(log, topic)).map(({ headers }) => headers["task-id"]);
    expect(ids).toEqual(["a1", "b1", "b2", "b3"]);
    await log.admin().createTopic(missing, 1);
    await until("the end of the outage", async () => (await left()).length === 3);
  },
);

test.concurrent(
  "when one partition fails a write, the rows that the others have taken are not sent again",
  async () => {
    await using stack = new AsyncDisposableStack();
    const { pool, left } = await newDatabase(stack, serverUrl);
    const brokers = [(await sharedServers()).kafka.brokers];
    const log = stack.adopt(openKafkaTaskLog({ brokers, clientId: "outbox", onWarning() {} }), (each) => each.close());
    const topic = `outbox-partitions-${Date.now()}`;
    const admin = stack.adopt(new Kafka({ brokers, logLevel: logLevel.NOTHING }).admin(), (each) => each.disconnect());
    const configEntries = [{ name: "cleanup.policy", value: "compact" }];
    await admin.createTopics({ topics: [{ topic, numPartitions: 3, configEntries }], waitForLeaders: false });
    const ids = numbered("t", 10);
    for (const id of ids) await insert(pool, [id], topic, id);
    await insert(pool, ["keyless"], topic, null);
    stack.use(startRelay(pool, tasksOf({ topic }), () => log.producer()));
    await until("the rows with keys", async () => (await left()).join() === "keyless");
    expect((await readTopicOf(log, topic)).map(({ headers }) => headers["task-id"]!).toSorted()).toEqual(ids);
  },
);

test.concurrent("of three relays one sends at a time, in order, and a late commit is not passed over", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, pool } = await newDatabase(stack, serverUrl);
  const late = stack.adopt(await pool.connect(), (client) => client.release());
  await late.query("BEGIN");
  await enqueue(late, "orders", 1, { id: "late" });
  const ids = Array.from({ length: 2_500 }, (_, i) => `t${i}`);
  await insert(pool, ids);
  const sent = new Set<string>();
  let [sending, sendingMax] = [0, 0];
  const producer = producerInto(async (written) => {
    sendingMax = Math.max(sendingMax, ++sending);
    await Bun.sleep(300);
    for (const id of written) sent.add(id);
    sending--;
  });
  for (let i = 0; i < 3; i++) stack.use(startRelay(openPool(stack, throughBouncer(url)), tasksOf(), producer));
  await until("the backlog", () => sent.size === ids.length);
  await late.query("COMMIT");
  await until("the late row", () => sent.has("late"));
  expect([[...sent], sendingMax]).toEqual([[...ids, "late"], 1]);
});

test.concurrent(
  "a relay keeps its lock through a slow write, and gets through a batch that takes too long [long]",
  async () => {
    await using stack = new AsyncDisposableStack();
    const { pool, left } = await newDatabase(stack, serverUrl);
    await pool.query(`INSERT INTO vouch_outbox (topic, id, payload)
    SELECT 'orders', 't' || n, repeat('1', 200000)::bytea FROM generate_series(1, 3) AS n`);
    const written: string[] = [];
    const producer = producerInto((ids) => (written.push(...ids), Bun.sleep(2_800 * ids.length)));
    for (let i = 0; i < 2; i++) stack.use(startRelay(pool, tasksOf(), producer));
    await until("the batch", async () => (await left()).length === 0);
    expect(written.filter((id) => id === "t1")).toEqual(["t1"]);
  },
);

test.concurrent("of three relays, each waits long for a stuck topic only at its first try [long]", async () => {
  await using stack = new AsyncDisposableStack();
  const { pool, left } = await newDatabase(stack, serverUrl);
  await insert(pool, ["stuck"]);
  let isStuck = true;
  const triesMs: number[][] = [[], [], []];
  for (const own of triesMs) {
    let sentAtMs = 0;
    const send = producerInto(() => ((sentAtMs = performance.now()), isStuck && new Promise(() => {})));
    const abort = (): void => void own.push(performance.now() - sentAtMs);
    stack.use(startRelay(pool, tasksOf(), () => ({ ...send(), abort })));
  }
  await until("two tries of each", () => triesMs.every(({ length }) => length >= 2));
  expect(triesMs.map(([first, second]) => [first! > 5_000, second! > 5_000])).toEqual(triesMs.map(() => [true, false]));
  isStuck = false;
  await until("the row", async () => (await left()).length === 0);
});

test.concurrent("a relay sends a batch whose query takes longer than the lock's time-out [long]", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, pool, left } = await newDatabase(stack, serverUrl);
  await insert(pool, ["a"]);
  const pause = "DO $$ BEGIN PERFORM pg_sleep(5.5); END $$;";
  const slow = openPool(stack, url).on("connect", (client) => {
    const query = client.query.bind(client);
    client.query = ((text: string) => query(text.includes("bytes_before") ? pause + text : text)) as typeof query;
  });
  const relay = stack.use(startRelay(slow, tasksOf(), producerInto(String)));
  await until("the round", async () => relay.problems().length > 0 || (await left()).length === 0);
  expect(relay.problems()).toEqual([]);
});

test.concurrent("a relay that cannot count the rows says so, and sends them", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, pool, left } = await newDatabase(stack, serverUrl);
  await insert(pool, ["a"]);
  // As if the backlog were too large for the user's statement_timeout.
  const timeOut = "SET statement_timeout = 1; SELECT pg_sleep(60)";
  let censuses = 0;
  const own = openPool(stack, url).on("connect", (client) => {
    const query = client.query.bind(client);
    client.query = ((text: string) => query(text.includes("AS census") ? (censuses++, timeOut) : text)) as typeof query;
  });
  const relay = stack.use(startRelay(own, tasksOf(), producerInto(String)));
  await until("the row", async () => censuses > 4 || (await left()).length === 0);
  expect(await left()).toEqual([]);
  await until("the report", () => /cannot be counted.*statement timeout/.test(relay.problems().join()));
  expect(relay.backlog()).toBeNull();
});

test.concurrent(
  "a transaction that keeps a waiting row locked is reported, and the page's query finds it",
  async () => {
    await using stack = new AsyncDisposableStack();
    const { pool, column, left } = await newDatabase(stack, serverUrl);
    await insert(pool, ["a", "b"]);
    const psql = stack.adopt(await pool.connect(), (client) => client.release());
    await psql.query("BEGIN");
    const { rows } = await psql.query("DELETE FROM vouch_outbox WHERE id = 'a' RETURNING pg_backend_pid() AS pid");
    const sent = new Set<string>();
    const producer = producerInto((ids) => ids.forEach((id) => sent.add(id)));
    const relay = stack.use(startRelay(pool, tasksOf(), producer));
    await until("the report", () => relay.problems().join().includes("an open transaction has locked"));
    expect((await column(lockersSql))[0]).toBe(rows[0].pid);
    await psql.query("COMMIT");
    await until("the other row", async () => (await left()).length === 0);
    expect([...sent]).toEqual(["b"]);
  },
);

test.concurrent("a batch is read without reading the refused rows", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, pool } = await newDatabase(stack, serverUrl);
  await pool.query(
    `INSERT INTO vouch_outbox (topic, payload, error) SELECT 'new', '1', 'x' FROM generate_series(1, 3000)`,
  );
  await insert(pool, ["a"]);
  const client = stack.adopt(await openPool(stack, url).connect(), (each) => each.release(true));
  await beginWithLock(client);
  expect(await takeRows(client, { skippedTopics: [], missingIndexes: [] })).toHaveLength(1);
  const { rows } = await client.query(
    "SELECT (seq_tup_read + idx_tup_fetch)::int AS read FROM pg_stat_xact_user_tables WHERE relname = 'vouch_outbox'",
  );
  expect(rows[0].read).toBeLessThan(10);
});

test.concurrent("a relay outlives a missing table, a read-only database and broken connections", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, pool, left } = await newDatabase(stack, serverUrl);
  const database = new URL(url).pathname.slice(1);
  const cutAll = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = '${database}'`;
  await pool.query(`DROP TABLE vouch_outbox; ALTER DATABASE ${database} SET default_transaction_read_only = on`);
  const sent: string[] = [];
  const cutting = stack.use(await cuttingRelay(url, 20));
  const own = openPool(stack, cutting.url, { application_name: database });
  const relay = stack.use(
    startRelay(
      own,
      tasksOf(),
      producerInto((ids) => sent.push(...ids)),
    ),
  );
  await until("the missing table", () => relay.problems().join().includes("create it with OUTBOX_SQL"));
  await pool.query(OUTBOX_SQL);
  await insert(pool, ["a"]);
  await until("the standby", () => relay.problems().join().includes("read-only"));
  expect(sent).toEqual([]);
  await pool.query(`ALTER DATABASE ${database} RESET ALL`);
  await until("the row", async () => (await left()).length === 0);
  await pool.query(cutAll);
  await insert(pool, ["b"]);
  await until("the next row", async () => (await left()).length === 0 && relay.problems().length === 0);
  expect([...new Set(sent)]).toEqual(["a", "b"]);
});

test.concurrent.each([
  ["beside a refused row that holds up another", 1, ["refused", "held"], 7],
  ["of an empty table", 1, [], 55],
  ["of an empty table, in a cell of ten", 10, [], 7],
])("an idle relay %s limits its queries a second", async (_, nodes, ids, limit) => {
  await using stack = new AsyncDisposableStack();
  const { url, pool } = await newDatabase(stack, serverUrl);
  await insert(pool, ids);
  await pool.query("UPDATE vouch_outbox SET error = 'too large' WHERE id = 'refused'");
  const queriedAtMs: number[] = [];
  const own = openPool(stack, url).on("connect", (client) =>
    client.on("drain", () => queriedAtMs.push(performance.now())),
  );
  const producer = producerInto(() => undefined);
  stack.use(startRelay(own, tasksOf(), producer, { nodeCount: () => nodes }));
  await until("25 queries", () => queriedAtMs.length > 25);
  // A slow machine only makes the relay ask less often.
  expect(15 / ((queriedAtMs[25]! - queriedAtMs[10]!) / 1_000)).toBeLessThan(limit);
});

test.concurrent.each([
  ["with a batch, behind PgBouncer", "after", throughBouncer, 1],
  ["while a large batch arrives [long]", "before", String, 7_000_000],
  ["while a large batch arrives, behind PgBouncer [long]", "before", throughBouncer, 7_000_000],
])("a relay that freezes %s loses its lock, and sends nothing stale when it wakes", async (_, when, route, bytes) => {
  await using stack = new AsyncDisposableStack();
  const { url, pool, left } = await newDatabase(stack, serverUrl);
  await insert(pool, ["t1", "t2"]);
  const large = "INSERT INTO vouch_outbox (topic, id, payload) VALUES ('orders', 'large', repeat('1', $1)::bytea)";
  await pool.query(large, [bytes]);
  const script = join(import.meta.dir, "freezing-relay.ts");
  const frozen = stack.use(startProcess("relay", [process.execPath, script, route(url), when]));
  await frozen.waitForOutput(/freezes/, LIMIT_MS);
  await insert(pool, ["t3"]);
  const sent: string[] = [];
  {
    await using _other = startRelay(
      pool,
      tasksOf(),
      producerInto((ids) => sent.push(...ids)),
    );
    await until("the other relay", async () => !(await left()).includes("t3"));
  }
  expect([...new Set(sent)].filter((id) => id !== "large")).toEqual(["t1", "t2", "t3"]);
  await insert(pool, ["t4"]);
  frozen.kill("SIGCONT");
  await frozen.waitForOutput(/sends t4/, LIMIT_MS);
  expect(frozen.output()).not.toContain("t1");
});
