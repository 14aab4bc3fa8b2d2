/**
 * `bun run bench ids [--tasks 4000000] [--json FILE]`: measures what the remembered task ids cost a node: how much memory
 * they need, and how much later the node recognises a repeated task after its start. It compares a node that has executed
 * many tasks with one that has executed only a few. Both are freshly started.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { freeListeners } from "../../src/cli/demo/cell.ts";
import { writeReport } from "../harness/report.ts";
import { BENCH_TOPIC } from "../harness/topic.ts";
import { megabytesOf, statusOf, VouchProcesses } from "../harness/vouch-process.ts";

const TASKS = join(import.meta.dir, "../harness/noop-tasks.ts");
const LIMIT_MS = 900_000;
const REST_MS = 20_000;
const FEW = 10;

const { values } = parseArgs({ options: { tasks: { type: "string", default: "4000000" }, json: { type: "string" } } });
const say = (text: string): void => void process.stderr.write(`${text}\n`);

interface Cost {
  readonly megabytes: number;
  readonly seconds: number; // from the start of the process until a repeated task was dropped
}

async function measure(tasks: number): Promise<Cost> {
  const folder = mkdtempSync(join(tmpdir(), "vouch-ids-"));
  const vouch = new VouchProcesses(folder);
  const data = ["--data-dir", join(folder, "data")];
  const run = async (counter: "executed" | "dropped", count: number, restMs: number): Promise<Cost> => {
    const { flags, url } = freeListeners();
    const began = performance.now();
    await using node = vouch.start(["run", TASKS, "--single-node", "--start-at", "earliest", ...flags, ...data]);
    const seen = async (): Promise<number> => (await statusOf(url))?.core?.counters[counter] ?? 0;
    for (; (await seen()) < count; await sleep(50))
      if (performance.now() > began + LIMIT_MS) throw new Error(`not ${count} tasks ${counter} after ${LIMIT_MS} ms`);
    const seconds = (performance.now() - began) / 1_000;
    await sleep(restMs);
    return { megabytes: megabytesOf(node.process.pid), seconds };
  };
  const produce = (count: number): Promise<void> =>
    vouch.run(["produce", BENCH_TOPIC, "--count", String(count), "--id-prefix", "task-", ...data]);
  try {
    await produce(tasks);
    await run("executed", tasks, 0);
    await produce(1);
    return await run("dropped", 1, REST_MS);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const tasks = Number(values.tasks);
const few = await measure(FEW);
const many = await measure(tasks);
const result = {
  tasks,
  many,
  few,
  moreMegabytes: many.megabytes - few.megabytes,
  moreSeconds: many.seconds - few.seconds,
};
say(
  `${tasks} task ids: ${many.megabytes.toFixed(0)} MB, and ${many.seconds.toFixed(1)} s until a repeated task was dropped`,
);
say(`${FEW} task ids: ${few.megabytes.toFixed(0)} MB, and ${few.seconds.toFixed(1)} s`);
await writeReport(values.json, [result]);
process.stdout.write(`${JSON.stringify({ ids: result })}\n`);
