/**
 * Loads the task definitions for `run`, `dev`, `doctor` and `rehearse`. They come from task modules, on disk or
 * built in, or from `--post` and its flags, which describe an HTTP service that handles the tasks.
 */
import { existsSync } from "node:fs";
import type { TaskDefinition } from "../tasks/definition/define.ts";
import type { TaskDefaults, TaskType } from "../tasks/definition/task-type.ts";
import { headerViolations, type HeaderValues } from "../tasks/http/headers.ts";
import { httpTasks, urlViolations } from "../tasks/http/http-tasks.ts";
import { type Loaded, loadOptions, type Sources } from "../config/load.ts";
import type { ConfigDraft } from "../config/node-config.ts";
import { flagName, type OptionValues } from "../config/option.ts";
import { type NodeConfig, nodeOptions } from "../config/option-table.ts";
import { postOptions } from "../config/post-options.ts";
import { draftStartConfig } from "../config/start-config.ts";
import type { OnUnknown } from "../core/protocol/settings.ts";
import { FollowedFile } from "../util/files/followed-file.ts";
import { loadExport, loadTaskModules } from "../tasks/loading/load.ts";
import { resolveTasks } from "../tasks/loading/resolve.ts";
import { builtInModules } from "./built-in.ts";
import { applyDecoratorSettings } from "./decorators.ts";

export const TASK_POSITIONALS = ["[tasks.ts…]"];

export const NO_TASKS = "the argument <tasks.ts> is missing; or name a service with --post";

export const runOptions = { ...nodeOptions, ...postOptions };

type PostValues = OptionValues<typeof postOptions>;
const POST_KEYS = Object.keys(postOptions) as (keyof PostValues)[];

export interface TaskSource {
  /** Empty if `post` is set, or if the modules are built in. */
  readonly modules: readonly string[];
  readonly post: PostValues | null;
}

export function loadRunConfig(sources: Sources): ConfigDraft & { readonly source: TaskSource } {
  const loaded = loadOptions(runOptions, { ...sources, positionals: TASK_POSITIONALS });
  const { source, violations } = parseTaskSource(loaded);
  const values = Object.fromEntries(Object.entries(loaded.values).filter(([key]) => !(key in postOptions)));
  const draft = draftStartConfig({ ...loaded, values: values as NodeConfig, violations });
  return { ...draft, source: loadablePart(source, violations) };
}

/**
 * What can be loaded in spite of wrong options, so that a refusal lists the violations of the definitions too. After an
 * unknown flag, an argument that names no file is probably that flag's value.
 */
export function loadablePart({ modules, post }: TaskSource, violations: readonly string[]): TaskSource {
  const hasUnknownFlag = violations.some((text) => /^-\S+: no such option/.test(text));
  return {
    modules: hasUnknownFlag ? modules.filter((path) => existsSync(path)) : modules,
    post: violations.length === 0 ? post : null,
  };
}

/** Reads the source from loaded options that include `postOptions`. The violations include `loaded.violations`. */
export function parseTaskSource(loaded: Loaded<typeof postOptions>): { source: TaskSource; violations: string[] } {
  const { values, positionals: modules, given, origins } = loaded;
  if (given.has("post"))
    return { source: { modules: [], post: values }, violations: [...loaded.violations, ...postViolations(loaded)] };
  // A `topic` from a variable or a file needs no `--post`: it may be meant for other commands that share them.
  const stray = POST_KEYS.filter((key) => given.has(key) && (key !== "topic" || origins.get(key) === "flag"));
  const violations = stray.map((key) => `--${flagName(key, postOptions[key])} needs --post`);
  const builtIn = builtInNames();
  if (modules.length === 0 && !builtIn) violations.push(NO_TASKS);
  // From disk, a module would be interpreted, and might be another version than the one that is built in.
  const onDisk = builtIn === null ? [] : modules.filter((path) => !path.startsWith("vouch:"));
  if (onDisk.length > 0)
    violations.push(
      `expected no task module, got ${onDisk.join(", ")}: this executable was built ${builtIn ? `with ${builtIn}` : "for --post"}`,
    );
  const source = { modules: onDisk.length > 0 ? [] : modules, post: null };
  return { source, violations: [...loaded.violations, ...violations] };
}

