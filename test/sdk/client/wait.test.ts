import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { createClient } from "../../../src/sdk/client/index.ts";
import { FailedForGood, OutcomeUnknown, type Task } from "../../../src/definitions.ts";
import { adminRoutes } from "../../../src/node/operations/routes.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { runInNode } from "./in-node.ts";

const [adminToken, clientToken] = ["the-admin-token-of-this-test", "the-client-token-of-this-test"];
const cell = await EmbeddedCell.open();
afterAll(() => cell[Symbol.asyncDispose]());
const files = { adminTokenFile: join(cell.path, "admin"), clientTokenFile: join(cell.path, "client") };
await Bun.write(files.adminTokenFile, adminToken);
await Bun.write(files.clientTokenFile, clientToken);
for (const topic of ["orders", "checked"]) await cell.produce(topic, [], 2);

const failed = new Set<string>();
function execute({ id, payload }: Task<unknown>): unknown {
  if (payload === "unknown") throw new OutcomeUnknown();
  if (payload !== "fails once") return null;
  if (failed.has(id)) return Bun.sleep(300);
  failed.add(id);
  throw new FailedForGood();
}
const tasks = tasksOf(
  { execute, effectSettleMs: 0 },
  { topic: "checked", execute, effectSettleMs: 0, check: () => "executed" },
);
const node = `http://${(await cell.start(tasks, { httpListen: LOCAL, ...files })).httpAddress}`;
const client = createClient({ node, clientToken });
const outcomeOf = async (id: string, topic = "orders") => (await client.wait(topic, id)).outcome;
const run = async (id: string, payload: string, topic = "orders") => (
  await client.send(topic, payload, { id }),
  outcomeOf(id, topic)
);

function call(path: string, body?: object, token = clientToken): Promise<Response> {
  const headers = { "content-type": "application/json", authorization: `Bearer ${token}` };
  return fetch(node + path, { headers, ...(body && { method: "POST", body: JSON.stringify(body) }) });
}

test.concurrent("a wait resolves with how the task ended", async () => {
  const ends = [run("é".repeat(600), ""), run("b", "fails once"), run("c", "unknown"), run("c", "unknown", "checked")];
  expect(await Promise.all(ends)).toEqual(["executed", "dead", "parked", "executed"]);
  await waitUntil(
    "the error",
    async () => (await client.task("b")).open[0]?.error.includes("FailedForGood") === true,
    60_000,
    100,
  );
});

test.concurrent("a dead task that is sent again gives its new end", async () => {
  expect([await run("again", "fails once"), await run("again", "fails once")]).toEqual(["dead", "executed"]);
});

test.concurrent("a dead task that is rerun gives its new end", async () => {
  expect(await run("rerun", "fails once")).toBe("dead");
  await (await call("/actions", { action: "rerun", topic: "orders", by: "test", ids: ["rerun"] }, adminToken)).text();
  expect(await outcomeOf("rerun")).toBe("executed");
});

test.concurrent("a delayed task ends only with its cancel, and the client token does not see its payload", async () => {
  const { id } = await client.send("orders", "private", { runAt: Date.now() + 3_600_000 });
  const outcome = outcomeOf(id);
  await waitUntil("its move", async () => (await client.task(id)).open.length > 0, 60_000, 100);
  expect(JSON.stringify(await client.task(id))).not.toContain("private");
  expect(await client.wait("orders", id, { timeoutMs: 100 }).catch((error) => error.code)).toBe("unavailable");
  expect([(await client.cancel("orders", id)).outcome, await outcome]).toEqual(["cancelled", "cancelled"]);
});

test.concurrent("a wait goes on through each reschedule", async () => {
  const { id } = await client.send("orders", 1, { runAt: Date.now() + 3_600_000 });
  const outcome = outcomeOf(id);
  for (const inMs of [7_200_000, 500]) await client.reschedule("orders", id, Date.now() + inMs);
  expect(await outcome).toBe("executed");
});

test("a dead task that is sent again behind a backlog does not give its old end", async () => {
  const act = async (request: object) =>
    (await call("/actions", { topic: "orders", by: "test", ...request }, adminToken)).text();
  expect(await run("behind", "fails once")).toBe("dead");
  await act({ action: "pause", why: "test" });
  const backlog = Array.from({ length: 100 }, () => ({ payload: 1, key: "k" }));
  await client.sendMany("orders", [...backlog, { payload: 1, key: "k", id: "behind" }]);
  const early = await client.wait("orders", "behind", { timeoutMs: 500 }).catch(() => null);
  await act({ action: "resume" });
  expect(early?.outcome).not.toBe("dead");
  expect(await outcomeOf("behind")).toBe("executed");
});

