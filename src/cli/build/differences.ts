/** Finds what an executable would do differently from `vouch run` with the same modules. */
import { existsSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { type Compiled, messageText, sourcesRoot } from "./compile.ts";
import type { Loaded } from "./trial.ts";

const CODE_FILE = /\.[cm]?[jt]sx?$/;
/** A package in a `try` that is not installed, such as pg-native. The sources lack it too. */
const OPTIONAL_IMPORT = "TS100151:";
const OWN_LOCATION = /\b(import\.meta\.(dir|dirname|filename|path|url)|__dirname|__filename)\b/;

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
  const userFiles = inputs.filter((file) => CODE_FILE.test(file) && !isOwn(file) && !file.includes("/node_modules/"));
  return [
    ...messages.filter(({ file, text }) => !isOwn(file) && !text.startsWith(OPTIONAL_IMPORT)).map(messageText),
    ...userFiles.flatMap(locationWarning),
    ...(built.hasDirectHash ? [] : ["xxhash.wasm cannot be used in the executable, so hashes take twice as long"]),
  ];
}

/** `__dirname` stays the folder of the build, so on this machine the trial finds files that others will lack. */
function locationWarning(file: string): string[] {
  const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n") : [];
  const index = lines.findIndex((line) => OWN_LOCATION.test(line));
  if (index < 0) return [];
  return [
    `${relative(".", file)}:${index + 1} uses ${OWN_LOCATION.exec(lines[index]!)![0]}, but only imported files are in ` +
      'the executable; import a file beside the module with { type: "text" }, or read it from the working directory',
  ];
}
