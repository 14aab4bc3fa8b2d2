/**
 * Generates docs/reference/configuration.md and the type of `startNode`'s options, both from the option table. At its
 * end, it lists all files of the part "reference" of `npm run generate`. `../main.ts` writes them.
 */
import { join } from "node:path";
import { nodeConfig, coreSettings, namesInCode, parameterSet } from "../../../src/config/node-config.ts";
import { nodeOptions } from "../../../src/config/option-table.ts";
import type { Option, OptionTable } from "../../../src/config/option.ts";
import { postOptions } from "../../../src/config/post-options.ts";
import { alarmsText } from "./alarms-page.ts";
import { alertsText, monitoringText } from "./alarm-levels.ts";
import { cliText, httpText } from "./cli-page.ts";
import { markdownTable } from "./markdown-table.ts";
import { metricsText } from "./metrics-page.ts";
import { optionTable } from "./option-rows.ts";

const ROOT = join(import.meta.dir, "../../..");

/** The options that the page lists in its appendix: the protocol's timers, and the sizes of its batches and queues. */
const APPENDIX: ReadonlySet<string> = new Set<keyof typeof nodeOptions>([
  "kafkaRebalanceMs",
  "kafkaHeartbeatMs",
  "fetchWaitMs",
  "fetchBytesMax",
  "coordinatorTickMs",
  "heartbeatMs",
  "isolationGraceMs",
  "quarantineMarginMs",
  "inSyncEvictionMs",
  "checkQuorumMs",
  "isolateAfterMs",
  "uncleanStartAfterMs",
  "syncMaxMs",
  "electionBackoffMs",
  "watermarkPersistMs",
  "doubtIntervalMs",
  "commitIntervalMs",
  "rowDelayMs",
  "batchDelayMs",
  "claimBatchMax",
  "reportsInFlightMax",
  "tableSlotsMax",
  "doubtfulMax",
  "doubtPageMax",
  "deltaLogMax",
  "filterFalsePositiveRate",
  "filterSeed",
  "filterGenerations",
  "filterCapacity",
]);

function optionsWhere(holds: (key: string, entry: Option<unknown>) => boolean): OptionTable {
  return Object.fromEntries(Object.entries<Option<unknown>>(nodeOptions).filter(([key, entry]) => holds(key, entry)));
}

function groupSections(): string[] {
  const main = optionsWhere((key) => !APPENDIX.has(key));
  return [...new Set(Object.values(main).map(({ group }) => group))].map(
    (name) => `## ${name}\n\n${optionTable(optionsWhere((key, { group }) => key in main && group === name))}`,
  );
}

/** The names of the settings that must be equal on all nodes. */
function sharedParameters(): string {
  const config = nodeConfig({ dataDir: "unused" });
  return parameterSet(coreSettings(config, [], "", ""), config)
    .map(({ name }) => name)
    .join(", ");
}

const VALUES = markdownTable(
  ["kind", "read", "refused"],
  [
    ["number", "`4000000`, `4_000_000`", "`4,000`, `4.000`"],
    ["duration", "`30000` (in an option that ends in `-ms`), `30s`, `1h30m`, `1.5 hours`, `PT30S`", "`1M`, `1h30`"],
    ["size", "`1048576`, `256MB` (powers of 1,000), `256MiB`, `256Mi` (powers of 1,024)", "`256M`"],
    ["rate", "`100`, `100/s`, `30/min`", ""],
    ["switch", "`true`, `yes`, `on`, `1` and their opposites, in any case; `--insecure=false`", ""],
    ["word", "any case: `INFO`, `SCRAM-SHA-256`", ""],
    ["brokers", "`k1:9092,k2` (port 9092), `PLAINTEXT://k1:9092`", "`SSL://k1:9093`: use `--kafka-tls`"],
    ["address", "`127.0.0.1:7400`, `[::1]:7400`, `:7400` (every address of the machine)", "`7400`"],
    [
      "time",
      "`2026-12-27T06:00Z`, `2026-12-27 07:00:00 +0100`, `2026-12-27 06:00:00 UTC`, and as Java, Go, JavaScript and HTTP print it. An option without a zone is in UTC",
      "`01/02/2027`; a zone such as `CST` without an offset",
    ],
  ],
);

