/** The cell of `bench idle`: its nodes are started and stopped several times, and each start is timed. */
import { join } from "node:path";
import type { TaskLog } from "../../src/backends/task-log/task-log.ts";
import { temporaryFolder } from "../../test/support/servers/processes.ts";
import type { Network } from "../harness/network.ts";
import { fillTopic } from "../harness/topic.ts";
import { cpuPercents, untilReady, VouchProcesses } from "../harness/vouch-process.ts";

/** Of all topics together. They give the cell commits and a journal to start from. */
const TASKS = 1_000;

export interface IdleCell {
  readonly log: TaskLog;
  readonly network: Network;
  /** They tell a node where its task log and its coordinator are. */
  readonly flags: readonly string[];
  /** The folder of the sources. */
  readonly root: string;
  readonly nodes: number;
  readonly topics: number;
  readonly restSeconds: number;
  readonly idleSeconds: number;
}

/** A start lasts from the creation of the processes until `/readyz` of each answers 200. */
export interface IdleSample {
  readonly firstStartSeconds: number;
  readonly oneNodeSeconds: number;
  readonly allNodesSeconds: number;
  /** The CPU time of each idle node, in percent of one core. Empty without `idleSeconds`. */
  readonly percent: readonly number[];
}

export async function measureIdleCell(cell: IdleCell): Promise<IdleSample> {
  const { restSeconds, idleSeconds } = cell;
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(await temporaryFolder("vouch-idle")).path;
  const topics = Array.from({ length: cell.topics }, (_, index) => `idle-${index}`);
  await Promise.all(topics.map((topic) => fillTopic(cell.log, Math.ceil(TASKS / topics.length), "uuid", { topic })));
  const module = join(folder, "tasks.ts");
  await Bun.write(module, moduleOf(topics));

  const vouch = new VouchProcesses(folder, cell.root);
  const run = ["run", module, ...cell.flags];
  if (cell.nodes === 1) run.push("--single-node");
  const all = Array.from({ length: cell.nodes }, (_, index) => `n${index + 1}`);
  const running = new Map<string, ReturnType<VouchProcesses["start"]>>();
  const stop = async (nodeIds: readonly string[]): Promise<void> =>
    void (await Promise.all(nodeIds.map(async (nodeId) => running.get(nodeId)?.[Symbol.asyncDispose]())));
  stack.defer(() => stop(all));
  const start = async (nodeId: string): Promise<void> => {
    const { flags, url } = await cell.network.nodeListeners();
    running.set(nodeId, vouch.start([...run, "--node-id", nodeId, ...flags]));
    await untilReady(url);
  };
  const timeStart = async (nodeIds: readonly string[]): Promise<number> => {
    await stop(nodeIds);
    const beganAt = performance.now();
    await Promise.all(nodeIds.map(start));
    return (performance.now() - beganAt) / 1_000;
  };

  const firstStartSeconds = await timeStart(all);
  await Bun.sleep(restSeconds * 1_000);
  const pids = [...running.values()].map(({ process }) => process.pid);
  const percent = idleSeconds === 0 ? [] : await cpuPercents(pids, idleSeconds);
  const allNodesSeconds = await timeStart(all);
  await Bun.sleep(restSeconds * 1_000);
  return { firstStartSeconds, allNodesSeconds, oneNodeSeconds: await timeStart(all.slice(-1)), percent };
}

/** It imports nothing, so it serves any commit. */
function moduleOf(topics: readonly string[]): string {
  const definition = '{ topic, startAt: "earliest", onUnknown: "park", check: () => "not-executed", execute() {} }';
  return `export default ${JSON.stringify(topics)}.map((topic) => (${definition}));\n`;
}
