/**
 * Finds the public surface of a version by running it. `bun test/system/releases/surface.ts FOLDER` adds the surface of the
 * sources in that folder to surface.txt, and its types to required-members.json. Do this for each release.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { $ } from "bun";
import { readTopicOf } from "../../support/read-topic.ts";
import { PARTITIONS, PaymentCell, vouchIn } from "./cell.ts";
import { addReleasedTypes } from "./required-members.ts";
import { FINISHED, IN_FLIGHT } from "./stored.ts";

export const SURFACE_FILE = join(import.meta.dir, "surface.txt");

export function listedSurface(): string[] {
  return readFileSync(SURFACE_FILE, "utf8").split("\n").slice(0, -1);
}

export async function surfaceOf(root: string): Promise<Set<string>> {
  return new Set([...(await librarySurface(root)), ...(await commandSurface(root)), ...(await nodeSurface(root))]);
}

function named(kind: string, names: Iterable<string>): string[] {
  return [...names].map((name) => `${kind} ${name}`);
}

function matches(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map((match) => match[1] ?? match[0]);
}

export async function librarySurface(root: string): Promise<string[]> {
  const load = (path: string) => import(join(root, "src", path));
  const source = (path: string): string => readFileSync(join(root, "src", path), "utf8");
  const membersOf = (path: string, name: string): string[] => {
    const [body = ""] = new RegExp(`interface ${name}\\b[^]*?\\n}`).exec(source(path)) ?? [];
    return matches(body, /^ {2}(?:readonly )?(\w+)[?(:]/gm);
  };
  const isOfSchedules = (name: string): boolean => name === "schedules";
  const exported = matches(source("index.ts") + source("definitions.ts"), /^export (?:type )?{([^}]+)}/gm);
  const define = "tasks/definition/define.ts";
  const { ExitCode } = await load("cli/exit-code.ts");
  const node = Object.getOwnPropertyNames((await load("node/lifecycle/running-node.ts")).RunningNode.prototype);
  return [
    ...named("export", Object.keys(await load("index.ts"))),
    ...named("export", matches(exported.join(), /(\w+)\s*(?:,|$)/g)),
    ...named("export", matches(source("index.ts"), /^export (?:interface|type) (\w+)/gm)),
    ...named("definition", membersOf(define, "TaskDefinition")),
    ...named("context", [...membersOf(define, "TaskContext"), ...membersOf(define, "SendingContext")]),
    ...named("client export", matches(matches(source("sdk/client/index.ts"), /{([^}]+)}/g).join(), /(\w+)\s*(?:,|$)/g)),
    ...named("test export", matches(matches(source("sdk/testing/index.ts"), /{([^}]+)}/g).join(), /(\w+)\s*(?:,|$)/g)),
    ...["http", "postgres"].flatMap((entry) =>
      named(`${entry} export`, matches(source(`sdk/${entry}/index.ts`), /^export (?:async )?\w+ (\w+)/gm)),
    ),
    ...named(
      "postgres export",
      matches(matches(source("sdk/postgres/index.ts"), /^export (?:type )?{([^}]+)}/gm).join(), /(\w+)\s*(?:,|$)/g),
    ),
    ...named("relay option", membersOf("sdk/postgres/outbox/outbox-relay.ts", "OutboxRelayOptions")),
    ...named("test member", membersOf("sdk/testing/test-cell.ts", "TestCell")),
    ...named("test option", membersOf("sdk/testing/test-cell.ts", "TestCellOptions")),
    ...named("test outcome", membersOf("sdk/testing/outcome.ts", "TaskOutcome")),
    ...named("client member", membersOf("sdk/client/client.ts", "Client")),
    ...named("client option", membersOf("sdk/client/options.ts", "ClientOptions")),
    ...named("client option", matches(source("config/kafka-options.ts"), /^ {2}(kafka\w+): /gm)),
    ...named(
      "node",
      node.filter((name) => name !== "constructor" && name !== "start"),
    ),
    ...named("option", Object.keys((await load("config/option-table.ts")).nodeOptions)),
    ...named(
      "exit-code",
      Object.entries(ExitCode).map((entry) => entry.join("=")),
    ),
    ...named("schedule", membersOf("tasks/definition/schedules/schedules.ts", "ScheduleDefinition")),
    // The module that the node below runs is one of the first release, so its answers lack these fields.
    ...named("json topic-status", membersOf("admin/api/topic-status.ts", "TopicStatus").filter(isOfSchedules)),
    ...named("json topic-overview", membersOf("admin/api/overview.ts", "TopicOverview").filter(isOfSchedules)),
    ...named("json task-answer", membersOf("admin/api/task-answer.ts", "NodeTaskAnswer").filter(isOfSchedules)),
    ...named("json schedule", matches(source("admin/api/schedules.ts").split("\ninterface ")[0]!, /readonly (\w+):/g)),
    ...named("json operator-limit", membersOf("admin/api/topic-status.ts", "OperatorLimit")),
    ...named("json rehearse", membersOf("cli/rehearse/report.ts", "RehearsalReport")),
    ...named("json rehearse sample", membersOf("sdk/testing/rehearsal/rehearsal.ts", "SampleResult")),
    ...named("json rehearse finding", membersOf("sdk/testing/rehearsal/findings.ts", "Finding")),
    ...named("json demo", membersOf("cli/demo/report.ts", "DemoResult")),
  ];
}

export async function commandSurface(root: string): Promise<string[]> {
  const { runCli } = await import(join(root, "src/cli/cli.ts"));
  const outputOf = async (...argv: string[]): Promise<string> => {
    let output = "";
    await runCli({ argv, environment: {}, out: (text: string) => (output += text) });
    return output;
  };
  const found: string[] = [];
  for (const name of matches(await outputOf("--help"), /^ {2}([a-z-]+) {2}/gm)) {
    const help = await outputOf(name, "--help", "all");
    found.push(`command ${name}`, ...named(`flag ${name}`, matches(help, /^ +(--[a-z-]+)/gm)));
    found.push(...named("variable", matches(help, /\b(?:VOUCH|KAFKA|ZOOKEEPER)_[A-Z_]+/g)));
  }
  return found;
}

/** Returns the path of each field, such as `core.partitions[].pid`. */
function pathsOf(value: unknown, path = ""): string[] {
  if (Array.isArray(value)) return value.flatMap((each) => pathsOf(each, `${path}[]`));
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([name, each]) => [`${path}.${name}`, ...pathsOf(each, `${path}.${name}`)]);
}

