/** Starts PostgreSQL and a cell that inserts rows into it, for `bench batched`. */
import { join } from "node:path";
import { SQL } from "bun";
import { startPostgres } from "../../test/support/servers/postgres.ts";
import { type Cell, startCell } from "../harness/cell.ts";
import type { Job } from "../harness/job.ts";
import type { Stage } from "../harness/stage.ts";
import { BENCH_TOPIC } from "../harness/topic.ts";

export const INSERT_SLOTS = 400;

/** A cell of 3 and its database. The table has no unique key, so a task that ran twice has two rows. */
export async function startInserts(
  stage: Stage,
  job: Pick<Job, "name" | "tasks" | "batchSize">,
  stack: AsyncDisposableStack,
): Promise<{ readonly cell: Cell; readonly sql: SQL }> {
  const postgresUrl = await startPostgres(stack);
  const sql = stack.use(new SQL(postgresUrl, { max: 1 }));
  await sql`CREATE TABLE effects (reference text NOT NULL, n integer NOT NULL)`;
  await sql`CREATE INDEX ON effects (reference)`;
  const whole = { ...job, postgresUrl, topic: BENCH_TOPIC, slots: INSERT_SLOTS, handlerMs: 0, isSync: true };
  return {
    sql,
    cell: stack.use(startCell(stage, whole, { nodes: 3, module: join(import.meta.dir, "insert-tasks.ts") })),
  };
}
