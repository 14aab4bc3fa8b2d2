/**
 * `vouch failed`: shows the unresolved dead and parked tasks in groups, or with `--group` the tasks of one group. A
 * node builds its report in the background, so the command polls until the report is complete.
 */
import { valueFlag } from "../../config/option.ts";
import { text } from "../../config/option-types.ts";
import type { FailedPage, FailedReport } from "../../admin/api/failures.ts";
import { counted } from "../../admin/text/words.ts";
import { escapedJson } from "../../util/escape.ts";
import type { CommandContext, Command } from "../command.ts";
import { ExitCode } from "../../util/exit-code.ts";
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

async function failed(context: CommandContext): Promise<ExitCode> {
  const { argv, out, err, warn } = context;
  const loaded = context.load(options);
  const { json, group } = loaded.values;
  const [topic = ""] = loaded.positionals;
  const cell = new CellClient(loaded, [], warn);
  const url = await cell.pickNode({ topic, mustAct: false });
  const report = await awaitReport(cell, url, topic, context);
  if (group === "") out(json ? `${escapedJson(report)}\n` : failedText(report, topic, nextCommands(argv)));
  else {
    const found = report.groups.find(({ key }) => key === group);
    if (found === undefined) err(`no unresolved task is in the group ${escapedJson(group)}\n`);
    else
      for (let from: string | null = ""; from !== null;) {
        const query = new URLSearchParams({
          topic: found.topic,
          group,
          limit: String(PAGE_TASKS),
          ...(from && { from }),
        });
        const { tasks, next }: FailedPage = await cell.getList(url, `/failed/tasks?${query.toString()}`, "tasks");
        const lines = tasks.map((task) => `${json ? escapedJson(task) : failedTaskLine(task)}\n`);
        if (lines.length > 0) await context.stream(lines.join(""));
        from = next === null ? null : String(next);
      }
  }
  for (const problem of report.troubles) warn(problem);
  if (report.counting && group !== "") err("the cell is still counting: the newest failures are missing\n");
  if (report.complete) return report.troubles.length === 0 ? ExitCode.done : ExitCode.partly;
  if (report.counting) return ExitCode.partly;
  err("the node has not read all failures, and makes no progress: tasks may be missing\n");
  return ExitCode.gaveUp;
}

/** Polls `/failed` until the report is complete, or one of the limits above is reached. */
async function awaitReport(
  cell: CellClient,
  url: string,
  topic: string,
  context: CommandContext,
): Promise<FailedReport> {
  using progress = new ProgressLine(context);
  const path = topic === "" ? "/failed" : `/failed?${new URLSearchParams({ topic }).toString()}`;
  const beganAt = performance.now();
  let known = -1; // the number of tasks in the previous report; -1 before the first
  let changedAt = 0;
  for (; ; await Bun.sleep(ASK_AGAIN_MS)) {
    const report = await cell.getList<FailedReport>(url, path, "groups");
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
      cell.timeoutMs * STALL_TIMEOUT_FACTORS[report.troubles.length === 0 ? "reading" : "withErrors"];
    if (report.complete || performance.now() - changedAt > stallTimeoutMs) return report;
    progress.show(`the node reads the failures: ${counted(count, "task")} so far`);
  }
}
