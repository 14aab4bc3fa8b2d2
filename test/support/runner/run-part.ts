/** Runs one part as a process, prints its progress and its failures, and counts its tests. */
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { type Part, STARTS_FIRST } from "../../parts.ts";
import { QuietOutput } from "./quiet-output.ts";
import { type FileTime, readFileTimes, readReport, type ReportedTest } from "./report.ts";

const PROGRESS_EVERY_MS = 15_000;
const KILL_AFTER_MS = 10_000;

/** With these variables, Bun would print its results in another form than `QuietOutput` reads. */
const PLAIN_RESULTS = { FORCE_COLOR: undefined, AGENT: "0" };

export interface Reporting {
  readonly isVerbose: boolean;
  readonly print: (line: string) => void;
}

export interface Failure {
  readonly what: string;
  /** Repeats it, in a shell. */
  readonly command: string;
}

export interface Result {
  readonly passed: number;
  readonly failures: readonly Failure[];
  /** The tests that this machine cannot run, each with its reason. */
  readonly notRun: readonly string[];
  readonly times: readonly FileTime[];
}

export async function runPart(part: Part, reporting: Reporting): Promise<Result> {
  if (part.files !== undefined) return runTests(part, part.files, reporting);
  const code = await runProcess(part, part.argv, reporting);
  const failures = code === 0 ? [] : [{ what: `${part.name} ended with ${code}`, command: commandOf(part, part.argv) }];
  return { passed: 1 - failures.length, failures, notRun: [], times: [] };
}

async function runTests(part: Part, files: readonly string[], reporting: Reporting): Promise<Result> {
  const folder = await mkdtemp(join(tmpdir(), "vouch-tests-"));
  const report = join(folder, "junit.xml");
  // Bun shares the files out by these weights, and starts the heaviest first.
  const timings = join(folder, "timings.json");
  const weights = Object.fromEntries(files.map((file) => [file, STARTS_FIRST.test(file) ? 30_000 : 3_000]));
  await Bun.write(timings, JSON.stringify({ version: 1, files: weights }));
  const flags = ["--reporter=junit", `--reporter-outfile=${report}`, `--timings=${timings}`];
  if (part.titles !== undefined) flags.push(`--test-name-pattern=${part.titles.source}`);
  const code = await runProcess(part, [...part.argv, ...flags, ...files.map((file) => `./${file}`)], reporting);
  const xml = await readFile(report, "utf8").catch(() => "");
  await rm(folder, { recursive: true, force: true });

  const reported = readReport(xml);
  // The report has the tests with other titles too, as skipped.
  const tests = reported.filter(({ title, outcome }) => outcome === "failed" || (part.titles?.test(title) ?? true));
  const having = (wanted: ReportedTest["outcome"]): ReportedTest[] => tests.filter(({ outcome }) => outcome === wanted);
  const failure = (what: string, file: string, name = ""): Failure => ({
    what: `${file}: ${what}`,
    command: commandOf(part, ["test", `./${file}`, ...selecting(name)]),
  });
  // The report leaves out a file that throws when it is imported.
  const missing = xml === "" ? [] : files.filter((file) => !reported.some((test) => test.file === file));
  const failures = [
    ...having("failed").map(({ title, file, name }) => failure(title, file, name)),
    ...having("skipped").map(({ title, file, name }) => failure(`${title} (skipped without a reason)`, file, name)),
    ...missing.map((file) => failure("none of its tests has run", file)),
  ];
  if ((code !== 0 || xml === "") && failures.length === 0) {
    const what = `${part.name} ended with ${code}, and its report names no failure`;
    failures.push({ what, command: `npm run ${part.script ?? "test:long"} -- --verbose ${part.name}` });
  }
  const notRun = having("not-run").map(({ file, title }) => `${file}: ${title}`);
  return { passed: having("passed").length, failures, notRun, times: readFileTimes(xml) };
}

/** The flags that select one test. A failure outside the tests has a name such as "(unnamed)", and needs the file. */
function selecting(name: string): string[] {
  return /^(\(.*\))?$/.test(name) ? [] : [`-t=${name.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")}$`];
}

function commandOf({ environment = {} }: Part, argv: readonly string[]): string {
  const quoted = (word: string): string => (/^[\w./=-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);
  const variables = Object.entries(environment).map(([name, value]) => `${name}=${quoted(value)}`);
  return [...variables, "npx", "bun", ...argv.map(quoted)].join(" ");
}

async function runProcess(part: Part, argv: readonly string[], { isVerbose, print }: Reporting): Promise<number> {
  const began = performance.now();
  const child = Bun.spawn([process.execPath, ...argv], {
    env: { ...process.env, ...PLAIN_RESULTS, ...part.tuning, ...part.environment },
    stdio: ["ignore", "pipe", "pipe"],
  });
  let limit = setTimeout(() => {
    print(`not done after ${part.limitMinutes} minutes: ended`);
    // `bun run` passes SIGTERM on to its script, which would outlive a SIGKILL.
    child.kill("SIGTERM");
    limit = setTimeout(() => child.kill("SIGKILL"), KILL_AFTER_MS);
  }, part.limitMinutes * 60_000);
  const output = new QuietOutput(isVerbose ? () => undefined : print);
  const progress = setInterval(() => {
    const count = part.files === undefined ? "running" : `${output.passed} passed, ${output.failed} failed so far`;
    print(`${Math.round((performance.now() - began) / 1_000)} s: ${count}`);
  }, PROGRESS_EVERY_MS);
  const read = async (stream: ReadableStream<Uint8Array>): Promise<void> => {
    for await (const line of createInterface({ input: Readable.from(stream) })) {
      if (isVerbose) print(line);
      output.take(line);
    }
  };
  const isRead = Promise.all([read(child.stdout), read(child.stderr)]);
  const code = await child.exited;
  clearTimeout(limit);
  clearInterval(progress);
  await Promise.race([isRead, Bun.sleep(2_000)]); // a grandchild may keep the pipes open
  if (code !== 0) output.flush();
  return code;
}
