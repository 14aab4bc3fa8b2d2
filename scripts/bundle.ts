/**
 * `bun scripts/bundle.ts [FOLDER]` writes the bundles that the tarball has and git has not, by default into `bundles`.
 * `npm pack` runs it. Loading a thousand modules is half of a start from the sources.
 *
 * - `vouch.cjs`, the command, and `test-node.cjs`, the process of `vouch/test`, are for Bun. Beside each lies its
 *   bytecode, which another version of Bun ignores.
 * - `nodejs.cjs` is the node for Node.js, which so needs neither Bun nor `eval`.
 *
 * Nothing is minified, so a stack names Vouch's functions without a source map, which would slow each start.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { bundleNode } from "../src/sdk/nodejs/bundle.ts";
import { SHARED_MODULES } from "../src/sdk/nodejs/load-node.ts";

const ROOT = join(import.meta.dir, "..");
const FOR_BUN = { "vouch.cjs": "node.ts", "test-node.cjs": "src/sdk/testing/node/main.ts" };
/** The bundler writes this comment before each file of a package. */
const PACKAGE_FILE = /^ *\/\/ (\S*node_modules\/((?:@[^/]+\/)?[^/]+))\//gm;

async function bundleForBun(entry: string, outdir: string, naming: string): Promise<void> {
  await Bun.build({
    entrypoints: [join(ROOT, entry)],
    outdir,
    naming,
    target: "bun",
    // Outside of an executable, Bun has bytecode only for CommonJS.
    format: "cjs",
    bytecode: true,
    banner: '"use strict";',
    // The bundler would otherwise write this machine's paths and variables into the code.
    define: {
      "import.meta.url": "module.filename",
      "import.meta.require": "require",
      "process.env.NODE_ENV": "process.env.NODE_ENV",
      VOUCH_IS_BUNDLE: "true",
    },
  });
}

/** The licences of the bundled packages ask for their texts beside each copy. */
function licencesOf(code: string): string {
  const folders = new Map(code.matchAll(PACKAGE_FILE).map(([, folder, name]) => [name!, folder!]));
  const texts = [...folders].map(([name, folder]) => {
    const { version, license } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as Record<
      string,
      string
    >;
    const file = readdirSync(folder).find((each) => /^licen[cs]e/i.test(each));
    return `${name} ${version}\n\n${file === undefined ? license : readFileSync(join(folder, file), "utf8")}\n`;
  });
  return texts.sort().join("\n");
}

const outdir = resolve(process.argv[2] ?? join(ROOT, "bundles"));
const names = [...Object.keys(FOR_BUN), "nodejs.cjs"];
for (const [name, entry] of Object.entries(FOR_BUN)) await bundleForBun(entry, outdir, name);
writeFileSync(join(outdir, "nodejs.cjs"), await bundleNode(Object.keys(SHARED_MODULES)));
const code = names.map((name) => readFileSync(join(outdir, name), "utf8")).join("\n");
writeFileSync(join(outdir, "LICENSES.txt"), licencesOf(code));
