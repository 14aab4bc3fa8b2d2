/**
 * `bun run bench lists [--delayed 1000000] [--rows 5000000] [--json FILE]`: measures how many bytes a real Kafka broker sends
 * for the first page of each list, and of a search that finds nothing. The node first runs `--rows` tasks, and delays
 * `--delayed` more. Then its handlers stand still before a backlog.
 */
import { parseArgs } from "node:util";
import { OutcomeUnknown } from "../../src/index.ts";
import { LIST_LIMIT, LIST_STATES, type ListPage } from "../../src/admin/api/task-list.ts";
import { runtimeOptions } from "../../src/node/lifecycle/node.ts";
import { startRuntime } from "../../src/node/lifecycle/running-node.ts";
import { openKafkaTaskLog } from "../../src/backends/task-log/kafka/index.ts";
import type { TaskLog } from "../../src/backends/task-log/task-log.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../test/support/embedded-cell.ts";
import { startKafka } from "../../test/support/servers/kafka.ts";
import { waitUntil } from "../../test/support/servers/processes.ts";
import { writeReport } from "../harness/report.ts";
import { BENCH_TOPIC, fillTopic } from "../harness/topic.ts";
import { CountingProxy, produce } from "../waiting/reads.ts";

const PATIENCE_MS = 1_800_000;
const WEEK_MS = 7 * 24 * 3_600_000;
const BACKLOG = 300_000;
const QUIET_BYTES_PER_SECOND = 10_000;

const { values } = parseArgs({
  options: {
    delayed: { type: "string", default: "1000000" },
    rows: { type: "string", default: "5000000" },
    json: { type: "string" },
  },
});
const delayed = Number(values.delayed);
const rows = Number(values.rows);
const say = (text: string): void => void process.stderr.write(`${text}\n`);

await using stack = new AsyncDisposableStack();
const proxy = stack.use(new CountingProxy());
const { brokers } = stack.use(await startKafka({ proxied: { COUNTED: (port) => proxy.listen(port) } }));
const open = (address: string): TaskLog => openKafkaTaskLog({ brokers: [address], clientId: "bench", onWarning: say });
const log = stack.adopt(open(brokers), (opened) => opened.close());
await fillTopic(log, rows, "numbered");
await produce(log, delayed, () => Date.now() + WEEK_MS);

const gate = Promise.withResolvers<void>();
let runs = 0;
const tasks = tasksOf({
  topic: BENCH_TOPIC,
  handlerTimeoutMs: 600_000,
  checkTimeoutMs: 600_000,
  execute({ id }) {
    if (id.startsWith("doubt-")) throw new OutcomeUnknown("no answer");
    return ++runs > rows ? gate.promise : undefined;
  },
  check: () => gate.promise.then(() => "executed" as const),
});
const cell = stack.use(await EmbeddedCell.open());
const options = runtimeOptions(cell.config({ startAt: "earliest", httpListen: LOCAL }), tasks, { logger: cell.logger });
const node = stack.use(await startRuntime({ ...options, taskLog: open(`${LOCAL.host}:${proxy.port}`) }));
stack.defer(gate.resolve);

await waitUntil(`${rows} finished tasks`, () => runs >= rows, PATIENCE_MS, 500);
say(`${rows} tasks have finished`);
await waitUntil(
  `${delayed} delayed tasks`,
  () => (node.status()!.delayedTasks?.[BENCH_TOPIC] ?? 0) >= delayed,
  PATIENCE_MS,
  500,
);
say(`${delayed} tasks are delayed`);
await log.producer().send(BENCH_TOPIC, [{ value: "{}", headers: { "task-id": "doubt-1" } }]);
await fillTopic(log, Math.min(BACKLOG, rows), "uuid");
for (let before = -Infinity; proxy.bytes - before > QUIET_BYTES_PER_SECOND; await Bun.sleep(1_000))
  before = proxy.bytes;

const results = [];
for (const state of LIST_STATES)
  for (const prefix of ["", "nobody"]) {
    const before = proxy.bytes;
    const response = await fetch(
      `http://${node.httpAddress}/list?topic=${BENCH_TOPIC}&state=${state}&prefix=${prefix}`,
    );
    const page = (await response.json()) as ListPage;
    if (!response.ok || page.troubles.length > 0) throw new Error(`expected a whole page, got ${JSON.stringify(page)}`);
    const found = page.tasks.length;
    const megabytes = (proxy.bytes - before) / 1_000_000;
    results.push({ state, prefix, delayed, rows, found, megabytes });
    say(
      `${state}${prefix && ", a search"}: ${megabytes.toFixed(2)} MB for ${found} of ${LIST_LIMIT} tasks; searched ${page.searched}`,
    );
  }
await writeReport(values.json, results);
process.stdout.write(`${JSON.stringify({ lists: results })}\n`);
