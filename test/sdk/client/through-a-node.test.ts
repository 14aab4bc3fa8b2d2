import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { type ClientOptions, createClient, type SendError } from "../../../src/sdk/client/index.ts";
import { clientSettings } from "../../../src/sdk/client/options.ts";
import { Nodes } from "../../../src/sdk/client/nodes.ts";
import type { Task } from "../../../src/definitions.ts";
import { runHere } from "../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";
import { runInNode } from "./in-node.ts";

const adminToken = "a-token-for-this-test-0123456789abcdef";
const ran: Task<unknown>[] = [];
const execute = (task: Task<unknown>): void => void ran.push(task);
const runsOf = (id: string): Task<unknown>[] => ran.filter((task) => task.id === id);
const failureOf = (sent: Promise<unknown>) =>
  sent.then(
    () => null,
    (error: SendError) => error,
  );

const cell = await EmbeddedCell.open();
afterAll(() => cell[Symbol.asyncDispose]());
for (const topic of ["orders", "keyed"]) await cell.produce(topic, [], 2);
const adminTokenFile = join(cell.path, "token");
await Bun.write(adminTokenFile, adminToken);
const tasks = tasksOf({ execute }, { topic: "keyed", taskId: "key", execute }, { topic: "absent", execute });
const node = `http://${(await cell.start(tasks, { httpListen: LOCAL, adminTokenFile })).httpAddress}`;
const clientWith = (more: ClientOptions = {}) => createClient({ node, adminToken, ...more });

test.each(["esm", "cjs"] as const)("a program in Node.js (%s) sends, asks, and ends", async (format) => {
  const program = `
    const client = createClient(${JSON.stringify({ node, adminToken })});
    const options = { id: "${format}", key: "anna", headers: { shop: "é" } };
    await Promise.all([client.send("orders", { cents: 5 }, options), client.send("orders", { cents: 5 }, options)]);
    while ((await client.task("${format}")).state !== "executed") await new Promise((go) => setTimeout(go, 50));
    const error = await client.send("order", {}).catch((error) => error);
    await client.close();
    return [typeof Bun, error instanceof SendError, error.message];`;
  expect(await runInNode(cell.path, format, program)).toEqual([
    "undefined",
    true,
    expect.stringMatching(/is not stored: .* no topic order in this cell \(it has absent, keyed, orders\)/),
  ]);
  const seen = runsOf(format).map((task) => [task.payload, String(task.key), task.header("shop")]);
  expect(seen).toEqual([[{ cents: 5 }, "anna", "é"]]);
});

test("in Node.js, a cancel works right after the send, can be repeated, and is too late after a run [long]", async () => {
  const program = `
    const { send, cancel, close } = createClient(${JSON.stringify({ node, adminToken })});
    const [late, now] = [await send("orders", 1, { runAt: Date.now() + 3_600_000 }), await send("orders", 1)];
    const ends = [await cancel("orders", late.id), await cancel("orders", late.id), await cancel("orders", now.id)];
    await close();
    return ends.map(({ outcome }) => outcome);`;
  expect(await runInNode(cell.path, "esm", program)).toEqual(["cancelled", "cancelled", "too-late"]);
});

test("behind basic authentication, the client and the commands take the proxy's password from the URL", async () => {
  using proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ url, method, headers, body }) =>
      headers.get("authorization") === `Basic ${Buffer.from("ops:hush@é%").toBase64()}`
        ? fetch(url.replace(/^.*?\/vouch/, node), { method, headers, body })
        : new Response(null, { status: 401, headers: { "www-authenticate": 'Basic realm="ops"' } }),
  });
  const urlWith = (password: string): string => `http://ops:${password}@${proxy.url.host}/vouch`;
  const run = (password: string, ...argv: string[]) =>
    runHere([...argv, "--admin-token-file", adminTokenFile], { VOUCH_NODE: urlWith(password) });
  const client = clientWith({ node: urlWith("hush%40é%") });
  await client.send("orders", 1, { id: "proxied" });
  await client.close();
  for (const argv of [
    ["list", "--state", "finished"],
    ["status", "--json"],
    ["resume", "orders"],
  ]) {
    const { code, out, err } = await run("hush%40é%", ...argv);
    expect([code, out + err]).toEqual([0, expect.not.stringContaining("hush")]);
  }
  expect((await run("wrong", "list")).err).toStartWith(`${proxy.url.href}vouch: answered 401: a proxy expected`);
});

