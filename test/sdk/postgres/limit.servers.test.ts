/** What docs/tasks/ordering.md says of `vouch limit` with each kind of handler. */
import { afterAll, expect, test } from "bun:test";
import { Pool } from "pg";
import { postgresTasks, TABLE_SQL } from "../../../src/sdk/postgres/index.ts";
import { batched, httpTasks } from "../../../src/definitions.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { runHere } from "../../cli/run-here.ts";
import { EmbeddedCell, LOCAL } from "../../support/embedded-cell.ts";
import { startPostgres } from "../../support/servers/postgres.ts";
import { waitUntil } from "../../support/servers/processes.ts";

const TASKS = 12;
const ORDERS = { topic: "orders", onUnknown: "park" } as const;
const stack = new AsyncDisposableStack();
afterAll(() => stack.disposeAsync());

class Service {
  most = 0;
  done = 0;
  #running = 0;

  /** The first calls wait until the limit is reached, however slow the machine is. */
  async call(tasks = 1): Promise<void> {
    this.#running += tasks;
    this.most = Math.max(this.most, this.#running);
    await waitUntil("three tasks at once", () => this.most >= 3, 30_000);
    await Bun.sleep(30);
    this.#running -= tasks;
    this.done += tasks;
  }
}

async function runThreeAtATime(exported: object, service: Service): Promise<void> {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", []);
  await cell.start(resolveTasks([{ name: "test", exported }]), { httpListen: LOCAL });
  expect(await runHere(["limit", "orders", "--concurrency", "3", "--data-dir", cell.path])).toMatchObject({ code: 0 });
  await cell.produce(
    "orders",
    Array.from({ length: TASKS }, () => ({ value: "{}" })),
  );
  await waitUntil("all tasks", () => service.done === TASKS, 30_000);
}

test("each task of a batch counts", async () => {
  const service = new Service();
  await runThreeAtATime(
    { ...ORDERS, onError: "retry", execute: batched((tasks) => service.call(tasks.length)) },
    service,
  );
  expect(service.most).toBe(3);
});

test("over HTTP, each open request counts", async () => {
  const service = new Service();
  using server = Bun.serve({
    hostname: LOCAL.host,
    port: 0,
    fetch: () => service.call().then(() => new Response()),
  });
  await runThreeAtATime(httpTasks({ ...ORDERS, execute: server.url.href }), service);
  expect(service.most).toBe(3);
});

test("under postgresTasks, a task that waits for the limit has no connection [long]", async () => {
  const service = new Service();
  const pool = stack.adopt(new Pool({ connectionString: await startPostgres(stack) }), (each) => each.end());
  await pool.query(TABLE_SQL);
  await runThreeAtATime(postgresTasks({ topic: "orders", pool, execute: () => service.call() }), service);
  expect([service.most, pool.totalCount]).toEqual([3, 3]);
});

test("a test cell takes the same value from the definition", async () => {
  const service = new Service();
  const tasks = { ...ORDERS, onError: "retry" as const, limits: { concurrency: 3 }, execute: () => service.call() };
  await using cell = await startTestCell(tasks, { timeoutMs: 30_000 });
  await cell.sendMany(
    "orders",
    Array.from({ length: TASKS }, () => ({ payload: {} })),
  );
  await cell.settle();
  expect([service.most, service.done]).toEqual([3, TASKS]);
});
