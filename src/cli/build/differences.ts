/** Finds what an executable would do differently from `vouch run` with the same modules. */
import { existsSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import packageJson from "../../../package.json" with { type: "json" };
import { type Compiled, messageText, sourcesRoot } from "./compile.ts";
import type { Loaded } from "./trial.ts";

const CODE_FILE = /\.[cm]?[jt]sx?$/;
/** A package in a `try` that is not installed, such as pg-native. The sources lack it too. */
const OPTIONAL_IMPORT = "TS100151:";
const OWN_LOCATION = /\b(import\.meta\.(dir|dirname|filename|path|url)|__dirname|__filename)\b/;
const BUILD_LOCATION = /\b(__dirname|__filename)\b/;
const IN_PACKAGE = /^(?<folder>.*\/node_modules\/(?<name>(@[^/]+\/)?[^/]+))\//;

/** An installed package, with its files that are in the executable. */
interface Package {
  readonly name: string;
  readonly folder: string;
  readonly files: string[];
}

export const HOOKS_LOADER =
  "the module hooks the module loader, as the automatic instrumentation of OpenTelemetry, Sentry or Datadog does";

/** Each of these keeps the executable from being written. */
export function losses(sources: Loaded, built: Loaded): string[] {
  const found: string[] = [];
  if (!Bun.deepEquals(sources.topics, built.topics))
    found.push(`expected the topics ${sources.topics.join(", ")}, got ${built.topics.join(", ") || "none"}`);
  if (sources.hasTracing && !built.hasTracing) found.push("tracing would be lost: the module registers no SDK there");
  return found;
}

/** What may differ once a handler runs. */
export function warnings({ messages, inputs }: Compiled, built: Loaded): string[] {
  const root = sourcesRoot();
  const own = ["src/", "native-ish/", "lib/", "node.ts"].map((part) => join(root, part));
  const isOwn = (file: string): boolean => own.some((part) => file.startsWith(part));
  const files = inputs.filter((file) => CODE_FILE.test(file) && !isOwn(file) && existsSync(file));
  return [
    ...messages.filter(({ file, text }) => !isOwn(file) && !text.startsWith(OPTIONAL_IMPORT)).map(messageText),
    ...files.filter((file) => !IN_PACKAGE.test(file)).flatMap(locationWarning),
    ...packageWarnings(groupByPackage(files).filter(({ name }) => !Object.hasOwn(packageJson.dependencies, name))),
    ...(built.hasDirectHash ? [] : ["xxhash.wasm cannot be used in the executable, so hashes take twice as long"]),
  ];
}

/** `__dirname` stays the folder of the build, so on this machine the trial finds files that others will lack. */
function locationWarning(file: string): string[] {
  const lines = readFileSync(file, "utf8").split("\n");
  const index = lines.findIndex((line) => OWN_LOCATION.test(line));
  if (index < 0) return [];
  return [
    `${relative(".", file)}:${index + 1} uses ${OWN_LOCATION.exec(lines[index]!)![0]}, but only imported files are in ` +
      'the executable; import a file beside the module with { type: "text" }, or read it from the working directory',
  ];
}

function groupByPackage(files: readonly string[]): Package[] {
  const packages = new Map<string, Package>();
  for (const file of files) {
    const { name = "", folder } = IN_PACKAGE.exec(file)?.groups ?? {};
    if (folder !== undefined) packages.getOrInsert(folder, { name, folder, files: [] }).files.push(file);
  }
  return [...packages.values()];
}

/** The compiler reports neither difference. Most such packages work, so each kind gets one line. */
function packageWarnings(packages: readonly Package[]): string[] {
  const warn = (isAffected: (each: Package) => boolean, text: string): string[] => {
    const names = new Set(packages.filter(isAffected).map(({ name }) => name));
    return names.size === 0 ? [] : [`these packages ${text}: ${[...names].toSorted().join(", ")}`];
  };
  return [
    ...warn(usesBuildLocation, "use __dirname, and may miss their files on a machine without this node_modules"),
    ...warn(takesModuleEntry, 'load their "module" file in the executable, but "main" under "vouch run"'),
  ];
}

/** Machine code embeds a package's file only if its path is a constant, and `--no-aot` embeds none. */
function usesBuildLocation({ files }: Package): boolean {
  return files.some((file) => BUILD_LOCATION.test(readFileSync(file, "utf8")));
}

/** Without `exports`, the bundler prefers `module` for an import. `Bun.build` has no option to change that. */
function takesModuleEntry({ folder, files }: Package): boolean {
  const path = join(folder, "package.json");
  const manifest = (existsSync(path) ? Bun.JSONC.parse(readFileSync(path, "utf8")) : {}) as Record<string, unknown>;
  const { exports, main, module } = manifest;
  if (exports !== undefined || typeof main !== "string" || typeof module !== "string") return false;
  // A field may leave out the extension, or name a folder.
  const isIncluded = (entry: string): boolean =>
    ["", ".js", ".mjs", "/index.js"].some((end) => files.includes(join(folder, entry + end)));
  return isIncluded(module) && !isIncluded(main);
}
