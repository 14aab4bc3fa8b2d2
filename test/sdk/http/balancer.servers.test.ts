/** The manual's recipe for several instances behind a load balancer. */
import { afterAll, expect, test } from "bun:test";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { join } from "node:path";
import { Pool } from "pg";
import { FencingToken, httpTasks, type TaskDefinition } from "../../../src/definitions.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { recipe } from "../../project/docs/recipes.ts";
import { EmbeddedCell } from "../../support/embedded-cell.ts";
import { startPostgres } from "../../support/servers/postgres.ts";
import { startProcess, temporaryFolder, waitUntil } from "../../support/servers/processes.ts";
import { ask, listen, run } from "../postgres/support.ts";

const ROOT = join(import.meta.dir, "../../..");
const SECRET = "a-secret-of-this-test";
const stack = new AsyncDisposableStack();
afterAll(() => stack.disposeAsync());
const connectionString = await startPostgres(stack);
const pool = stack.adopt(new Pool({ connectionString }), (each) => each.end());
const folder = stack.use(await temporaryFolder("vouch-balancer")).path;

const fences = recipe("fences.js");
await pool.query(`${/CREATE TABLE.*/.exec(fences)![0]}; CREATE TABLE paid (reference text)`);
const PG = `"${ROOT}/node_modules/pg"`;
const FILES = {
  "tasks.js": fences.replace('"pg"', PG).replace('"vouch"', `"${ROOT}/src/definitions.ts"`),
  // This bank would pay twice. In the slow instance, a payment waits while the test holds the advisory lock 1.
  "bank.js": `import pg from ${PG};
    const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
    export const bank = {
      async pay(reference) {
        if (process.argv[2] === "slow") await pool.query("SELECT pg_advisory_xact_lock_shared(1)");
        await pool.query("INSERT INTO paid VALUES ($1)", [reference]);
      },
      hasPaid: async (reference) => (await pool.query("SELECT FROM paid WHERE reference = $1", [reference])).rowCount > 0,
    };`,
  "service.js": `import { createServer } from "node:http";
    import { createHandler } from "${ROOT}/src/sdk/http/index.ts";
    import tasks from "./tasks.js";
    const server = createServer(createHandler(tasks, { secret: "${SECRET}" }));
    server.listen(0, "127.0.0.1", () => console.log("port", server.address().port));`,
};
for (const [name, text] of Object.entries(FILES)) await Bun.write(join(folder, name), text);

async function startInstance(speed: string): Promise<string> {
  const options = { cwd: folder, env: { DATABASE_URL: connectionString } };
  const instance = stack.use(startProcess(speed, [process.execPath, "service.js", speed], options));
  await instance.waitForOutput(/port \d+\n/, 60_000);
  return `http://127.0.0.1:${/port (\d+)/.exec(instance.output())![1]}`;
}
const instances = await Promise.all(["slow", "quick"].map(startInstance));

function nodeSide(url: string, more: object = {}): TaskDefinition {
  const headers = { authorization: `Bearer ${SECRET}` };
  return httpTasks({ topic: "payments", onUnknown: "park", execute: url, check: url, headers, ...more });
}

async function paid(pattern: string): Promise<string[]> {
  const { rows } = await pool.query("SELECT reference FROM paid WHERE reference ~ $1 ORDER BY 1", [pattern]);
  return rows.map(({ reference }) => reference);
}

test("a POST that arrives after a newer check has no effect", async () => {
  const [one, other] = instances.map((url) => nodeSide(url));
  expect(await ask(one!, { id: "late", token: new FencingToken(3, 18) })).toBe("not-executed");
  expect(await run(other!, { id: "late", token: new FencingToken(3, 17) })).toMatchObject({ status: 500 });
  expect(await paid("late")).toEqual([]);
});

test("each task is paid once and none is parked, although both instances are away and then one is too slow", async () => {
  let requests = 0;
  let checksWithoutAnswer = 0;
  const forward = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    if (++requests <= 6) return void response.writeHead(502).end();
    const body = request.method === "POST" ? Buffer.concat(await Array.fromAsync<Buffer>(request)) : null;
    const options = { method: request.method, headers: request.headers as Record<string, string>, body };
    const answer = await fetch(instances[requests % 2]! + request.url, options).catch(() => Response.error());
    if (body === null && !answer.ok) checksWithoutAnswer++;
    response.writeHead(answer.status || 502).end(await answer.text());
  };
  const balancer = createServer((...call) => void forward(...call));
  stack.defer(() => void balancer.close());
  const url = `http://127.0.0.1:${await listen(balancer)}`;
  const brake = await pool.connect();
  stack.defer(() => brake.release());
  await brake.query("SELECT pg_advisory_lock(1)");

  const ids = ["p-1", "p-2", "p-3", "p-4"];
  await using cell = await EmbeddedCell.open();
  await cell.produce(
    "payments",
    ids.map((id) => ({ value: "1", headers: [["task-id", id]] })),
  );
  const exported = nodeSide(url, {
    handlerTimeoutMs: 1_000,
    effectSettleMs: 0,
    retry: { attempts: 20, delaysMs: [200] },
  });
  const node = await cell.start(resolveTasks([{ name: "test", exported }]), { checkBackoffMs: 100, unknownMax: 20 });
  const ends = () =>
    Promise.all(
      ids.map(async (id) => (await node.task({ id, topic: "" }))!.journal!.ends.map(({ outcome }) => outcome)),
    );
  const areDone = async () => (await ends()).every((each) => each.includes("executed") || each.includes("checked"));
  await waitUntil("checks beside a slow run", async () => checksWithoutAnswer >= 4 || (await areDone()), 60_000);
  await brake.query("SELECT pg_advisory_unlock(1)");
  await waitUntil("all tasks", areDone, 60_000);
  expect(await paid("p-")).toEqual(ids.map((id) => `payments/${id}`));
});
