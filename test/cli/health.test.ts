import { afterEach, describe, expect, test } from "bun:test";
import { openHttp } from "../../src/node/operations/http/server.ts";
import type { NodeMetrics } from "../../src/node/operations/metrics/metrics.ts";
import type { NodeStatus } from "../../src/admin/api/node-status.ts";
import { nodeStatus } from "../admin/api/node-fixture.ts";
import { runHere } from "./run-here.ts";

const opened: AsyncDisposable[] = [];
afterEach(async () => {
  for (const thing of opened.splice(0)) await thing[Symbol.asyncDispose]();
});

function serve(status: NodeStatus | null, dead = ""): number {
  const server = openHttp({
    listen: { host: "127.0.0.1", port: 0 },
    status: () => status,
    metrics: {} as NodeMetrics,
    dead: () => dead,
  });
  opened.push(server);
  return server.port;
}

async function health(listen: string, ...flags: string[]): Promise<{ code: number; text: string }> {
  const environment = { VOUCH_HTTP_LISTEN: listen, VOUCH_NODE_ID: "n1", KAFKA_BROKERS: "kafka:9092" };
  const { code, out, err } = await runHere(["health", ...flags], environment);
  return { code, text: out + err };
}

describe("health", () => {
  test("a node that is not ready is healthy, but fails with --ready", async () => {
    const port = serve(null);
    expect(await health(`127.0.0.1:${port}`)).toEqual({ code: 0, text: '{"ok":true,"reason":""}\n' });
    const ready = await health(`127.0.0.1:${port}`, "--ready");
    expect(ready.code).toBe(3);
    expect(ready.text).toContain('"detail":"starting"');
  });

  test("a node that listens on every address is asked on loopback", async () => {
    const port = serve(nodeStatus());
    expect((await health(`0.0.0.0:${port}`, "--ready")).code).toBe(0);
  });

  test("if the node should be restarted, the command fails with the reason", async () => {
    const { code, text } = await health(`127.0.0.1:${serve(null, "the consumer is dead")}`);
    expect(code).toBe(3);
    expect(text).toContain("the consumer is dead");
  });

  test("if no node answers, the error names the URL and the option", async () => {
    const port = serve(null);
    for (const thing of opened.splice(0)) await thing[Symbol.asyncDispose]();
    const { code, text } = await health(`127.0.0.1:${port}`);
    expect(code).toBe(3);
    expect(text).toContain(`http://127.0.0.1:${port}/livez`);
    expect(text).toContain("--http-listen");
  });

  test("for a node without an HTTP port the command reports a configuration error", async () => {
    const { code, text } = await health("off");
    expect(code).toBe(2);
    expect(text).toContain("VOUCH_HTTP_LISTEN");
  });
});
