/**
 * `vouch failed`: shows the unresolved dead and parked tasks in groups, or with `--group` the tasks of one group. A
 * node builds its report in the background, so the command polls until the report is complete.
 */
import { loadOptions } from "../../config/load.ts";
import { valueFlag } from "../../config/option.ts";
import { text } from "../../config/option-types.ts";
import type { FailedPage, FailedReport } from "../../admin/api/failures.ts";
import { counted } from "../../admin/text/words.ts";
import { escapedJson, escapeText } from "../../util/escape.ts";
import type { CliContext, Command } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { CellClient, askOptions, withoutConnection } from "./cell-client.ts";
import { failedTaskLine, failedText, taskCount } from "./failure-text.ts";
import { nextCommands } from "./next-command.ts";
import { ProgressLine } from "./progress-line.ts";

const options = {
  group: valueFlag(
    "Which tasks",
    text("KEY", /^\S+$/, "the key of a group"),
    "list the tasks of this group, the oldest first; with --json, one object per task",
  ),
  ...askOptions,
};

export const failedCommand: Command = {
  name: "failed",
  summary: "shows the unresolved dead and parked tasks",
  details: "It groups them by reason and error, and prints the commands that repair each group.",
  positionals: ["[topic]"],
  options,
  mainOptions: withoutConnection(options),
  run: failed,
};

const ASK_AGAIN_MS = 200;
const PAGE_TASKS = 1_000;
/**
 * How long an incomplete report may stay the same before the command gives up, in multiples of `--timeout-ms`. The
 * shorter limit applies if the node reports errors.
 */
const STALL_TIMEOUT_FACTORS = { reading: 100, withErrors: 4 };
/**
 * How long the command waits for a report that is marked `counting` (the newest failures are missing), by whether it is
 * `complete` otherwise. While tasks keep failing, the cell never stops counting.
 */
const COUNTING_MS = { complete: 3_000, incomplete: 15_000 };

async function failed(context: CliContext): Promise<ExitCode> {
  const { argv, environment, out, err } = context;
  const loaded = loadOptions(options, { argv, environment, positionals: failedCommand.positionals });
  const { json, group } = loaded.values;
  const [topic = ""] = loaded.positionals;
  const cell = new CellClient(loaded, [], err);
  const url = await cell.pickNode({ topic, mustAct: false });
  const report = await awaitReport({ cell, url }, topic, context);
  if (group === "") out(json ? `${escapedJson(report)}\n` : failedText(report, topic, nextCommands(argv)));
  else {
    const found = report.groups.find(({ key }) => key === group);
    if (found === undefined) err(`no unresolved task is in the group ${escapedJson(group)}\n`);
    else
      for await (const { tasks } of fetchPages({ cell, url }, found.topic, group))
        await context.stream(tasks.map((task) => `${json ? escapedJson(task) : failedTaskLine(task)}\n`).join(""));
  }
  for (const problem of report.troubles) err(`${escapeText(problem)}\n`);
  if (report.counting && group !== "") err("the cell is still counting: the newest failures are missing\n");
  if (report.complete) return report.troubles.length === 0 ? ExitCode.done : ExitCode.partly;
  if (report.counting) return ExitCode.partly;
  err("the node has not read all failures, and makes no progress: tasks may be missing\n");
  return ExitCode.gaveUp;
}

interface AskedNode {
  readonly cell: CellClient;
  readonly url: string;
}

/** Polls `/failed` until the report is complete, or one of the limits above is reached. */
async function awaitReport(node: AskedNode, topic: string, context: CliContext): Promise<FailedReport> {
  using progress = new ProgressLine(context);
  const path = topic === "" ? "/failed" : `/failed?${new URLSearchParams({ topic }).toString()}`;
  const beganAt = performance.now();
  let known = -1; // the number of tasks in the previous report; -1 before the first
  let changedAt = 0;
  for (; ; await Bun.sleep(ASK_AGAIN_MS)) {
    const report = await node.cell.getList<FailedReport>(node.url, path, "groups");
    const count = taskCount(report.groups);
    if (count !== known) {
      known = count;
      changedAt = performance.now();
    }
    if (report.counting) {
      if (performance.now() - beganAt > COUNTING_MS[report.complete ? "complete" : "incomplete"]) return report;
      if (!report.complete) progress.show(`the cell is still counting: ${counted(count, "task")} so far`);
      continue;
    }
    const stallTimeoutMs =
      node.cell.timeoutMs *
      (report.troubles.length === 0 ? STALL_TIMEOUT_FACTORS.reading : STALL_TIMEOUT_FACTORS.withErrors);
    if (report.complete || performance.now() - changedAt > stallTimeoutMs) return report;
    progress.show(`the node reads the failures: ${counted(count, "task")} so far`);
  }
}

/** Yields no empty page. */
async function* fetchPages(node: AskedNode, topic: string, group: string): AsyncGenerator<FailedPage> {
  const query = new URLSearchParams({ topic, group, limit: String(PAGE_TASKS) });
  for (;;) {
    const page = await node.cell.getList<FailedPage>(node.url, `/failed/tasks?${query.toString()}`, "tasks");
    if (page.tasks.length > 0) yield page;
    if (page.next === null) return;
    query.set("from", String(page.next));
  }
}
