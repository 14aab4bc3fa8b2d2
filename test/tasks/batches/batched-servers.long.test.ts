import { expect, test } from "bun:test";
import { startInserts } from "../../../bench/batched/inserts.ts";
import { openStage } from "../../../bench/harness/stage.ts";
import { BENCH_TOPIC, fillTopic } from "../../../bench/harness/topic.ts";
import { WAITING_PARTITION } from "../../../src/tasks/records/later.ts";
import { waitUntil } from "../../support/servers/processes.ts";

test("100,000 rows go into PostgreSQL in batches through the kill of a node, each once", async () => {
  const tasks = 100_000;
  await using stack = new AsyncDisposableStack();
  const stage = stack.use(await openStage(false));
  await fillTopic(stage.log, tasks, "uuid");
  const { cell, sql } = await startInserts(stage, { name: "inserts", tasks, batchSize: 100 }, stack);
  const { crew } = cell;
  await crew.release();
  const busy = (): number => crew.meters.findIndex(({ handled }) => handled >= tasks / 10);
  await crew.until("a node is in full swing", () => busy() >= 0);
  process.kill(crew.pids[busy()]!, "SIGKILL");
  expect(crew.handled).toBeLessThan(tasks);

  // The rows of one insert have the same `xmin`.
  const count = async () =>
    (
      await sql`SELECT count(*)::int AS rows, count(DISTINCT n)::int AS tasks, count(DISTINCT xmin::text)::int AS inserts FROM effects`
    )[0];
  // The interrupted tasks are committed in their topic, and wait for their check in `.later`.
  await waitUntil("a row for each task", async () => (await count()).tasks === tasks, 300_000, 500);
  const isLaterCommitted = async () =>
    (await stage.admin.groupOffsets("inserts", `${BENCH_TOPIC}.later`)).every(
      ({ partition, committed, logEnd }) => partition === WAITING_PARTITION || (committed ?? 0) === logEnd,
    );
  await waitUntil("the last commits", async () => (await cell.isSettled()) && isLaterCommitted(), 60_000, 500);

  const found = await count();
  expect(found).toMatchObject({ rows: tasks, tasks });
  expect(found.inserts).toBeLessThan(tasks / 10);
}, 600_000);
