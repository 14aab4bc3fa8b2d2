/**
 * `bun run bench failed [--tasks 100000] [--rerun | --close [--rounds 3]] [--json FILE]`: lets tasks die on real Kafka,
 * and measures how long the command `vouch failed` takes, and the memory of the index. `--rerun` then measures
 * `vouch rerun --all`.
 *
 * With `--close`, it measures instead how long the tasks take to die and to get their calls of `onFailed`, and counts the
 * node's requests: once if the calls return nothing, and once if they return "close". The result is the median of the
 * ratios of the rounds, with their range.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { freeListeners } from "../../src/cli/demo/cell.ts";
import type { ActionProgress } from "../../src/admin/api/actions.ts";
import type { FailedReport } from "../../src/admin/api/failures.ts";
import { FailedTasks } from "../../src/node/operations/failed/failed-tasks.ts";
import { PartitionNames } from "../../src/node/topics/partition-names.ts";
import { openKafkaTaskLog } from "../../src/backends/task-log/kafka/index.ts";
import { startKafka } from "../../test/support/servers/kafka.ts";
import { waitUntil } from "../../test/support/servers/processes.ts";
import { startZooKeeper } from "../../test/support/servers/zookeeper.ts";
import { wholeNumber } from "../harness/options.ts";
import { machineText, median, writeReport } from "../harness/report.ts";
import { BENCH_TOPIC, fillTopic } from "../harness/topic.ts";
import { megabytesOf, statusOf, VouchProcesses } from "../harness/vouch-process.ts";
import { compareCloses } from "./closes.ts";

const TASKS = join(import.meta.dir, "failing-tasks.ts");
const NODE = join(import.meta.dir, "../../node.ts");
const WARM_RUNS = 5;
const DYING_MS = 600_000;

const { values } = parseArgs({
  options: {
    tasks: { type: "string" },
    rerun: { type: "boolean" },
    close: { type: "boolean" },
    rounds: { type: "string" },
    json: { type: "string" },
  },
});
const tasks = wholeNumber("tasks", values.tasks, 100_000);
const say = (text: string): void => void process.stderr.write(`${text}\n`);

if (values.close === true) {
  const closes = { tasks, ...(await compareCloses(tasks, wholeNumber("rounds", values.rounds, 3))) };
  await writeReport(values.json, closes);
  process.stdout.write(`${JSON.stringify({ closes })}\n`);
  process.exit(0);
}

await using stack = new AsyncDisposableStack();
const folder = stack.adopt(mkdtempSync(join(tmpdir(), "vouch-failed-")), (path) => rmSync(path, { recursive: true }));
const kafka = stack.use(await startKafka());
const zookeeper = stack.use(await startZooKeeper({ tickMs: 2_000 }));
const taskLog = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: "bench", onWarning: say });
stack.defer(() => taskLog.close());
await fillTopic(taskLog, tasks, "numbered");
const { flags, url } = freeListeners();
const servers = ["--kafka-group-id", "vouch", "--kafka-brokers", kafka.brokers, "--zookeeper", zookeeper.address];
const node = stack.use(
  new VouchProcesses(folder).start(["run", TASKS, "--single-node", "--start-at", "earliest", ...flags, ...servers]),
);
const allOpen = async (): Promise<boolean> => (await statusOf(url))?.openLetters?.[BENCH_TOPIC]?.dead === tasks;
await waitUntil(`${tasks} dead tasks`, allOpen, DYING_MS);

/** From the start of the process to its end. */
async function command<Answer>(...args: readonly string[]): Promise<{ seconds: number; answer: Answer }> {
  const beganMs = performance.now();
  const child = Bun.spawn([process.execPath, "run", NODE, ...args, "--json", "--node", url], { stderr: "inherit" });
  const [out] = await Promise.all([child.stdout.text(), child.exited]);
  return {
    seconds: (performance.now() - beganMs) / 1_000,
    answer: JSON.parse(
      out
        .trim()
        .split(/\n(?=\{)/)
        .at(-1)!,
    ),
  };
}

async function failedSeconds(expected: number): Promise<number> {
  const { seconds, answer } = await command<FailedReport>("failed");
  const count = answer.groups.reduce((sum, group) => sum + group.count, 0);
  if (count !== expected || answer.groups.length > 3) throw new Error(`vouch failed said ${JSON.stringify(answer)}`);
  return seconds;
}

const beforeMegabytes = megabytesOf(node.process.pid);
const coldSeconds = await failedSeconds(tasks);
const afterMegabytes = megabytesOf(node.process.pid);
const warm: number[] = [];
while (warm.length < WARM_RUNS) warm.push(await failedSeconds(tasks));

// The node's memory is mostly garbage, so the size of the index comes from a second one in this process.
const names = new PartitionNames([{ topic: BENCH_TOPIC, laterTopic: `${BENCH_TOPIC}.later` }]);
const own = new FailedTasks({ taskLog, names, tasks: [], group: "vouch", dedupEpoch: 0, hashesIds: false });
await own.report(BENCH_TOPIC, DYING_MS);
const indexMegabytes = own.bytes / 1_000_000;
await own.close();

const warmSeconds = median(warm);
say(`${tasks} open tasks; ${machineText}`);
say(`vouch failed: ${coldSeconds.toFixed(2)} s cold, ${warmSeconds.toFixed(2)} s warm (target: 2 s warm)`);
say(`the index: ${indexMegabytes.toFixed(1)} MB`);
say(`the node's resident memory: ${beforeMegabytes.toFixed(0)} MB before, ${afterMegabytes.toFixed(0)} MB after`);

let rerunSeconds: number | null = null;
if (values.rerun === true) {
  await Bun.write(join(folder, "repaired"), "");
  const { seconds, answer } = await command<ActionProgress>("rerun", BENCH_TOPIC, "--all");
  if (answer.outcomes.executed !== tasks) throw new Error(`vouch rerun said: ${answer.text}`);
  await failedSeconds(0);
  rerunSeconds = seconds;
  say(`vouch rerun --all: ${seconds.toFixed(1)} s; then ${megabytesOf(node.process.pid).toFixed(0)} MB resident`);
}
const result = { tasks, coldSeconds, warmSeconds, indexMegabytes, beforeMegabytes, afterMegabytes, rerunSeconds };
await writeReport(values.json, result);
process.stdout.write(`${JSON.stringify({ failed: result })}\n`);
