/** Two nodes run handlers that wait, and each status is asked of both. */
import { afterAll, expect, test } from "bun:test";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createHandler } from "../../../src/sdk/http/index.ts";
import { createClient, type PolledStatus } from "../../../src/sdk/client/index.ts";
import {
  batched,
  FailedForGood,
  type TaskContext,
  httpTasks,
  NothingHappened,
  OutcomeUnknown,
  Snooze,
} from "../../../src/definitions.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";

const HOUR_MS = 3_600_000;
/** Longer than the tests, and shorter than `retryInPlaceMs`. */
const IN_PLACE_MS = 290_000;
const [adminToken, clientToken] = ["the-admin-token-of-this-test", "the-client-token-of-this-test"];
const runs = new Map<string, PromiseWithResolvers<void> & Pick<TaskContext, "progress">>();

function hold({ id }: { id: string }, context: unknown): Promise<void> {
  runs.set(id, { ...Promise.withResolvers<void>(), progress: (context as TaskContext).progress });
  return runs.get(id)!.promise;
}

const remote = { topic: "remote", onUnknown: "park" } as const;
const handler = createHandler({ ...remote, execute: hold }, { secret: adminToken });
const service = createServer((...call) => void handler(...call)).listen(0, LOCAL.host);
await once(service, "listening");
const serviceUrl = `http://${LOCAL.host}:${(service.address() as AddressInfo).port}`;
const inBatch = batched((tasks, { contexts }) => Promise.allSettled(tasks.map((task, i) => hold(task, contexts[i]))), {
  size: 2,
  waitMs: 10_000,
});
const tasks = tasksOf(
  { execute: hold, effectSettleMs: 0 },
  { topic: "serial", execute: hold, order: "key" },
  { topic: "quick", execute: () => Bun.sleep(20), concurrency: 5 },
  { topic: "paused" },
  { topic: "batches", execute: inBatch },
  httpTasks({ ...remote, execute: serviceUrl, headers: { authorization: `Bearer ${adminToken}` } }),
);
const cell = await EmbeddedCell.open();
afterAll(async () => {
  for (const { resolve } of runs.values()) resolve();
  await cell[Symbol.asyncDispose]();
  service.close();
});
const files = { adminTokenFile: join(cell.path, "admin"), clientTokenFile: join(cell.path, "client") };
await Bun.write(files.adminTokenFile, adminToken);
await Bun.write(files.clientTokenFile, clientToken);
for (const { topic } of tasks) await cell.produce(topic, [], 2);
const options = { minInSync: 2, httpListen: LOCAL, heartbeatMs: 100, kafkaHeartbeatMs: 100 };
const nodes = await cell.startTogether(tasks, ["a", "b"], {
  ...options,
  ...files,
  retryInPlaceMs: 2 * IN_PLACE_MS,
  uncommittedSpanMax: 1_024,
});
const urls = nodes.map(({ httpAddress }) => `http://${httpAddress}`);
const clients = urls.map((node) => createClient({ node, clientToken }));
const client = clients[0]!;

async function started(id: string) {
  await waitUntil(`the handler of ${id}`, () => runs.has(id), 60_000);
  return runs.get(id)!;
}

async function start(topic: string, id: string) {
  await client.send(topic, {}, { id, key: "k" });
  return started(id);
}

async function expectStatus(topic: string, id: string, state: PolledStatus["state"], fraction?: number) {
  const status = { state, progress: fraction === undefined ? null : { fraction, text: "" } };
  expect(await Promise.all(clients.map((each) => each.status(topic, id)))).toEqual([status, status]);
}

async function expectAfter(passing: string[], topic: string, id: string, state: PolledStatus["state"]) {
  for (const each of clients)
    await waitUntil(state, async () => !passing.includes((await each.status(topic, id)).state), 60_000);
  await expectStatus(topic, id, state);
}

