/**
 * Makes TypeScript decorators (as NestJS uses them) work in task modules. Bun reads the settings for decorators only
 * from the tsconfig.json of the working directory, where it follows `extends` only to a single path. The compiled
 * executable does not read them at all. So `loadTasks` installs this plugin, which transpiles the user's files with the
 * tsconfig.json nearest to the task module.
 */
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve } from "node:path";

const KEYS = ["experimentalDecorators", "emitDecoratorMetadata", "useDefineForClassFields"] as const;
type Settings = { readonly [Key in (typeof KEYS)[number]]?: boolean };

const OWN_TYPESCRIPT = /^(?!.*\/node_modules\/).*\.[cm]?ts$/;
const JSON_PATH = /^[./].*\.json$/;
const DECORATOR = /(?<![\w"'`]|\* )@[\p{L}_$(]/u;
const COMMON_JS = /^(module\.exports\b|exports\.\w+ =|export =)/m;
/** Defines these variables as themselves. Otherwise the transpiler would inline their current values. */
const UNINLINED_VARIABLES = Object.fromEntries(
  ["process.env.NODE_ENV", "process.env.BUN_ENV"].map((name) => [name, name]),
);
/** How many levels of `extends` are followed. This also ends a cycle. */
const EXTENDS_MAX = 16;

/** Call this before the modules are imported. */
export function applyDecoratorSettings(modules: readonly string[]): void {
  const wanted = modules.map((path) => findNearestSettings(resolve(path))).find((each) => each.experimentalDecorators);
  const inForce = Bun.isStandaloneExecutable ? {} : readSettings(resolve("tsconfig.json"), "bun");
  if (wanted === undefined || KEYS.every((key) => wanted[key] === inForce[key])) return;
  Bun.plugin({
    name: "decorators",
    setup(build): void {
      build.onLoad({ filter: OWN_TYPESCRIPT }, ({ path }) => load(path, wanted));
    },
  });
}

/** Bun's bundler reads the tsconfig.json nearest to each file. Returns what it would miss there, as lines of JSON. */
export function settingsLostInBuild(module: string): string[] {
  const [wanted, found] = [findNearestSettings(resolve(module)), findNearestSettings(resolve(module), "bun")];
  if (!wanted.experimentalDecorators) return [];
  return KEYS.filter((key) => key in wanted && wanted[key] !== found[key]).map((key) => `"${key}": ${wanted[key]}`);
}

function load(path: string, settings: Settings): Bun.OnLoadResult {
  const code = readFileSync(path, "utf8");
  if (!COMMON_JS.test(code)) return { loader: "ts", contents: transpileIfNeeded(code, path, settings) };
  // A plugin cannot return CommonJS source. With a query, the path does not match the plugin's filter, so Bun loads it.
  const exported = import.meta.require(`${path}?commonjs`) as object;
  return { loader: "object", exports: { ...exported, default: exported, "module.exports": exported } };
}

/** Transpiles only a file whose classes depend on the settings, because stack traces lose the file's line numbers. */
function transpileIfNeeded(code: string, path: string, compilerOptions: Settings): string {
  if (!/\bclass\b/.test(code) || (!DECORATOR.test(code) && compilerOptions.useDefineForClassFields !== false))
    return code;
  const define = { ...UNINLINED_VARIABLES, __filename: JSON.stringify(path), __dirname: JSON.stringify(dirname(path)) };
  const tsconfig = JSON.stringify({ compilerOptions });
  try {
    return new Bun.Transpiler({ loader: "ts", target: "bun", trimUnusedImports: true, define, tsconfig }).transformSync(
      code,
    );
  } catch {
    return code; // Bun then reports the syntax error itself, with its line
  }
}

function findNearestSettings(path: string, reader: "tsc" | "bun" = "tsc"): Settings {
  const folder = dirname(path);
  const file = join(folder, "tsconfig.json");
  return existsSync(file) || folder === path ? readSettings(file, reader) : findNearestSettings(folder, reader);
}

/** Returns the settings that `reader` finds. As in Bun, a file that cannot be read counts as empty. */
function readSettings(file: string, reader: "tsc" | "bun", depth = 0): Settings {
  try {
    const content = Bun.JSONC.parse(readFileSync(file, "utf8")) as {
      extends?: string | string[];
      compilerOptions?: Settings;
    };
    const isFollowed = reader === "tsc" || (typeof content.extends === "string" && JSON_PATH.test(content.extends));
    // pnpm links a package into node_modules, and the packages that it extends lie beside its real folder.
    const folder = dirname(depth === 0 ? file : realpathSync(file));
    const bases = isFollowed && depth < EXTENDS_MAX ? [content.extends ?? []].flat() : [];
    const inherited = bases.map((base) => readSettings(findBaseFile(base, folder), reader, depth + 1));
    const all: Settings = Object.assign({}, ...inherited, content.compilerOptions);
    return Object.fromEntries(KEYS.filter((key) => key in all).map((key) => [key, all[key]]));
  } catch {
    return {};
  }
}

/**
 * Finds the file that an `extends` entry names, or returns "". Bun's resolver is not asked for a missing package,
 * because it may install it.
 */
function findBaseFile(name: string, folder: string): string {
  const isPath = /^[./]/.test(name);
  const stem = resolve(folder, isPath ? "" : "node_modules", name);
  const files = [stem.replace(/(\.json)?$/, ".json"), join(stem, "tsconfig.json")];
  const found = [isPath ? "" : findDeclaredFile(name, folder), ...files].find((file) => existsSync(file));
  return found ?? (isPath || dirname(folder) === folder ? "" : findBaseFile(name, dirname(folder)));
}

/** Returns the file that a package in `folder`'s node_modules declares for `name`, in `exports` or `tsconfig`; or "". */
function findDeclaredFile(name: string, folder: string): string {
  const packageName = name.split("/", name.startsWith("@") ? 2 : 1).join("/");
  const root = join(folder, "node_modules", packageName);
  try {
    const { exports, tsconfig } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as Record<
      string,
      unknown
    >;
    if (exports === undefined) return name === packageName && typeof tsconfig === "string" ? join(root, tsconfig) : "";
    const file = createRequire(join(folder, "tsconfig.json")).resolve(name);
    return file.endsWith(".json") ? file : "";
  } catch {
    return "";
  }
}
