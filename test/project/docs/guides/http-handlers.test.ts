import { expect, test } from "bun:test";
import { EventEmitter, once } from "node:events";
import type { Server } from "node:http";
import type { AddressInfo } from "node:net";
// @ts-expect-error -- the package has no types
import express from "express";
import fastify from "fastify";
import { httpTasks, type Task } from "../../../../src/definitions.ts";
import { createHandler } from "../../../../src/sdk/http/index.ts";
import { createClient } from "../../../../src/sdk/client/index.ts";
import { startTestCell, type TestCell } from "../../../../src/sdk/testing/index.ts";
import { VOUCH } from "../../../support/program.ts";
import { freePort, startProcess, temporaryFolder } from "../../../support/servers/processes.ts";
import { until } from "../../../support/until.ts";
import { example, keysOf, run } from "./examples.ts";
import { respond, startStandIn } from "./stand-in.ts";

const SECRET = "0123456789abcdef";
const OPTIONS = { timeoutMs: 120_000 };
/** The blocks' `process`, so that no variable or listener of this process changes. */
const fakeProcess = () => Object.assign(new EventEmitter(), { env: { BILLING_TOKEN: SECRET, TASKS_SECRET: SECRET } });
const urlOf = (server: Server): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
const MODULE = example("http-handlers", "httpTasks({");

/** Starts the page's task module, with one URL for handler and check. */
async function startCellFor(url: string): Promise<TestCell> {
  const code = MODULE.replaceAll(/https:\/\/billing\.internal\/\w+/g, `${url}/vouch`);
  return startTestCell((await run(code, { process: fakeProcess() })).default, OPTIONS);
}

function paymentsWith(execute: (task: Task<unknown>) => unknown) {
  return { topic: "payments", onUnknown: "park", execute, check: () => "executed" as const } as const;
}

test("the command posts each task to the service", async () => {
  const posted = Promise.withResolvers<unknown[]>();
  using service = startStandIn(async (request) => {
    if (request.method === "GET") return new Response("executed");
    posted.resolve([new URL(request.url).pathname, request.headers.get("idempotency-key"), await request.text()]);
    return respond(200);
  });
  await using folder = await temporaryFolder("vouch-guide");
  const address = `127.0.0.1:${await freePort()}`;
  const code = service.addressIn(example("http-handlers", "vouch run"), "http://127.0.0.1:8000");
  const script = `vouch() { exec "${VOUCH.join('" "')}" "$@" --http-listen ${address} --peer-listen 127.0.0.1:0; }\n${code}`;
  await using node = startProcess("vouch", ["sh", "-ec", script], { cwd: folder.path });
  const client = createClient({ node: `http://${address}`, timeoutMs: 120_000 });
  await client.send("payments", { cents: 5 }, { id: "order-1" }).finally(() => client.close());
  expect(await posted.promise, node.output()).toEqual(["/payments", "payments/order-1", '{"cents":5}']);
});

test("the service's status decides how a task goes on", async () => {
  const seen = new Set<string>();
  using service = startStandIn(async (request) => {
    if (request.headers.get("authorization") !== `Bearer ${SECRET}`) return respond(422);
    if (request.method === "GET") return new Response("executed");
    const status = await request.text();
    if (seen.has(status)) return respond(200);
    seen.add(status);
    return respond(Number(status));
  });
  await using cell = await startCellFor(service.url);
  const expected = [
    { statuses: [200, 202], result: "executed", attempts: 1 },
    { statuses: [429, 401, 403, 404, 405, 410, 421, 425, 426], result: "executed", attempts: 2 },
    { statuses: [408, 409, 499, 500, 503, 303], result: "checked", attempts: 1 },
    { statuses: [422, 400], result: "dead", attempts: 1 },
  ];
  const cases = expected.flatMap(({ statuses, ...outcome }) => statuses.map((id) => ({ id: String(id), ...outcome })));
  const tasks = cases.map(({ id }) => ({ id, payload: Number(id) }));
  await cell.sendMany("payments", tasks);
  const outcomes = await cell.settle();
  expect(cases.map(({ id }) => outcomes.find((outcome) => outcome.id === id))).toMatchObject(cases);
});

test("a headers function is called for each request, and nothing is sent while it throws", async () => {
  const tokens: (string | null)[] = [];
  using service = startStandIn(({ headers }) => respond(tokens.push(headers.get("authorization")) === 1 ? 401 : 200));
  let calls = 0;
  const fetchToken = (): Promise<number> =>
    ++calls === 1 ? Promise.reject(new Error("down")) : Promise.resolve(calls);
  const keys = await keysOf(example("http-handlers", "fetchToken"), { fetchToken });
  const tasks = httpTasks({ topic: "payments", execute: service.url, onUnknown: "park", ...keys });
  await using cell = await startTestCell(tasks, OPTIONS);
  expect(await cell.run("payments", 1)).toMatchObject({ result: "executed" });
  expect(tokens).toEqual(["Bearer 2", "Bearer 3"]);
});

test("createHandler runs a task, and on SIGTERM the server listens until that task has ended", async () => {
  const [began, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const tasks = paymentsWith(() => (began.resolve(), mayEnd.promise));
  const process = fakeProcess();
  const code = example("http-handlers", "createServer").replace("listen(8000)", 'listen(0, "127.0.0.1")');
  const { handler, server } = await run(code, { tasks, process });
  await run(example("http-handlers", "SIGTERM"), { handler, server, process });
  await until(() => server.listening);
  await using cell = await startCellFor(urlOf(server));
  const outcome = cell.run("payments", 1);
  await began.promise;
  process.emit("SIGTERM");
  await Bun.sleep(50);
  expect(server.listening).toBe(true);
  mayEnd.resolve();
  expect(await outcome).toMatchObject({ result: "executed", attempts: 1 });
  await until(() => !server.listening);
});

async function startExpress(handler: unknown): Promise<Server> {
  const app = express();
  await run(example("http-handlers", "express.json()"), { app, express, handler });
  const server = app.listen(0, "127.0.0.1");
  await once(server, "listening");
  return server;
}

async function startFastify(handler: unknown): Promise<Server> {
  const app = fastify();
  await run(example("http-handlers", "onRequest"), { app, handler });
  await app.listen({ host: "127.0.0.1", port: 0 });
  return app.server;
}

test.each([
  ["Express", startExpress],
  ["Fastify", startFastify],
])("in %s, a payload of 200 kB with a large integer arrives whole", async (_, start) => {
  const payloads: unknown[] = [];
  const tasks = paymentsWith(({ payload }) => void payloads.push(payload));
  const server = await start(createHandler(tasks, { secret: SECRET }));
  using _closing = { [Symbol.dispose]: () => server.close().closeAllConnections() };
  await using cell = await startCellFor(urlOf(server));
  const payload = { id: 2n ** 60n + 1n, text: "a".repeat(200_000) };
  expect(await cell.run("payments", payload)).toMatchObject({ result: "executed" });
  expect(payloads).toEqual([payload]);
});