/** Returns "" in a node for `--post`, and null unless `vouch build` has made this program. */
function builtInNames(): string | null {
  return (
    builtInModules()
      ?.map(({ name }) => name)
      .join(", ") ?? null
  );
}

function postViolations({ values, positionals, given }: Loaded<typeof postOptions>): string[] {
  const found = urlViolations("--post", values.post);
  if (given.has("check")) found.push(...urlViolations("--check", values.check));
  if (positionals.length > 0 || builtInNames())
    found.push("expected task modules or --post, got both; a module can export httpTasks({ … }) beside its others");
  if (values.topic === "") found.push("--post needs --topic");
  if (!given.has("onUnknown"))
    found.push(
      "--post needs --on-unknown park, drop or execute: what happens to a task if nobody knows whether it ran",
    );
  return [...found, ...headerViolations("--post-authorization-file", { authorization: values.postAuthorization })];
}

/** @throws VouchError "task-module" or "configuration" */
export async function loadTasks({ modules, post }: TaskSource, defaults?: TaskDefaults): Promise<readonly TaskType[]> {
  if (post === null && modules.length === 0) return loadBuiltInTasks(defaults);
  applyDecoratorSettings(modules);
  if (post === null) return loadTaskModules(modules, defaults);
  return resolveTasks([{ name: "--post", exported: buildPostDefinition(post) }], defaults);
}

async function loadBuiltInTasks(defaults?: TaskDefaults): Promise<readonly TaskType[]> {
  const sources = await Array.fromAsync(builtInModules() ?? [], async ({ name, load }) => ({
    name,
    // The bundler does not mark a module as one.
    ...(await loadExport(async () => ({ ...(await load()), __esModule: true }), "the folder of its build")),
  }));
  return sources.length === 0 ? [] : resolveTasks(sources, defaults);
}

function buildPostDefinition(values: PostValues): TaskDefinition {
  const { topic, post, check, onUnknown, allowCompaction, allowExpiry, postAuthorization, postHeadersFile } = values;
  const fixed: HeaderValues = postAuthorization === "" ? {} : { authorization: postAuthorization };
  const fromFile =
    postHeadersFile === ""
      ? null
      : new FollowedFile(postHeadersFile, { option: "--post-headers-file", parse: parseHeaders }, () => {});
  return httpTasks({
    topic,
    execute: post,
    check: check === "" ? undefined : check,
    onUnknown: onUnknown as OnUnknown,
    ...(allowCompaction && { allowCompaction }),
    ...(allowExpiry && { allowExpiry }),
    headers: fromFile === null ? fixed : () => ({ ...fixed, ...fromFile.current() }),
  });
}

/** The file can change, so that a token can be rotated. While it is not usable, the last valid headers stay. */
function parseHeaders(content: string): HeaderValues {
  const headers = new Map<string, string>();
  const violations = content.split("\n").flatMap((line, index) => {
    if (line.trim() === "") return [];
    const location = `line ${index + 1}`;
    const colon = line.indexOf(":");
    if (colon < 0) return [`${location}: expected "Name: value", got a line without a colon`];
    const name = line.slice(0, colon).trim().toLowerCase();
    const value = line.slice(colon + 1).trim();
    if (headers.has(name)) return [`${location}: expected each name once, got that of an earlier line`];
    headers.set(name, value);
    return headerViolations(location, { [name]: value });
  });
  if (headers.size + violations.length === 0) violations.push('expected "Name: value", got an empty file');
  if (violations.length > 0) throw new TypeError(violations.join("; "));
  return Object.fromEntries(headers);
}
