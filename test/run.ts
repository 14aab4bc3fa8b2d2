/**
 * `bun run test/run.ts [--fast | --long] [PART]...` runs the parts of `parts.ts`, by default all. Each part is one
 * process with its own time limit. The last line is "N passed, N failed".
 */
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { buildExecutable } from "../scripts/build.ts";
import { EXECUTABLE, FAST, GATE, type Lane, LONG, type Part, SLOW } from "./parts.ts";
import { sharedServers } from "./support/cluster-servers.ts";
import { makeClassArchive } from "./support/servers/class-archive.ts";

const LINES_BEFORE_FAILURE = 30;
const REPEATED_LINES_MAX = 300;
const PROBE_MS = 2_000;
const CORES_MIN = 1.5;

interface Count {
  readonly passed: number;
  readonly failed: number;
}

interface Result extends Count {
  readonly summary: string;
}

/** The output has thousands of lines. So each failure is printed again at the end, with the lines before it. */
const failureLines: string[] = [];
const failureTitles = new Set<string>();

process.exit(await main(process.argv.slice(2)));

async function main(argv: readonly string[]): Promise<number> {
  const stages = argv.includes("--long") ? LONG : argv.includes("--fast") ? FAST : GATE;
  const wanted = argv.filter((word) => word !== "--long" && word !== "--fast");
  const parts = stages.flat(2);
  const names = parts.map(({ name }) => name);
  const unknown = wanted.filter((name) => !names.includes(name));
  if (unknown.length > 0) {
    console.error(`expected some of the parts ${names.join(", ")}, got ${unknown.join(", ")}`);
    return 2;
  }
  const isWanted = ({ name }: Part): boolean => wanted.length === 0 || wanted.includes(name);
  try {
    await Promise.all([
      // The first download must not count against the time limit of a test.
      parts.some((part) => isWanted(part) && part.needsNoServers !== true) && makeClassArchive(),
      stages === GATE && buildExecutable(EXECUTABLE),
    ]);
  } catch (error) {
    console.error(error instanceof Error ? error.message : String(error));
    return 2;
  }

  const results: Result[] = [];
  const runLane = async (lane: Lane): Promise<void> => {
    for (const part of lane.filter(isWanted)) {
      if (stages === GATE && part.needsNoServers !== true)
        process.env["TEST_SERVERS"] ??= JSON.stringify(await sharedServers());
      results.push(await runPart(part));
    }
  };
  for (const stage of stages) {
    const lanes = stage.filter((lane) => lane.some(isWanted));
    if (lanes.length < 2 || (await hasTwoCores())) await Promise.all(lanes.map(runLane));
    else await runLane(lanes.flat());
  }

  const passed = results.reduce((sum, result) => sum + result.passed, 0);
  const failed = results.reduce((sum, result) => sum + result.failed, 0);
  const summaries = results.map(({ summary }) => summary);
  const lines = [...failureLines.slice(-REPEATED_LINES_MAX), ...failureTitles, ...summaries];
  await Bun.write(Bun.stdout, ["", ...lines, `${passed} passed, ${failed} failed`, ""].join("\n"));
  return failed === 0 ? 0 : 1;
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

async function runPart(part: Part): Promise<Result> {
  const began = performance.now();
  const { passed, failed } = part.files === undefined ? await runScript(part) : await runTests(part, part.files);
  const seconds = Math.round((performance.now() - began) / 1_000);
  const summary = `[${part.name}] ${passed} passed, ${failed} failed in ${seconds} s`;
  console.log(summary);
  return { passed, failed, summary };
}

async function runScript(part: Part): Promise<Count> {
  const { code, lastLines } = await runProcess(part, part.argv);
  if (code === 0) return { passed: 1, failed: 0 };
  failureLines.push(...lastLines);
  complain(part, `ended with ${code}`);
  return { passed: 0, failed: 1 };
}

async function runTests(part: Part, files: readonly string[]): Promise<Count> {
  const folder = await mkdtemp(join(tmpdir(), "vouch-tests-"));
  const report = join(folder, "junit.xml");
  // Bun shares the files out by these weights, and starts the heaviest first.
  const timings = join(folder, "timings.json");
  const weights = Object.fromEntries(files.map((file) => [file, SLOW.test(file) ? 30_000 : 3_000]));
  await Bun.write(timings, JSON.stringify({ version: 1, files: weights }));
  const flags = ["--reporter=junit", `--reporter-outfile=${report}`, `--timings=${timings}`];
  if (part.titles !== undefined) flags.push(`--test-name-pattern=${part.titles.source}`);
  const { code } = await runProcess(part, [...part.argv, ...flags, ...files.map((file) => `./${file}`)]);
  const xml = await readFile(report, "utf8").catch(() => "");
  await rm(folder, { recursive: true, force: true });

  // The report has the tests with other titles too, as skipped. A title includes those of its `describe` blocks, which
  // the report calls the class name.
  const meant = xml
    .split('<testcase name="')
    .slice(1)
    .filter((text) => part.titles?.test(text.split('"', 3).join(" ")) ?? true);
  const count = (tag: string): number => meant.filter((text) => text.includes(`<${tag}`)).length;
  const tests = meant.length;
  const failures = count("failure");
  const skipped = count("skipped");
  // The report leaves out a file that throws when it is imported.
  const missing = files.filter((file) => !xml.includes(`"${file}"`));
  for (const file of missing) complain(part, `not in the report: ${file}`);
  if (skipped > 0) complain(part, `${skipped} tests were skipped: counted as failures`);
  const failed = failures + skipped + missing.length;
  const isUnexplained = code !== 0 && failed === 0;
  if (isUnexplained) complain(part, `bun test ended with ${code}, and the report names no failure`);
  return { passed: tests - failures - skipped, failed: isUnexplained ? 1 : failed };
}

/** Prints each line of the process behind the name of its part. */
async function runProcess(part: Part, argv: readonly string[]): Promise<{ code: number; lastLines: string[] }> {
  const child = Bun.spawn([process.execPath, ...argv], {
    env: { ...process.env, ...part.environment },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const timer = setTimeout(() => {
    complain(part, `not done after ${part.limitMinutes} minutes: ended`);
    child.kill("SIGKILL");
  }, part.limitMinutes * 60_000);
  const lastLines: string[] = [];
  const print = async (stream: ReadableStream<Uint8Array>): Promise<void> => {
    for await (const text of createInterface({ input: Readable.from(stream) })) {
      const line = `[${part.name}] ${text}`;
      console.log(line);
      if (lastLines.push(line) > LINES_BEFORE_FAILURE) lastLines.shift();
      if (!text.startsWith("(fail)") || failureTitles.has(line)) continue;
      failureTitles.add(line);
      failureLines.push(...lastLines.splice(0));
    }
  };
  const printed = Promise.all([print(child.stdout), print(child.stderr)]);
  const code = await child.exited;
  clearTimeout(timer);
  await Promise.race([printed, Bun.sleep(2_000)]); // a grandchild may keep the pipes open
  return { code, lastLines };
}

function complain(part: Part, text: string): void {
  const line = `[${part.name}] ${text}`;
  console.log(line);
  failureTitles.add(line);
}