function configurationText(): string {
  return `# Configuration

_Written by \`npm run generate\` from the option table (\`src/config/option-table.ts\`); do not edit it here._

These are the options of \`vouch run\`. A value comes from the first place that has one: the flag, the environment, the file that \`--config FILE\`
or \`VOUCH_CONFIG\` names (a JSON object with the keys below), the default.
Secrets have no flag of their own: give a file (\`--…-file\`, \`…_FILE\`) or the environment. To turn a switch
off, write \`no-\` before its name; in the environment and the file it is \`true\` or \`false\`.

\`\`\`json
{
  "nodeId": "n1",
  "cell": "payments",
  "kafkaBrokers": ["k1:9092", "k2:9092"],
  "zookeeper": "z1:2181,z2:2181",
  "concurrency": 50
}
\`\`\`

[\`startNode\`](api.md#a-node-in-your-own-program) takes the same keys. A [task definition](api.md#taskdefinition) can set some of them for its
topic alone.

The file may be in UTF-8 or UTF-16, and may have comments and trailing commas. It has at most 1 MiB and 1,000 levels of nesting.

One environment or file can serve a node and the commands. Every command accepts the options of a node, \`VOUCH_NODE\`, \`VOUCH_JSON\` and
\`VOUCH_TIMEOUT_MS\`, and ignores those that it does not use. \`dev\`, \`demo\` and \`rehearse\` refuse such flags. Any other variable that begins with \`VOUCH_\` gets a warning, or is
refused if it is a near miss of an option. The variables of Kafka and ZooKeeper also have a form with that prefix, which wins: \`VOUCH_KAFKA_GROUP_ID\`.

[The guide](../tasks/application.md#variables) says which \`.env\` files are loaded.

## Values

A number without a range can be from 1 to 2147483647. A value is read if it can mean only one thing. Spaces and quotes around it are ignored, except in free texts such as passwords, paths and group ids.

${VALUES}

${groupSections().join("\n\n")}

## ${postOptions.post.group}

With these options, \`vouch run\` needs no task module: see [handlers over HTTP](../tasks/http-handlers.md). \`startNode\` does not take them.

${optionTable(postOptions)}

## What must be equal on all nodes of a cell

If one of these differs, the other nodes refuse the node, and say which one it is, with both values: cell, cluster UUID, ${sharedParameters()}, codec, key format.
So a cell changes them only as a whole: stop all nodes, start all nodes.

## Appendix: timers and sizes of the protocol

These rarely need a change.

${optionTable(optionsWhere((key) => APPENDIX.has(key)))}

### Relations that are checked at the start

Some times and sizes depend on each other. If values that you give do not fit together, the error names the relation and its reason.

If only a default does not fit, the option gets the nearest value that fits. So \`--lease-ms 10000\` alone raises five other
times. An option that you give never changes. \`--session-ms\`, \`--isolation-grace-ms\` and \`--quarantine-margin-ms\` only rise, and
\`--coordinator-tick-ms\` and \`--sync-max-ms\` stay. An option that follows can be one that [must be equal on all nodes](#what-must-be-equal-on-all-nodes-of-a-cell).
With \`--coordinator kafka\`, [several defaults are longer](../operate/recovery.md#the-coordinator-is-down), unless you give \`--isolation-grace-ms\`.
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
 * Written by \`npm run generate\` from the option table; do not edit it here.
 */
import type { NodeConfig } from "./option-table.ts";

export interface NodeOptions {
${members.join("\n")}
}
`;
}

const ALERTS = join(ROOT, "deploy/alerts.yaml");
const MONITORING = join(ROOT, "docs/operate/monitoring.md");

export const REFERENCE_FILES: readonly (readonly [path: string, text: () => string | Promise<string>])[] = [
  [join(ROOT, "docs/reference/configuration.md"), configurationText],
  [join(ROOT, "docs/reference/cli.md"), cliText],
  [join(ROOT, "docs/reference/http-api.md"), httpText],
  [join(ROOT, "docs/reference/metrics.md"), metricsText],
  [join(ROOT, "src/config/node-options.ts"), nodeOptionsText],
  [join(ROOT, "docs/reference/alarms.md"), alarmsText],
  [ALERTS, () => alertsText(ALERTS)],
  [MONITORING, () => monitoringText(MONITORING)],
];