test("in Node.js, a thousand waits share one request, which is repeated after a failure; close ends a wait", async () => {
  const ids = (
    await client.sendMany(
      "orders",
      Array.from({ length: 1_000 }, () => ({ payload: 1 })),
    )
  ).map(({ id }) => id);
  await Promise.all(ids.map((id) => outcomeOf(id)));
  let requests = 0;
  using gateway = Bun.serve({
    hostname: LOCAL.host,
    port: 0,
    async fetch(request) {
      if (++requests > 1) return call("/tasks/results", (await request.json()) as object);
      return new Response("", { status: 502 });
    },
  });
  const program = `
    const { wait, close } = createClient({ node: "${gateway.url.href}" });
    const ends = await Promise.all(${JSON.stringify(ids)}.map((id) => wait("orders", id)));
    const open = wait("orders", "never sent", { timeoutMs: 3_600_000 }).catch((error) => error.code);
    await close();
    return [...new Set(ends.map(({ outcome }) => outcome)), await open];`;
  expect([await runInNode(cell.path, "esm", program), requests]).toEqual([["executed", "closed"], 2]);
});

test("a wait goes on through a proxy that cuts a response in a line, and then buffers each", async () => {
  const holdsMs: number[] = [];
  using proxy = Bun.serve({
    hostname: LOCAL.host,
    port: 0,
    async fetch(request) {
      const { pathname, search, searchParams } = new URL(request.url);
      const count = holdsMs.push(Number(searchParams.get("holdMs")));
      if (count === 1) return new Response('{"indexes":[],"results":[]}\n{"indexes":[0],"resul');
      const response = call(pathname + search, (await request.json()) as object);
      if (count === 2) await client.send("orders", 1, { id: "proxied" });
      return new Response(await (await response).text());
    },
  });
  expect((await createClient({ node: proxy.url }).wait("orders", "proxied")).outcome).toBe("executed");
  expect(Math.max(...holdsMs)).toBeLessThan(5_000);
});

test("in Node.js, waits that share a held request end one by one, and one that times out leaves nothing open", async () => {
  const program = `
    const { send, wait } = createClient({ node: "${node}", clientToken: "${clientToken}" });
    const [first, second] = ["first", "second"].map((id) => wait("orders", id));
    const outcomes = [];
    for (const [id, ending] of Object.entries({ second, first })) {
      await send("orders", 1, { id });
      outcomes.push((await ending).outcome);
    }
    return [...outcomes, await wait("orders", "never sent", { timeoutMs: 50 }).catch((error) => error.code)];`;
  expect(await runInNode(cell.path, "esm", program)).toEqual(["executed", "executed", "unavailable"]);
});

test("a wrong topic, time limit, token or request fails at once", async () => {
  expect(await client.wait("order", 1).catch(String)).toContain("no topic order in this cell");
  expect(await client.wait("orders", 1, { timeoutMs: Infinity }).catch(String)).toContain("expected a whole number");
  expect(await client.wait("orders", "\ud800").catch(String)).toContain("id: expected");
  expect(await createClient({ node, clientToken: "another" }).wait("orders", 1).catch(String)).toContain("401");
  expect((await call("/tasks/results", { topic: "orders", ids: [1] })).status).toBe(400);
});

test("the client token opens no other route and no other action", async () => {
  const opened: string[] = [];
  for (const { path, access, isPost } of [...adminRoutes(() => null, String), { path: "/status", access: "read" }])
    if (access !== "open" && (await call(path, access === "act" || isPost ? {} : undefined)).status !== 403)
      opened.push(path);
  expect(opened).toEqual(["/task", "/task/story", "/actions", "/tasks", "/tasks/results", "/tasks/status"]);
  for (const request of [
    { action: "pause", why: "test" },
    { action: "resume" },
    { action: "cancel-waiting" },
    { action: "trigger", schedule: "nightly" },
    { action: "rerun", ids: ["b"] },
    { action: "close", all: true, happened: true },
  ])
    expect((await call("/actions", { topic: "orders", by: "test", ...request })).status).toBe(403);
});

test("a client token needs another admin token, and can be replaced", async () => {
  const { clientTokenFile } = files;
  expect(await cell.start(tasks, { clientTokenFile }).catch(String)).toContain("got none");
  expect(await cell.start(tasks, { clientTokenFile, adminTokenFile: clientTokenFile }).catch(String)).toContain(
    "got the same token",
  );
  await Bun.write(clientTokenFile, `${clientToken}-2`);
  await waitUntil("the old token to end", async () => (await call("/task?id=b")).status === 401, 30_000);
  expect((await call("/task?id=b", undefined, `${clientToken}-2`)).status).toBe(200);
});
