/**
 * `bun run bench cancel [--calls 100] [--json FILE]`: awaits `send`, `cancel` and `reschedule` of `vouch/client` in a
 * loop, and then 1,000 calls at once. The cell has three nodes, on real Kafka and ZooKeeper.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { freeListeners } from "../../src/cli/demo/cell.ts";
import { createClient } from "../../src/sdk/client/index.ts";
import { startKafka } from "../../test/support/servers/kafka.ts";
import { startZooKeeper } from "../../test/support/servers/zookeeper.ts";
import { wholeNumber } from "../harness/options.ts";
import { machine, machineText, median, writeReport } from "../harness/report.ts";
import { BENCH_PARTITIONS, BENCH_TOPIC } from "../harness/topic.ts";
import { untilReady, VouchProcesses } from "../harness/vouch-process.ts";

const TASKS = join(import.meta.dir, "../harness/noop-tasks.ts");
const AT_ONCE = 1_000;
const HOUR_MS = 3_600_000;
/** By then the nodes have committed what the calls before did. */
const SETTLE_MS = 1_500;

const { values } = parseArgs({ options: { calls: { type: "string" }, json: { type: "string" } } });
const calls = wholeNumber("calls", values.calls, 100);
const say = (text: string): void => void process.stderr.write(`${text}\n`);

await using stack = new AsyncDisposableStack();
const folder = stack.adopt(mkdtempSync(join(tmpdir(), "vouch-cancel-")), (path) => rmSync(path, { recursive: true }));
const log = ["--kafka-brokers", stack.use(await startKafka()).brokers];
const coordinator = [
  "--kafka-group-id",
  "vouch",
  "--zookeeper",
  stack.use(await startZooKeeper({ tickMs: 2_000 })).address,
];
const vouch = new VouchProcesses(folder);
await vouch.run(["produce", BENCH_TOPIC, "--count", "1", "--partitions", String(BENCH_PARTITIONS), ...log]);
const urls = ["n1", "n2", "n3"].map((nodeId) => {
  const { flags, url } = freeListeners();
  const options = ["--start-at", "earliest", "--node-id", nodeId, ...flags, ...log, ...coordinator];
  stack.use(vouch.start(["run", TASKS, ...options]));
  return url;
});
for (const url of urls) await untilReady(url);
const client = stack.adopt(createClient({ node: urls[0]!, timeoutMs: 60_000 }), (open) => open.close());
const results: { call: string; tasks: string; medianMs: number; p90Ms: number; atOnceMs: number }[] = [];

async function timed(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return performance.now() - beganMs;
}

async function measure(
  call: string,
  tasks: string,
  make: (id: string, index: number) => Promise<unknown>,
): Promise<void> {
  await Bun.sleep(SETTLE_MS);
  const ids = Array.from({ length: calls + AT_ONCE }, (_, n) => `${tasks}-${n}`);
  const times: number[] = [];
  for (const [index, id] of ids.slice(0, calls).entries()) times.push(await timed(() => make(id, index)));
  const atOnceMs = await timed(() => Promise.all(ids.slice(calls).map(make)));
  const medianMs = median(times);
  const p90Ms = times.toSorted((a, b) => a - b)[Math.floor(0.9 * calls)]!;
  results.push({ call, tasks, medianMs, p90Ms, atOnceMs });
  const loop = `median ${medianMs.toFixed(1)} ms, p90 ${p90Ms.toFixed(1)} ms`;
  say(`${call} of a ${tasks} task: ${loop}; ${AT_ONCE} at once: ${atOnceMs.toFixed(0)} ms`);
}

async function expectOutcome(expected: string, answer: Promise<{ readonly outcome: string }>): Promise<void> {
  if ((await answer).outcome !== expected) throw new Error(`expected ${expected}, got ${JSON.stringify(await answer)}`);
}

const cancel = (id: string): Promise<void> => expectOutcome("cancelled", client.cancel(BENCH_TOPIC, id));
const runAt = new Date(Date.now() + HOUR_MS);
/** Each task gets a time of its own, as in an application. */
const reschedule = (id: string, index: number): Promise<void> =>
  expectOutcome("rescheduled", client.reschedule(BENCH_TOPIC, id, runAt.getTime() + HOUR_MS + 1_000 * index));
say(machineText);
await measure("send", "delayed", (id) => client.send(BENCH_TOPIC, {}, { id, runAt }));
await measure("reschedule", "delayed", reschedule);
await measure("cancel", "delayed", cancel);
await measure("send and cancel", "fresh", (id) => client.send(BENCH_TOPIC, {}, { id, runAt }).then(() => cancel(id)));
await vouch.run(["pause", BENCH_TOPIC, "--why", "a benchmark", "--node", urls[0]!]);
await measure("send", "waiting", (id) => client.send(BENCH_TOPIC, {}, { id }));
await measure("cancel", "waiting", cancel);
await writeReport(values.json, { machine, calls, results });
process.stdout.write(`${JSON.stringify({ cancel: results })}\n`);
