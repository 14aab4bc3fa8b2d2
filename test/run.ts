/**
 * `bun run test/run.ts [--fast | --all | --rest | --long] [--verbose] [PART | PATH]...` runs a suite of `parts.ts`, by
 * default that of `npm test`. A path, such as `test/core/r06`, selects the files that begin with it. The last line is
 * "N passed, N failed".
 */
import { buildExecutable } from "../scripts/build.ts";
import { BASIC, EXECUTABLE, FAST, GATE, type Lane, LONG, type Part, REST, type Suite } from "./parts.ts";
import { describeSlowest } from "./support/runner/report.ts";
import { type Result, runPart } from "./support/runner/run-part.ts";

const PROBE_MS = 2_000;
const CORES_MIN = 1.5;
const SLOWEST_FILES = 10;

const SUITES = new Map([
  ["--fast", FAST],
  ["--all", GATE],
  ["--rest", REST],
  ["--long", LONG],
]);

try {
  process.exit(await main(process.argv.slice(2)));
} catch (error) {
  console.error(error instanceof Error ? error.message : String(error));
  process.exit(2);
}

async function main(argv: readonly string[]): Promise<number> {
  const suite = SUITES.get(argv.findLast((word) => SUITES.has(word)) ?? "") ?? BASIC;
  const stages = select(
    suite,
    argv.filter((word) => !SUITES.has(word) && word !== "--verbose"),
  );
  await prepare(stages.flat(2));

  const results: Result[] = [];
  const runLane = async (lane: Lane): Promise<void> => {
    for (const part of lane) {
      if (suite !== LONG && part.needsNoServers !== true) await shareServers();
      const print = (line: string): void => console.log(`[${part.name}] ${line}`);
      print(part.files === undefined ? `bun ${part.argv.join(" ")}` : `${part.files.length} files`);
      const began = performance.now();
      const result = await runPart(part, { isVerbose: argv.includes("--verbose"), print });
      print(`${countOf([result])} in ${Math.round((performance.now() - began) / 1_000)} s`);
      results.push(result);
    }
  };
  for (const lanes of stages) {
    if (lanes.length < 2 || (await hasTwoCores())) await Promise.all(lanes.map(runLane));
    else await runLane(lanes.flat());
  }

  const failures = results.flatMap((result) => result.failures);
  const times = results.flatMap((result) => result.times);
  const lines = [
    ...describeSlowest(times, SLOWEST_FILES),
    ...failures.map(({ what, command }) => `Failed: ${what}\n  ${command}`),
    ...results.flatMap(({ notRun }) => notRun.map((test) => `Not run: ${test}`)),
    ...leftOutOf(suite),
  ];
  await Bun.write(Bun.stdout, ["", ...lines, countOf(results), ""].join("\n"));
  return failures.length === 0 ? 0 : 1;
}

/** Keeps the parts and the files that the words name. Without words, it keeps all. */
function select(suite: Suite, words: readonly string[]): Suite {
  const narrow = (part: Part, wanted: readonly string[]): Part[] => {
    if (wanted.length === 0 || wanted.includes(part.name)) return [part];
    const files = part.files?.filter((file) => wanted.some((path) => file.startsWith(path))) ?? [];
    return files.length === 0 ? [] : [{ ...part, files }];
  };
  const parts = suite.flat(2);
  const unknown = words.filter((word) => parts.every((part) => narrow(part, [word]).length === 0));
  if (unknown.length > 0) {
    const names = parts.map(({ name }) => name).join(", ");
    const problem = `expected --verbose, some of the parts ${names}, or paths of their files, got ${unknown.join(", ")}`;
    throw new Error([problem, ...leftOutOf(suite)].join("\n"));
  }
  return suite.map((stage) =>
    stage.map((lane) => lane.flatMap((part) => narrow(part, words))).filter((lane) => lane.length > 0),
  );
}

/** The first download and the build must not count against the timeout of a test. */
async function prepare(parts: readonly Part[]): Promise<void> {
  await Promise.all([
    parts.some((part) => part.needsNoServers !== true) &&
      import("./support/servers/class-archive.ts").then(({ makeClassArchive }) => makeClassArchive()),
    parts.some((part) => part.tuning?.["TEST_EXECUTABLE"] !== undefined) && buildExecutable(EXECUTABLE),
  ]);
}

async function shareServers(): Promise<void> {
  const { sharedServers } = await import("./support/cluster-servers.ts");
  process.env["TEST_SERVERS"] ??= JSON.stringify(await sharedServers());
}

/** With less, lanes that run side by side starve each other's servers and nodes, and their sessions expire. */
async function hasTwoCores(): Promise<boolean> {
  const spin = `const until = performance.now() + ${PROBE_MS}; while (performance.now() < until);`;
  const began = performance.now();
  const probes = [1, 2].map(() => Bun.spawn([process.execPath, "-e", spin]));
  await Promise.all(probes.map(({ exited }) => exited));
  const usedMs = probes.reduce((sum, probe) => sum + Number(probe.resourceUsage()!.cpuTime.total) / 1_000, 0);
  const cores = usedMs / (performance.now() - began);
  if (cores < CORES_MIN) console.log(`only ${cores.toFixed(1)} cores are free: the parts run one after another`);
  return cores >= CORES_MIN;
}

function leftOutOf(suite: Suite): string[] {
  if (suite === LONG) return [];
  if (suite === FAST) return ["Left out: all but the rules of the core. `npm test` and `npm run test:all` run more."];
  const long = "Left out: the tests at full size, and those of speed. `npm run test:long` runs them.";
  if (suite !== BASIC) return [long];
  const { length } = REST.flat(2).flatMap(({ files = [] }) => files);
  return [
    `Left out: lint, random simulation, and ${length} files that are slow, or need Kafka, ZooKeeper, PostgreSQL, ` +
      "Chromium or another program. `npm run test:all` runs them too.",
    long,
  ];
}

function countOf(results: readonly Result[]): string {
  const passed = results.reduce((sum, result) => sum + result.passed, 0);
  return `${passed} passed, ${results.flatMap(({ failures }) => failures).length} failed`;
}
