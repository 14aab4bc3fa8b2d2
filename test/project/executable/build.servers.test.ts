/** The gate's one build of machine code. build.long.test.ts has Stripe's SDK, the codecs, and what a build refuses. */
import { expect, setDefaultTimeout } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";
import { ROOT } from "../../support/cluster-node.ts";
import { LINUX, needs } from "../../support/needs.ts";
import { NODEJS_COMMAND } from "../../support/nodejs/program.ts";
import { startPostgres } from "../../support/servers/postgres.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { type LiveCell, type TestNode, withCell } from "../../system/e2e/harness/cell.ts";

setDefaultTimeout(900_000);

const MODULE = join(import.meta.dir, "payments-module.ts");

interface Event {
  readonly id: string;
  readonly pid: number;
  readonly runtime: string;
}

async function events(database: pg.Client, event: string): Promise<Event[]> {
  return (await database.query<Event>("select * from events where event = $1", [event])).rows;
}

/** Ends the node while one of its handlers waits before it pays. That task must then start in another process. */
async function interrupt(cell: LiveCell, database: pg.Client, node: TestNode, end: () => unknown): Promise<void> {
  const { pid, name: gate } = node;
  const starts = async (): Promise<Event[]> =>
    (await events(database, "started")).filter(({ id }) => id.startsWith(`${gate}-`));
  await cell.ready();
  const partitions = Array.from({ length: cell.partitions }, (_, partition) => partition);
  await cell.produce(partitions.map((partition) => ({ partition, id: `${gate}-${partition}`, work: { gate } })));
  await cell.waitFor(`a handler on ${gate}`, async () => (await starts()).some((start) => start.pid === pid));
  node.expectEnd();
  await end();
  await cell.waitFor(`the end of ${gate}`, () => !node.alive());
  expect(await node.exited).toBe(-1);
  await cell.restart(node);
  await cell.waitFor("a second start", async () => (await starts()).length > partitions.length);
  await database.query("insert into events values ('opened', $1)", [gate]);
}

needs(LINUX).test(
  "R12: two compiled nodes and one on Node.js pay each task once, under a kill and a freeze",
  async () => {
    await using stack = new AsyncDisposableStack();
    const alone = stack.use(await temporaryFolder("vouch-alone")).path;
    const built = await Bun.$`${process.execPath} node.ts build ${MODULE} --outfile ${alone}/worker 2>&1`
      .cwd(ROOT)
      .nothrow()
      .text();
    expect(built).toMatch(/worker: runs payments; \d+ MB of machine code/);
    expect(built).not.toContain("warning");
    expect(readdirSync(alone)).toEqual(["worker"]);

    const DATABASE_URL = await startPostgres(stack);
    const database = stack.adopt(new pg.Client(DATABASE_URL), (client) => client.end());
    await database.connect();
    await database.query("create table events (event text, id text, pid int, runtime text)");

    await withCell({ nodes: 0, options: { handlerTimeoutMs: 120_000 } }, async (cell) => {
      const environment = { TOPIC: cell.topic, DATABASE_URL };
      const worker = ["sh", "-c", 'cd "$0" && exec ./worker "$@"', alone];
      const [killed, frozen] = (await cell.start(2, { environment, vouch: worker, modules: [] })) as [
        TestNode,
        TestNode,
      ];
      await cell.addNode({ environment, vouch: NODEJS_COMMAND, modules: [MODULE] });
      const [partition] = (await cell.owners()).get(killed.name)!;
      await cell.produce([{ partition, id: "forgetful" }]);
      await cell.waitFor("the rejection's hint", () => cell.output().includes("machine code cannot name the task"));

      cell.feed(20, () => ({ ms: 100 }));
      await interrupt(cell, database, killed, () => killed.kill("SIGKILL"));
      // A frozen process runs no code, so only the kernel's timer can end it.
      await interrupt(cell, database, frozen, () => frozen.pause());
      await cell.ready();
      await cell.stopFeeding();
      await cell.settled();

      const paid = await events(database, "paid");
      const produced = cell.allProduced().map((key) => key.replace(`${cell.topic}/`, ""));
      expect(paid.map(({ id }) => id).toSorted()).toEqual(produced.toSorted());
      expect(new Set(paid.map(({ runtime }) => runtime))).toEqual(new Set(["Bun", "Node.js"]));
    });
  },
);
