/**
 * `npm run build [FILE]`: makes the executable, by default dist/vouch. It contains Bun, all packages and the library.
 */
import { join } from "node:path";
import packageJson from "../package.json" with { type: "json" };
import { compile, type CompileOptions, messageText } from "../src/cli/build/compile.ts";

const ROOT = join(import.meta.dir, "..");

export interface Built {
  readonly commit: string; // for example "0123456789ab-changed"; "" if unknown
  readonly bytes: number;
}

export async function buildExecutable(outfile: string, entry?: string): Promise<Built> {
  const commit = detectCommit();
  await write({ outfile, isAot: false, commit, entry });
  return { commit, bytes: Bun.file(outfile).size };
}

/** As `vouch build`, but without its trial: the modules of tests and benchmarks load only in their setting. */
export function buildWorker(outfile: string, module: string): Promise<void> {
  return write({ outfile, isAot: true, modules: [module], commit: detectCommit() });
}

async function write(options: CompileOptions): Promise<void> {
  using compiled = await compile(options);
  if (compiled.path === null) throw new Error(compiled.messages.map(messageText).join("\n"));
  compiled.keep();
}

/** Images are built without the `.git` folder. So the variable COMMIT can name the commit. */
function detectCommit(): string {
  const given = process.env["COMMIT"];
  if (given !== undefined && given !== "") return given;
  const git = (...argv: string[]): string => {
    try {
      const { exitCode, stdout } = Bun.spawnSync(["git", "-C", ROOT, ...argv], { stderr: "ignore" });
      return exitCode === 0 ? stdout.toString().trim() : "";
    } catch {
      return "";
    }
  };
  const commit = git("rev-parse", "--short=12", "HEAD");
  const changed = git("status", "--porcelain", "--", "node.ts", "src", "native-ish", "package.json") !== "";
  return commit === "" ? "" : `${commit}${changed ? "-changed" : ""}`;
}

if (import.meta.main) {
  const began = performance.now();
  const outfile = process.argv[2] ?? join(ROOT, "dist", "vouch");
  const { commit, bytes } = await buildExecutable(outfile);
  const seconds = ((performance.now() - began) / 1_000).toFixed(1);
  const from = commit === "" ? "" : ` (${commit})`;
  console.log(`${outfile}: vouch ${packageJson.version}${from}, ${(bytes / 1e6).toFixed(0)} MB, built in ${seconds} s`);
}
