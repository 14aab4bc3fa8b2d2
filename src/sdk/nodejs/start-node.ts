/** `startNode` and `runWorker` in Node.js. They load the node's code at their first call. */
import type * as programNode from "../../node/process/program-node.ts";
import { runAsWorker, type WorkerTasks } from "../../node/process/worker.ts";
import type { Tasks } from "../../tasks/definition/define.ts";
import { VouchError } from "../../util/errors.ts";
import { loadNode } from "./load-node.ts";

const NODEJS_VERSION_MIN = 26;

type ProgramNode = typeof programNode;

let loading: Promise<ProgramNode> | undefined;

export async function startNode(options: programNode.StartNodeOptions, tasks: Tasks): Promise<unknown> {
  return (await loadOnce("startNode")).startProgramNode(options, tasks);
}

export function runWorker(tasks: WorkerTasks, options: programNode.StartNodeOptions = {}): Promise<void> {
  return runAsWorker(tasks, options, async () => (await loadOnce("runWorker")).runProgramNode);
}

function loadOnce(caller: string): Promise<ProgramNode> {
  const { node: version } = process.versions;
  if (Number.parseInt(version) < NODEJS_VERSION_MIN) {
    const why = `expected Node.js ${NODEJS_VERSION_MIN} or newer, or Bun, got Node.js ${version}`;
    throw new VouchError("usage", `${caller}: ${why}`);
  }
  loading ??= loadNode(caller).catch((error: unknown) => {
    loading = undefined;
    throw error;
  });
  return loading;
}
