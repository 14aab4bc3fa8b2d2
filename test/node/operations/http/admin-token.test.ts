import { afterAll, expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BearerToken, readTokenFrom } from "../../../../src/node/operations/bearer-token.ts";
import { temporaryFolder } from "../../../support/servers/processes.ts";
import { until } from "../../../support/until.ts";
import { TestPort } from "./port.ts";

const TOKEN = "first-0123456789abcdef+/=";
const OTHER = "other-0123456789abcdef+/=";
const folder = await temporaryFolder("vouch-token");
afterAll(() => folder.remove());

function fileWith(content: string | Buffer): string {
  const path = join(folder.path, crypto.randomUUID());
  writeFileSync(path, content);
  return path;
}

function bearer(token: string): Record<string, string> {
  return { authorization: `Bearer ${token}` };
}

test.each<readonly [string, string | Buffer]>([
  ["nothing else", TOKEN],
  ["a new line", `${TOKEN}\n`],
  ["a byte order mark and CRLF", `\ufeff${TOKEN}\r\n`],
  ["spaces and empty lines", `\n  ${TOKEN} \n\n`],
  ["UTF-16", Buffer.from(`\ufeff${TOKEN}\r\n`, "utf16le")],
  ["big-endian UTF-16", Buffer.from(`\ufeff${TOKEN}\r\n`, "utf16le").swap16()],
])("a token file with %s is read", (_what, content) => {
  expect(readTokenFrom(fileWith(content))).toBe(TOKEN);
});

test.each<readonly [string, string | Buffer]>([
  ["an empty file", " \r\n"],
  ["15 characters", "first-012345678\n"],
  ["1025 characters", "first".repeat(205)],
  ["more than 4096 bytes", `${TOKEN}${" ".repeat(5_000)}more`],
  ["several lines", `${TOKEN}\n${OTHER}\n`],
  ["a space or another character", `Bearer ${TOKEN}`],
  ["a space or another character", Buffer.from(`${TOKEN}ü`, "latin1")],
])("a token file is refused, and not quoted: %s", (got, content) => {
  const read = (): string => readTokenFrom(fileWith(content));
  expect(read).toThrow(new RegExp(`--admin-token-file .*: expected one token of 16 to 1024 .*; got ${got}$`));
  expect(read).not.toThrow("first");
});

test("a missing file and a folder are refused", () => {
  expect(() => readTokenFrom(join(folder.path, "none"))).toThrow("ENOENT");
  expect(() => readTokenFrom(folder.path)).toThrow("EISDIR");
});

test("with a token, only the open routes answer without it, also on loopback", async () => {
  await using port = new TestPort({ adminToken: new BearerToken(fileWith(TOKEN), () => {}) });
  for (const path of ["/livez", "/readyz", "/metrics", "/page"]) expect((await port.get(path)).code).toBe(200);
  const wrong = [OTHER, TOKEN.slice(0, -1), `${TOKEN}x`, TOKEN.toUpperCase(), ""].map(bearer);
  for (const headers of [{}, { authorization: TOKEN }, { cookie: `token=${TOKEN}` }, ...wrong]) {
    const paths = ["/status", "/access", "/watch", `/look?token=${TOKEN}`];
    const answers = await Promise.all([...paths.map((path) => port.get(path, headers)), port.post("/act", headers)]);
    expect(answers.map(({ code }) => code)).toEqual([401, 401, 401, 401, 401]);
    expect(JSON.stringify(answers)).not.toContain("0123456789");
  }
  expect([port.acted, port.streams]).toEqual([0, 0]);
  expect((await port.fetch("/status")).headers.get("www-authenticate")).toBe("Bearer");
});

test("whoever has the token may act, also through a proxy", async () => {
  await using port = new TestPort({ adminToken: new BearerToken(fileWith(TOKEN), () => {}) });
  const headers = { ...bearer(TOKEN), host: "vouch.example", origin: "https://vouch.example", via: "1.1 proxy" };
  expect((await port.post("/act", headers)).code).toBe(200);
  expect((await port.get("/look", headers)).body).toBe('{"seesPayloads":true}');
  expect(JSON.parse((await port.get("/access", headers)).body)).toEqual({ needsToken: true, mayAct: true, why: "" });
});

test.each(["Basic YWRhOnNlY3JldA==", "Bearer of-the-proxy"])("Vouch-Token counts beside %s", async (authorization) => {
  await using port = new TestPort({ adminToken: new BearerToken(fileWith(TOKEN), () => {}) });
  const codeOf = async (token: string) => (await port.post("/act", { authorization, "vouch-token": token })).code;
  expect([await codeOf(TOKEN), await codeOf(OTHER), await codeOf("")]).toEqual([200, 403, 403]);
  expect((await port.post("/act", { ...bearer(TOKEN), "vouch-token": "none" })).code).toBe(200);
});

test("a new token in the file replaces the old one, and ends the streams that the old one opened", async () => {
  const path = fileWith(TOKEN);
  const logged: string[] = [];
  await using port = new TestPort({ adminToken: new BearerToken(path, (_level, message) => logged.push(message)) });
  const watching = await port.fetch("/watch", { headers: bearer(TOKEN) });
  writeFileSync(path, OTHER);
  expect(await watching.text()).toStartWith("tick\n");
  expect((await port.get("/status", bearer(OTHER))).code).toBe(200);
  expect((await port.get("/status", bearer(TOKEN))).code).toBe(401);
  expect(logged).toEqual(["the admin token has changed"]);
  await until(() => port.streams === 0);
});

test("while the file has no valid token, none is accepted, and the probes still answer", async () => {
  const path = fileWith(TOKEN);
  const logged: string[] = [];
  await using port = new TestPort({ adminToken: new BearerToken(path, (_level, message) => logged.push(message)) });
  rmSync(path);
  await until(async () => (await port.get("/status", bearer(TOKEN))).code === 503);
  for (const headers of [{}, bearer("")]) expect((await port.post("/act", headers)).code).toBe(503);
  expect((await port.get("/livez")).code).toBe(200);
  expect(logged).toEqual([expect.stringMatching(/^no admin token is accepted for now: .*ENOENT/)]);
  writeFileSync(path, OTHER);
  await until(async () => (await port.get("/status", bearer(OTHER))).code === 200);
});