function post(path: string, body: unknown, token = clientToken): Promise<Response> {
  const headers = { "content-type": "application/json", authorization: `Bearer ${token}` };
  return fetch(urls[0] + path, { method: "POST", headers, body: JSON.stringify(body) });
}

const act = async (request: object) => (await post("/actions", { by: "test", ...request }, adminToken)).text();

test.concurrent("a task is unknown, waits, runs and is executed, and only the admin token gets its text", async () => {
  await expectStatus("serial", "second", "unknown");
  const first = await start("serial", "first");
  await client.send("serial", {}, { id: "second", key: "k" });
  await expectStatus("serial", "second", "waiting");
  first.resolve();
  const { progress, resolve } = await started("second");
  await expectStatus("serial", "second", "running");
  progress(0.25, "ines");
  await expectStatus("serial", "second", "running", 0.25);
  for (const node of urls)
    expect((await createClient({ node, adminToken }).status("serial", "second")).progress?.text).toBe("ines");
  resolve();
  await expectAfter(["running"], "serial", "second", "executed");
});

test.concurrent.each([
  ["a failure with a short wait", "retrying", new NothingHappened("", { retryAfterMs: IN_PLACE_MS })],
  ["a failure with a long wait", "retrying", new NothingHappened("", { retryAfterMs: HOUR_MS / 2 })],
  ["a short snooze", "delayed", new Snooze(IN_PLACE_MS)],
  ["a long snooze", "delayed", new Snooze(HOUR_MS)],
  ["a failure for good", "dead", new FailedForGood()],
  ["an unknown outcome", "parked", new OutcomeUnknown()],
] as const)("after %s, a task is %s, and has no progress", async (id, state, error) => {
  const { progress, reject } = await start("orders", id);
  progress(0.5);
  await expectStatus("orders", id, "running", 0.5);
  reject(error);
  await expectAfter(state === "parked" ? ["running", "waiting"] : ["running"], "orders", id, state);
});

test.concurrent.each([IN_PLACE_MS, HOUR_MS])("a task due in %d ms is delayed until it is cancelled", async (ms) => {
  const { id } = await client.send("orders", {}, { id: "é".repeat(600) + ms, runAt: Date.now() + ms });
  await expectAfter(["waiting"], "orders", id, "delayed");
  await client.cancel("orders", id);
  await expectAfter(["delayed", "waiting"], "orders", id, "cancelled");
});

test.concurrent.each([
  ["sent again", (id: string) => client.send("orders", {}, { id })],
  ["rerun", (id: string) => act({ action: "rerun", topic: "orders", ids: [id] })],
])("a dead task that is %s runs, and gets its new outcome", async (id, runAgain) => {
  (await start("orders", id)).reject(new FailedForGood());
  await expectAfter(["running", "waiting"], "orders", id, "dead");
  await waitUntil("its entry", async () => (await client.task(id)).open.length > 0, 60_000, 100);
  runs.delete(id);
  const answer = runAgain(id);
  const { resolve } = await started(id);
  await expectStatus("orders", id, "running");
  resolve();
  await expectAfter(["running"], "orders", id, "executed");
  await answer;
});

test.concurrent("a task that no node has read waits, is cancelled, and waits when it is sent again", async () => {
  await act({ action: "pause", topic: "paused", why: "test" });
  await client.sendMany(
    "paused",
    Array.from({ length: 5_000 }, (_, id) => ({ payload: 1, key: "k", id })),
  );
  // On a busy machine the search can run out of time. Then the story has a trouble that says to ask again.
  let story = await client.task(4_999, { topic: "paused" });
  while (story.troubles.some((text) => text.endsWith("ask again")))
    story = await client.task(4_999, { topic: "paused" });
  expect(story.text).toContain("no node has read its record");
  await expectStatus("paused", "4999", "waiting");
  await client.cancel("paused", 4_999);
  expect((await client.status("paused", 4_999)).state).toBe("cancelled");
  await client.send("paused", 1, { key: "k", id: 4_999 });
  await expectStatus("paused", "4999", "waiting");
});

