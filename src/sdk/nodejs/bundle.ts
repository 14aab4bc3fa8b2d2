/**
 * Runs in Bun, and bundles code that was written for Bun into one CommonJS module for Node.js. What Node.js lacks comes
 * from `stand-ins`: the modules `bun:…` are replaced, and each file that uses one of `GLOBALS` imports it instead. So no
 * global of the application changes, and a node on Bun pays nothing for this.
 *
 * The packages are bundled too. So the node's changes to kafkajs never meet the application's copy.
 */
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import type { BunPlugin } from "bun";
import { getCompactScript } from "../../node/operations/dashboard/routes.ts";

const ROOT = join(import.meta.dir, "../../..");
const STAND_INS = join(import.meta.dir, "stand-ins");
/** The exports of `stand-ins/globals.ts`, and how to recognise a file that needs each. */
const GLOBALS = { Bun: /\bBun\./, Worker: /new Worker\(/ };

/** Koffi computes the path of its addon, so a tracer such as `@vercel/nft` would leave that file out. Never called. */
const TRACED_FILES = ["x64", "arm64"]
  .flatMap((arch) => ["linux", "musl"].map((libc) => `@koromix/koffi-linux-${arch}/${libc}_${arch}/koffi.node`))
  .map((file) => `void (() => require("${file}"));\n`)
  .join("");

export const STAND_INS_PLUGIN: BunPlugin = {
  name: "stand-ins",
  setup(build) {
    // `onResolve` cannot return the file itself: it refuses a path with "..", which pnpm's folders have in their names.
    build.onResolve({ filter: /^bun:(ffi|jsc|sqlite)$/ }, ({ path }) => ({ path, namespace: "stand-in" }));
    build.onResolve({ filter: /^@koromix\// }, ({ path }) => ({ path, external: true }));
    build.onLoad({ filter: /^bun:/, namespace: "stand-in" }, ({ path }) => ({
      contents: `export * from ${JSON.stringify(join(STAND_INS, `${path.slice("bun:".length)}.ts`))};`,
      loader: "js",
    }));
    build.onLoad({ filter: /\/lib\/dashboard\/script\.txt$/ }, () => ({
      contents: getCompactScript(),
      loader: "text",
    }));
    build.onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const text = readFileSync(path, "utf8");
      const used = Object.entries(GLOBALS).flatMap(([name, use]) => (use.test(text) ? [name] : []));
      if (used.length === 0 || path.startsWith(STAND_INS)) return undefined;
      return { contents: `import { ${used.join()} } from ${JSON.stringify(join(STAND_INS, "globals.ts"))};${text}` };
    });
  },
};

/**
 * Returns a module that exports one function, which returns the exports of `entry.ts`. `shared`: the files whose exports
 * the bundle takes from that function's argument, by their paths in the package.
 */
export async function bundleNode(shared: readonly string[]): Promise<string> {
  const sharing: BunPlugin = {
    name: "sharing",
    setup(build) {
      const filter = new RegExp(`^(${shared.map((path) => RegExp.escape(join(ROOT, path))).join("|")})$`);
      build.onLoad({ filter }, ({ path }) => ({
        contents: `module.exports = sharedModules[${JSON.stringify(relative(ROOT, path))}];`,
      }));
    },
  };
  const { outputs } = await Bun.build({
    entrypoints: [join(import.meta.dir, "entry.ts")],
    target: "node",
    format: "cjs",
    // The bundler would otherwise write this machine's paths and variables into the code.
    define: { "import.meta.url": "bundlePath", "process.env.NODE_ENV": "process.env.NODE_ENV" },
    plugins: [sharing, STAND_INS_PLUGIN],
  });
  const body = `const bundlePath = __filename, module = { exports: {} };\n${await outputs[0]!.text()}`;
  return `"use strict";\n${TRACED_FILES}module.exports = (sharedModules) => {\n${body}\nreturn module.exports;\n};\n`;
}

if (import.meta.main) await Bun.write(Bun.stdout, await bundleNode(process.argv.slice(2)));
