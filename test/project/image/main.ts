/**
 * `bun run test/project/image/main.ts` builds both targets of the Dockerfile, and the manual's images for an application,
 * and runs them as containers. Needs root, buildah, mmdebstrap and Java.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ImageStore } from "./buildah.ts";
import { checkApplication, checkCompiled } from "./check-application.ts";
import { checkCompose } from "./check-compose.ts";
import { checkImage } from "./check-image.ts";

export type Folder = (name: string) => string;
export type Check = (name: string, run: () => Promise<void>) => Promise<boolean>;

if (Bun.which("buildah") === null || Bun.which("mmdebstrap") === null) {
  console.error("The images need buildah and mmdebstrap. On Debian or Ubuntu: sudo apt-get install buildah mmdebstrap");
  process.exit(2);
}

const COMMIT = "0123456789ab";
const folder = mkdtempSync(join(tmpdir(), "vouch-image-"));
let passed = 0;
let failed = 0;

const check: Check = async (name, run) => {
  const began = performance.now();
  const seconds = (): string => `${((performance.now() - began) / 1_000).toFixed(1)} s`;
  try {
    await run();
    passed++;
    console.log(`(pass) ${name} [${seconds()}]`);
    return true;
  } catch (error) {
    failed++;
    console.log(`(fail) ${name} [${seconds()}]\n${String(error instanceof Error ? (error.stack ?? error) : error)}`);
    return false;
  }
};

const ownFolder: Folder = (name) => {
  const path = join(folder, name);
  mkdirSync(path, { recursive: true });
  return path;
};

try {
  await using store = new ImageStore(ownFolder("store"));
  if (await check("base images from Debian's packages", () => store.makeBases())) {
    await checkApplication({ store, check, folder: ownFolder });
    await checkCompiled({ store, check, folder: ownFolder });
    for (const target of ["sources", "executable"]) {
      if (!(await check(`${target}: builds`, () => store.build(target, COMMIT)))) continue;
      await checkImage({ target, store, commit: target === "executable" ? COMMIT : "", check, folder: ownFolder });
      if (target === "executable") await checkCompose({ store, check, folder: ownFolder });
    }
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}
console.log(`${passed} passed, ${failed} failed`);
process.exit(failed === 0 ? 0 : 1);
