import { afterEach, describe, expect, test } from "bun:test";
import { VouchError } from "../../../../src/util/errors.ts";
import { type HttpServer, openHttp } from "../../../../src/node/operations/http/server.ts";
import { NodeMetrics } from "../../../../src/node/operations/metrics/metrics.ts";
import type { NodeStatus } from "../../../../src/admin/api/node-status.ts";
import { readiness } from "../../../../src/admin/cell-health/readiness.ts";
import { toPartitionId } from "../../../../src/core/protocol/identity.ts";
import type { AlarmName } from "../../../../src/admin/api/alarms.ts";
import { coreStatus, nodeStatus, vitals } from "../../../admin/api/node-fixture.ts";

const opened: AsyncDisposable[] = [];
afterEach(async () => {
  for (const thing of opened.splice(0)) await thing[Symbol.asyncDispose]();
});

function serve(status: () => NodeStatus | null): HttpServer {
  const metrics = new NodeMetrics(vitals());
  const server = openHttp({ listen: { host: "127.0.0.1", port: 0 }, status, metrics });
  opened.push(server);
  return server;
}

async function get(server: HttpServer, path: string, init: RequestInit = {}): Promise<{ code: number; body: string }> {
  const response = await fetch(`http://127.0.0.1:${server.port}${path}`, init);
  return { code: response.status, body: await response.text() };
}

describe("the HTTP port", () => {
  test("a starting node is alive and not ready", async () => {
    const server = serve(() => null);
    expect((await get(server, "/livez")).code).toBe(200);
    const ready = await get(server, "/readyz");
    expect(ready.code).toBe(503);
    expect(JSON.parse(ready.body)).toEqual({
      ok: false,
      role: "starting",
      waitingFor: "",
      checks: [{ name: "started", ok: false, detail: "starting" }],
      notes: [],
    });
    expect((await get(server, "/status")).code).toBe(503);
    expect((await get(server, "/metrics")).body).toContain("process_resident_memory_bytes");
  });

  test("a member is ready, and /status gives its status", async () => {
    const server = serve(() => nodeStatus());
    expect((await get(server, "/readyz")).code).toBe(200);
    expect(JSON.parse((await get(server, "/status")).body)).toEqual(nodeStatus());
  });

  test("other paths and methods are refused", async () => {
    const server = serve(() => null);
    expect((await get(server, "/")).code).toBe(404);
    for (const method of ["POST", "DELETE"]) expect((await get(server, "/status", { method })).code).not.toBe(200);
  });

  test("if the port is in use, the error names it", () => {
    const port = serve(() => null).port;
    const metrics = new NodeMetrics(vitals());
    const again = (): HttpServer => openHttp({ listen: { host: "127.0.0.1", port }, status: () => null, metrics });
    expect(again).toThrow(VouchError);
    expect(again).toThrow(String(port));
  });
});

describe("readiness", () => {
  const failing = (node: NodeStatus): string[] =>
    readiness(node)
      .filter((check) => !check.ok)
      .map((check) => check.name);

  test("each condition of readiness can fail alone", () => {
    expect(failing(nodeStatus())).toEqual([]);
    expect(failing(nodeStatus({}, { member: false }))).toEqual(["in-sync"]);
    expect(failing(nodeStatus({}, { leaseRemainingMs: 0 }))).toEqual(["lease"]);
    expect(failing(nodeStatus({}, { role: "draining" }))).toEqual(["lease"]);
    expect(failing(nodeStatus({ groupJoined: false }))).toEqual(["group"]);
    const stopped = coreStatus().partitions.map((partition) => ({ ...partition, stopped: "truncated" }));
    expect(failing(nodeStatus({}, { partitions: stopped }))).toEqual(["partitions"]);
    expect(failing(nodeStatus({ setAsideTrouble: "payments.dead takes no records" }))).toEqual(["set-aside"]);
    const raising = (alarm: AlarmName): NodeStatus => nodeStatus({ raised: [{ alarm, subject: "", message: "why" }] });
    expect(failing(raising("too-few-nodes"))).toEqual(["nodes"]);
    expect(failing(raising("stalled"))).toEqual(["starts"]);
    expect(failing(raising("no-handler"))).toEqual([]);
  });

  test("a standby needs no place in the cell, but the other conditions still count", () => {
    const outside = nodeStatus({ groupJoined: false }, { role: "observer", member: false, leaseRemainingMs: 0 });
    expect(failing(outside)).toEqual(["in-sync", "lease", "group"]);
    expect(failing({ ...outside, standby: true })).toEqual([]);
    expect(failing({ ...outside, standby: true, hanging: ["a handler hangs"] })).toEqual(["handlers"]);
  });

  test("the details say what the node waits for and which partition stopped", () => {
    const waitingFor = "waiting for 1 more node (min-in-sync 2); start another, or --single-node on all";
    const waiting = readiness(nodeStatus({}, { member: false, waitingFor }));
    expect(waiting.find((check) => check.name === "in-sync")?.detail).toBe(waitingFor);
    const partitions = coreStatus().partitions.map((partition) => ({
      ...partition,
      pid: toPartitionId(0, 5),
      stopped: "out of range",
    }));
    const stopped = readiness(nodeStatus({}, { partitions }));
    expect(stopped.find((check) => check.name === "partitions")?.detail).toBe("payments/5: out of range");
  });
});
