/** Bundles test code for Node.js, with the stand-ins that a node has there. `bun:test` becomes `bun-test.ts`. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { BunPlugin } from "bun";
import { exports as ENTRY_POINTS } from "../../../package.json";
import { STAND_INS_PLUGIN } from "../../../src/sdk/nodejs/bundle.ts";

const ROOT = join(import.meta.dir, "../../..");

const BUN_TEST: BunPlugin = {
  name: "bun:test",
  setup: (build) =>
    void build.onResolve({ filter: /^bun:test$/ }, () => ({ path: join(import.meta.dir, "bun-test.ts") })),
};

/** Writes `NAME.mjs` into `outdir` for each entry point `NAME.ts`. */
export async function bundleForNodejs(outdir: string, ...entrypoints: string[]): Promise<void> {
  await Bun.build({ entrypoints, outdir, target: "node", naming: "[name].mjs", plugins: [BUN_TEST, STAND_INS_PLUGIN] });
}

/** The sources of the package's entry points, each with its file for Node.js. */
const IN_LIB = new Map(
  Object.values(ENTRY_POINTS).flatMap((each) =>
    typeof each === "string" ? [] : [[join(ROOT, each.bun), each.default]],
  ),
).set(join(ROOT, "src/definitions.ts"), ENTRY_POINTS["."].default);

const TEST_FILE: BunPlugin = {
  name: "test file",
  setup(build) {
    build.onResolve({ filter: /\.\.\/(src|examples)\// }, ({ path, importer }) => {
      const file = join(dirname(importer), path);
      if (IN_LIB.has(file)) return { path: join(ROOT, IN_LIB.get(file)!), external: true };
      return path.includes("/examples/") ? { path: file, external: true } : undefined;
    });
    build.onLoad({ filter: /\/same-tests\.ts$/ }, () => ({
      contents: "export function alsoInNodejs() {}",
    }));
    build.onLoad({ filter: new RegExp(`^${RegExp.escape(ROOT)}/test/.*\\.ts$`) }, ({ path }) => {
      const text = readFileSync(path, "utf8")
        .replaceAll(/import\.meta\.dir\b/g, JSON.stringify(dirname(path)))
        .replaceAll("import.meta.path", JSON.stringify(path));
      const bun = JSON.stringify(join(ROOT, "src/sdk/nodejs/stand-ins/globals.ts"));
      return { contents: path.endsWith("/bun-test.ts") ? text : `import { Bun } from ${bun};${text}` };
    });
  },
};

/** See `same-tests.ts`. Node.js loads the clients itself, because a bundle would rename the classes of their errors. */
export async function bundleTestFile(file: string): Promise<string> {
  const external = ["axios", "expect", "pg", "undici", "zod"];
  const plugins = [BUN_TEST, TEST_FILE, STAND_INS_PLUGIN];
  const { outputs } = await Bun.build({ entrypoints: [file], target: "node", external, plugins });
  return outputs[0]!.text();
}
