/** Bundles test code for Node.js, with the stand-ins that a node has there. `bun:test` becomes `bun-test.ts`. */
import { join } from "node:path";
import type { BunPlugin } from "bun";
import { STAND_INS_PLUGIN } from "../../../src/sdk/nodejs/bundle.ts";

const BUN_TEST: BunPlugin = {
  name: "bun:test",
  setup: (build) =>
    void build.onResolve({ filter: /^bun:test$/ }, () => ({ path: join(import.meta.dir, "bun-test.ts") })),
};

/** Writes `NAME.mjs` into `outdir` for each entry point `NAME.ts`. */
export async function bundleForNodejs(outdir: string, ...entrypoints: string[]): Promise<void> {
  await Bun.build({ entrypoints, outdir, target: "node", naming: "[name].mjs", plugins: [BUN_TEST, STAND_INS_PLUGIN] });
}
