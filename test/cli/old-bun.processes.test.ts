import { expect, test } from "bun:test";
import { join } from "node:path";
import packageJson from "../../package.json" with { type: "json" };
import { whyBunIsTooOld } from "../../src/util/bun-version.ts";
import { temporaryFolder } from "../support/servers/processes.ts";

const ROOT = join(import.meta.dir, "../..");
const EMBEDDED = `import { startNode } from ${JSON.stringify(join(ROOT, "src/index.ts"))};
  await startNode({ singleNode: true, dataDir: "data", signal: AbortSignal.abort() }, { topic: "t", onUnknown: "park", onError: "retry", execute() {} });`;

test.each(["1.5.0", "1.5.1", "1.10.0-canary.1", "2.0.0"])("Bun %s is accepted", (version) => {
  expect(whyBunIsTooOld(version)).toBe("");
});

test.each([
  ["vouch run", 2, [join(ROOT, "node.ts"), "run", "tasks.ts"]],
  ["vouch --version", 0, [join(ROOT, "node.ts"), "--version"]],
  ["startNode", 1, ["-e", EMBEDDED]],
])("on Bun 1.3.5, %s names both versions, and exits with %d", async (_, code, argv) => {
  await using folder = await temporaryFolder("vouch-old-bun");
  await Bun.write(join(folder.path, "old.ts"), 'process.versions.bun = "1.3.5";');
  const child = Bun.spawn([process.execPath, "--preload", "./old.ts", ...argv], { cwd: folder.path, stderr: "pipe" });
  expect(await child.stderr.text()).toMatch(/expected Bun 1\.5\.0 or newer, got Bun 1\.3\.5/);
  expect(await child.exited).toBe(code);
});

test("the version before the package's own is refused", () => {
  expect(whyBunIsTooOld("1.4.5")).toContain(`expected Bun ${packageJson.engines.bun}`);
});
