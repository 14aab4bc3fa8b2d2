import { beforeEach, expect, test } from "bun:test";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "../../src/cli/demo/cell.ts";
import { temporaryFolder } from "../support/servers/processes.ts";
import { TestNode } from "../support/cluster-node.ts";

const ENTRY = join(import.meta.dir, "../../node.ts");

let folder = "";
beforeEach(async () => {
  folder = (await temporaryFolder("vouch-run")).path;
});

async function startCell(ms: number): Promise<TestNode> {
  const module = join(folder, "tasks.ts");
  const touch = (name: string): string => `require("node:fs").writeFileSync(${JSON.stringify(join(folder, name))}, "")`;
  writeFileSync(
    module,
    `process.on("SIGTERM", () => { ${touch("flushed")}; process.exit(0); }); setInterval(() => {}, 60_000); export default { topic: "t", onUnknown: "park", onError: "retry", async execute() { ${touch("start")}; await Bun.sleep(${ms}); ${touch("end")}; } };`,
  );
  const produce = Bun.spawn([process.execPath, ENTRY, "produce", "t", "--count", "1", "--data-dir", folder], {
    stdio: ["ignore", "ignore", "ignore"],
  });
  expect(await produce.exited).toBe(0);
  const [peerPort = 0, httpPort = 0] = freePorts(2);
  const listen = ["--peer-listen", `127.0.0.1:${peerPort}`, "--http-listen", `127.0.0.1:${httpPort}`];
  const argv = [ENTRY, "run", module, "--data-dir", folder, "--single-node", ...listen];
  return new TestNode({ name: "a", argv, environment: {}, peerPort, httpPort });
}

const touched = (name: string): boolean => existsSync(join(folder, name));

test("R22: after SIGTERM a node lets its handler end and exits with 0, even if its module keeps a timer or ends the process on SIGTERM", async () => {
  await using node = await startCell(700);
  await node.waitFor("readiness", async () => (await node.readyz()).code === 200);
  await node.waitFor("the handler's start", () => touched("start"));
  expect(await (await fetch(`${node.url}/metrics`)).text()).toContain('vouch_role{role="leader"} 1');
  expect(await node.drain()).toBe(0);
  expect([touched("end"), touched("flushed")]).toEqual([true, true]);
  expect(node.log()).toContain('"message":"drained"');
});

test("several signals within 2 s start one drain, and a later signal ends the node at once with exit code 3", async () => {
  await using node = await startCell(60_000);
  await node.waitFor("the handler's start", () => touched("start"));
  process.kill(node.pid, "SIGINT");
  await node.waitFor("the drain", () => node.log().includes("SIGINT: draining"));
  process.kill(node.pid, "SIGINT");
  process.kill(node.pid, "SIGHUP");
  await Bun.sleep(2_100);
  expect(node.alive()).toBe(true);
  process.kill(node.pid, "SIGINT");
  expect(await node.exited).toBe(3);
  expect(touched("end")).toBe(false);
});
