/**
 * `vouch doctor`: takes the arguments of `vouch run`, and reports what such a node would lack (`diagnose.ts`). With
 * `--print` it prints a script that creates the topics and ACLs instead (`script.ts`).
 */
import { ms, offByDefault, switchFlag, valueFlag } from "../../config/option.ts";
import { name } from "../../config/option-types.ts";
import { planManualSetup } from "./manual-setup.ts";
import { diagnose } from "./diagnose.ts";
import { type Finding, finding, type Level } from "./finding.ts";
import { ConfigurationError } from "../../util/errors.ts";
import { escapedJson, escapeText } from "../../util/escape.ts";
import { TOPIC_NAME } from "../../backends/task-log/task-log.ts";
import type { DerivedConfig } from "../../config/relations.ts";
import { draftStartConfig } from "../../config/start-config.ts";
import { askForName, preflight } from "../../node/lifecycle/preflight.ts";
import { NO_NAME } from "../../node/lifecycle/cell-name.ts";
import type { CliContext, Command, CommandContext } from "../command.ts";
import { ExitCode } from "../../util/exit-code.ts";
import { loadablePart, loadTasks, NO_TASKS, runOptions, TASK_POSITIONALS, parseTaskSource } from "../task-source.ts";
import { buildSetupScript } from "./script.ts";

const GROUP = "Doctor";
const TOPICS = name("TOPIC,…", /\S/, "names of topics, with commas between them");

const doctorOptions = {
  print: switchFlag(GROUP, "print a script that creates the topics and ACLs, instead of checking"),
  sendsTo: valueFlag(GROUP, TOPICS, "topics that get tasks from context.send or POST /tasks"),
  json: offByDefault(GROUP, "one JSON object instead of text"),
  timeoutMs: ms(GROUP, 5_000, "how long to wait for each connection and each answer", 1, 600_000),
  ...runOptions,
};

export const doctorCommand: Command = {
  name: "doctor",
  summary: "lists all that a node would lack, and changes nothing",
  details:
    "It takes the arguments of vouch run. It checks the files with credentials, each broker, the ACLs, the topics, " +
    "the group and the coordinator. The exit code is 1 if it finds a problem.",
  positionals: TASK_POSITIONALS,
  options: doctorOptions,
  mainOptions: [
    "print",
    "sendsTo",
    "json",
    "timeoutMs",
    "cell",
    "kafkaBrokers",
    "kafkaGroupId",
    "coordinator",
    "zookeeper",
  ],
  run,
};

async function run({ load, out, err }: CommandContext): Promise<ExitCode> {
  const findings: Finding[] = [];
  const warn = (text: string): void => void findings.push(finding("warning", "files", text));
  const loaded = load(doctorOptions, warn);
  const { print, json, timeoutMs } = loaded.values;
  const sendsTo = loaded.values.sendsTo === "" ? [] : loaded.values.sendsTo.split(",").map((each) => each.trim());
  const { source, violations: sourceViolations } = parseTaskSource(loaded);
  const violations = sourceViolations.filter((text) => print || text !== NO_TASKS);
  for (const topic of sendsTo.filter((each) => !TOPIC_NAME.test(each)))
    violations.push(`--sends-to: expected the name of a topic, got ${escapedJson(topic)}`);
  if (print && loaded.origins.get("json") === "flag") violations.push("expected --print or --json, got both");
  const draft = draftStartConfig({ ...loaded, violations });
  const { config } = draft;
  // `--print` only needs the names of topics and groups, so the options need not be enough to start a node.
  const tasks = await preflight(print ? { config, violations } : draft, () =>
    loadTasks(loadablePart(source, violations), config),
  );
  const target = { config, tasks, sendsTo, timeoutMs };
  if (print) {
    if (!loaded.given.has("kafkaGroupId")) await refuseUnnamedScript(config, timeoutMs, err);
    const plan = await planManualSetup(target);
    out(buildSetupScript(target, plan));
    const guessed = plan.topics.flatMap((topic) => (topic.partitionRule === "" ? [] : [topic.name])).join(", ");
    if (guessed !== "")
      err(
        `the task topics could not be seen, so the partitions of ${guessed} are guesses: see the script's comments\n`,
      );
    return ExitCode.done;
  }
  findings.push(...(await diagnose(target)));
  const ok = findings.every(({ level }) => level !== "problem");
  out(json ? `${escapedJson({ ok, findings })}\n` : reportText(findings));
  return ok ? ExitCode.done : ExitCode.proofFailed;
}

/** A script for the default name would create that name's journal, and nodes would then take the cell for an old one. */
async function refuseUnnamedScript(config: DerivedConfig, timeoutMs: number, err: CliContext["err"]): Promise<void> {
  const violations = config.isUnnamed === true ? await askForName(config, timeoutMs) : null;
  if (violations === null) err(`Kafka could not be asked whether this cell has run: ${NO_NAME}\n`);
  else if (violations.length > 0) throw new ConfigurationError(violations);
}

/** In the order of the report. The worst level comes last, so that it is still on the screen. */
const LABELS: Readonly<Record<Level, string>> = {
  ok: "ok",
  unchecked: "not checked",
  warning: "warning",
  problem: "PROBLEM",
};
const LABEL_COLUMNS = 13;

/** Lines are not wrapped, because a remedy can be a command. */
function reportText(findings: readonly Finding[]): string {
  const at = (wanted: string): readonly Finding[] => findings.filter(({ level }) => level === wanted);
  const lines = Object.entries(LABELS).flatMap(([level, label]) =>
    at(level).flatMap(({ message, remedy }) => [
      label.padEnd(LABEL_COLUMNS) + escapeText(message),
      ...(remedy === "" ? [] : [`${" ".repeat(LABEL_COLUMNS)}to do: ${escapeText(remedy)}`]),
    ]),
  );
  const count = (level: Level): string => `${at(level).length || "no"} ${level}${at(level).length === 1 ? "" : "s"}`;
  return `${lines.join("\n")}\n\n${count("problem")}, ${count("warning")}, ${at("unchecked").length} not checked\n`;
}
