/** What the commands that act share: from the arguments to the exit code. */
import { type Loaded, loadOptions } from "../../../config/load.ts";
import type { OptionTable, OptionValues } from "../../../config/option.ts";
import { type Action, type ActionProgress, type ActionRequest, REPEATS, UNCHANGED } from "../../../inspect/actions.ts";
import { pauseDirectly } from "../../stored/direct-pause.ts";
import { describeError } from "../../../support/errors.ts";
import { escapedJson, escapeText } from "../../../support/escape.ts";
import type { CliContext, Command } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { onFirstSignal } from "../../on-signal.ts";
import { AskedCell, NoNodeAnswers } from "../ask-cell.ts";
import { ProgressLine } from "../progress-line.ts";
import { actOptions, personAtThisMachine } from "./options.ts";
import { countNotAsAsked, outcomesText, resultText } from "./outcome-text.ts";
import { BrokenOff, sendAction } from "./send.ts";

export interface ActionCommand<Table> extends Pick<Command, "name" | "summary" | "details" | "positionals"> {
  /** Besides those that all actions have. */
  readonly options: Table;
  readonly action: (values: OptionValues<Table>, ids: readonly string[], violations: string[]) => Action;
}

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
const REPEAT = "It is safe to repeat the command: what was done is not done again.";

export function actionCommand<Table extends OptionTable>({ action, ...command }: ActionCommand<Table>): Command {
  const options = { ...command.options, ...actOptions };
  const run = async (context: CliContext): Promise<ExitCode> => {
    const { argv, environment, err } = context;
    const loaded = loadOptions(options, { argv, environment, positionals: command.positionals });
    const shared = loaded as Loaded<typeof actOptions>;
    const [topic = "", ...ids] = loaded.positionals;
    const violations = [...argumentViolations(shared), ...ambiguousCell(shared)];
    // A value that was refused would otherwise be reported as missing too.
    const asked = action(loaded.values as OptionValues<Table>, ids, loaded.violations.length > 0 ? [] : violations);
    const cell = new AskedCell(shared, violations, err);
    const request = { ...asked, topic, by: shared.values.by || personAtThisMachine() };
    const last = await perform(request, cell, context);
    if (shared.values.json) context.out(`${escapedJson(last)}\n`);
    if (last.state === "failed") {
      const done = last.total === 0 || last.dryRun ? [] : [`At least ${outcomesText(last)}.`];
      const warning = REPEATS[last.action];
      const hasAdvice = last.text.endsWith(UNCHANGED) || last.text.includes(warning ?? "safe to repeat");
      err(
        [last.text, ...done, ...(hasAdvice ? [] : [warning === undefined ? REPEAT : `Take care: ${warning}.`])]
          .map((line) => `${escapeText(line)}\n`)
          .join(""),
      );
      return ExitCode.gaveUp;
    }
    if (!shared.values.json) context.out(resultText(last));
    return countNotAsAsked(last) === 0 ? ExitCode.done : ExitCode.partly;
  };
  return { ...command, options, run };
}

function argumentViolations({ positionals, violations }: Loaded<typeof actOptions>): string[] {
  const empty = positionals.includes("") ? ["expected a topic and task ids that are not empty, got an empty one"] : [];
  const mayBeId = violations.some((violation) => /^-.*: no such option$/s.test(violation));
  return mayBeId ? [...empty, 'if that is a task id: ids that begin with a dash go last, after "--"'] : empty;
}

/** A variable that is left over from work on production must not win over a flag that names a test. */
function ambiguousCell({ places }: Loaded<typeof actOptions>): string[] {
  const sources = [
    ["node", "--node (VOUCH_NODE)"],
    ["httpListen", "--http-listen"],
    ["zookeeper", "--zookeeper (ZOOKEEPER_CONNECT)"],
    ["dataDir", "--data-dir"],
  ] as const;
  const [winner, ...others] = sources.filter(([key]) =>
    key === "httpListen" ? places.get(key) === "flag" : places.has(key),
  );
  const ignored = others.find(([key]) => places.get(key) === "flag");
  return ignored === undefined ? [] : [`which cell? expected ${winner![1]} or ${ignored[1]}, got both`];
}

async function perform(request: ActionRequest, cell: AskedCell, context: CliContext): Promise<ActionProgress> {
  let url: string;
  try {
    url = await cell.pick({ topic: request.topic, mustAct: true });
  } catch (error) {
    if (!(error instanceof NoNodeAnswers) || (request.action !== "pause" && request.action !== "resume")) throw error;
    return cell.visit((records) => follow(request, (signal) => pauseDirectly(records, request, signal), context));
  }
  return follow(request, (signal) => sendAction(request, { cell, url, signal }), context);
}

/** Returns the last progress. @throws VouchError if nothing was done. */
async function follow(
  request: ActionRequest,
  run: (signal: AbortSignal) => AsyncIterable<ActionProgress>,
  context: CliContext,
): Promise<ActionProgress> {
  const interrupt = new AbortController();
  // A signal waits until the command has said what was done. The process then ends by it, so a shell's loop ends too.
  using _signals = onFirstSignal(SIGNALS, (name) => {
    process.once("exit", () => process.kill(process.pid, name));
    interrupt.abort(name);
  });
  using line = new ProgressLine(context);
  const { action, topic, dryRun = false } = request;
  let last: ActionProgress | null = null;
  try {
    for await (last of run(interrupt.signal)) if (last.state === "running") line.show(last.text);
    return last!;
  } catch (error) {
    if (last === null && !(error instanceof BrokenOff)) throw error;
    const text = interrupt.signal.aborted
      ? `Interrupted by ${interrupt.signal.reason}. What the node has stored still takes effect.`
      : `The action broke off: ${describeError(error)}`;
    return { action, topic, dryRun, total: 0, sent: 0, outcomes: {}, tasks: [], ...last, state: "failed", text };
  }
}
