/**
 * Makes one executable of Bun, Vouch's sources and, for `vouch build`, the user's task modules. Bun's defaults would
 * change what such a module does, so most options here undo one of them.
 */
import { mkdirSync, realpathSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import packageJson from "../../../package.json" with { type: "json" };
import { findPackageRoot } from "../../util/files/own-package.ts";

export interface CompileOptions {
  readonly outfile: string;
  /** true: machine code. false: bytecode, which the JIT compiles as it runs. */
  readonly isAot: boolean;
  /** The task modules to build in. Without this list, the executable loads its modules from disk. */
  readonly modules?: readonly string[];
  /** For `--version`. */
  readonly commit?: string;
  /** Default: the command line. */
  readonly entry?: string;
}

export interface CompilerMessage {
  readonly isError: boolean;
  readonly text: string;
  /** An absolute path, or "". */
  readonly file: string;
  readonly line: number;
}

/** The executable lies in a folder beside `outfile` until `keep` moves it there. Disposing removes that folder. */
export interface Compiled extends Disposable {
  /** null after an error. */
  readonly path: string | null;
  readonly messages: readonly CompilerMessage[];
  /** The absolute paths of the files in it. */
  readonly inputs: readonly string[];
  keep(): void;
}

/**
 * The compiler reports type errors by each file's nearest tsconfig.json, and else by that of the entry point. So the
 * entry point gets its own: a module that nobody has ever checked builds, as it runs.
 */
const TSCONFIG = {
  compilerOptions: {
    noCheck: true,
    strict: true,
    lib: ["ESNext"],
    target: "ESNext",
    module: "Preserve",
    moduleResolution: "bundler",
    allowImportingTsExtensions: true,
    noEmit: true,
  },
};

export function sourcesRoot(): string {
  return realpathSync(findPackageRoot("vouch build"));
}

export async function compile(options: CompileOptions): Promise<Compiled> {
  const root = sourcesRoot();
  const { isAot, modules, commit = "", entry = join(root, "node.ts") } = options;
  const outfile = resolve(options.outfile);
  const folder = join(dirname(outfile), `.${basename(outfile)}.vouch-build`);
  const [main, built] = [join(folder, "vouch.ts"), join(folder, "out", basename(outfile))];
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  mkdirSync(dirname(built), { recursive: true });
  writeFileSync(main, `import ${JSON.stringify(entry)};\n`);
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(TSCONFIG));

  const { success, logs, metafile } = await Bun.build({
    // The code reads xxhash.wasm as a file. The compiler sees that. The bundler makes files only of entry points.
    entrypoints: isAot ? [main] : [main, join(root, "native-ish/xxhash.wasm")],
    ...(!isAot && {
      naming: { entry: "[name].[ext]", asset: "[name].[ext]" },
      // Each command and each health probe would otherwise parse the whole program.
      bytecode: true,
      format: "esm",
      sourcemap: "linked",
      // The user's code may read the names of its classes, and the journal has those of its errors.
      minify: modules === undefined || { keepNames: true },
    }),
    ...(modules !== undefined && {
      files: { [join(root, "src/cli/built-in.ts")]: builtInSource(modules) },
      plugins: [ownSources(root)],
      // Some packages declare `"sideEffects": false`, and have some.
      ignoreDCEAnnotations: true,
    }),
    define: {
      VOUCH_COMMIT: JSON.stringify(commit),
      // These would otherwise be fixed now.
      "process.env.NODE_ENV": "process.env.NODE_ENV",
      "process.env.BUN_ENV": "process.env.BUN_ENV",
    },
    compile: {
      outfile: built,
      ...(isAot && {
        aot: true,
        aotAllowCodeFromDisk: true, // for a token provider
        // The node parses bytes from the network. If the compiler wrongly proves an index safe, this makes a crash of
        // it, which the cell survives, and not a wrong read. It costs a tenth of the CPU with empty tasks.
        aotHarden: "bounds-checks",
      }),
      // The executable must not read a .env or bunfig.toml of the folder in which it runs.
      autoloadDotenv: false,
      autoloadBunfig: false,
      // Without this option, a file from disk cannot import packages from a `node_modules` folder beside it.
      autoloadPackageJson: true,
      autoloadTsconfig: true,
    },
    metafile: true,
    throw: false,
  }).catch((error: unknown) => {
    remove();
    throw error;
  });
  return {
    path: success ? built : null,
    messages: logs.filter(({ level }) => level === "error" || level.startsWith("warn")).map(toMessage),
    inputs: Object.keys(metafile?.inputs ?? {}).map((path) => resolve(path)),
    keep: () => renameSync(built, outfile), // a running executable cannot be written to, but it can be replaced
    [Symbol.dispose]: remove,
  };
}

export function messageText({ text, file, line }: CompilerMessage): string {
  return file === "" ? text : `${relative(".", file)}:${line}: ${text}`;
}

function toMessage({ level, message, position }: BuildMessage | ResolveMessage): CompilerMessage {
  const file = position?.file ? resolve(position.file) : "";
  return { isError: level === "error", text: message, file, line: position?.line ?? 0 };
}

function builtInSource(modules: readonly string[]): string {
  const entries = modules.map(
    (name) => `{ name: ${JSON.stringify(name)}, load: () => import(${JSON.stringify(resolve(name))}) }`,
  );
  return `export function builtInModules(): readonly BuiltInModule[] | null { return [${entries.join(", ")}]; }
    export interface BuiltInModule { readonly name: string; readonly load: () => Promise<object> }`;
}

/**
 * Gives each `import … from "vouch"` the node's own sources. Another copy, as in `lib` or in a second installation,
 * would have other error classes. And the package need not be installed beside the module.
 */
function ownSources(root: string): Bun.BunPlugin {
  const exported: Readonly<Record<string, string | { readonly bun: string }>> = packageJson.exports;
  return {
    name: "vouch",
    setup(build): void {
      build.onResolve({ filter: /^vouch(\/|$)/ }, ({ path }) => {
        const target = exported[path.replace("vouch", ".")];
        return typeof target === "object" ? { path: join(root, target.bun) } : undefined;
      });
    },
  };
}
