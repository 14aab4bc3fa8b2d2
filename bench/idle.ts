/**
 * `bun run bench idle [--seconds 60] [--rest 10] [--nodes 3] [--only embedded|servers] [--json FILE]`: measures the CPU
 * time of an idle cell, once on Kafka and ZooKeeper and once on the embedded log and coordinator.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { freeListeners } from "../src/cli/demo/cell.ts";
import { startKafka } from "../test/support/servers/kafka.ts";
import { startZooKeeper } from "../test/support/servers/zookeeper.ts";
import { writeReport } from "./report.ts";
import { BENCH_TOPIC } from "./throughput/topic.ts";
import { cpuPercents, untilReady, VouchProcesses } from "./vouch-process.ts";

const TASKS = join(import.meta.dir, "throughput", "noop-tasks.ts");
const PARTITIONS = 12;
const TASK_COUNT = 1_000;

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "60" },
    rest: { type: "string", default: "10" },
    nodes: { type: "string", default: "3" },
    only: { type: "string" },
    json: { type: "string" },
  },
});
const say = (text: string): void => void process.stderr.write(`${text}\n`);

interface Servers {
  readonly brokers: string;
  readonly zookeeper: string;
}

interface Idle {
  readonly on: string;
  readonly seconds: number;
  /** The CPU time of each node, in percent of one core. */
  readonly percent: readonly number[];
}

async function measure(on: string, servers: Servers | null): Promise<Idle> {
  const folder = mkdtempSync(join(tmpdir(), "vouch-idle-"));
  const nodes: ReturnType<VouchProcesses["start"]>[] = [];
  try {
    const log = servers === null ? ["--data-dir", join(folder, "data")] : ["--kafka-brokers", servers.brokers];
    const where = servers === null ? log : [...log, "--zookeeper", servers.zookeeper];
    const vouch = new VouchProcesses(folder);
    await vouch.run([
      "produce",
      BENCH_TOPIC,
      "--count",
      String(TASK_COUNT),
      "--partitions",
      String(PARTITIONS),
      ...log,
    ]);
    const urls: string[] = [];
    for (let number = 1; number <= Number(values.nodes); number++) {
      const { flags, url } = freeListeners();
      urls.push(url);
      nodes.push(vouch.start(["run", TASKS, "--start-at", "earliest", "--node-id", `n${number}`, ...flags, ...where]));
    }
    for (const url of urls) await untilReady(url);
    say(`${on}: ${nodes.length} nodes ready, ${values.rest} s of rest`);
    await sleep(Number(values.rest) * 1_000);
    const seconds = Number(values.seconds);
    return {
      on,
      seconds,
      percent: await cpuPercents(
        nodes.map(({ process: { pid } }) => pid),
        seconds,
      ),
    };
  } finally {
    await Promise.all(nodes.map((node) => node[Symbol.asyncDispose]()));
    rmSync(folder, { recursive: true });
  }
}

const results: Idle[] = [];
if (values.only !== "servers") results.push(await measure("embedded", null));
if (values.only !== "embedded") {
  await using kafka = await startKafka();
  await using zookeeper = await startZooKeeper({ tickMs: 2_000 });
  results.push(await measure("Kafka and ZooKeeper", { brokers: kafka.brokers, zookeeper: zookeeper.address }));
}
for (const { on, seconds, percent } of results) {
  const each = percent.map((share) => `${share.toFixed(2)} %`).join(", ");
  say(`${on}: ${each} of one core each, over ${seconds.toFixed(0)} s`);
}
await writeReport(values.json, results);
process.stdout.write(`${JSON.stringify({ idle: results })}\n`);
