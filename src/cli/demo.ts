/**
 * `vouch demo`: runs several nodes on this machine, adds a node and kills the leader. Then it verifies that no task was
 * lost or ran twice. This file has the options and the set-up; `demo/script.ts` has the sequence of events.
 */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadOptions } from "../config/load.ts";
import { bound, offByDefault, option, type OptionValues } from "../config/option.ts";
import { integer, text, toggle } from "../config/option-types.ts";
import { ConfigurationError, describeError, VouchError } from "../util/errors.ts";
import type { CliContext, Command } from "./command.ts";
import { type CellFiles, DemoCell, spawnSelf } from "./demo/cell.ts";
import { DEMO_TIMING, DEMO_TOPIC, type DemoPlan, type DemoTask, planDemo, taskLine } from "./demo/plan.ts";
import { Progress } from "./demo/progress.ts";
import { proofText, type DemoResult } from "./demo/report.ts";
import { Script } from "./demo/script.ts";
import { ExitCode } from "../util/exit-code.ts";
import { onFirstSignal } from "./on-signal.ts";

const GROUP = "Demo";
/** The demo gives up if no task completes for this long. */
const STALL_TIMEOUT_MS = 50_000;

const options = {
  nodes: option({
    type: integer(2, 16),
    default: 3,
    unit: "nodes",
    group: GROUP,
    description: "nodes at the start; one more is added on the way",
  }),
  tasks: bound(GROUP, "tasks", 20_000, "tasks to run", 1_000_000),
  partitions: option({
    type: integer(1, 1_000),
    default: 6,
    group: GROUP,
    description: "partitions of the demo's topic",
  }),
  faults: option({
    type: toggle,
    default: true,
    group: GROUP,
    description: "whether a node is added and the leader is killed on the way",
  }),
  seed: option({
    type: integer(0, 2 ** 31 - 1),
    default: 1,
    group: GROUP,
    description: "decides how long each handler takes",
  }),
  details: offByDefault(GROUP, "also say how many tasks were in doubt, and how each doubt ended"),
  json: offByDefault(GROUP, "end standard output with one JSON object; progress goes to standard error"),
  dataDir: option({
    type: text("FOLDER"),
    default: "",
    defaultText: "a temporary folder, removed when the proof holds",
    group: GROUP,
    description: "new or empty folder for logs, state and the record of effects; kept",
  }),
};

export const demoCommand: Command = {
  name: "demo",
  startsOwnCell: true,
  summary: "shows without any servers that no task is lost or done twice",
  positionals: [],
  options,
  run: demo,
};

async function demo(context: CliContext): Promise<ExitCode> {
  // Ignore the environment: its variables are for the user's own nodes.
  const { values, violations } = loadOptions(options, { argv: context.argv, environment: {} });
  const found = [...violations, ...relationViolations(values)];
  if (found.length > 0) throw new ConfigurationError(found);
  const startedAt = performance.now();
  const plan = planDemo(values);
  const dataDir = values.dataDir === "" ? mkdtempSync(join(tmpdir(), "vouch-demo-")) : values.dataDir;
  const files = writeFiles(dataDir, plan);
  const print = values.json ? context.err : context.out;
  const progress = new Progress(print, context.live && (values.json || process.stdout.isTTY === true), values.tasks);
  let result: DemoResult;
  {
    await using cell = new DemoCell(files);
    using _signals = onFirstSignal(["SIGINT", "SIGTERM"], () => {
      void cell[Symbol.asyncDispose]().finally(() => process.exit(ExitCode.gaveUp));
    });
    print(introText(values, dataDir));
    const feed = (tasks: readonly DemoTask[]): Promise<void> => produce(files, tasks, values.partitions);
    const { nodes, faults } = values;
    using script = new Script({
      cell,
      files,
      plan,
      nodes,
      faults,
      feed,
      progress,
      startedAt,
      stallTimeoutMs: STALL_TIMEOUT_MS,
    });
    result = await script.run();
  }
  progress.clear();
  const holds = result.complaints.length === 0;
  if (values.dataDir === "" && holds) rmSync(dataDir, { recursive: true, force: true });
  else print(`Files are kept in ${dataDir}\n`);
  print(proofText(result, values.details));
  if (values.json) context.out(`${JSON.stringify(result)}\n`);
  return holds ? ExitCode.done : ExitCode.proofFailed;
}

function introText({ tasks, nodes, faults }: OptionValues<typeof options>, dataDir: string): string {
  return [
    `This demo runs ${tasks} tasks on ${nodes} nodes, which are processes on this machine.`,
    ...(faults ? ["On the way it adds a node, and kills the leader in the middle of its work."] : []),
    "At the end it counts how often each task was done.",
    `Its files are in ${dataDir}\n\n`,
  ].join("\n");
}

function relationViolations({ faults, nodes, partitions }: OptionValues<typeof options>): string[] {
  if (!faults || partitions > nodes) return [];
  return [
    `each node must have a partition to work on, the added one too: expected --partitions of at least ${nodes + 1}, got ${partitions}`,
  ];
}

function writeFiles(dataDir: string, plan: DemoPlan): CellFiles {
  mkdirSync(dataDir, { recursive: true });
  const found = readdirSync(dataDir).length;
  if (found > 0) throw notEmpty(dataDir, `${found} ${found === 1 ? "file" : "files"} in it`);
  const files = { dataDir, config: join(dataDir, "demo.json"), record: join(dataDir, "effects.log") };
  const config = { ...DEMO_TIMING, dataDir, concurrency: plan.concurrency };
  try {
    writeFileSync(files.config, JSON.stringify(config, null, 2), { flag: "wx" });
  } catch (error) {
    throw notEmpty(dataDir, describeError(error));
  }
  return files;
}

function notEmpty(dataDir: string, got: string): VouchError {
  return new VouchError("usage", `--data-dir ${dataDir}: expected a new or empty folder, got ${got}`);
}

/** Writes the tasks to the demo's topic, by running `vouch produce` in a child process. */
async function produce(files: CellFiles, tasks: readonly DemoTask[], partitions: number): Promise<void> {
  const file = join(files.dataDir, `${tasks[0]?.id ?? "none"}.ndjson`);
  const log = join(files.dataDir, "produce.log");
  writeFileSync(file, tasks.map((task) => `${taskLine(task)}\n`).join(""));
  const argv = ["produce", DEMO_TOPIC, file, "--data-dir", files.dataDir, "--partitions", String(partitions)];
  const code = await spawnSelf(argv, log).exited;
  if (code !== 0)
    throw new VouchError("task-log", `${tasks.length} tasks could not be produced (exit code ${code}): see ${log}`);
}
