/** `vouch build`: makes one executable of a node and its task modules, and keeps it only if they load there. */
import { existsSync, statSync } from "node:fs";
import { switchFlag, valueFlag } from "../../config/option.ts";
import { text } from "../../config/option-types.ts";
import { ConfigurationError, VouchError } from "../../util/errors.ts";
import { ExitCode } from "../../util/exit-code.ts";
import type { Command, CommandContext } from "../command.ts";
import { settingsLostInBuild } from "../decorators.ts";
import { ProgressLine } from "../operate/progress-line.ts";
import { ownCommand } from "../own-process.ts";
import { TASK_POSITIONALS } from "../task-source.ts";
import { compile, messageText } from "./compile.ts";
import { HOOKS_LOADER, losses, warnings } from "./differences.ts";
import { runDemo, runTrial, TRIAL_ARGUMENT, tryModules } from "./trial.ts";

const GROUP = "Build";
const SOURCE_FILE = /\.([cm]?[jt]sx?|json)$/;
const ERRORS_MAX = 20;
const WITH_JIT = "--no-aot makes one file that runs with the JIT, as the sources do, and checks no types";
const OWN_SETTINGS =
  'the compiler follows "extends" only to one path that ends in .json; copy them into the tsconfig.json nearest to the module';
const NEEDS_VARIABLES =
  "if the module needs variables when it is imported, set them; dummy values do, because the executable keeps none";

const options = {
  outfile: valueFlag(GROUP, text("FILE", /\S/, "the path of a file"), "the executable to write"),
  aot: { ...switchFlag(GROUP, "compile ahead of time to machine code; --no-aot keeps the JIT"), default: true },
};

export const buildCommand: Command = {
  name: "build",
  summary: "compiles a node and its task modules into one executable",
  details:
    "The executable has the commands of vouch, which then need no module. Without a module, it is a node for --post. " +
    "The build imports the modules, but calls no handler.",
  positionals: TASK_POSITIONALS,
  options,
  run,
};

interface Plan {
  readonly modules: readonly string[];
  readonly outfile: string;
  readonly isAot: boolean;
}

/** Why no file is written. */
interface Refusal {
  readonly why: string;
  readonly errors: readonly string[];
  readonly remedy?: string;
}

async function run(context: CommandContext): Promise<ExitCode> {
  if (context.argv[0] === TRIAL_ARGUMENT) return tryModules(context.argv.slice(1));
  const plan = readPlan(context);
  const began = performance.now();
  const seconds = (): number => Math.round((performance.now() - began) / 1_000);
  let step = "";
  using progress = new ProgressLine(context);
  using _timer = setInterval(() => progress.show(`${step}: ${seconds()} s`), context.live ? 200 : 10_000);
  const result = await build(plan, context.environment, (text) => (step = text));
  progress.erase();

  if ("why" in result) {
    const { why, errors, remedy } = result;
    context.warn(`${plan.outfile} was not written, because ${why}:`);
    for (const line of errors.slice(0, ERRORS_MAX).flatMap((error) => `- ${error}`.split("\n")))
      context.warn(`  ${line}`);
    if (errors.length > ERRORS_MAX) context.warn(`  - and ${errors.length - ERRORS_MAX} more`);
    if (remedy !== undefined) context.warn(remedy);
    return ExitCode.proofFailed;
  }
  for (const warning of result.warnings) context.warn(`warning: ${warning}`);
  const tasks = plan.modules.length === 0 ? "a node for --post" : `runs ${result.topics.join(", ")}`;
  const size = `${Math.round(statSync(plan.outfile).size / 1e6)} MB`;
  context.out(
    `${plan.outfile}: ${tasks}; ${size} ${plan.isAot ? "of machine code" : "with the JIT"}, ${seconds()} s\n`,
  );
  return ExitCode.done;
}

function readPlan({ load }: CommandContext): Plan {
  if (Bun.isStandaloneExecutable)
    throw new VouchError("usage", "an executable has no sources to build from; use the vouch of the installed package");
  const { values, positionals: modules, given, violations: flagViolations } = load(options);
  const { outfile, aot } = values;
  const violations = [...flagViolations];
  if (!given.has("outfile") && violations.length === 0) violations.push("--outfile is missing");
  if (SOURCE_FILE.test(outfile)) violations.push(`--outfile: expected the name of an executable, got ${outfile}`);
  if (outfile.endsWith("/") || statSync(outfile, { throwIfNoEntry: false })?.isFile() === false)
    violations.push(`--outfile: expected a file, but ${outfile} is none`);
  for (const path of modules) if (!existsSync(path)) violations.push(`${path}: no such file`);
  if (violations.length > 0) throw new ConfigurationError(violations);
  return { modules, outfile, isAot: aot };
}

async function build(
  plan: Plan,
  environment: CommandContext["environment"],
  onStep: (text: string) => void,
): Promise<Refusal | { readonly topics: readonly string[]; readonly warnings: readonly string[] }> {
  const { modules, isAot } = plan;
  const remedy = isAot ? WITH_JIT : undefined;

  const unread = modules.flatMap((module) => settingsLostInBuild(module).map((setting) => `${module}: ${setting}`));
  if (unread.length > 0) return { why: "decorators would lose these settings", errors: unread, remedy: OWN_SETTINGS };

  onStep("loading the sources");
  const sources = await runTrial({ command: ownCommand(), modules, environment });
  if ("errors" in sources)
    return { why: "the module does not load from its sources", errors: sources.errors, remedy: NEEDS_VARIABLES };
  if (sources.hooksLoader && isAot) {
    const errors = [`${HOOKS_LOADER}; machine code calls no such hook`];
    return {
      why: "tracing would be lost",
      errors,
      remedy: "--no-aot keeps the hooks for built-in modules, such as http",
    };
  }

  onStep(isAot ? "compiling to machine code, which takes a minute or so" : "bundling");
  using compiled = await compile(plan);
  if (compiled.path === null) {
    const errors = compiled.messages.filter(({ isError }) => isError).map(messageText);
    return { why: "the module cannot be compiled", errors, remedy };
  }

  onStep("loading the executable");
  const built = await runTrial({ command: [compiled.path], modules: [], environment });
  if ("errors" in built) return { why: "the module does not load in the executable", errors: built.errors, remedy };
  const lost = losses(sources, built);
  if (lost.length > 0) return { why: "the module differs in the executable", errors: lost, remedy };

  onStep("running a cell of the executable");
  const faults = isAot ? await runDemo(compiled.path) : [];
  if (faults.length > 0) return { why: "the node does not run as machine code", errors: faults, remedy };
  compiled.keep();
  const hooks = sources.hooksLoader ? [`${HOOKS_LOADER}; in the executable, it sees no package, such as pg`] : [];
  return { topics: built.topics, warnings: [...hooks, ...warnings(compiled, built)] };
}
