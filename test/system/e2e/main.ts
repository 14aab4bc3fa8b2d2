import { join } from "node:path";
import { parseArgs } from "node:util";
import { type ClusterServers, NEVER_KILLED, startServers, TICK_MS } from "../../support/cluster-servers.ts";
import { compileNodes } from "../../support/compiled-nodes.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import type { AnyCase, CaseResult } from "./harness/case.ts";
import { busyCases, cases, GROUPS, longestCases, measuringCases } from "./list.ts";
import { runCase } from "./harness/run.ts";
import { table } from "./harness/table.ts";
import { checkOut } from "../../support/check-out.ts";

const USAGE = `bun run cases [NAME]... [options]
  Runs these cases, or all. The table goes to standard output, progress to standard error.

  --list           the names of the cases, and nothing else
  --small          the smallest size that shows the fault, instead of the full one
  --only GROUP     scheduler: tasks that must not wait for other tasks; of the others, busy or waiting
  --at-once N      runs N cases side by side; a case that needs the machine for itself still runs alone
  --set tasks=500  another number in the size of the cases; can be repeated
  --commit ID      starts the nodes of that commit, for instance to see a case fail as it did before its repair
  --compiled       the nodes are machine code, with their handlers compiled in
  --keep           keeps the logs of cases that pass, too
  --json           the results as JSON instead of a table`;

/** The default of the node option `coordinatorTickMs`. */
const FULL_TICK_MS = 2_000;
const TASK_MODULES = ["*/*-module.ts", "handlers/newcomers/*.ts"].flatMap((pattern) => [
  ...new Bun.Glob(pattern).scanSync({ cwd: import.meta.dir, absolute: true }),
]);
const NAME_WIDTH = 2 + Math.max(...cases.map(({ name }) => name.length));

const { values, positionals } = readArguments();

process.exitCode = await main();

function readArguments() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        small: { type: "boolean", default: false },
        json: { type: "boolean", default: false },
        list: { type: "boolean", default: false },
        compiled: { type: "boolean", default: false },
        keep: { type: "boolean", default: false },
        help: { type: "boolean", short: "h", default: false },
        commit: { type: "string", default: "" },
        only: { type: "string" },
        "at-once": { type: "string", default: "1" },
        set: { type: "string", multiple: true, default: [] },
      },
    });
  } catch (error) {
    process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n${USAGE}\n`);
    process.exit(2);
  }
}

async function main(): Promise<number> {
  if (values.help) {
    process.stdout.write(`${USAGE}\n`);
    return 0;
  }
  const unknown = positionals.filter((name) => !cases.some((one) => one.name === name));
  if (unknown.length > 0) {
    process.stderr.write(
      `no such case: ${unknown.join(", ")}; there are ${cases.map(({ name }) => name).join(", ")}\n`,
    );
    return 2;
  }
  const { only } = values;
  if (only !== undefined && !Object.hasOwn(GROUPS, only)) {
    process.stderr.write(`--only: expected one of ${Object.keys(GROUPS).join(", ")}, got "${only}"\n`);
    return 2;
  }
  if (!/^[1-9]\d*$/.test(values["at-once"])) {
    process.stderr.write(`--at-once: expected a whole number from 1 on, got "${values["at-once"]}"\n`);
    return 2;
  }
  if (values.compiled && values.commit !== "") {
    process.stderr.write("--compiled builds only the present sources, so it cannot go with --commit\n");
    return 2;
  }
  const chosen = cases
    .filter((one) => positionals.length === 0 || positionals.includes(one.name))
    .filter((one) => only === undefined || GROUPS[only]!.includes(one));
  if (values.list) {
    process.stdout.write(chosen.map(({ name, title }) => `${name.padEnd(NAME_WIDTH)}${title}\n`).join(""));
    return 0;
  }
  const results = await runAll(chosen, Number(values["at-once"]));
  if (values.json) process.stdout.write(`${JSON.stringify(results)}\n`);
  else process.stdout.write(`\n${table(results)}\n`);
  return results.every(({ passed }) => passed) ? 0 : 1;
}

async function runAll(chosen: readonly AnyCase[], atOnce: number): Promise<CaseResult[]> {
  await using stack = new AsyncDisposableStack();
  let pair: Promise<ClusterServers> | null = null;
  const servers = (): Promise<ClusterServers> => (pair ??= startPair(stack));
  const program = values.commit === "" ? {} : { program: await formerVersion(values.commit, stack) };
  const sources = chosen.flatMap(({ moduleSource }) => moduleSource ?? []);
  if (values.compiled) stack.use(await compileNodes(TASK_MODULES, sources));
  const changes = Object.fromEntries(
    values.set.map((text) => text.split("=")).map(([name, value]) => [name, Number(value)]),
  );
  const options = { small: values.small, keep: values.keep, changes, ...program, servers };
  const results: CaseResult[] = [];
  // The longest begin first, so that none of them runs alone at the end.
  const ordered = [...new Set([...longestCases.filter((one) => chosen.includes(one)), ...chosen])];
  const kindOf = (one: AnyCase) =>
    busyCases.includes(one) ? "busy" : measuringCases.includes(one) ? "measuring" : "waiting";
  const { busy = [], measuring = [], waiting = [] } = Object.groupBy(ordered, kindOf);
  const run = async (one: AnyCase, onMeasured?: () => void): Promise<void> => {
    const say = progressOf(one);
    say(one.title);
    results[chosen.indexOf(one)] = await runCase(one, { ...options, say, onMeasured });
  };
  const work = async (left: AnyCase[]): Promise<void> => {
    for (let one = left.shift(); one !== undefined; one = left.shift()) await run(one);
  };
  const rests: Promise<void>[] = [];
  for (const one of measuring) await new Promise<void>((go) => void rests.push(run(one, go).finally(go)));
  await Promise.all([...rests, ...Array.from({ length: atOnce }, () => work(waiting))]);
  await work(busy);
  return results;
}

function progressOf({ name }: AnyCase): (message: string) => void {
  const began = performance.now();
  return (message) => {
    const seconds = ((performance.now() - began) / 1_000).toFixed(1);
    process.stderr.write(`${name.padEnd(NAME_WIDTH)}${seconds.padStart(6)} s  ${message}\n`);
  };
}

async function formerVersion(commit: string, stack: AsyncDisposableStack): Promise<string> {
  const folder = stack.use(await temporaryFolder("vouch-commit"));
  return checkOut(commit, join(folder.path, commit));
}

async function startPair(stack: AsyncDisposableStack): Promise<ClusterServers> {
  const servers = await startServers(values.small ? TICK_MS : FULL_TICK_MS, NEVER_KILLED);
  stack.use(servers.kafka);
  stack.use(servers.zookeeper);
  return servers;
}