test("after a lost response and the loss of the node, the task runs once, under its generated id", async () => {
  let requests = 0;
  using lossy = Bun.serve({
    hostname: LOCAL.host,
    port: 0,
    async fetch(request) {
      const headers = { "content-type": "application/json", authorization: `Bearer ${adminToken}` };
      const answer = await fetch(`${node}/tasks`, { method: "POST", headers, body: await request.text() });
      return ++requests === 1 ? new Response("<h1>Bad Gateway</h1>", { status: 502 }) : answer;
    },
  });
  using gone = Bun.serve({ hostname: LOCAL.host, port: 0, fetch: () => new Response("", { status: 504 }) });
  const { id } = await clientWith({ node: [gone.url, lossy.url] }).send("orders", "twice");
  const ends = async () => (await clientWith().task(id)).records.map(({ state }) => state).toSorted();
  await until(async () => (await Bun.sleep(50), Bun.deepEquals(await ends(), ["duplicate", "executed"])));
  expect([requests, runsOf(id).length]).toEqual([2, 1]);

  const [url, timeoutMs] = [gone.url, 100];
  expect(await failureOf(clientWith({ node: url, timeoutMs }).send("orders", 1))).toMatchObject({ mayBeStored: true });
});

test("after a gateway's 503 in JSON, the task may be stored", async () => {
  using gateway = Bun.serve({
    hostname: LOCAL.host,
    port: 0,
    fetch: () => Response.json({ error: "Service Unavailable" }, { status: 503 }),
  });
  const nodes = new Nodes(clientSettings({ node: gateway.url, adminToken }));
  expect(await failureOf(nodes.requestOnce({ path: "tasks", body: {}, read: () => true }))).toMatchObject({
    mayBeStored: true,
  });
});

test("the route keeps the digits of each number in a value", async () => {
  const value = '{"wei":1234567890123456789012345,"id":9007199254740993,"rate":0.12345678901234567891,"n":[1.0,2]}';
  const response = await fetch(`${node}/tasks`, {
    method: "POST",
    headers: { "content-type": "application/json", authorization: `Bearer ${adminToken}` },
    body: `{"topic":"orders","tasks":[{"id":"digits","runAt":1700000000000.0,"value":${value}},{"id":"wei","value":${10n ** 24n + 1n}}]}`,
  });
  expect(await response.json()).toEqual({ ids: ["digits", "wei"] });
  await until(() => runsOf("digits").length + runsOf("wei").length === 2);
  expect([String(runsOf("digits")[0]!.value), runsOf("wei")[0]!.payload]).toEqual([value, 10n ** 24n + 1n]);
});

test("a topic's own taskId names the task, and a task that does not fit it fails alone", async () => {
  const { send } = clientWith();
  const [fits, lacksKey, otherId] = await Promise.all([
    send("keyed", 1, { key: "k1" }),
    failureOf(send("keyed", 2)),
    failureOf(send("keyed", 3, { key: "k3", id: "x" })),
  ]);
  expect(fits).toEqual({ id: "k1" });
  expect(lacksKey).toMatchObject({ mayBeStored: false, message: expect.stringContaining("the record has no key") });
  expect(otherId).toMatchObject({
    mayBeStored: false,
    message: expect.stringContaining('finds, "k3", or none, got "x"'),
  });
  await until(() => runsOf("k1").length === 1);
});

test("without the token, a send fails at once and says why", async () => {
  expect(await failureOf(clientWith({ adminToken: undefined }).send("orders", 1))).toMatchObject({
    code: "refused",
    mayBeStored: false,
    message: expect.stringContaining("adminToken"),
  });
});

