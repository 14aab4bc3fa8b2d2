/** `coalesce` with `postgresTasks`, `enqueue` and `httpTasks` (R30). */
import { afterAll, expect, test } from "bun:test";
import { enqueue, outboxRelay, postgresTasks } from "../../../src/sdk/postgres/index.ts";
import { httpTasks } from "../../../src/definitions.ts";
import { generateId } from "../../../src/tasks/records/generated-id.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { runHere } from "../../cli/run-here.ts";
import { EmbeddedCell, LOCAL } from "../../support/embedded-cell.ts";
import { startPostgres } from "../../support/servers/postgres.ts";
import { newDatabase, openPool, resolved, until } from "./outbox/support.ts";

const OPTIONS = { timeoutMs: 60_000 };
const servers = new AsyncDisposableStack();
afterAll(() => servers.disposeAsync());
const serverUrl = await startPostgres(servers);

const twenty = <T>(make: (i: number) => T): T[] => Array.from({ length: 20 }, (_, i) => make(i));
/** They are stored at once, so the node has read all when the first one starts. */
const equalTasks = () => twenty(() => ({ payload: 1, key: "doc" }));

test("a run that postgresTasks has skipped covers nothing, also in a test cell", async () => {
  await using stack = new AsyncDisposableStack();
  const { pool, column } = await newDatabase(stack, serverUrl);
  const execute = (_: unknown, tx: { query(text: string): Promise<unknown> }) =>
    tx.query("UPDATE accounts SET cents = cents + 1");
  const tasks = postgresTasks({ topic: "sync", pool, coalesce: true, execute });
  // The table has this task from an earlier cell, which the new one knows nothing of.
  const id = generateId("sync");
  {
    await using earlier = await startTestCell(tasks, OPTIONS);
    await earlier.run("sync", 1, { id, key: "doc" });
  }
  await using cell = await startTestCell(tasks, OPTIONS);
  await cell.sendMany("sync", [{ payload: 1, key: "doc", id }, ...equalTasks()]);
  const outcomes = await cell.settle();
  expect(await column("SELECT cents FROM accounts")).toEqual([2]);
  expect(outcomes.map(({ result, coalesced }) => [result, coalesced])).toEqual([
    ["executed", undefined],
    ["executed", undefined],
    ...twenty(() => ["duplicate", true]).slice(1),
  ]);
});

test("enqueue loses no edit, and makes twenty equal payments that have ids or come from plain SQL", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, pool, column, left } = await newDatabase(stack, serverUrl);
  const runs: string[] = [];
  let indexed: unknown;
  const tasks = {
    topic: "sync",
    coalesce: true,
    onUnknown: "execute",
    async execute({ key }: { key: Buffer | null }) {
      runs.push(String(key));
      if (String(key) === "doc") [indexed] = await column("SELECT cents FROM accounts");
    },
  } as const;
  const cell = stack.use(await EmbeddedCell.open());
  const node = await cell.start(resolved([tasks, outboxRelay({ pool: openPool(stack, url) })]), { httpListen: LOCAL });
  const tx = stack.adopt(await pool.connect(), (client) => client.release());
  for (let round = 0; round < 3; round++) {
    await tx.query("BEGIN");
    for (let i = 0; i < 20; i++) await enqueue(tx, "sync", 1, { key: "doc" });
    await Bun.sleep(100);
    await tx.query("UPDATE accounts SET cents = cents + 1; COMMIT");
  }
  await tx.query("BEGIN");
  for (let i = 0; i < 20; i++) await enqueue(tx, "sync", 1, { key: "own", id: crypto.randomUUID() });
  await tx.query(`INSERT INTO vouch_outbox (topic, payload, key, id)
    SELECT 'sync', '1', 'sql', gen_random_uuid() FROM generate_series(1, 20); COMMIT`);
  await until("an empty outbox", async () => (await left()).length === 0);
  await until("all commits", async () => (await cell.offsets("sync")).every((at) => at.logEnd === (at.committed ?? 0)));
  const count = (key: string): number => runs.filter((each) => each === key).length;
  expect([indexed, count("own"), count("sql")]).toEqual([3, 20, 20]);
  expect(count("doc")).toBeLessThan(20);
  const printed = await runHere(["list", "--count", "--node", `http://${node.httpAddress}`]);
  expect(JSON.stringify(printed)).toContain(`sync: coalesced among the executed tasks: ${60 - count("doc")}`);
});

test("the retry of httpTasks, whose Idempotency-Key the service knows, covers no later edit [long]", async () => {
  const seen = new Set<string | null>();
  const refused = new Set<string | null>();
  let version = 1;
  let indexed = 0;
  using service = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch({ headers }) {
      const key = headers.get("idempotency-key");
      if (seen.has(key)) return new Response();
      // Untried tasks go first. They are refused without an effect, so that the first task's retry runs before theirs.
      if (seen.size === 1 && !refused.has(key)) {
        refused.add(key);
        return new Response(null, { status: 429 });
      }
      seen.add(key);
      indexed = version;
      if (seen.size > 1) return new Response();
      version++;
      await cell.sendMany("sync", equalTasks());
      return new Response(null, { status: 500 });
    },
  });
  const tasks = httpTasks({
    topic: "sync",
    execute: service.url.href,
    coalesce: true,
    onUnknown: "execute",
    effectSettleMs: 0,
    retry: { attempts: 3, delaysMs: [100] },
  });
  await using cell = await startTestCell(tasks, OPTIONS);
  await cell.send("sync", 1, { key: "doc" });
  const outcomes = await cell.settle();
  expect([indexed, seen.size, outcomes[0]!.attempts]).toEqual([2, 2, 2]);
});
