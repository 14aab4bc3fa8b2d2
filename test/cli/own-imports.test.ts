/** A task module outside of a project imports from Vouch, and the registry has another package of that name. */
import { expect } from "bun:test";
import { join } from "node:path";
import packageJson from "../../package.json" with { type: "json" };
import { ROOT } from "../support/cluster-node.ts";
import { firstInGate } from "../support/first-in-gate.ts";
import { temporaryFolder } from "../support/servers/processes.ts";

const ENTRY_POINTS = Object.keys(packageJson.exports)
  .filter((path) => !path.endsWith(".json"))
  .map((path) => join("vouch", path));

async function serveNamesake(): Promise<Bun.Server<undefined>> {
  const manifest = { name: "vouch", version: "1.0.0" };
  const files = { "package/package.json": JSON.stringify(manifest), "package/client.js": 'console.error("it ran")' };
  const tarball = Bun.gzipSync(await new Bun.Archive(files).bytes());
  return Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url }) {
      if (url.endsWith(".tgz")) return new Response(tarball);
      const versions = { "1.0.0": { ...manifest, dist: { tarball: `${url}/-/vouch-1.0.0.tgz` } } };
      return Response.json({ name: "vouch", "dist-tags": { latest: "1.0.0" }, versions });
    },
  });
}

firstInGate([
  ["vouch/outbox", `expected one of Vouch's entry points (${ENTRY_POINTS.join(", ")}), got vouch/outbox`],
  ["vouch/http", "docs/start/getting-started.md#installing"],
  ["vouch/client", "docs/start/getting-started.md#installing"],
])("an import of %s neither runs nor advises the registry's package", async (specifier, advice) => {
  await using folder = await temporaryFolder("vouch-imports");
  using registry = await serveNamesake();
  await Bun.write(join(folder.path, "tasks.ts"), `import "${specifier}";`);
  // From the sources, because the executable never installs a package.
  const child = Bun.spawn([process.execPath, join(ROOT, "node.ts"), "run", "tasks.ts", "--data-dir", "data"], {
    cwd: folder.path,
    env: { HOME: folder.path, BUN_CONFIG_REGISTRY: registry.url.href },
    stderr: "pipe",
  });
  const err = await child.stderr.text();
  expect(await child.exited).toBe(2);
  expect(err).not.toMatch(/it ran|npm install/);
  expect(err).toContain(advice);
});
