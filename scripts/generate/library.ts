/**
 * Writes `lib`, which has the package's types and its code for Node.js. The folder is in git, because
 * pnpm and bun build nothing when they install from there.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { $ } from "bun";
import { joinDeclarations } from "./declarations.ts";

const ROOT = join(import.meta.dir, "../..");
const GENERATED_NOTICE = "// Generated from src by `npm run generate`; do not edit it here.\n/* oxlint-disable */\n";
/** Put before the declarations, so that they compile without a special `lib` setting and without `@types/node`. */
const TYPES_HEAD = `/// <reference lib="esnext.disposable" />

/** The Buffer of Node.js, if the project has its types. */
type Buffer = typeof globalThis extends { Buffer: { isBuffer(value: unknown): value is infer B } } ? B : Uint8Array;
`;
/**
 * Put before the code. If a user bundles it as ESM with esbuild, `require` throws unless there is a global one. So this
 * defines one, and leaves it in place, because kafkajs also calls `require` later.
 */
const CODE_HEAD = `try {
  require("node:buffer");
} catch {
  const entry = process.getBuiltinModule("node:path").resolve(process.argv[1] ?? "index.js");
  globalThis.require ??= process.getBuiltinModule("node:module").createRequire(entry);
}
`;
/**
 * Put after the code of "vouch". A tracer such as `@vercel/nft` keeps only the files whose paths it can compute. A
 * `require` would also draw the node into the bundle of an application that only sends tasks.
 */
const TRACED_FILES = `// For file tracers: startNode and runWorker load this file.
void (() => require("node:fs").readFileSync(require("node:path").join(__dirname, "../bundles/nodejs.cjs")));
`;
const ENTRY_POINTS = [
  { name: "index", code: "src/outside-bun.ts", types: "src/index.d.ts" },
  { name: "client", code: "src/sdk/client/index.ts", types: "src/sdk/client/index.d.ts" },
  { name: "http", code: "src/sdk/http/index.ts", types: "src/sdk/http/index.d.ts" },
  { name: "postgres", code: "src/sdk/postgres/index.ts", types: "src/sdk/postgres/index.d.ts" },
  { name: "test", code: "src/sdk/testing/index.ts", types: "src/sdk/testing/index.d.ts" },
] as const;

/** Returns the content of each generated file, by its path. */
export async function libraryTexts(): Promise<Map<string, string>> {
  const folder = mkdtempSync(join(tmpdir(), "vouch-lib-"));
  try {
    const files = (await Promise.all([code(folder), types(folder)])).flat();
    return new Map(files.map(([name, text]) => [join(ROOT, "lib", name), GENERATED_NOTICE + text]));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** One CommonJS bundle serves `import` and `require` of all entry points, so each class exists once. */
async function code(folder: string): Promise<[string, string][]> {
  const entry = join(folder, "entry.ts");
  const loaders = ENTRY_POINTS.map(({ name, code }) => `${name}: () => require(${JSON.stringify(join(ROOT, code))})`);
  await Bun.write(entry, `export const load = { ${loaders.join(", ")} };`);
  const flags = ["--target=node", "--format=cjs", "--packages=external"];
  const bundle = await $`${process.execPath} build ${entry} ${flags} --define import.meta.url=module.filename`
    .cwd(ROOT)
    .env({}) // Bun writes the value of NODE_ENV into a bundle
    .text();
  const portable = bundle.replace(/^\/\/ .*\/entry\.ts\n/gm, "");
  const files: [string, string][] = [["library.cjs", CODE_HEAD + portable]];
  for (const { name, code } of ENTRY_POINTS) {
    // Node.js finds the named exports of a CommonJS module by scanning its text, so each needs a line of its own.
    const lines = (await listRuntimeExports(code)).map((key) => `exports.${key} = entry.${key};\n`);
    const text = `const entry = require("./library.cjs").load.${name}();\n${lines.sort().join("")}`;
    files.push([`${name}.cjs`, name === "index" ? text + TRACED_FILES : text]);
  }
  return files;
}

async function types(folder: string): Promise<[string, string][]> {
  const tsc = [process.execPath, join(ROOT, "node_modules/typescript/bin/tsc")];
  await $`${tsc} -p tsconfig.types.json --outDir ${folder}`.cwd(ROOT).quiet();
  const declarations = await joinDeclarations(folder, ENTRY_POINTS);
  const files: [string, string][] = [];
  for (const { name, code } of ENTRY_POINTS) {
    const values = await listRuntimeExports(code);
    const lines = declarations.exports
      .get(name)!
      .map((each) => `  ${values.includes(each.split(" ").at(-1)!) ? "" : "type "}${each},\n`);
    files.push([`${name}.d.cts`, `export {\n${lines.sort().join("")}} from "./library.cjs";\n`]);
  }
  return [...files, ["library.d.cts", `${TYPES_HEAD}\n${declarations.text}`]];
}

/** Returns the names that a module exports at run time, which leaves out its types. */
async function listRuntimeExports(module: string): Promise<string[]> {
  return Object.keys(await import(join(ROOT, module)));
}
