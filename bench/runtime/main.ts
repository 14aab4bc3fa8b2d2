/**
 * `bun run bench runtime [--records N] [--samples N] [--nodes 1,2,3]`: measures the CPU time that a node needs for a
 * no-op task. All nodes of a cell run in this process, with a task log in memory and real links on loopback.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { nodeConfig } from "../../src/config/node-config.ts";
import { resolveTasks } from "../../src/tasks/loading/resolve.ts";
import { createLogger } from "../../src/util/log.ts";
import { runtimeOptions } from "../../src/node/lifecycle/node.ts";
import type { RuntimeOptions } from "../../src/node/lifecycle/options.ts";
import { startRuntime, type RunningNode } from "../../src/node/lifecycle/running-node.ts";
import { machine, machineText, median, writeReport } from "../harness/report.ts";
import { memoryLog, MemoryTopic } from "./memory-log.ts";

const TOPIC = "bench";
const PARTITIONS = 6;
const VALUE = new TextEncoder().encode('{"n":1}'.padEnd(100, " "));

const { values } = parseArgs({
  options: {
    records: { type: "string", default: "500000" },
    samples: { type: "string", default: "5" },
    nodes: { type: "string", default: "1,2,3" },
    handlers: { type: "string", default: "sync,async" },
    concurrency: { type: "string", default: "100" },
    json: { type: "string" },
  },
});

interface Sample {
  readonly cpuMicroseconds: number; // per task
  readonly recordsPerSecond: number;
  readonly stepsPer1000: number;
  readonly framesPer1000: number;
  /**
   * Growth of resident memory per task. Run with BUN_JSC_useGC=0: then nothing is freed, and the growth is all memory
   * that was allocated.
   */
  readonly residentBytes: number;
}

async function sample(count: number, records: number, isAsync: boolean): Promise<Sample> {
  const dataDir = mkdtempSync(join(tmpdir(), "vouch-bench-"));
  const topic = new MemoryTopic(TOPIC, PARTITIONS, records, count, VALUE);
  let ran = 0;
  let steps = 0;
  const read = ({ payload }: { readonly payload: unknown }): void => {
    if (payload !== undefined) ran++;
  };
  const execute = isAsync ? async (task: { readonly payload: unknown }) => read(task) : read;
  const exported = { topic: TOPIC, check: () => "unknown", onUnknown: "park", execute };
  const tasks = resolveTasks([{ name: "bench", exported }]);
  const logger = createLogger({
    level: "error",
    plain: true,
    write: (line) => process.stderr.write(line),
    now: Date.now,
  });
  const nodes: RunningNode[] = [];
  const starting = Array.from({ length: count }, async (_, index) => {
    const config = nodeConfig({
      nodeId: `n${index + 1}`,
      dataDir,
      peerListen: { host: "127.0.0.1", port: 0 },
      httpListen: null,
      concurrency: Number(values.concurrency),
      ...(count === 1 ? { singleNode: true } : { minInSync: count }),
    });
    const options = runtimeOptions(config, tasks, { logger });
    await options.taskLog.close();
    const core: RuntimeOptions["core"] = (...settings) => {
      const made = options.core(...settings);
      const step: typeof made.step = (event, now, more) => {
        if (!more) steps++;
        return made.step(event, now, more);
      };
      return { ...made, step };
    };
    nodes.push(await startRuntime({ ...options, core, taskLog: memoryLog(topic) }));
  });
  await Promise.all(starting);
  while (ran === 0) await new Promise((resolve) => setImmediate(resolve));
  const before = { cpu: process.cpuUsage(), steps, at: performance.now(), ran, rss: process.memoryUsage.rss() };
  while (topic.committedSum < records) await Bun.sleep(2);
  const cpu = process.cpuUsage(before.cpu);
  const done = ran - before.ran;
  const grown = process.memoryUsage.rss() - before.rss;
  const frames = nodes.reduce((sum, node) => sum + (node.status()?.edges?.["framesOut"] ?? 0), 0);
  const seconds = (performance.now() - before.at) / 1_000;
  const stepsDone = steps - before.steps;
  await Promise.all(nodes.map((node) => node.stop()));
  rmSync(dataDir, { recursive: true, force: true });
  if (ran !== records) throw new Error(`expected ${records} runs, got ${ran}`);
  return {
    cpuMicroseconds: (cpu.user + cpu.system) / done,
    recordsPerSecond: done / seconds,
    stepsPer1000: (stepsDone * 1_000) / done,
    framesPer1000: (frames * 1_000) / records,
    residentBytes: grown / done,
  };
}

const records = Number(values.records);
const cases = values.nodes
  .split(",")
  .flatMap((nodes) =>
    values.handlers.split(",").map((handler) => ({ nodes: Number(nodes), handler, taken: [] as Sample[] })),
  );
for (let number = 0; number < Number(values.samples); number++) {
  for (const each of cases) each.taken.push(await sample(each.nodes, records, each.handler === "async"));
}
const rows = cases.map(({ nodes, handler, taken }) => {
  const of = (key: keyof Sample): number => median(taken.map((each) => each[key]));
  const cpu = taken.map((each) => each.cpuMicroseconds);
  return {
    nodes,
    handler,
    cpuMicroseconds: of("cpuMicroseconds"),
    cpuMin: Math.min(...cpu),
    cpuMax: Math.max(...cpu),
    recordsPerSecond: of("recordsPerSecond"),
    stepsPer1000: of("stepsPer1000"),
    framesPer1000: of("framesPer1000"),
    residentBytes: of("residentBytes"),
    samples: taken,
  };
});
console.log(`${machineText}; all nodes in one process, log in memory`);
console.log(`${records} records, ${PARTITIONS} partitions, ${values.samples} samples by turns: median (min to max)`);
for (const row of rows) {
  console.log(
    `  ${row.nodes} node(s), ${row.handler.padEnd(5)}  ${row.cpuMicroseconds.toFixed(2)} us CPU a task ` +
      `(${row.cpuMin.toFixed(2)} to ${row.cpuMax.toFixed(2)})  ${Math.round(row.recordsPerSecond).toLocaleString("en")}/s  ` +
      `${row.stepsPer1000.toFixed(1)} steps and ${row.framesPer1000.toFixed(1)} frames per 1,000` +
      (process.env["BUN_JSC_useGC"] === "0" ? `  ${row.residentBytes.toFixed(0)} B allocated a task` : ""),
  );
}
const configuration = {
  records,
  partitions: PARTITIONS,
  samples: Number(values.samples),
  concurrency: Number(values.concurrency),
};
await writeReport(values.json, { machine, configuration, rows });
