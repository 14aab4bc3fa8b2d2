/** The option `withError` of `status` and `wait`, with the client token. */
import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { createClient } from "../../../src/sdk/client/index.ts";
import { FailedForGood, OutcomeUnknown, type Task } from "../../../src/definitions.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { findsOnlySuccesses } from "../../support/checks.ts";

const WITH_ERROR = { withError: true };
const [adminToken, clientToken] = ["the-admin-token-of-this-test", "the-client-token-of-this-test"];
const runs = new Map<string, number>();

function execute({ id, payload }: Task<unknown>): void {
  const run = (runs.get(id) ?? 0) + 1;
  runs.set(id, run);
  if (payload === "dead") throw new FailedForGood(`secret ${id} ${run}`);
  if (payload === "parked") throw new OutcomeUnknown(`secret ${id} ${run}`);
}

const stack = new AsyncDisposableStack();
afterAll(() => stack.disposeAsync());

async function start(journalIds: "readable" | "hashed") {
  const cell = stack.use(await EmbeddedCell.open());
  const files = { adminTokenFile: join(cell.path, "admin"), clientTokenFile: join(cell.path, "client") };
  await Bun.write(files.adminTokenFile, adminToken);
  await Bun.write(files.clientTokenFile, clientToken);
  const tasks = tasksOf(
    { execute, effectSettleMs: 0 },
    { topic: "checked", execute, effectSettleMs: 0, retry: { attempts: 1, delaysMs: [] }, check: findsOnlySuccesses },
  );
  for (const { topic } of tasks) await cell.produce(topic, []);
  const node = `http://${(await cell.start(tasks, { httpListen: LOCAL, journalIds, ...files })).httpAddress}`;
  const client = createClient({ node, clientToken, timeoutMs: 60_000 });
  stack.defer(() => client.close());
  return { node, client };
}

const [{ node, client }, hashed] = await Promise.all([start("readable"), start("hashed")]);

function request(path: string, body?: object): Promise<Response> {
  const headers = { "content-type": "application/json", authorization: `Bearer ${adminToken}` };
  return fetch(node + path, { headers, ...(body && { method: "POST", body: JSON.stringify(body) }) });
}

test.concurrent.each([
  ["dead", "FailedForGood: secret dead 1"],
  ["parked", "OutcomeUnknown: secret parked 1"],
  ["executed", undefined],
] as const)("of calls that share a request about a %s task, only those that ask get an error", async (id, error) => {
  const waits = Promise.all([client.wait("orders", id, WITH_ERROR), client.wait("orders", id)]);
  await client.send("orders", id, { id });
  const result = { outcome: id, text: expect.not.stringContaining("secret") };
  expect(await waits).toStrictEqual([{ ...result, ...(error && { error }) }, result]);
  const status = { state: id, progress: null };
  const statuses = await Promise.all([client.status("orders", id, WITH_ERROR), client.status("orders", id)]);
  expect(statuses).toStrictEqual([{ ...status, ...(error && { error }) }, status]);
});

test.concurrent("the routes give an error only to a request that asks for it", async () => {
  await client.wait("orders", (await client.send("orders", "dead", { id: "wire" })).id);
  for (const path of ["/tasks/status", "/tasks/results"]) {
    const ask = (more: object) => request(path, { topic: "orders", ids: ["wire"], ...more });
    expect(await (await ask(WITH_ERROR)).text()).toContain('"error":"FailedForGood: secret wire 1"');
    expect(await (await ask({})).text()).not.toContain("secret");
    expect(await (await ask({ withError: "yes" })).text()).toContain("withError: expected true or false");
  }
  const history = await (await request("/history")).text();
  expect([history.includes("wire"), history.includes("secret")]).toEqual([true, false]);
});

test.concurrent(
  "a task that dies again has its new error, and a later check does not hide that of the run",
  async () => {
    for (const run of [1, 2]) {
      await client.send("orders", "dead", { id: "again" });
      await waitUntil("the run", () => runs.get("again") === run, 60_000);
      expect((await client.wait("orders", "again", WITH_ERROR)).error).toBe(`FailedForGood: secret again ${run}`);
    }
    await client.send("checked", "parked", { id: "asked" });
    const error = "OutcomeUnknown: secret asked 1";
    expect(await client.wait("checked", "asked", WITH_ERROR)).toMatchObject({ outcome: "dead", error });
  },
);

test.concurrent(
  "a dead id whose other record is delayed has the error in its wait, and not in its status",
  async () => {
    await client.send("orders", "dead", { id: "planned", runAt: Date.now() + 3_600_000 });
    await client.send("orders", "dead", { id: "planned" });
    expect((await client.wait("orders", "planned", WITH_ERROR)).error).toBe("FailedForGood: secret planned 1");
    expect(await client.status("orders", "planned", WITH_ERROR)).toStrictEqual({ state: "delayed", progress: null });
  },
);

test.concurrent("a payload that cannot be decoded has its error at once", async () => {
  await client.send("orders", new TextEncoder().encode("{"), { id: "garbled" });
  expect(await client.wait("orders", "garbled", WITH_ERROR)).toMatchObject({ error: expect.stringContaining("JSON") });
});

test.concurrent("an id that is parked again without a run keeps its error", async () => {
  await client.wait("orders", (await client.send("orders", "parked", { id: "twice" })).id);
  await client.send("orders", "parked", { id: "twice" });
  const countRows = async () => (await (await request("/history")).text()).split('"taskId":"twice"').length - 1;
  await waitUntil("the second row", async () => (await countRows()) === 2, 20_000, 100);
  const errorOf = async () => (await client.wait("orders", "twice", WITH_ERROR)).error;
  await waitUntil("the dead letter's entry", async () => (await errorOf()) !== undefined, 20_000, 100);
  expect([await errorOf(), runs.get("twice")]).toEqual(["OutcomeUnknown: secret twice 1", 1]);
});

test.concurrent("with hashed ids, the error is the class that the journal has", async () => {
  await hashed.client.send("orders", "dead", { id: "hashed" });
  for (const ask of [hashed.client.wait, hashed.client.status])
    expect((await ask("orders", "hashed", WITH_ERROR)).error).toBe("FailedForGood");
});

test.concurrent("bad options are refused, but an index from ids.map is not", async () => {
  for (const ask of [client.wait, client.status]) {
    const refusal = (options: object) => ask("orders", "a", options).catch(String);
    expect(await refusal({ withError: 1 })).toContain("withError: expected true or false, got 1");
    expect(await refusal({ withErrors: true })).toContain('withError, got "withErrors"');
  }
  const statuses = await Promise.all(["x", "y"].map(client.status.bind(null, "orders")));
  expect(statuses.map(({ state }) => state)).toEqual(["unknown", "unknown"]);
});