test.concurrent("the status of 300 short tasks only moves forward", async () => {
  const sent = await client.sendMany(
    "quick",
    Array.from({ length: 300 }, () => ({ payload: 1 })),
  );
  const watch = async ({ id }: { id: string }) => {
    let seen = "";
    while (!seen.endsWith("executed")) seen += (await client.status("quick", id)).state;
    expect(seen).toMatch(/^(waiting)*(running)*executed$/);
  };
  await Promise.all(sent.map(watch));
});

test.concurrent("a task runs while it waits for its batch, and has its own progress in it", async () => {
  await client.send("batches", {}, { id: "b-1", key: "k" });
  await expectAfter(["waiting"], "batches", "b-1", "running");
  (await start("batches", "b-2")).progress(0.5);
  await expectStatus("batches", "b-1", "running");
  await expectStatus("batches", "b-2", "running", 0.5);
});

test.concurrent("a task in an HTTP service runs without progress", async () => {
  const { progress, resolve } = await start("remote", "remote");
  progress(0.5);
  await expectStatus("remote", "remote", "running");
  resolve();
  await expectAfter(["running"], "remote", "remote", "executed");
});

test("2,500 calls share three requests, and one more after a 429", async () => {
  let requests = 0;
  using proxy = Bun.serve({
    hostname: LOCAL.host,
    port: 0,
    async fetch(request) {
      const body = await request.json();
      return ++requests === 1 ? new Response(null, { status: 429 }) : post("/tasks/status", body);
    },
  });
  const { status } = createClient({ node: proxy.url.href });
  await Promise.all(Array.from({ length: 2_500 }, (_, id) => status("orders", id)));
  expect(requests).toBe(4);
});

test("bad input is refused", async () => {
  expect(await client.status("other", 1).catch(String)).toContain("no topic other");
  expect(await client.status("orders", "").catch(String)).toContain("id: expected");
  for (const ids of [[1], Array(1_001).fill("a")])
    expect((await post("/tasks/status", { topic: "orders", ids })).status).toBe(400);
});

test("a status names a node that cannot be asked", async () => {
  await cell.start(tasks, {
    ...options,
    singleNode: false,
    nodeId: "c",
    httpListen: null,
    retryInPlaceMs: 2 * IN_PLACE_MS,
    uncommittedSpanMax: 1_024,
  });
  const namesIt = async () => String((await client.status("orders", "none")).troubles).includes("node c may have");
  await waitUntil("the trouble", namesIt, 60_000);
});

test("a delayed task and a dead one keep their status when the cell has forgotten their ids [long]", async () => {
  await using own = await EmbeddedCell.open();
  await own.produce("orders", []);
  const failing = tasksOf({ execute: ({ id }) => (id === "dead" ? new FailedForGood("old") : undefined) });
  const node = await own.start(failing, { httpListen: LOCAL, remember: 10_000 });
  const { send, sendMany, status, wait } = createClient({ node: `http://${node.httpAddress}` });
  await send("orders", 1, { id: "delayed", runAt: Date.now() + HOUR_MS });
  for (const id of ["dead", "executed"]) await wait("orders", (await send("orders", 1, { id })).id);
  // The index of unresolved tasks follows the journal every 2 s, and so small a window can forget an id sooner.
  await waitUntil("the dead task's entry", () => node.status()!.openLetters?.["orders"]?.dead === 1, 30_000);
  while ((await status("orders", "executed")).state !== "unknown") {
    const sent = await sendMany(
      "orders",
      Array.from({ length: 10_000 }, () => ({ payload: 1 })),
    );
    await wait("orders", sent.at(-1)!.id);
  }
  for (const id of ["delayed", "dead"] as const) expect((await status("orders", id)).state).toBe(id);
  for (const ask of [status, wait])
    expect((await ask("orders", "dead", { withError: true })).error).toBe("FailedForGood: old");
});
