import { afterAll, beforeAll, expect, test } from "bun:test";
import { TestNode, WAIT_MS } from "../../conformance/coordinator-nodes.ts";
import type { ZooKeeperSpec } from "../../conformance/coordinator-spec.ts";
import { connectedSessions, readNode } from "../../conformance/zookeeper-client.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { startEnsemble, type ZooKeeperEnsemble, type ZooKeeperServer } from "../../../support/servers/zookeeper.ts";

const SESSION_MS = 9_000; // longer than the servers need to elect their own leader on a busy machine
let ensemble: ZooKeeperEnsemble;

beforeAll(async () => {
  ensemble = await startEnsemble(3, { tickMs: 200, heapMb: 96 });
});
afterAll(() => ensemble?.stop());

/** Only followers get SIGSTOP, because a stopped leader is replaced only after the node's session has expired. */
async function candidates(signal: "SIGKILL" | "SIGSTOP"): Promise<readonly ZooKeeperServer[]> {
  if (signal === "SIGKILL") return ensemble.servers;
  const modes = await Promise.all(ensemble.servers.map((server) => server.mode()));
  return ensemble.servers.filter((_, index) => modes[index] === "follower");
}

function spec(cell: string, servers: readonly ZooKeeperServer[]): ZooKeeperSpec {
  const connectString = servers.map((server) => server.address).join(",");
  return { kind: "zookeeper", connectString, root: "/vouch", cell, sessionMs: SESSION_MS };
}

async function sessionOf(cell: string, nodeId: string, server: ZooKeeperServer): Promise<string> {
  return (await readNode(server.address, `/vouch/${cell}/members/${nodeId}`)).owner ?? "";
}

async function serverOf(session: string): Promise<ZooKeeperServer> {
  for (const server of ensemble.servers) {
    if ((await connectedSessions(server.port)).includes(session)) return server;
  }
  throw new Error(`session ${session} is connected to no server`);
}

for (const signal of ["SIGKILL", "SIGSTOP"] as const) {
  const mark = signal === "SIGSTOP" ? " [long]" : "";
  test(`after ${signal} to its server, a node keeps session and epoch on another server${mark}`, async () => {
    const cell = `cell-${signal}`;
    const servers = await candidates(signal);
    expect(servers.length).toBeGreaterThanOrEqual(2);
    await using node = await TestNode.start(spec(cell, servers), "a");
    const epoch = await node.win();
    const { version } = await node.coordinator.readInSync();
    const session = await sessionOf(cell, "a", servers[0]!);
    const connected = await serverOf(session);
    await connected.kill(signal);
    try {
      await waitUntil("suspended", () => node.sessionStates().includes("suspended"), WAIT_MS);
      await waitUntil("connected again", () => node.sessionStates().at(-1) === "connected", WAIT_MS);
      expect(node.sessionStates()).not.toContain("lost");
      const other = servers.find((server) => server !== connected)!;
      expect(await sessionOf(cell, "a", other)).toBe(session);
      expect(await node.coordinator.compete(0)).toEqual({ outcome: "won", epoch });
      expect(await node.coordinator.writeInSync(epoch, { epoch, incarnations: ["a/1"] }, version)).toEqual({
        outcome: "written",
        version: version + 1,
      });
      expect(node.coordinator.remainingMs()).toBeGreaterThan(0);
    } finally {
      if (signal === "SIGSTOP") await connected.kill("SIGCONT");
      else await connected.restart();
    }
  });
}

test("R17: a follower that is cut off from its ensemble does not prolong the session", async () => {
  const sessionMs = 3_000; // the follower answers reads alone for 5 s
  await waitUntil("two followers", async () => (await candidates("SIGSTOP")).length === 2, 60_000);
  const [follower] = await candidates("SIGSTOP");
  const others = ensemble.servers.filter((server) => server !== follower);
  await using node = await TestNode.start({ ...spec("cut-off", [follower!]), sessionMs }, "a");
  await node.win();
  await Promise.all(others.map((server) => server.kill("SIGSTOP")));
  try {
    const cutAtMs = performance.now();
    let reliesUntilMs = 0;
    const isLost = (): boolean => {
      const nowMs = performance.now();
      const remainingMs = node.coordinator.remainingMs();
      if (remainingMs > 0) reliesUntilMs = Math.max(reliesUntilMs, nowMs + remainingMs);
      return node.sessionStates().includes("lost");
    };
    await waitUntil("the loss of the session", isLost, 30_000);
    expect(reliesUntilMs - cutAtMs).toBeLessThan(sessionMs);
  } finally {
    await Promise.all(others.map((server) => server.kill("SIGCONT")));
  }
});
