/**
 * `bun test/docs/configuration.ts [--check]` writes docs/configuration.md and the type of the library's options. With
 * `--check` it changes nothing, and fails if these files are out of date.
 */
import { join } from "node:path";
import { COMMANDS } from "../../src/cli/cli.ts";
import { nodeConfig, coreSettings, namesInCode, parameterSet } from "../../src/config/node-config.ts";
import { nodeOptions } from "../../src/config/option-table.ts";
import { environmentName, flagName, type Option, type OptionTable } from "../../src/config/option.ts";
import { relationsInWords } from "../../src/config/relations.ts";
import { codeCell, markdownTable } from "./markdown-table.ts";

export const CONFIGURATION = join(import.meta.dir, "..", "..", "docs", "configuration.md");

export const NODE_OPTIONS = join(import.meta.dir, "..", "..", "src", "config", "node-options.ts");

const HEADINGS = ["flag", "environment", "key in the file", "default", "unit", "meaning"];

export function optionRow(key: string, entry: Option<unknown>): readonly string[] {
  const { type, secret, unit = "", description, defaultText } = entry;
  const flag = `--${flagName(key, entry)}`;
  const value = secret === true ? " FILE" : type.placeholder === "" ? "" : ` ${type.placeholder}`;
  const both = (name: string, file: string): string =>
    secret === true ? `${codeCell(name)}, ${codeCell(file)}` : codeCell(name);
  const environment = environmentName(key, entry);
  const preset = type.format(entry.default);
  const fallback = defaultText ?? (preset === "" ? "none" : codeCell(preset));
  return [
    codeCell(`${flag}${value}`),
    both(environment, `${environment}_FILE`),
    both(key, `${key}File`),
    fallback,
    unit,
    description.replaceAll("|", "\\|"),
  ];
}

function groups(table: OptionTable): ReadonlyMap<string, OptionTable> {
  const found = new Map<string, Record<string, Option<unknown>>>();
  for (const [key, entry] of Object.entries(table)) {
    const group = found.get(entry.group) ?? {};
    group[key] = entry;
    found.set(entry.group, group);
  }
  return found;
}

function optionTable(table: OptionTable): string {
  return markdownTable(
    HEADINGS,
    Object.entries(table).map(([key, entry]) => optionRow(key, entry)),
  );
}

function commandSection(name: string, summary: string, options: OptionTable): string {
  const shared = (key: string): boolean => (nodeOptions as OptionTable)[key] === options[key];
  const own = Object.fromEntries(Object.entries(options).filter(([key]) => !shared(key)));
  const flags = Object.entries(options).filter(([key]) => shared(key));
  const named = flags.map(([key, entry]) => codeCell(`--${flagName(key, entry)}`)).join(", ");
  const also = flags.length === 0 ? "" : `\n\nOf a node's options it takes ${named}.`;
  return `### \`${name}\`\n\n${summary}.\n\n${optionTable(own)}${also}`;
}

function sharedParameters(): string {
  const config = nodeConfig({ dataDir: "unused" });
  return parameterSet(coreSettings(config, [], "", ""), config)
    .map(({ name }) => name)
    .join(", ");
}

export function configurationText(): string {
  const sections = [...groups(nodeOptions)].map(([group, table]) => `### ${group}\n\n${optionTable(table)}`);
  const others = COMMANDS.filter(({ name }) => name !== "run");
  return `# Configuration

_Written by \`bun test/docs/configuration.ts\` from the option table (\`src/config/option-table.ts\`); do not edit it here._

The value of an option comes from the first of these places that has one: its flag, the environment, the file that \`--config FILE\`
or \`VOUCH_CONFIG\` names (a JSON object with the keys below), the default. A name that is not in these tables is refused, and the error
suggests the nearest one. Secrets have no flag of their own: give a file (\`--…-file\`, \`…_FILE\`) or the environment. To turn a switch
off, write \`no-\` before its name; in the environment and the file it is \`true\` or \`false\`. All violations are reported at once,
before the node joins anything (exit code 2).

\`\`\`json
{
  "nodeId": "n1",
  "cell": "payments",
  "kafkaBrokers": ["k1:9092", "k2:9092"],
  "zookeeper": "z1:2181,z2:2181",
  "concurrency": 50
}
\`\`\`

The library takes the same keys: \`startNode({ nodeId: "n1", … }, tasks)\`. A task definition may set, for its topic alone:
\`attemptsMax\`, \`retryBackoffMs\`, \`retryBackoffMaxMs\`, \`handlerTimeoutMs\`, \`abortGraceMs\`, \`checkTimeoutMs\`, \`effectSettleMs\`,
\`outageMaxMs\`, \`concurrency\`, \`startAt\`.

## Options of a node (\`run\`)

${sections.join("\n\n")}

## What must be equal on all nodes of a cell

If one of these differs, the other nodes refuse the node, and say which one it is, with both values: cell, cluster UUID, ${sharedParameters()}, codec, key format.
So a cell changes them only as a whole: stop all nodes, start all nodes.

## Relations that are checked at the start

${relationsInWords()
  .map((words) => `- ${words[0]!.toUpperCase()}${words.slice(1)}.`)
  .join("\n")}

## Options of the other commands

${others.map(({ name, summary, options }) => commandSection(name, summary, options)).join("\n\n")}
`;
}

/** Writes out every key, because editors show no descriptions for the keys of a mapped type. */
export function nodeOptionsText(): string {
  const members = Object.entries<Option<unknown>>(nodeOptions).map(([key, entry]) => {
    const { type, unit = "", description, defaultText } = entry;
    const inUnit = unit === "" || unit === "ms" || description.includes(unit) ? "" : ` (${unit})`;
    const fallback = defaultText ?? (type.format(entry.default) || "none");
    const what = `${description[0]!.toUpperCase()}${description.slice(1)}`;
    const isAddress = type.placeholder.startsWith("HOST:PORT");
    const also = isAddress && typeof entry.default !== "string" ? " | string" : "";
    return `  /** ${namesInCode(what)}${inUnit}. Default: ${namesInCode(fallback)}${unit === "ms" ? " ms" : ""}. */\n  readonly ${key}?: NodeConfig["${key}"]${also};`;
  });
  return `/**
 * The options of \`startNode\`, with the texts that an editor shows.
 * Written by \`bun test/docs/configuration.ts\` from the option table; do not edit it here.
 */
import type { NodeConfig } from "./option-table.ts";

export interface NodeOptions {
${members.join("\n")}
}
`;
}

export const WRITTEN: readonly (readonly [path: string, text: () => string])[] = [
  [CONFIGURATION, configurationText],
  [NODE_OPTIONS, nodeOptionsText],
];

if (import.meta.main) {
  for (const [path, text] of WRITTEN) {
    if (!process.argv.includes("--check")) await Bun.write(path, text());
    else if ((await Bun.file(path).text()) !== text()) {
      console.error(`${path} is out of date: bun test/docs/configuration.ts`);
      process.exitCode = 1;
    }
  }
}
