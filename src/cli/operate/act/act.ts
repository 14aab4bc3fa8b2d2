/**
 * The common flow of the commands that change a cell (`rerun`, `cancel`, `pause` and the others in `../actions.ts`):
 * parse the arguments, pick a node, send the action, show its progress, and turn the result into an exit code.
 */
import type { Loaded } from "../../../config/load.ts";
import type { OptionTable, OptionValues } from "../../../config/option.ts";
import { type Action, type ActionProgress, type ActionRequest, repeatWarning } from "../../../admin/api/actions.ts";
import { changeDirectly } from "../../stored/direct-pause.ts";
import { describeError } from "../../../util/errors.ts";
import { escapedJson } from "../../../util/escape.ts";
import type { CommandContext, Command } from "../../command.ts";
import { ExitCode } from "../../../util/exit-code.ts";
import { onFirstSignal } from "../../on-signal.ts";
import { CellClient, NoNodeRespondsError, withoutConnection } from "../cell-client.ts";
import { withMeantIds } from "../listed-ids.ts";
import { ProgressLine } from "../progress-line.ts";
import { actOptions, localOperatorName } from "./options.ts";
import { brokenOffText, countNotAsAsked, executedByLines, resultText } from "./outcome-text.ts";
import { ActionInterruptedError, sendAction } from "./send.ts";
import type { Operator } from "../../../core/protocol/operator.ts";

export interface ActionCommand<Table> extends Pick<Command, "name" | "summary" | "details" | "positionals"> {
  /** The command's own options, besides those that all actions have. */
  readonly options: Table;
  /** Builds the action from the options and the arguments after the topic. Adds what is wrong to `violations`. */
  readonly action: (values: OptionValues<Table>, ids: readonly string[], violations: string[]) => Action;
}

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
const REPEAT = "It is safe to repeat the command: what was done is not done again.";

export function actionCommand<Table extends OptionTable>({ action, ...command }: ActionCommand<Table>): Command {
  const options = { ...command.options, ...actOptions };
  const run = async (context: CommandContext): Promise<ExitCode> => {
    const loaded = context.load(options);
    const shared = preferCoordinatorFlag(loaded as Loaded<typeof actOptions>);
    const [topic = "", ...ids] = loaded.positionals;
    const violations = [...argumentViolations(shared), ...ambiguousCellViolations(shared)];
    // If an option's value was invalid, discard the action's own violations: they would report that option as missing.
    const asked = action(loaded.values as OptionValues<Table>, ids, loaded.violations.length > 0 ? [] : violations);
    const cell = new CellClient(shared, violations, context.warn);
    const { by, why }: Operator = shared.values;
    const request = { ...asked, topic, by: by || localOperatorName(), ...(why && { why }) };
    // Only the JSON may be printed then, and it has what `follow` prints.
    const last = await perform(request, cell, shared.values.json ? { ...context, out: () => undefined } : context);
    if (shared.values.json) context.out(`${escapedJson(last)}\n`);
    if (last.state === "failed") {
      const done = last.total === 0 || last.dryRun ? [] : [brokenOffText(last)];
      const warning = repeatWarning(request);
      // Add advice on repeating the command, unless the error's text already has some.
      const advice = last.hasAdvice === true ? [] : [warning === undefined ? REPEAT : `Take care: ${warning}.`];
      for (const line of [last.text, ...done, ...advice]) context.warn(line);
      return ExitCode.gaveUp;
    }
    if (!shared.values.json) context.out(resultText(last));
    return countNotAsAsked(last) === 0 ? ExitCode.done : ExitCode.partly;
  };
  return { ...command, options, mainOptions: withoutConnection(options), run };
}

function argumentViolations({ positionals, hasStrayFlag }: Loaded<typeof actOptions>): string[] {
  const empty = positionals.includes("") ? ["expected a topic and task ids that are not empty, got an empty one"] : [];
  return hasStrayFlag ? [...empty, 'if that is a task id: ids that begin with a dash go last, after "--"'] : empty;
}

/**
 * A node's flags name its coordinator, and often its port and the folder of its lock file too. They mean one cell, and
 * only the coordinator can take a pause while no node runs. So beside its flag, the others do not count as flags.
 */
