/** R23b: a module without a check says "nothing happened" if no connection was made, and never after its request has left. */
import { afterAll, describe, expect, test } from "bun:test";
import dns from "node:dns";
import { once } from "node:events";
import { createServer, type Server, type ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { AttemptResult } from "../../../../src/core/protocol/events.ts";
import type { TaskDefinition } from "../../../../src/definitions.ts";
import { Bench, record } from "../../../node/handlers/support.ts";
import { alsoInNodejs } from "../../../support/nodejs/same-tests.ts";
import { importIn, temporaryProject } from "../../../support/project.ts";
import { freePort } from "../../../support/servers/processes.ts";
import { codeOf, withAddresses, WITHOUT_SERVERS } from "./modules.ts";

/** These send requests, and park a task whose request has no answer. */
const PARKING = ["mail", "paid-call", "batched-requests", "bulk-api", "emails-example", "blind-webhooks-example"];

const { success, failure, threw } = AttemptResult;
const project = await temporaryProject("vouch-failed-requests");
const { lookup } = dns;
afterAll(async () => {
  dns.lookup = lookup;
  await project.remove();
});

// Bun has two addresses for localhost by itself. Node.js has them only on some machines.
const ADDRESSES = ["::1", "127.0.0.1"].map((address) => ({ address, family: address === "::1" ? 6 : 4 }));
dns.lookup = ((host: string, options: dns.LookupAllOptions, done: (...result: unknown[]) => void) =>
  host === "localhost" && options.all ? done(null, ADDRESSES) : lookup(host, options, done)) as typeof lookup;

/** Runs `count` tasks, ten at a time. */
async function outcomesOf(name: string, url: string, count = 1): Promise<number[]> {
  const module = WITHOUT_SERVERS[name]!;
  const code = withAddresses(codeOf(module), { url }).replace("patienceMs = 1_000", "patienceMs = 60_000");
  const exported: TaskDefinition[] = [(await importIn(project, `${crypto.randomUUID()}.ts`, code)).default].flat();
  const value = JSON.stringify(module.payload("sent-twice", url));
  const definitions = exported.filter(({ topic }) => topic === module.topic);
  await using bench = new Bench(definitions, { record: (_, offset) => record(offset, value) });
  const offsets = Array.from({ length: count }, (_, offset) => offset);
  const outcomes: number[] = [];
  for (let from = 0; from < count; from += 10) outcomes.push(...(await bench.outcomes(offsets.slice(from, from + 10))));
  return outcomes;
}

async function listen(server: Server): Promise<{ url: string } & Disposable> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, [Symbol.dispose]: () => server.close().closeAllConnections() };
}

const UNREACHABLE: Record<string, (port: number) => string> = {
  "refuses the connection": (port) => `http://127.0.0.1:${port}`,
  "refuses it at each of its addresses": (port) => `http://localhost:${port}`,
  // No query can hold a label of this length, so none is sent.
  "has no address": () => `http://${"a".repeat(70)}.invalid`,
};

const AFTER_THE_EFFECT: Record<string, (response: ServerResponse, server: Server) => unknown> = {
  "closes the connection": ({ socket }) => socket!.end(),
  "resets the connection": ({ socket }) => socket!.resetAndDestroy(),
  "ends, so that a second connection would be refused": (_, server) => server.close().closeAllConnections(),
  "redirects to a closed port": async (response) =>
    response.writeHead(303, { location: `http://127.0.0.1:${await freePort()}/` }).end(),
  "answers 502": (response) => response.writeHead(502).end(),
};

test("no other module parks a task whose request has no answer", () => {
  const parks = (code: string): boolean =>
    /\b(fetch|request)\(/.test(code) && !/\bcheck[(:]/.test(code) && !code.includes('onUnknown: "execute"');
  const names = Object.keys(WITHOUT_SERVERS).filter((name) => parks(codeOf(WITHOUT_SERVERS[name]!)));
  expect(names.filter((name) => !PARKING.includes(name))).toEqual([]);
});

describe.each(PARKING)("%s:", (name) => {
  test.each(Object.entries(UNREACHABLE))("the task is retried if the service %s", async (_, urlOf) => {
    expect(await outcomesOf(name, urlOf(await freePort()))).toEqual([failure]);
  });

  test.each(Object.entries(AFTER_THE_EFFECT))("it is in doubt if the service takes it, and %s", async (_, fault) => {
    let posts = 0;
    const server: Server = createServer((request, response) => {
      if (request.method === "GET") response.end();
      else request.resume().on("end", () => (posts++, fault(response, server)));
    });
    using service = await listen(server);
    await (await fetch(service.url)).text(); // other code of the application leaves a connection to reuse
    expect([await outcomesOf(name, service.url), posts]).toEqual([[threw], 1]);
  });

  test("all 59 tasks arrive at a service that closes idle connections", async () => {
    // The worst timing: the service closes each idle connection just when the next request is on its way.
    const used = new WeakSet<Socket>();
    let bodies = "";
    using service = await listen(
      createServer((request, response) => {
        if (used.has(request.socket)) return void request.socket.destroy();
        used.add(request.socket);
        request.on("data", (chunk) => (bodies += chunk)).on("end", () => response.end("done"));
      }),
    );
    // Other code leaves a connection too. The `fetch` of Node.js has no option that avoids it.
    if (process.versions["bun"] !== undefined) await (await fetch(service.url)).text();
    expect(await outcomesOf(name, service.url, 59)).toEqual(Array(59).fill(success));
    expect(bodies.match(/sent-twice/g)).toHaveLength(59);
  });
});

test("a paid call whose answer breaks off is in doubt", async () => {
  using service = await listen(createServer((_, response) => response.write("half", () => response.socket!.end())));
  expect(await outcomesOf("paid-call", service.url)).toEqual([threw]);
});

alsoInNodejs(import.meta.path);
