/**
 * `bun run bench duplicates [--tasks 200000] [--shuffled] [--parts 10] [--rounds 3] [--new 16000000] [--json FILE]`:
 * measures how fast a node drops tasks that are sent a second time, and how much that slows down the new tasks of
 * another topic. With `--shuffled`, the tasks come again in a random order.
 *
 * The repeated tasks come in parts, and a pause follows each part. A part and its pause are a pair: the same process
 * runs new tasks beside repeated ones, and then without. The speed of a machine changes from second to second, so the
 * result is the mean of many pairs. Each round is a new cell, which reads the same `--new` tasks.
 *
 * The sender and the broker share the machine with the node. So each part is also sent during its pause, to a topic
 * that no node reads. Then a pair differs only in the work that the node does or causes.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { freeListeners } from "../../src/cli/demo/cell.ts";
import { generatedTasks } from "../../src/cli/produce/task-object.ts";
import { openKafkaTaskLog } from "../../src/backends/task-log/kafka/index.ts";
import { startKafka } from "../../test/support/servers/kafka.ts";
import { startZooKeeper } from "../../test/support/servers/zookeeper.ts";
import { writeReport } from "../harness/report.ts";
import { statusOf, VouchProcesses } from "../harness/vouch-process.ts";

const LIMIT_MS = 300_000;
const POLL_MS = 100;
/** In its first seconds, a process is slower, because the engine still compiles the code. */
const WARM_UP_MS = 6_000;
/** After the last drop, the node still writes rows and commits. That must not slow down the new tasks' time alone. */
const SETTLE_MS = 300;

const { values } = parseArgs({
  options: {
    tasks: { type: "string", default: "200000" },
    shuffled: { type: "boolean", default: false },
    parts: { type: "string", default: "10" },
    rounds: { type: "string", default: "3" },
    new: { type: "string", default: "16000000" },
    json: { type: "string" },
  },
});
const tasks = Number(values.tasks);
const parts = Number(values.parts);
const rounds = Number(values.rounds);
const fresh = 2 * Math.ceil(Number(values.new) / 2);
const say = (text: string): void => void process.stderr.write(`${text}\n`);

const folder = mkdtempSync(join(tmpdir(), "vouch-duplicates-"));
const vouch = new VouchProcesses(folder);

interface Counts {
  readonly seconds: number;
  readonly executed: number;
  readonly dropped: number;
}

/** What the node did while it got repeated tasks, and in the pause after that. */
interface Pair {
  readonly beside: Counts;
  readonly alone: Counts;
}

await using kafka = await startKafka({ heapMb: 1_024 });
await using zookeeper = await startZooKeeper({ tickMs: 2_000 });
const brokers = ["--kafka-brokers", kafka.brokers];
const log = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: "bench", onWarning: say });
const producer = log.producer();

async function startNode(cell: string, topics: readonly string[]) {
  const module = join(folder, "tasks.ts");
  await Bun.write(
    module,
    `import { defineTasks } from ${JSON.stringify(join(import.meta.dir, "../../src/index.ts"))};
export default ${JSON.stringify(topics)}.map((topic) => defineTasks({ topic, onUnknown: "park", onError: "retry", execute() {} }));
`,
  );
  const { flags, url } = freeListeners();
  const servers = [...brokers, "--zookeeper", zookeeper.address, "--cell", cell, "--kafka-group-id", cell];
  // The new tasks must not push the first runs of the repeated tasks out of the cell's memory.
  const remember = ["--remember", String(fresh + 2 * tasks)];
  const args = ["run", module, "--single-node", "--start-at", "earliest", ...remember, ...flags, ...servers];
  return Object.assign(vouch.start(args), { url });
}

type Node = Awaited<ReturnType<typeof startNode>>;

/** Returns what the node has done since its start. Waits until the node answers. */
async function look({ process, url }: Node): Promise<Counts> {
  for (; process.exitCode === null; await sleep(POLL_MS)) {
    const counters = (await statusOf(url))?.core?.counters;
    if (counters !== undefined) return { ...counters, seconds: performance.now() / 1_000 };
  }
  throw new Error(`the node ended with ${process.exitCode}`);
}

/** Waits until `isOver`, and returns what the node did meanwhile. Returns null if the new tasks ran out. */
async function during(node: Node, isOver: (total: Counts, seconds: number) => boolean): Promise<Counts | null> {
  const first = await look(node);
  for (const end = performance.now() + LIMIT_MS; ; await sleep(POLL_MS)) {
    if (performance.now() > end) throw new Error(`not done after ${LIMIT_MS} ms`);
    const last = await look(node);
    if (last.executed >= fresh) return null;
    const seconds = last.seconds - first.seconds;
    if (isOver(last, seconds))
      return { seconds, executed: last.executed - first.executed, dropped: last.dropped - first.dropped };
  }
}

