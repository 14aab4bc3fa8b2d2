/**
 * `bun run bench aged [--tasks 1000000,10000000] [--against COMMIT] [--only start,deploy,kill,reads] [--remember N]
 * [--json FILE]`: measures what a long past costs a cell of three nodes on real Kafka and ZooKeeper.
 *
 * For each number of `--tasks`, it writes a journal of so many tasks in twelve topics, two in each record, over 30 days.
 * For each 100 tasks there are 12 reminders and one closed dead letter, and for each 100 of those an open one.
 * In a further topic, the nodes run a task of each kind, for `vouch task`.
 *
 * | start  | one node starts alone, after the leader has written the journal's snapshot, if one is due. This comes   |
 * |        | before the reminders and the dead letters are written, so that it shows the cost of the journal          |
 * | deploy | a rolling restart that waits for /readyz, and one that waits only until the process answers. The second |
 * |        | does not stop the last node that has read the journal before the others are ready                        |
 * | kill   | the leader is killed, and starts again                                                                   |
 * | reads  | commands, on nodes that have just started. Each is watched for 20 s, and ">" says that this was too short |
 *
 * The bytes that Kafka sends and the CPU time are sums over all nodes, until these are quiet again. The wait is the
 * longest of ten tasks a second, or the time of the command. Half of these tasks are delayed, and count from their due
 * time. The benchmark fails if one runs twice.
 *
 * `--against` first measures that commit, and then upgrades the same cell to these sources. `--remember` gives the
 * nodes that option, and the journal a retention to match. With 40 % of the tasks, a small cell has the proportions
 * of the large one.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { nodeConfig } from "../../src/config/node-config.ts";
import { openCoordinator } from "../../src/node/lifecycle/backends.ts";
import { openKafkaTaskLog } from "../../src/backends/task-log/kafka/index.ts";
import { decodeJournal } from "../../src/node/journal/format/journal-record.ts";
import { ageJournal, ageSideTopics, type StoppedCell, storeProgress } from "../../test/support/aged-cell/aged-cell.ts";
import type { Past } from "../../test/support/aged-cell/past.ts";
import { RECENT_TOPIC, runRecentTasks } from "../../test/support/aged-cell/recent-tasks.ts";
import { NEVER_KILLED } from "../../test/support/cluster-servers.ts";
import { startKafka } from "../../test/support/servers/kafka.ts";
import { temporaryFolder, waitUntil } from "../../test/support/servers/processes.ts";
import { startZooKeeper } from "../../test/support/servers/zookeeper.ts";
import { chosen, wholeNumber } from "../harness/options.ts";
import { machine, machineText, numberText, say, tableText, writeReport } from "../harness/report.ts";
import { sourcesOf } from "../harness/stage.ts";
import { ROOT } from "../harness/vouch-process.ts";
import { CountingProxy } from "../waiting/reads.ts";
import { ALL, Nodes, PATIENCE_MS, type Version } from "./nodes.ts";
import { Probes } from "./probes.ts";
import { command, type Cost, deploy, kill, readsOf, type Scene, start, untilQuiet, vouch } from "./scenes.ts";

const TOPICS = Array.from({ length: 12 }, (_, i) => `topic-${i + 1}`);
const PARTITIONS = 3;
const JOURNAL = "vouch.journal";
/** The journal's default retention, for each remembered task id. A snapshot is due at half of it. */
const RETENTION_BYTES_PER_ID = 400;
const PARTS = ["start", "deploy", "kill", "reads"].map((name) => ({ name }));

const text = { type: "string" } as const;
const { values } = parseArgs({
  options: { tasks: text, against: text, only: { ...text, multiple: true }, remember: text, json: text },
});
const sizes = (values.tasks ?? "1000000,10000000").split(",").map((each) => wholeNumber("tasks", each, 0, 9_999));
const remember = wholeNumber("remember", values.remember, nodeConfig({ dataDir: "unused" }).remember);
const parts = new Set(chosen("only", values.only, PARTS).map(({ name }) => name));
const versions: Version[] = [
  ...(values.against === undefined ? [] : [{ name: values.against, root: await sourcesOf(values.against) }]),
  { name: "these sources", root: ROOT },
];

interface Row extends Cost {
  readonly tasks: number;
  readonly what: string;
  readonly version: string;
}

const rows: Row[] = [];

function note(what: string): void {
  say(`${(performance.now() / 1_000).toFixed(0).padStart(4)} s  ${what}`);
}

function record({ executed: tasks }: Past, what: string, { name: version }: Version, cost: Cost): void {
  rows.push({ tasks, what, version, ...cost });
  note(cellsOf(rows.at(-1)!).join(" | "));
}

function cellsOf(row: Row): string[] {
  const { what, version, megabytes, cpuSeconds, waitSeconds, delayedWaitSeconds, peakMegabytes, isCut, exitCode } = row;
  const optional = (value: number | undefined): string => (value === undefined ? "" : numberText(value));
  const used = [megabytes, cpuSeconds].map((value) => (isCut === true ? "> " : "") + numberText(value));
  const wait = numberText(waitSeconds) + ((exitCode ?? 0) === 0 ? "" : ` (exit ${exitCode})`);
  return [what, version, ...used, wait, optional(delayedWaitSeconds), optional(peakMegabytes)];
}