/** The routes that answer with the same fields whenever they are asked. */
const STEADY_JSON = /^\/(livez|readyz|status|task\?.*|history|access)$/;

/** Asks a node that has executed, dead, parked and running tasks. */
async function nodeSurface(root: string): Promise<string[]> {
  await using cell = await PaymentCell.open("payments", null);
  await cell.admin.createTopic(cell.name, PARTITIONS);
  await cell.send(FINISHED);
  const node = cell.start("n1", { root, stage: "release", options: { singleNode: true } });
  await cell.settled();
  await cell.send(IN_FLIGHT);
  await cell.waitFor("the handlers", () => IN_FLIGHT.every(({ name }) => node.output().includes(`hangs: ${name}`)));
  const get = (path: string) => fetch(`http://${/"httpAddress":"([^"]+)"/.exec(node.output())![1]}${path}`);
  // Several fields appear only when the node has read its letters. Older releases do not count them.
  await cell.waitFor("the open letters", async () => {
    const { openLetters } = (await (await get("/status")).json()) as {
      openLetters?: Record<string, { dead: number; parked: number }>;
    };
    return openLetters === undefined || Object.values(openLetters).some(({ dead, parked }) => dead > 0 && parked > 0);
  });
  // This field appears when the node has looked at its running tasks, which it does every two seconds.
  await cell.waitFor("waitsAsPlanned", async () => (await (await get("/status")).text()).includes('"waitsAsPlanned"'));
  const { paths } = (await (await get("/none")).json()) as { paths: string[] };
  const found = named("route", paths);
  const ids = ["invoice-3", "invoice-5", "invoice-8", "payments:0:2"];
  const routes = paths
    .filter((path) => STEADY_JSON.test(path))
    .flatMap((path) => ids.map((id) => path.replace("…", id)));
  for (const route of new Set(routes))
    found.push(...named(`json ${route.split("?")[0]}`, pathsOf(await (await get(route)).json())));

  const commands = [["status"], ...ids.map((id) => ["task", id]), ["produce", "other", "--count", "1"]];
  if (paths.includes("/history")) commands.push(["history", "--limit", "1"]);
  if (paths.includes("/failed")) commands.push(["failed"]);
  for (const argv of commands) {
    const json: unknown = await $`${vouchIn(root)} ${argv} --json --data-dir ${cell.dataDir}`
      .cwd(root)
      .env({ VOUCH_CELL: cell.name })
      .json();
    // `status` and `task` also repeat the answers of the routes.
    found.push(
      ...named(
        `json ${argv[0]}`,
        pathsOf(json).filter((path) => !/\.(status|answer)\./.test(path)),
      ),
    );
  }

  const metrics = await (await get("/metrics")).text();
  found.push(...named("metric", matches(metrics.replaceAll(/\b(version|le|cell_uuid)="[^"]*"/g, "$1"), /^[a-z]\S+/gm)));
  for (const kind of ["dead", "parked"]) {
    const letters = await readTopicOf(cell.log, `${cell.name}.${kind}`);
    found.push(
      ...named(
        "letter-header",
        letters.flatMap(({ headers }) => Object.keys(headers)),
      ),
    );
  }
  return found;
}

if (import.meta.main) {
  const all = new Set([...listedSurface(), ...(await surfaceOf(resolve(process.argv[2]!)))]);
  writeFileSync(SURFACE_FILE, `${[...all].toSorted().join("\n")}\n`);
  addReleasedTypes(resolve(process.argv[2]!));
}
