/**
 * `bun run bench pages [--pages 10] [--pollers 500] [--seconds 5] [--rounds 9] [--embedded] [--json FILE]`: measures the
 * CPU time that open dashboards cost the nodes of a working cell of three, and then that of pages which poll a task
 * once a second. All pages ask n1. Times with and without pages take turns.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { freeListeners } from "../../src/cli/demo/cell.ts";
import { startKafka } from "../../test/support/servers/kafka.ts";
import { startZooKeeper } from "../../test/support/servers/zookeeper.ts";
import { machine, machineText, median, writeReport } from "../harness/report.ts";
import { BENCH_TOPIC } from "../harness/topic.ts";
import { cpuPercents, untilReady, VouchProcesses } from "../harness/vouch-process.ts";
import { measurePolls } from "./polls.ts";
import { polled } from "./tasks.ts";

const TASKS = join(import.meta.dir, "tasks.ts");
const NODES = ["n1", "n2", "n3"];
const TASKS_A_SECOND = 300;
const WARM_UP_SECONDS = 30;
const TARGET_PERCENT = 3;
const TARGET_POLL_MS = 1;
/** `measurePolls` takes this many times `--seconds`. */
const POLL_PERIODS = 12;
/** All that the page's first view keeps reading. */
const STREAM = "/events";

const { values } = parseArgs({
  options: {
    pages: { type: "string", default: "10" },
    pollers: { type: "string", default: "500" },
    seconds: { type: "string", default: "5" },
    rounds: { type: "string", default: "9" },
    embedded: { type: "boolean", default: false },
    json: { type: "string" },
  },
});
const pages = Number(values.pages);
const pollers = Number(values.pollers);
const seconds = Number(values.seconds);
const rounds = Number(values.rounds);
const say = (text: string): void => void process.stderr.write(`${text}\n`);

/** Returns how many events came before `signal` was aborted. */
async function watch(url: string, signal: AbortSignal): Promise<number> {
  let events = 0;
  try {
    const { body } = await fetch(`${url}${STREAM}`, { signal });
    for await (const text of body!.pipeThrough(new TextDecoderStream())) events += text.split("\n\n").length - 1;
  } catch (error) {
    if (!signal.aborted) throw error;
  }
  return events;
}

async function withPages<Result>(url: string, measure: () => Promise<Result>): Promise<Result> {
  const closed = new AbortController();
  const watching = Array.from({ length: pages }, () => watch(url, closed.signal));
  const result = await measure();
  closed.abort();
  const fewest = Math.min(...(await Promise.all(watching)));
  if (fewest < seconds / 2) throw new Error(`a page got only ${fewest} events in ${seconds} s`);
  return result;
}

await using stack = new AsyncDisposableStack();
const folder = mkdtempSync(join(tmpdir(), "vouch-pages-"));
stack.defer(() => rmSync(folder, { recursive: true }));
const log = values.embedded
  ? ["--data-dir", join(folder, "data")]
  : ["--kafka-brokers", stack.use(await startKafka()).brokers];
const coordinator = values.embedded
  ? []
  : ["--kafka-group-id", "vouch", "--zookeeper", stack.use(await startZooKeeper({ tickMs: 2_000 })).address];
const vouch = new VouchProcesses(folder);
const count = 2 * TASKS_A_SECOND * (WARM_UP_SECONDS + (2 * rounds + 1 + POLL_PERIODS) * seconds);
await vouch.run(["produce", BENCH_TOPIC, "--count", String(count), "--partitions", "12", ...log]);
await vouch.run(["produce", polled.topic, "--count", "1", "--partitions", "12", ...log]);
const nodes = NODES.map((nodeId) => {
  const { flags, url } = freeListeners();
  const options = ["--start-at", "earliest", "--node-id", nodeId, ...flags, ...log, ...coordinator];
  const node = stack.use(vouch.start(["run", TASKS, ...options])).process;
  stack.defer(() => node.kill("SIGKILL")); // a drain would wait for the polled tasks
  return { url, pid: node.pid };
});
for (const { url } of nodes) await untilReady(url);
await withPages(nodes[0]!.url, () => sleep(WARM_UP_SECONDS * 1_000));

const pids = nodes.map(({ pid }) => pid);
const measure = (): Promise<number[]> => cpuPercents(pids, seconds);
const without = [await measure()];
const watched: number[][] = [];
for (let round = 0; round < rounds; round++) {
  watched.push(await withPages(nodes[0]!.url, measure));
  without.push(await measure());
}

const results = NODES.map((nodeId, node) => ({
  nodeId,
  withoutPercent: median(without.map((percents) => percents[node]!)),
  // A node gets cheaper for minutes, while its code is compiled. So a round is compared with the times on both sides.
  costPercents: watched.map(
    (percents, round) => percents[node]! - (without[round]![node]! + without[round + 1]![node]!) / 2,
  ),
}));
say(`${pages} pages on n1, in percent of one core (target: under ${TARGET_PERCENT}); ${machineText}`);
for (const { nodeId, withoutPercent, costPercents } of results) {
  const range = `${Math.min(...costPercents).toFixed(1)} to ${Math.max(...costPercents).toFixed(1)}`;
  say(
    `${nodeId}: the pages cost ${median(costPercents).toFixed(1)} (${range}), on top of ${withoutPercent.toFixed(1)}`,
  );
}
const polls = await measurePolls({ node: nodes[0]!.url, pids, pollers, seconds });
say(`${pollers} pollers, in CPU time of all nodes (target for client.status: under ${TARGET_POLL_MS} ms)`);
for (const { call, cpuMsPerPoll, pollsPerSecond } of polls)
  say(`${call}: ${cpuMsPerPoll.toFixed(2)} ms per poll, at ${pollsPerSecond.toFixed(0)} polls a second`);
await writeReport(values.json, { machine, pages, seconds, results, pollers, polls });
process.stdout.write(`${JSON.stringify({ pages: results, polls })}\n`);