/** Each size gets its own servers. */
async function openCell(stack: AsyncDisposableStack): Promise<{ scene: Scene; cell: StoppedCell }> {
  const { path: folder } = stack.use(await temporaryFolder("vouch-aged"));
  const proxy = stack.use(new CountingProxy());
  const properties = { ...NEVER_KILLED.properties, "group.initial.rebalance.delay.ms": "0" };
  const proxied = { COUNTED: (port: number) => proxy.listen(port) };
  const kafka = stack.use(await startKafka({ fullCompiler: true, heapMb: 1_024, properties, proxied }));
  const zookeeper = stack.use(await startZooKeeper({ tickMs: 2_000 }));
  const log = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: "bench", onWarning: say });
  stack.defer(() => log.close());
  const admin = log.admin();
  for (const topic of [...TOPICS, RECENT_TOPIC]) await admin.createTopic(topic, PARTITIONS);
  await admin.createTopic(JOURNAL, 1, { like: TOPICS, partitionBytesMax: RETENTION_BYTES_PER_ID * remember });
  const config = { ...nodeConfig({ dataDir: "unused" }), zookeeper: zookeeper.address };
  const coordinator = stack.adopt(openCoordinator(config, say), (opened) => opened.close());
  const servers = [
    "--kafka-group-id",
    "vouch",
    "--kafka-brokers",
    `127.0.0.1:${proxy.port}`,
    "--zookeeper",
    zookeeper.address,
  ];
  const flags = [...servers, "--start-at", "earliest", "--remember", String(remember), "--data-dir", folder];
  const runsFile = join(folder, "runs");
  const probes = new Probes(log.producer(), TOPICS, runsFile);
  const nodes = stack.use(new Nodes({ folder, flags, topics: TOPICS, runsFile }));
  return {
    scene: { nodes, probes, fetchedBytes: () => proxy.bytes },
    cell: { log, coordinator, journalTopic: JOURNAL, remember },
  };
}

/** Lets one node of the oldest version run until `use` has ended. */
async function runAlone({ nodes, probes }: Scene, use: () => Promise<void>): Promise<void> {
  nodes.start(0, versions[0]!, ["--single-node"]);
  await nodes.untilOwned();
  await probes.one();
  await use();
  await nodes.stopAll();
}

async function untilSnapshot({ probes }: Scene, { log }: StoppedCell): Promise<void> {
  const journal = log.journal(JOURNAL);
  const isNamed = async (): Promise<boolean> => {
    await probes.one();
    const { records } = await journal.read((await journal.ends()).logEnd - 1, 0);
    return decodeJournal(records[0]?.value ?? null)?.window?.snapshot !== undefined;
  };
  await waitUntil("the journal's snapshot", isNamed, PATIENCE_MS, 1_000);
  await journal.close();
}

/** The nodes of this version run. `failed` and `task` each get fresh nodes, because they can share an index. */
async function measureRunning(scene: Scene, past: Past, version: Version): Promise<void> {
  const deploys = parts.has("deploy") || parts.has("reads");
  if (parts.has("kill")) record(past, "kill", version, await kill(scene, version));
  if (deploys) record(past, "deploy without /readyz", version, await deploy(scene, version, "/livez"));
  if (parts.has("reads")) record(past, "failed", version, await command(scene, version, ["failed"]));
  if (deploys) record(past, "deploy", version, await deploy(scene, version, "/readyz"));
  for (const [what, args] of parts.has("reads") ? Object.entries(readsOf(past)) : [])
    record(past, what, version, await command(scene, version, args));
}

async function measure(tasks: number): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const { scene, cell } = await openCell(stack);
  const past: Past = {
    topics: TOPICS,
    executed: tasks,
    reminders: Math.ceil(0.12 * tasks),
    closedLetters: Math.ceil(tasks / 100),
    openLetters: Math.ceil(tasks / 10_000),
    untilMs: Date.now(),
  };
  await runAlone(scene, () => Promise.resolve());
  note(`writing a journal of ${numberText(tasks)} tasks`);
  const letterRows = await ageJournal(cell, past);
  await storeProgress(cell, { topics: [RECENT_TOPIC] });
  // A task takes about 200 bytes, so the snapshot is certainly due.
  if (tasks >= 1.5 * remember) {
    note("the leader writes the journal's snapshot");
    await runAlone(scene, () => untilSnapshot(scene, cell));
  }
  for (const version of parts.has("start") ? versions : []) record(past, "start", version, await start(scene, version));
  if (parts.size === 1 && parts.has("start")) return;

  note("writing the reminders and the dead letters");
  await ageSideTopics(cell, past, letterRows);
  note("three nodes read them for the first time");
  for (const node of ALL) scene.nodes.start(node, versions[0]!);
  await scene.nodes.untilOwned();
  if (parts.has("reads")) {
    note("they run a task of each kind");
    await runRecentTasks({ producer: cell.log.producer(), vouch: (args) => vouch(scene, args) });
  }
  await untilQuiet(scene);
  for (const version of versions) {
    if (version !== versions[0]) record(past, "upgrade", version, await deploy(scene, version, "/readyz"));
    await measureRunning(scene, past, version);
  }
}

for (const tasks of sizes) await measure(tasks);
await writeReport(values.json, { machine, remember, rows });
const HEADINGS = ["", "version", "fetched, MB", "CPU, s", "longest wait, s", "of a delayed task, s", "peak memory, MB"];
for (const [tasks, own] of Map.groupBy(rows, (row) => row.tasks)) {
  const paired = [...Map.groupBy(own, ({ what }) => what).values()].flat();
  console.log(`\n${numberText(tasks)} tasks; ${machineText}\n\n${tableText([HEADINGS, ...paired.map(cellsOf)])}`);
}
