/** Two nodes have all three tokens. A task of theirs is dead, and another one runs. */
import { afterAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { BearerToken } from "../../../../src/node/operations/bearer-token.ts";
import { searchRoute } from "../../../../src/node/operations/search/route.ts";
import { FailedForGood, type TaskContext } from "../../../../src/definitions.ts";
import { runHere } from "../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { JSON_TYPE, TestPort } from "./port.ts";

const KEY = "ines@example.org";
const SECRET = "0123456789abcdef";
const cell = await EmbeddedCell.open();
const [started, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
afterAll(() => {
  mayEnd.resolve();
  return cell[Symbol.asyncDispose]();
});

function tokenFile(name: string, path = join(cell.path, crypto.randomUUID())): string {
  writeFileSync(path, `\ufeff${name}-${SECRET}\r\n`);
  return path;
}

const bearer = (name: string) => ({ authorization: `Bearer ${name}-${SECRET}` });
const follow = (path: string) => new BearerToken(path, () => {});
const files = {
  adminTokenFile: tokenFile("admin"),
  clientTokenFile: tokenFile("client"),
  readTokenFile: tokenFile("read"),
};
const tokens = {
  adminToken: follow(files.adminTokenFile),
  clientToken: follow(files.clientTokenFile),
  readToken: follow(files.readTokenFile),
};
const tasks = tasksOf({
  execute({ id }, { progress }: TaskContext) {
    if (id === "dead") throw new FailedForGood("no");
    progress(0.5, "half");
    started.resolve();
    return mayEnd.promise;
  },
});
await cell.produce("orders", [], 2);
const nodes = await cell.startTogether(tasks, ["a", "b"], {
  ...files,
  minInSync: 2,
  httpListen: LOCAL,
  heartbeatMs: 100,
  kafkaHeartbeatMs: 100,
});
const urls = nodes.map(({ httpAddress }) => `http://${httpAddress}`);
await cell.produce(
  "orders",
  ["dead", "runs"].map((id) => ({ key: KEY, value: '"iban"', headers: { "task-id": id } })),
  2,
);
await started.promise;

const WAYS = [["--data-dir", cell.path], ...urls.map((url) => ["--node", url])];
const asReader = (...argv: string[]) => runHere(argv, { VOUCH_READ_TOKEN_FILE: files.readTokenFile });

test("commands with the read token show keys, payloads and progress, and search, through every node", async () => {
  for (const way of WAYS) {
    expect((await asReader("task", "runs", ...way)).out).toMatch(/50 % half.*ines@example.org.*iban/s);
    expect((await asReader("list", "--state", "running", ...way)).out).toMatch(/ines@example.org.*50 % half/);
    expect((await asReader("list", "--key", KEY, ...way)).err).toContain("2 tasks in");
    await waitUntil("the dead task", async () => (await asReader("failed", ...way)).out.includes("1 dead"), 90_000);
  }
  const search = cell.logged.find(({ message }) => message === "a caller has searched by key");
  expect(search).toMatchObject({ caller: "read token", address: LOCAL.host });
  expect(JSON.stringify(cell.logged)).not.toMatch(new RegExp(`${KEY}|${SECRET}`));
});

test("the client token sees no progress, although the nodes ask each other with the admin token", async () => {
  for (const url of urls) {
    const story = await (await fetch(`${url}/task/story?id=runs`, { headers: bearer("client") })).text();
    expect(story).toContain("runs it");
    expect(story).not.toMatch(/half|iban/);
  }
});

test.each(["pause orders --why test", "cancel orders runs", "abort orders runs", "limit orders --per-second 1"])(
  "vouch %s is refused",
  async (command) => {
    for (const way of WAYS) {
      const { code, err } = await asReader(...command.split(" "), ...way);
      expect(code).not.toBe(0);
      expect(err).toContain("expected the admin token, got the read token");
    }
  },
);

test("a command takes the admin token of a node's variables, unless a flag gives the read token", async () => {
  const both = { VOUCH_ADMIN_TOKEN_FILE: files.adminTokenFile, VOUCH_READ_TOKEN_FILE: files.readTokenFile };
  const resume = ["resume", "orders", "--node", urls[0]!];
  expect((await runHere(resume, both)).code).toBe(0);
  expect((await runHere([...resume, "--read-token-file", files.readTokenFile], both)).err).toContain(
    "got the read token",
  );
});

test("no task can be sent with the read token, and a new route that acts refuses it by default", async () => {
  const headers = { ...bearer("read"), ...JSON_TYPE };
  expect((await fetch(`${urls[0]}/tasks`, { method: "POST", headers, body: "{}" })).status).toBe(403);
  await using port = new TestPort(tokens);
  expect([(await port.post("/act", headers)).code, port.acted]).toEqual([403, 0]);
});

test("repeated refusals of each kind are one log line each, without the token or the query", async () => {
  const lines: unknown[] = [];
  await using port = new TestPort({ ...tokens, log: (...line) => void lines.push(line) });
  // These two have no token to refuse. The second is a dashboard that has just been opened.
  await port.get("/status");
  await port.get("/status", { "vouch-token": "none" });
  for (let i = 0; i < 3; i++) {
    await port.get(`/look?id=${KEY}`, bearer(`old${i}`));
    await port.post("/act", bearer("read"));
    await port.post("/act", bearer("client"));
  }
  const line = (caller: string, path: string) => [
    "warn",
    `a token was refused: ${caller}`,
    { caller, path, address: LOCAL.host },
  ];
  expect(lines).toEqual([line("unknown token", "/look"), line("read token", "/act"), line("client token", "/act")]);
});

test("repeated calls of a logged route are one line for each kind of token", async () => {
  const callers: unknown[] = [];
  const routes = [{ ...searchRoute, respond: () => new Response() }];
  await using port = new TestPort({ ...tokens, routes, log: (_, __, { caller }) => void callers.push(caller) });
  for (const name of ["read", "read", "admin", "read", "admin"]) await port.post(searchRoute.path, bearer(name));
  expect(callers).toEqual(["read token", "admin token"]);
});

test.each([
  ["--admin-token-file with another token too, got none", { readTokenFile: files.readTokenFile }],
  ["--admin-token-file with another token too, got the same token", { ...files, readTokenFile: tokenFile("admin") }],
  ["another token than in --client-token-file, got the same token", { ...files, readTokenFile: tokenFile("client") }],
])("a node does not start: expected %s", async (expected, options) => {
  expect(await cell.start(tasks, options).catch(String)).toContain(`--read-token-file: expected ${expected}`);
});

test("a token that gets into two files of a running node gains no right", async () => {
  const path = tokenFile("read");
  await using port = new TestPort({ ...tokens, readToken: follow(path) });
  const codesOf = async (name: string) => [
    (await port.get("/look", bearer(name))).code,
    (await port.post("/act", bearer(name))).code,
  ];
  tokenFile("admin", path);
  await waitUntil("the end of the old token", async () => (await codesOf("read"))[0] === 401, 90_000);
  expect(await codesOf("admin")).toEqual([200, 403]);
  tokenFile("client", path);
  await waitUntil("the admin's rights", async () => (await codesOf("admin"))[1] === 200, 90_000);
  expect(await codesOf("client")).toEqual([503, 503]);
});