test("the first send creates a topic of the cell in the embedded log", async () => {
  const { id } = await clientWith({ adminToken: () => `${adminToken}\n` }).send("absent", 1);
  await until(() => runsOf(id).length === 1);
});

test("a task that is due within --retry-in-place-ms and was sent twice is cancelled with both records", async () => {
  const client = clientWith();
  const options = { id: "undo", runAt: Date.now() + 29_000 };
  await client.send("orders", 1, options);
  await client.send("orders", 1, options);
  expect(await client.cancel("orders", "undo")).toMatchObject({ outcome: "cancelled" });
  const cancelled = async () => (await client.task("undo")).records.filter(({ state }) => state === "cancelled");
  await until(async () => (await Bun.sleep(50), (await cancelled()).length >= 2));
  expect([(await cancelled()).length, runsOf("undo")]).toEqual([2, []]);
});

test("cancelled tasks do not run when their time has come, and the others do [long]", async () => {
  const client = clientWith();
  const runAt = Date.now() + 20_000;
  const ids = Array.from({ length: 40 }, (_, i) => `soon-${i}`);
  await Promise.all(
    ids.map(async (id, i) => {
      for (let sends = 0; sends <= i % 3; sends++) await client.send("orders", 1, { id, runAt });
      if (i % 2 === 0) expect(await client.cancel("orders", id)).toMatchObject({ outcome: "cancelled" });
    }),
  );
  await client.send("orders", 1, { id: "after", runAt: runAt + 2_000 });
  while (runsOf("after").length === 0) await Bun.sleep(100);
  expect(ids.map((id) => runsOf(id).length)).toEqual(ids.map((_, i) => i % 2));
});

test("a task that nobody sent is unknown", async () => {
  const client = clientWith();
  expect((await client.task("nobody")).state).toBe("unknown");
});

test("a task that nobody sent cannot be cancelled [long]", async () => {
  expect(await clientWith().cancel("orders", "nobody")).toMatchObject({ outcome: "not-found" });
});

test("the route takes JSON from any program, has no limit of rate, and names a wrong field", async () => {
  const headers = { "content-type": "application/json", authorization: `Bearer ${adminToken}` };
  const post = async (...tasks: unknown[]): Promise<unknown[]> => {
    const body = JSON.stringify({ topic: "orders", tasks });
    const response = await fetch(`${node}/tasks`, { method: "POST", headers, body });
    return [response.status, await response.json()];
  };
  const answers = await Promise.all(Array.from({ length: 250 }, (_, i) => post({ id: `p${i}`, value: { i } })));
  expect(answers).toEqual(answers.map((_, i) => [200, { ids: [`p${i}`] }]));
  const refusal = (text: string) => [400, { error: expect.stringContaining(text), mayBeStored: false }];
  expect(await post()).toEqual(refusal("tasks: expected a list of 1 to 10000, got 0"));
  expect(await post({ value: 1 }, { id: "a" })).toEqual(
    refusal("tasks[1]: expected one of value, text, base64, got none"),
  );
  expect(await post({ payload: 1 })).toEqual(refusal('got "payload"'));
  expect(await post({ base64: "a b" })).toEqual(refusal("expected base64"));
});

test.each([
  ["/tasks", 4_000_000],
  ["/actions", 1_048_576],
  ["/tasks/results", 1_048_576],
  ["/tasks/status", 262_144],
])("%s says that it takes %d bytes, however large the body is and however it comes", async (path, bytesMax) => {
  const headers = { "content-type": "application/json", authorization: `Bearer ${adminToken}` };
  const post = (body: Blob | ReadableStream) => fetch(node + path, { method: "POST", headers, body });
  expect((await post(new Blob([" ".repeat(bytesMax)]))).status).toBe(400);
  for (const length of [bytesMax + 1, 10_000_000]) {
    const whole = new Blob([" ".repeat(length)]);
    for (const body of [whole, whole.stream().pipeThrough(new TransformStream())]) {
      const response = await post(body);
      const error = `the body: expected at most ${bytesMax} bytes, got ${length}`;
      expect([response.status, await response.json()]).toEqual([413, { error }]);
    }
  }
});
