import { expect, test } from "bun:test";
import { networkInterfaces } from "node:os";
import { whyNotLocal } from "../../../../src/node/operations/http/local-caller.ts";
import { TestPort } from "./port.ts";

type Case = readonly [who: string, headers: Record<string, string>];

test.each<Case>([
  ["a command", {}],
  ["the node's page", { host: "localhost:7480", origin: "http://localhost:7480", "sec-fetch-site": "same-origin" }],
  ["the page through a tunnel on another port", { host: "127.0.0.1:9000", origin: "http://127.0.0.1:9000" }],
  ["the page through a tunnel on port 80", { host: "localhost", origin: "http://localhost" }],
  ["the page over IPv6", { host: "[::1]:7480", origin: "http://[::1]:7480" }],
  ["an operator who types the address", { host: "LOCALHOST:7480", "sec-fetch-site": "none" }],
])("without a token, %s may act and sees payloads", async (_who, headers) => {
  await using port = new TestPort();
  expect(await port.post("/act", headers)).toEqual({ code: 200, body: '{"acted":1}' });
  expect((await port.get("/look", headers)).body).toBe('{"seesPayloads":true}');
  expect(JSON.parse((await port.get("/access", headers)).body)).toEqual({ needsToken: false, mayAct: true, why: "" });
});

test.each<readonly [...Case, why: string]>([
  ["a foreign page", { origin: "https://shop.example" }, 'got "https://shop.example"'],
  ["a sandboxed page or a file", { origin: "null" }, 'or none, got "null"'],
  ["a page on another port", { host: "localhost:7480", origin: "http://localhost:3000" }, "Origin: expected"],
  ["a page with another scheme", { host: "localhost:7480", origin: "https://localhost:7480" }, "Origin: expected"],
  ["a rebound name", { host: "shop.example:7480", origin: "http://shop.example:7480" }, "Host: expected localhost"],
  ["a name that begins like loopback", { host: "127.0.0.1.shop.example" }, "Host: expected"],
  ["a name below localhost", { host: "shop.localhost:7480" }, "Host: expected"],
  ["the address 0.0.0.0", { host: "0.0.0.0:7480" }, "Host: expected"],
  ["an image in a foreign page", { "sec-fetch-site": "cross-site" }, "Sec-Fetch-Site"],
  ["a script in a page on another port", { "sec-fetch-site": "same-site" }, "Sec-Fetch-Site"],
  ["a proxy", { "x-forwarded-for": "127.0.0.1" }, "through a proxy (it has the header x-forwarded-for)"],
  ["a proxy that follows the standard", { forwarded: "host=localhost" }, "through a proxy"],
])("without a token, %s gets probes and metrics, and may neither act nor read", async (_who, headers, why) => {
  await using port = new TestPort();
  const refused = await port.post("/act", headers);
  expect([refused.code, port.acted]).toEqual([403, 0]);
  const { error } = JSON.parse(refused.body);
  expect(error).toContain(why);
  expect(error).toContain("--admin-token-file");
  for (const path of ["/livez", "/readyz", "/metrics"]) expect((await port.get(path, headers)).code).toBe(200);
  for (const path of ["/status", "/access", "/look", "/watch"]) expect(await port.get(path, headers)).toEqual(refused);

  await using dev = new TestPort({ isDev: true });
  expect((await dev.post("/act", headers)).code).toBe(403);
  expect((await dev.get("/look", headers)).body).toBe('{"seesPayloads":false}');
  expect(JSON.parse((await dev.get("/access", headers)).body)).toMatchObject({ mayAct: false });
  expect((await dev.get("/status", headers)).code).toBe(200);
});

test("a node that other machines can reach treats no caller as local", () => {
  const headers = new Headers({ host: "127.0.0.1:7480" });
  for (const host of ["127.0.0.1", "127.0.0.2", "::1", "localhost"]) expect(whyNotLocal(host, headers)).toBe("");
  for (const host of ["0.0.0.0", "::", "192.0.2.1", "n1"])
    expect(whyNotLocal(host, headers)).toBe(`this node listens on ${host}, which other machines can reach`);
});

const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === "::1"));

test("a node that listens on the IPv6 loopback address takes actions, or on IPv4's if the machine has no IPv6", async () => {
  await using port = new TestPort({ listen: { host: hasIpv6 ? "::1" : "127.0.0.1", port: 0 } });
  const origin = `http://${hasIpv6 ? "[::1]" : "127.0.0.1"}:${port.port}`;
  expect((await port.post("/act", { origin })).code).toBe(200);
});

test("what a form or a foreign script can send without asking does not act", async () => {
  await using port = new TestPort();
  const types = [
    "text/plain",
    "application/x-www-form-urlencoded",
    "multipart/form-data",
    "text/plain;application/json",
  ];
  for (const type of types) expect((await port.post("/act", { "content-type": type })).code).toBe(415);
  expect((await port.fetch("/act", { method: "POST", body: new Uint8Array(2) })).status).toBe(415);
  expect((await port.get("/act")).code).toBe(405);
  const headers = { origin: "https://shop.example", "access-control-request-method": "POST" };
  const preflight = await port.fetch("/act", { method: "OPTIONS", headers });
  expect([preflight.status, preflight.headers.get("access-control-allow-origin")]).toEqual([405, null]);
  expect(port.acted).toBe(0);
  expect((await port.post("/act", { "content-type": "Application/JSON; charset=utf-8" })).code).toBe(200);
});

test("a probe with an odd Host or without one is answered, but may not act", async () => {
  await using port = new TestPort();
  for (const host of [[], ["Host: "], ["Host: not a host"], ["Host: a/b?c"], ["Host: localhost@shop.example"]]) {
    expect([host, await port.raw("GET /livez HTTP/1.0", ...host)]).toEqual([host, 200]);
    await port.raw("POST /act HTTP/1.0", ...host, "Content-Type: application/json", "Content-Length: 0");
  }
  expect(port.acted).toBe(0);
});

test("every response forbids inline code, frames and guessing its type", async () => {
  await using port = new TestPort();
  for (const path of ["/page", "/status", "/metrics", "/watch", "/act", "/none"]) {
    const { headers, body } = await port.fetch(path);
    await body?.cancel();
    const policy = headers.get("content-security-policy");
    expect(policy).toStartWith("default-src 'none'; script-src 'self'; style-src 'self';");
    expect(policy).toContain("frame-ancestors 'none'");
    expect(policy).not.toContain("unsafe");
    expect([headers.get("x-content-type-options"), headers.get("cache-control")]).toEqual(["nosniff", "no-store"]);
  }
});