const sumOf = (numbers: readonly number[]): number => numbers.reduce((sum, each) => sum + each, 0);

/** `keptPercent`: the geometric mean of how much of their speed the new tasks keep in each pair. */
function buildSummary(pairs: readonly Pair[]) {
  const speedOf = ({ executed, seconds }: Counts): number => executed / seconds;
  const logs = pairs.map(({ beside, alone }) => Math.log(speedOf(beside) / speedOf(alone)));
  const mean = sumOf(logs) / logs.length;
  const variance = sumOf(logs.map((each) => (each - mean) ** 2)) / (logs.length - 1);
  const total = (of: keyof Counts): number => sumOf(pairs.map(({ beside }) => beside[of]));
  const keptPercent = 100 * Math.exp(mean);
  return {
    droppedPerSecond: Math.round(total("dropped") / total("seconds")),
    executedPerSecond: Math.round(total("executed") / total("seconds")),
    keptPercent,
    standardError: keptPercent * Math.sqrt(variance / logs.length),
  };
}

function textOf(pairs: readonly Pair[]): string {
  const { droppedPerSecond, executedPerSecond, keptPercent, standardError } = buildSummary(pairs);
  return (
    `${droppedPerSecond} repeated tasks dropped per second, beside ${executedPerSecond} new ones. New tasks keep ` +
    `${keptPercent.toFixed(1)} % of their speed (standard error ${standardError.toFixed(1)}, ${pairs.length} pairs)`
  );
}

function shuffled<T>(items: readonly T[]): T[] {
  const drawn = items.map((item) => ({ item, key: Math.random() }));
  return drawn.sort((a, b) => a.key - b.key).map(({ item }) => item);
}

async function measureRound(cell: string): Promise<Pair[]> {
  const repeated = `repeated-${cell}`;
  await vouch.run(["produce", repeated, "--count", String(tasks), "--id-prefix", "again-", ...brokers]);
  {
    await using node = await startNode(cell, [repeated]);
    await during(node, ({ executed }) => executed === tasks);
  }
  const inOrder = await Array.fromAsync(generatedTasks(tasks, "again-"));
  const again = values.shuffled ? shuffled(inOrder) : inOrder;
  await using node = await startNode(cell, [repeated, "new"]);
  await during(node, ({ executed }) => executed > 0);
  await during(node, (_, seconds) => seconds >= WARM_UP_MS / 1_000);
  const pairs: Pair[] = [];
  for (let part = 0; part < parts; part++) {
    const begin = Math.floor((part * tasks) / parts);
    const end = Math.floor(((part + 1) * tasks) / parts);
    const [beside] = await Promise.all([
      during(node, ({ dropped }) => dropped >= end),
      producer.send(repeated, again.slice(begin, end)),
    ]);
    if (beside === null) break;
    await sleep(SETTLE_MS);
    const [alone] = await Promise.all([
      during(node, (_, seconds) => seconds >= beside.seconds),
      producer.send("unread", again.slice(begin, end)),
    ]);
    if (alone === null) break;
    pairs.push({ beside, alone });
  }
  if (pairs.length < Math.min(3, parts)) throw new Error("too few new tasks to measure: raise --new");
  return pairs;
}

try {
  for (const topic of ["new", "unread"]) await vouch.run(["produce", topic, "--count", "0", ...brokers]);
  const produceHalf = (prefix: string) =>
    vouch.run(["produce", "new", "--count", String(fresh / 2), "--id-prefix", prefix, ...brokers]);
  await Promise.all([produceHalf("a-"), produceHalf("b-")]);
  say(`${fresh} new tasks are written`);
  const pairs: Pair[] = [];
  for (let round = 1; round <= rounds; round++) {
    const measured = await measureRound(`round-${round}`);
    say(`round ${round}: ${textOf(measured)}`);
    pairs.push(...measured);
  }
  say(`all rounds: ${textOf(pairs)}`);
  const result = { tasks, shuffled: values.shuffled, ...buildSummary(pairs), pairs };
  await writeReport(values.json, result);
  process.stdout.write(`${JSON.stringify({ duplicates: result })}\n`);
} finally {
  await producer.close();
  await log.close();
  rmSync(folder, { recursive: true });
}