function preferCoordinatorFlag(loaded: Loaded<typeof actOptions>): Loaded<typeof actOptions> {
  const origins = new Map(loaded.origins);
  const isFlag = (key: string): boolean => origins.get(key) === "flag";
  const { zookeeper, coordinator } = loaded.values;
  const namesServers = (isFlag("zookeeper") && zookeeper !== "") || (isFlag("coordinator") && coordinator === "kafka");
  if (namesServers || isFlag("dataDir")) origins.delete("httpListen");
  if (namesServers) origins.delete("dataDir");
  return { ...loaded, origins };
}

/**
 * Refuses a flag that names a cell if an option of higher precedence would overrule it. Otherwise a leftover VOUCH_NODE
 * for production would win over a `--data-dir` for a test. `sources` is in the order of precedence.
 */
function ambiguousCellViolations({ origins, values }: Loaded<typeof actOptions>): string[] {
  const sources = [
    ["node", "--node (VOUCH_NODE)"],
    ["httpListen", "--http-listen"],
    ["coordinator", "--coordinator kafka (VOUCH_COORDINATOR)"],
    ["zookeeper", "--zookeeper (ZOOKEEPER_CONNECT)"],
    ["dataDir", "--data-dir"],
  ] as const;
  const [winner, ...others] = sources.filter(([key]) => {
    if (key === "httpListen") return origins.get(key) === "flag";
    // The client itself refuses both coordinators together.
    return key === "coordinator" ? values.coordinator === "kafka" && values.zookeeper === "" : origins.has(key);
  });
  const ignored = others.find(([key]) => origins.get(key) === "flag");
  return ignored === undefined ? [] : [`which cell? expected ${winner![1]} or ${ignored[1]}, got both`];
}

/** Sends the action to a node. If no node responds, a pause, a resume or a limit is written to the coordinator. */
async function perform(request: ActionRequest, cell: CellClient, context: CommandContext): Promise<ActionProgress> {
  let url: string;
  try {
    url = await cell.pickNode({ topic: request.topic, mustAct: true });
  } catch (error) {
    if (!(error instanceof NoNodeRespondsError)) throw error;
    if (request.action !== "pause" && request.action !== "resume" && request.action !== "limit") throw error;
    return cell.visit((records) => follow(request, (signal) => changeDirectly(records, request, signal), context));
  }
  const meant = await withMeantIds(request, cell, url);
  return follow(meant, (signal) => sendAction(meant, { cell, url, signal }), context);
}

/**
 * Shows the action's progress, and returns its last state. A signal or a lost connection gives the state "failed".
 * @throws VouchError if nothing was done
 */
async function follow(
  request: ActionRequest,
  run: (signal: AbortSignal) => AsyncIterable<ActionProgress>,
  context: CommandContext,
): Promise<ActionProgress> {
  const interrupt = new AbortController();
  // After a signal, the command first prints how far it got. Then it dies of that signal, so that a shell's loop ends
  // too.
  using _signals = onFirstSignal(SIGNALS, (name) => {
    process.once("exit", () => process.kill(process.pid, name));
    interrupt.abort(name);
  });
  using line = new ProgressLine(context);
  const { action, topic, dryRun = false } = request;
  let last: ActionProgress | null = null;
  try {
    let announced = "";
    for await (last of run(interrupt.signal)) {
      // A dry run has these lines in its result. Another replay shows them before it begins.
      const runs = dryRun ? "" : executedByLines(last).join("\n");
      if (runs !== announced) {
        line.erase();
        context.out(`${(announced = runs)}\n`);
      }
      if (last.state === "running") line.show(last.text);
    }
    return last!;
  } catch (error) {
    if (last === null && !(error instanceof ActionInterruptedError)) throw error;
    const text = interrupt.signal.aborted
      ? `Interrupted by ${interrupt.signal.reason}. What the node has stored still takes effect.`
      : `The action broke off: ${describeError(error)}`;
    return { action, topic, dryRun, total: 0, sent: 0, outcomes: {}, tasks: [], ...last, state: "failed", text };
  }
}
