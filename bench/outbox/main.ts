/**
 * `bun run bench outbox [--tasks N]`: one node relays an outbox on PostgreSQL to Kafka, and runs the tasks. Prints the
 * rate of a backlog of N tasks (default: 50,000), the time from commit to start at a low rate, and the queries of the idle
 * relay. It needs Debian's package `postgresql`.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Client } from "pg";
import { enqueue, OUTBOX_SQL } from "../../src/sdk/postgres/index.ts";
import { freeListeners } from "../../src/cli/demo/cell.ts";
import { startPostgres } from "../../test/support/servers/postgres.ts";
import { startProcess, waitUntil } from "../../test/support/servers/processes.ts";
import { now } from "../harness/meter.ts";
import { openStage } from "../harness/stage.ts";
import { wholeNumber } from "../harness/options.ts";
import { machineText, median, numberText, percentile, tableText } from "../harness/report.ts";
import { ROOT } from "../harness/vouch-process.ts";

const PACED_TASKS = 30;
/** The relay is back at its slowest pace before most tasks come. */
const GAP_MS = { min: 400, spread: 250 };
const IDLE_MS = 4_000;
const LIMIT_MS = 600_000;

const { values } = parseArgs({ options: { tasks: { type: "string" } } });
const tasks = wholeNumber("tasks", values.tasks, 50_000);

await using stack = new AsyncDisposableStack();
const { kafka, zookeeper, admin } = stack.use(await openStage(false));
await admin.createTopic("outbox", 6);
const connectionString = await startPostgres(stack);
const tx = stack.adopt(new Client({ connectionString }), (client) => client.end());
await tx.connect();
await tx.query(OUTBOX_SQL);

const run = [process.execPath, join(ROOT, "node.ts"), "run", join(import.meta.dir, "tasks.ts"), "--single-node"];
const servers = [
  "--kafka-group-id",
  "vouch",
  "--kafka-brokers",
  kafka.brokers,
  "--zookeeper",
  zookeeper.address,
  "--start-at",
  "earliest",
];
const env = { DATABASE_URL: connectionString, BACKLOG: String(tasks) };
const node = stack.use(startProcess("node", [...run, ...servers, ...freeListeners().flags], { env }));

/** Waits until the node has printed so many lines of this kind, and returns them. */
async function linesOf(kind: string, count: number): Promise<{ n: number; atMs: number }[]> {
  const found = () => [...node.output().matchAll(new RegExp(`^${kind} (\\d+) (\\S+)\\n`, "gm"))];
  await waitUntil(`${count} lines "${kind}"`, () => found().length >= count || !node.alive(), LIMIT_MS);
  if (!node.alive()) throw new Error(`the node has ended:\n${node.output()}`);
  return found().map(([, n, atMs]) => ({ n: Number(n), atMs: Number(atMs) }));
}

await enqueue(tx, "outbox", { phase: "first", n: 0 });
await linesOf("first", 1);

await tx.query(
  `INSERT INTO vouch_outbox (topic, key, payload) SELECT 'outbox', convert_to('customer-' || n % 1000, 'UTF8'),
    convert_to(json_build_object('phase', 'backlog', 'n', n, 'text', repeat('x', 60))::text, 'UTF8')
  FROM generate_series(1, $1::int) AS n`,
  [tasks],
);
const backlogAtMs = now();
const [last] = await linesOf("backlog", 1);

const commitsAtMs: number[] = [];
for (let n = 0; n < PACED_TASKS; n++) {
  await Bun.sleep(GAP_MS.min + Math.random() * GAP_MS.spread);
  await tx.query("BEGIN");
  await enqueue(tx, "outbox", { phase: "paced", n }, { key: n });
  commitsAtMs.push(now());
  await tx.query("COMMIT");
}
const waitsMs = (await linesOf("paced", PACED_TASKS)).map(({ n, atMs }) => atMs - commitsAtMs[n]!);

for (const pauseMs of [1_000, IDLE_MS]) {
  await Bun.sleep(pauseMs);
  node.kill("SIGUSR2");
}
const [from, to] = await linesOf("queries", 2);

console.log(`${machineText}; one node; the servers on the same machine\n`);
console.log(
  tableText([
    ["what", "measured"],
    [
      `a backlog of ${numberText(tasks, 0)}: tasks per second`,
      numberText((1_000 * tasks) / (last!.atMs - backlogAtMs)),
    ],
    ["two tasks a second: commit to start, median, ms", numberText(median(waitsMs))],
    ["the same, 90th percentile", numberText(percentile(waitsMs, 90))],
    ["idle: queries per second", numberText((1_000 * (to!.n - from!.n)) / (to!.atMs - from!.atMs))],
  ]),
);
