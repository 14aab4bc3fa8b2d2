/**
 * `vouch recover`: its options and its help. It reads the facts (`read-facts.ts`), decides (`plan.ts`), prints the plan
 * (`plan-text.ts`), and with `--yes` writes it (`carry-out.ts`).
 */
import { checkedNodeConfig } from "../../config/node-config.ts";
import { switchFlag } from "../../config/option.ts";
import { openTaskLog } from "../../node/lifecycle/backends.ts";
import { ConfigurationError } from "../../util/errors.ts";
import { escapeText } from "../../util/escape.ts";
import type { CommandContext, Command } from "../command.ts";
import { ExitCode } from "../../util/exit-code.ts";
import { localOperatorName } from "../operate/act/options.ts";
import { ProgressLine } from "../operate/progress-line.ts";
import { loadTasks, NO_TASKS, parseTaskSource, runOptions, TASK_POSITIONALS } from "../task-source.ts";
import { carryOut, refuseWhileRunning } from "./carry-out.ts";
import { openCellStore } from "./cell-store.ts";
import { describePlan } from "./plan-text.ts";
import { hasWork, planRecovery } from "./plan.ts";
import { readFacts } from "./read-facts.ts";

const options = { yes: switchFlag("Recover", "carry the plan out"), ...runOptions };

export const recoverCommand: Command = {
  name: "recover",
  summary: "repairs a stopped cell: a recreated topic or a lost coordinator",
  details:
    "Stop all nodes, and give it the arguments of vouch run, with all task modules of the cell. It prints its plan, " +
    "and acts only with --yes. It is safe to repeat.",
  positionals: TASK_POSITIONALS,
  options,
  mainOptions: ["yes", "cell", "kafkaBrokers", "kafkaGroupId", "coordinator", "zookeeper"],
  run,
};

async function run(context: CommandContext): Promise<ExitCode> {
  const { out, warn: onWarning } = context;
  const print = (lines: readonly string[]): void => out(lines.map((line) => `${escapeText(line)}\n`).join(""));
  const loaded = context.load(options);
  const { source, violations } = parseTaskSource(loaded);
  if (loaded.violations.length === 0 && loaded.values.kafkaBrokers.length === 0)
    throw new ConfigurationError(["no cell to recover: expected --kafka-brokers (KAFKA_BROKERS), got none"]);
  // Only a lost cell needs the modules.
  const config = checkedNodeConfig({ ...loaded, violations: violations.filter((text) => text !== NO_TASKS) });
  const tasks = await loadTasks(source, config);

  await using stack = new AsyncDisposableStack();
  const taskLog = stack.adopt(openTaskLog(config, "recover", onWarning), (log) => log.close());
  const servers = { config, taskLog, admin: stack.adopt(taskLog.admin(), (admin) => admin.close()), onWarning };
  const progress = new ProgressLine(context);
  const showProgress = (text: string): void => progress.show(text);
  const store = openCellStore(servers, stack);
  const recovery = { ...servers, store, tasks, operator: localOperatorName(), showProgress };
  await refuseWhileRunning(recovery);
  const facts = await readFacts(recovery).finally(() => progress[Symbol.dispose]());
  const plan = planRecovery(facts);
  print(describePlan(plan, facts));
  if (!hasWork(plan)) return ExitCode.done;
  if (loaded.values.yes) await carryOut(plan, facts, recovery);
  print([loaded.values.yes ? "Done. Start the nodes." : "Nothing was changed. To do this, add --yes."]);
  return ExitCode.done;
}
