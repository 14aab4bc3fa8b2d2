/**
 * `vouch rehearse`: tests a definition's `check` by running the handler in worker processes, killing it at many
 * moments, and comparing the check's answer with what the handler had done. This file has the options and the output;
 * the rehearsal itself is in `src/sdk/testing/rehearsal`.
 */
import { createInterface } from "node:readline";
import type { TaskDefaults } from "../../tasks/definition/task-type.ts";
import { bound, ms, offByDefault, switchFlag, valueFlag } from "../../config/option.ts";
import { nodeOptions } from "../../config/option-table.ts";
import { text } from "../../config/option-types.ts";
import { postOptions } from "../../config/post-options.ts";
import { ConfigurationError, VouchError } from "../../util/errors.ts";
import { TASK_DEFAULTS } from "../../tasks/loading/resolve.ts";
import { Rehearsal, runsMax, type SampleResult, type Trial } from "../../sdk/testing/rehearsal/rehearsal.ts";
import { type Sample, Stage } from "../../sdk/testing/rehearsal/stage.ts";
import { builtInModules } from "../built-in.ts";
import type { CommandContext, Command } from "../command.ts";
import { ExitCode } from "../../util/exit-code.ts";
import { loadTasks, TASK_POSITIONALS, type TaskSource, parseTaskSource } from "../task-source.ts";
import { ownCommand } from "../own-process.ts";
import { paragraph, type RehearsalReport, buildReport, sampleText, trialLine } from "./report.ts";
import { loadSamples } from "./samples.ts";

const GROUP = "Rehearsal";
/** With this first argument, the command runs as a worker process. The executable has no separate file for workers. */
const WORKER = "vouch:worker";
/** The variable that passes the settings to a worker. They can contain a password, so they must not be arguments. */
const WORKER_SETTINGS = "REHEARSAL_SETTINGS";

interface WorkerSettings {
  readonly source: TaskSource;
  readonly defaults: TaskDefaults;
}

const textFlag = (placeholder: string, description: string) =>
  valueFlag(GROUP, text(placeholder, /\S/, "a text"), description);

const options = {
  payload: textFlag("TEXT", "the value of a sample task; {{id}} and {{number}} in it are new in each trial"),
  samples: textFlag("FILE", 'sample tasks, one on each line: {"value": …}, perhaps with "key", "headers" and "topic"'),
  kills: {
    ...bound(GROUP, "kills", 20, "the most moments at which the handler is killed, for each sample", 1_000),
    flagOnly: true,
  },
  laterMs: { ...ms(GROUP, 10_000, "time between the first question to the check and the second"), flagOnly: true },
  harmless: textFlag("TEXT,…", "calls that may be repeated or left out, by a part of their name, such as /oauth/token"),
  yes: switchFlag(GROUP, "run the real effects without asking"),
  json: offByDefault(GROUP, "print one JSON object; progress goes to standard error"),
  effectSettleMs: nodeOptions.effectSettleMs,
  handlerTimeoutMs: nodeOptions.handlerTimeoutMs,
  checkTimeoutMs: nodeOptions.checkTimeoutMs,
  ...postOptions,
  topic: { ...postOptions.topic, description: "the topic of --post, or the one to rehearse if several have a check" },
};

const EXIT_CODES: Readonly<Record<RehearsalReport["verdict"], ExitCode>> = {
  passed: ExitCode.done,
  "no-check": ExitCode.done,
  wrong: ExitCode.proofFailed,
  inconclusive: ExitCode.gaveUp,
};

export const rehearseCommand: Command = {
  name: "rehearse",
  startsOwnCell: true,
  summary: "kills a handler at many moments, to find a wrong check",
  details: "The handler has its real effects, so point it at a test system. The command asks first.",
  positionals: TASK_POSITIONALS,
  options,
  mainOptions: ["payload", "samples", "kills", "laterMs", "harmless", "yes", "topic", "post", "check"],
  run: rehearse,
};

async function rehearse(context: CommandContext): Promise<ExitCode> {
  const { argv, environment } = context;
  if (argv[0] === WORKER) {
    const { work } = await import("../../sdk/testing/rehearsal/worker.ts");
    const { source, defaults } = JSON.parse(environment[WORKER_SETTINGS]!) as WorkerSettings;
    return work(() => loadTasks(source, defaults));
  }
  // A build has bound its imports, so some calls of a handler would go unseen, and a wrong check could pass.
  if (builtInModules() !== null)
    throw new VouchError("usage", 'a built executable cannot watch the calls of a handler; use "vouch rehearse"');
  const loaded = context.load(options);
  const { values, given } = loaded;
  // Here `--topic` has a meaning without `--post` too.
  const { source, violations } = parseTaskSource({
    ...loaded,
    given: given.has("post") ? given : new Set(given).difference(new Set(["topic"])),
  });
  if (violations.length > 0) throw new ConfigurationError(violations);
  const { effectSettleMs, handlerTimeoutMs, checkTimeoutMs, kills, laterMs } = values;
  const settings: WorkerSettings = {
    source,
    defaults: { ...TASK_DEFAULTS, effectSettleMs, handlerTimeoutMs, checkTimeoutMs },
  };
  await using stage = new Stage({
    argv: [...ownCommand(), "rehearse", WORKER],
    environment: { ...environment, [WORKER_SETTINGS]: JSON.stringify(settings) },
  });
  const topics = await stage.topics();
  const samples = loadSamples(values, topics);
  for (const sample of samples) await stage.examine(sample);
  if (samples.length > 0) {
    context.err(paragraph(warning(samples, kills, stage.idPrefix)));
    if (!values.yes) await confirm(context);
  }

  const print = values.json ? context.err : context.out;
  const harmless = values.harmless.split(",").flatMap((each) => each.trim() || []);
  const results: SampleResult[] = [];
  for (const sample of samples) {
    print(`\n${paragraph(`Rehearsing ${sample.topic.topic} with ${sample.where}; the answers of its check:`)}`);
    const onTrial = (trial: Trial): void => print(trialLine(trial));
    const rehearsal = new Rehearsal(stage, sample, { kills, laterMs, harmless, samples, onTrial });
    results.push(await rehearsal.play());
    print(`\n${sampleText(results.at(-1)!, rehearsal.kills)}`);
  }
  const report = buildReport(stage.idPrefix, results, topics);
  for (const { topic, why } of report.skipped) print(paragraph(`${topic} is not rehearsed: ${why}.`));
  if (values.json) context.out(`${JSON.stringify(report)}\n`);
  return EXIT_CODES[report.verdict];
}

function warning(samples: readonly Sample[], kills: number, idPrefix: string): string {
  const topics = [...new Set(samples.map(({ topic }) => topic.topic))].join(" and ");
  return (
    `This runs the handler of ${topics} up to ${samples.length * runsMax(kills)} times, with its REAL EFFECTS, and ` +
    `nothing is undone. The task ids begin with ${idPrefix.slice(0, -1)}. Follow-ups are not sent.`
  );
}

async function confirm({ live, err }: CommandContext): Promise<void> {
  if (!live || process.stdin.isTTY !== true)
    throw new VouchError("usage", "nothing was run: expected a terminal to ask in, or --yes; got neither");
  err("Go on? [y/N] ");
  for await (const line of createInterface({ input: process.stdin })) {
    if (/^y(es)?$/i.test(line.trim())) return;
    break;
  }
  throw new VouchError("closed", "nothing was run");
}
