import { describe, expect, test } from "bun:test";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { trace } from "@opentelemetry/api";
import * as fc from "fast-check";
import { z } from "zod";
import { toIdempotencyKey } from "../../../src/tasks/http/headers.ts";
import { classifyThrown, findServiceFailure } from "../../../src/tasks/errors/outcome-errors.ts";
import { freePorts } from "../../../src/cli/demo/cell.ts";
import { FailedForGood, FencingToken, httpTasks } from "../../../src/definitions.ts";
import type { HttpTaskDefinition, Task, TaskContext, TaskDefinition } from "../../../src/definitions.ts";
import { describeError } from "../../../src/util/errors.ts";
import type { TaskRecord } from "../../../src/backends/task-log/task-log.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { TaskMaker } from "../../../src/tasks/decoding/task-maker.ts";
import { OtelSdk, TRACEPARENT } from "../../support/otel-sdk.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { rawService, reply } from "./raw-service.ts";

const ROOT = join(import.meta.dir, "../../..");
const TOKEN = new FencingToken(3, 17);
const SECRET = "s3cret-s3cret";

interface Given {
  readonly value?: Buffer | null;
  readonly headers?: Readonly<Record<string, string | Buffer>>;
  readonly signal?: AbortSignal;
  readonly token?: FencingToken;
}

function tasksAt(execute: string, more: Partial<HttpTaskDefinition> = {}): TaskDefinition {
  return httpTasks({ topic: "payments", execute, onUnknown: "park", ...more });
}

/** The arguments that a node would give. */
function callOf(exported: TaskDefinition, given: Given = {}): [Task<unknown>, TaskContext] {
  const { value = Buffer.from("{}"), signal = new AbortController().signal } = given;
  const texts = Object.entries({ "task-id": "order-1", ...given.headers });
  const headers = Object.fromEntries(texts.map(([name, text]) => [name, Buffer.from(text)]));
  const record = { offset: 0, key: null, value, headers, timestampMs: 0 } as TaskRecord;
  const task = new TaskMaker(resolveTasks([{ name: "test", exported }])[0]!, 0, "x").make(record) as Task<unknown>;
  return [task, { signal, token: given.token ?? TOKEN, attempt: 1, isLastAttempt: false, log: console }];
}

/** How a node understands the attempt. `pauseMs`: the service is down or busy, and this is the pause. */
async function attempt(
  tasks: TaskDefinition,
  given?: Given,
): Promise<{ end: string; pauseMs?: number; text?: string }> {
  const call = callOf(tasks, given);
  try {
    await tasks.execute(...call);
    return { end: "done" };
  } catch (thrown) {
    const end = classifyThrown(thrown, false);
    expect(classifyThrown(thrown, true)).toBe(end);
    expect(Bun.inspect(thrown).replace(/^ *\d+ \|.*$/gm, "")).not.toContain(SECRET);
    const names = { failed: "nothing happened", "failed-for-good": "dead", threw: "unknown" };
    const pauseMs = findServiceFailure(thrown)?.retryAfterMs ?? null;
    return { end: names[end], ...(pauseMs !== null && { pauseMs }), text: describeError(thrown) };
  }
}

async function check(tasks: TaskDefinition, given?: Given): Promise<string> {
  return Promise.resolve(tasks.check!(...callOf(tasks, given))).catch((error) => `no answer: ${describeError(error)}`);
}

describe("the response to a POST", () => {
  test.each([
    [404, "failed", true],
    [405, "failed", true],
    [400, "failed-for-good", false],
    [422, "failed-for-good", false],
  ])("the status %d ends its attempt as %s, and can slow its topic: %p", async (status, end, slows) => {
    using service = await rawService(() => reply(status));
    const tasks = tasksAt(service.url);
    const thrown = await Promise.resolve(tasks.execute(...callOf(tasks))).catch((error) => error);
    expect([classifyThrown(thrown, false), findServiceFailure(thrown) !== null]).toEqual([end, slows]);
  });

  test("every status has the meaning of the table, with and without Retry-After, and is asked for once", async () => {
    let next = "";
    using service = await rawService(() => next);
    const tasks = tasksAt(service.url);
    const statuses = [200, 201, 202, 204, 299, 300, 301, 302, 303, 304, 307, 308, 400, 401, 402, 403, 404, 405, 407];
    statuses.push(408, 409, 410, 413, 421, 422, 425, 426, 429, 451, 499, 500, 501, 502, 503, 504, 599);
    for (const waits of [false, true]) {
      const ends: Record<string, number[]> = {};
      for (const status of statuses) {
        next = reply(status, "", [`Location: ${service.url}/other`, ...(waits ? ["Retry-After: 7"] : [])]);
        const { end, pauseMs } = await attempt(tasks);
        (ends[pauseMs === undefined ? end : `${end}, ${pauseMs} ms`] ??= []).push(status);
      }
      expect(ends).toEqual({
        done: [200, 201, 202, 204, 299],
        ...(waits
          ? { "nothing happened, 7000 ms": [401, 403, 404, 405, 407, 410, 421, 425, 426, 429, 503] }
          : { "nothing happened, 0 ms": [401, 403, 404, 405, 407, 410, 421, 425, 426, 429] }),
        [`unknown, ${waits ? 7_000 : 0} ms`]: [409],
        dead: [400, 402, 413, 422, 451],
        unknown: [300, 301, 302, 303, 304, 307, 308, 408, 499, 500, 501, 502, ...(waits ? [] : [503]), 504, 599],
      });
    }
    expect(service.requests).toHaveLength(2 * statuses.length);
  });

  test("a 502 and a broken connection are an outage, and a 500 is none", async () => {
    const answers = [reply(502), null, reply(500)];
    using service = await rawService((_, socket) => answers.shift() ?? socket.destroy());
    const tasks = tasksAt(service.url);
    const isOutage = async (): Promise<boolean> =>
      findServiceFailure(await Promise.resolve(tasks.execute(...callOf(tasks))).catch((error: unknown) => error)) !==
      null;
    expect([await isOutage(), await isOutage(), await isOutage()]).toEqual([true, true, false]);
  });

  test.each<[string, (socket: Socket) => unknown, string]>([
    ["a 200 whose body breaks off", (socket) => socket.end(reply(200, "whole").slice(0, -2)), "done"],
    ["a 200 whose body never ends", () => reply(200, "whole").slice(0, -2), "done"],
    ["a 200 with a wrong encoding", () => reply(200, "plain", ["Content-Encoding: gzip"]), "done"],
    ["a 422 whose body never ends", () => reply(422, "whole").slice(0, -2), "dead"],
    ["a 500 that speaks of a refused connection", () => reply(500, "connect ECONNREFUSED; 429"), "unknown"],
    ["a 503 with a Retry-After that is no time", () => reply(503, "", ["Retry-After: soon"]), "unknown"],
    ["a head that breaks off", (socket) => socket.end("HTTP/1.1 200 OK\r\nCont"), "unknown"],
    ["no HTTP", () => "220 this is a mail server\r\n\r\n", "unknown"],
    ["a reset", (socket) => socket.resetAndDestroy(), "unknown"],
  ])("%s", async (_, answer, end) => {
    using service = await rawService((__, socket) => answer(socket));
    expect((await attempt(tasksAt(`${service.url}/?key=${SECRET}`))).end).toBe(end);
    expect(service.requests).toHaveLength(1);
  });

  test("an abort ends a request without a response, and after an abort nothing is sent", async () => {
    const controller = new AbortController();
    using service = await rawService(() => controller.abort());
    expect((await attempt(tasksAt(service.url), controller)).end).toBe("unknown");
    await attempt(tasksAt(service.url), controller);
    expect(service.requests).toHaveLength(1);
  });

  test("an error quotes the start of the body, without control characters and secrets", async () => {
    using service = await rawService(({ headers, url }) =>
      reply(400, `\u001b[2J bad\n${headers["authorization"]} ${url.search} ${"x".repeat(1e6)}`),
    );
    const tasks = tasksAt(`${service.url}/pay?key=${SECRET}%2F2`, { headers: { authorization: `Bearer ${SECRET}` } });
    const { text } = await attempt(tasks);
    expect(text).toStartWith(`POST ${service.url} answered 400: \\u001b[2J bad Bearer [hidden] ?… xx`);
    expect(text).toEndWith("x…");
    expect(text!.length).toBeLessThan(400);
  });
});

describe("connections", () => {
  test.each(["end", "resetAndDestroy"] as const)(
    "a POST is not repeated if its reused connection breaks with %s",
    async (how) => {
      let breaks = false;
      using service = await rawService((_, socket) => (breaks ? socket[how]() : reply(200)));
      const tasks = tasksAt(service.url, { check: service.url });
      await attempt(tasks);
      breaks = true;
      expect((await attempt(tasks)).end).toBe("unknown");
      expect(service.requests.map(({ connection }) => connection)).toEqual([1, 1]);
    },
  );

  test("without a check, no request takes a connection that was idle", async () => {
    using service = await rawService(() => reply(200));
    await attempt(tasksAt(service.url, { check: service.url }));
    await attempt(tasksAt(service.url));
    await attempt(tasksAt(service.url));
    expect(service.requests.map(({ connection }) => connection)).toEqual([1, 2, 3]);
  });

  test("a refused connection means that nothing happened", async () => {
    const url = `http://127.0.0.1:${freePorts(1)[0]}/pay`;
    expect(await attempt(tasksAt(`${url}?key=${SECRET}`))).toEqual({
      end: "nothing happened",
      pauseMs: 0,
      text: `POST ${new URL(url).origin} got no connection: ECONNREFUSED`,
    });
  });

  test("Bun and Node.js: an untrusted certificate is no connection, any other error of TLS is unknown, and no proxy is used", async () => {
    const folder = await temporaryFolder("vouch-http-tasks");
    const [key, cert] = [join(folder.path, "key.pem"), join(folder.path, "cert.pem")];
    await Bun.$`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1 -keyout ${key} -out ${cert}`.quiet();
    let relayed: Socket | undefined;
    let garbled = 0;
    using secure = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      tls: { key: Bun.file(key), cert: Bun.file(cert) },
      fetch(request) {
        if (!request.url.endsWith("/garbled")) return new Response("");
        garbled++;
        relayed!.end("these bytes are no record of TLS");
        return new Response("");
      },
    });
    const relay = createServer((outer) => {
      relayed = outer.on("error", () => undefined);
      const inner = connect(secure.port!, "127.0.0.1").on("error", () => undefined);
      outer.pipe(inner).pipe(outer);
    });
    await new Promise<void>((listening) => relay.listen(0, "127.0.0.1", listening));
    using plain = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("") });
    using proxy = await rawService(() => reply(404));
    using redirects = await rawService(() => reply(307, "", [`Location: ${plain.url.href}`]));
    const cases = [
      [plain.url.href, "done"],
      [secure.url.href, "done"],
      [redirects.url, "OutcomeUnknown"],
      [`http://127.0.0.1:${freePorts(1)[0]}`, "NothingHappened"],
      [`https://localhost:${secure.port}/?key=${SECRET}`, "NothingHappened"],
      [`https://127.0.0.1:${plain.port}`, "OutcomeUnknown"],
      [`https://127.0.0.1:${(relay.address() as AddressInfo).port}/garbled`, "OutcomeUnknown"],
    ];
    const entrypoints = [join(ROOT, "src/outside-bun.ts")];
    await Bun.build({ entrypoints, target: "node", outdir: folder.path, naming: "vouch.mjs" });
    const program = join(folder.path, "program.mjs");
    await Bun.write(
      program,
      `import { httpTasks } from "./vouch.mjs";
      const task = { reference: "t/1", value: Buffer.from("{}"), header: () => null };
      for (const execute of process.argv.slice(2)) {
        const run = httpTasks({ topic: "t", execute }).execute(task, { signal: new AbortController().signal, token: "1" });
        console.log(await run.then(() => "done", (error) => error.name + " " + error.message));
      }`,
    );
    const proxies = { HTTP_PROXY: proxy.url, http_proxy: proxy.url, HTTPS_PROXY: proxy.url, https_proxy: proxy.url };
    const env = { PATH: process.env["PATH"], NODE_EXTRA_CA_CERTS: cert, ...proxies };
    try {
      for (const runtime of [process.execPath, "node"]) {
        const out = await Bun.spawn([runtime, program, ...cases.map(([url]) => url!)], { env }).stdout.text();
        expect<string[] | null>(out.match(/^\w+/gm), `${runtime}\n${out}`).toEqual(cases.map(([, end]) => end!));
        expect(out).not.toContain(SECRET);
      }
      expect((await attempt(tasksAt(secure.url.href))).text).toEndWith("no connection: DEPTH_ZERO_SELF_SIGNED_CERT");
      expect([garbled, proxy.requests.length]).toEqual([2, 0]);
    } finally {
      relay.close();
      await folder.remove();
    }
  });
});

describe("the request", () => {
  test("its body is the record's value, in any format", async () => {
    using service = await rawService(() => reply(200));
    const values = [Buffer.from('\ufeff{ "n": 12345678901234567890 }\n'), Buffer.from([0, 0xff, 0xc3]), null];
    for (const value of values) await attempt(tasksAt(service.url), { value });
    await attempt(tasksAt(service.url, { decode: () => "another" }));
    expect(service.requests.map(({ body }) => body)).toEqual([
      values[0]!,
      values[1]!,
      Buffer.alloc(0),
      Buffer.from("{}"),
    ]);
    expect(service.requests[0]).toMatchObject({
      method: "POST",
      headers: { "idempotency-key": "payments/order-1", "vouch-fencing-token": String(TOKEN) },
    });
  });

  test("a schema guards the service, and a filter parses nothing", () => {
    const url = "http://127.0.0.1:8000";
    const guarded = tasksAt(url, { schema: z.object({ cents: z.number() }) });
    expect(callOf(guarded, { value: Buffer.from('{"cents":5}') })[0].payload).toEqual({ cents: 5 });
    expect(() => callOf(guarded)).toThrow("cents");
    expect(callOf(tasksAt(url, { filter: () => true }), { value: Buffer.from("<a/>") })[0].payload).toBeUndefined();
  });

  test("of the record's headers, only a usable content type and trace context are passed on", async () => {
    using service = await rawService(() => reply(200));
    const good = { "Content-Type": "text/csv", traceparent: TRACEPARENT, tracestate: "a=1", authorization: "mine" };
    await attempt(tasksAt(service.url), { headers: good });
    await attempt(tasksAt(service.url), { headers: { "content-type": "a\r\nb: c", traceparent: Buffer.from([0xff]) } });
    await attempt(tasksAt(service.url, { headers: { "Content-Type": "text/xml" } }), { headers: good });
    const names = ["content-type", "traceparent", "tracestate", "authorization"];
    expect(service.requests.map(({ headers }) => names.map((name) => headers[name]))).toEqual([
      ["text/csv", TRACEPARENT, "a=1", undefined],
      ["application/json", undefined, undefined, undefined],
      ["text/xml", TRACEPARENT, "a=1", undefined],
    ]);
  });

  test("the active span wins over the record's", async () => {
    using _ = new OtelSdk();
    using service = await rawService(() => reply(200));
    const { traceId, spanId } = await trace.getTracer("test").startActiveSpan("attempt", async (span) => {
      await attempt(tasksAt(service.url), { headers: { traceparent: TRACEPARENT } });
      return span.spanContext();
    });
    expect(service.requests[0]!.headers["traceparent"]).toBe(`00-${traceId}-${spanId}-01`);
  });

  test("a key is short and printable, and gives its reference back unless it is a digest", async () => {
    const unit = fc.constantFrom(
      "a",
      "%",
      "41",
      " ",
      "+",
      "/",
      ":",
      "\r\n",
      "\0",
      "é",
      "e\u0301",
      "😀",
      "\ud800",
      "\ufffd",
    );
    const references = new Map<string, string>();
    await fc.assert(
      fc.property(fc.string({ unit, maxLength: 80, size: "max" }), (id) => {
        const key = toIdempotencyKey(`t/${id}`);
        expect(key).toMatch(/^[!-~]{1,255}$/);
        if (!/^sha256:[\da-f]{64}$/.test(key)) expect(decodeURIComponent(key)).toBe(`t/${id}`);
        expect(references.get(key) ?? id).toBe(id);
        references.set(key, id);
      }),
      { numRuns: 500 },
    );
    const alike = ["\ud800", "\ud801", "\ufffd", `${"é".repeat(50)}1`, `${"é".repeat(50)}2`];
    expect(new Set(alike.map((id) => toIdempotencyKey(`t/${id}`))).size).toBe(alike.length);
  });

  test("services store keys, so their form never changes", () => {
    expect(["t/t@x7:3:17", "t/ü +%,\r\n", `t/${"a".repeat(254)}`].map(toIdempotencyKey)).toEqual([
      "t/t@x7:3:17",
      "t/%C3%BC%20%2B%25%2C%0D%0A",
      "sha256:b5e0c512c7a36e8ae0fecceb441a3fd2935b34fdbd4ad03933869f08b3a2ff7b",
    ]);
  });

  test("a function gives the headers of each request; if it fails, nothing is sent", async () => {
    using service = await rawService(() => reply(200, "executed"));
    let calls = 0;
    const headers = async ({ id }: Task<unknown>) => ({ authorization: `${id} ${++calls}` });
    const tasks = tasksAt(service.url, { check: service.url, headers });
    await attempt(tasks);
    await check(tasks);
    const withHeaders = (given: () => unknown) => attempt(tasksAt(service.url, { headers: given as never }));
    expect(await withHeaders(() => Promise.reject(new Error("timed out")))).toMatchObject({
      end: "nothing happened",
      pauseMs: 0,
    });
    expect((await withHeaders(() => Promise.reject(new FailedForGood("no such tenant")))).end).toBe("dead");
    expect((await withHeaders(() => ({ authorization: `${SECRET}\n` }))).end).toBe("nothing happened");
    expect(service.requests.map((request) => request.headers["authorization"])).toEqual(["order-1 1", "order-1 2"]);
  });
});

describe("the check", () => {
  test("it asks for the key of the POST, with a URL that no cache knows", async () => {
    using service = await rawService(() => reply(200, "executed"));
    const tasks = tasksAt(service.url, { check: `${service.url}/check?tenant=a#part` });
    const given = { headers: { "task-id": "ü a+b&c=d#%41\r\nx: y" } };
    await attempt(tasks, given);
    await check(tasks, given);
    await check(tasks, given);
    const [post, first, second] = service.requests;
    expect(Object.fromEntries(first!.url.searchParams)).toEqual({
      tenant: "a",
      idempotency_key: post!.headers["idempotency-key"]!,
      nonce: expect.any(String),
    });
    expect(first).toMatchObject({ method: "GET", headers: { "vouch-fencing-token": String(TOKEN) } });
    expect(first!.headers).not.toContainKey("idempotency-key");
    expect(second!.url.href).not.toBe(first!.url.href);
  });

  test("only 200 with one of three words is an answer", async () => {
    let next = "";
    using service = await rawService((_, socket) => socket.end(next.replace("\r\n", "\r\nConnection: close\r\n")));
    const answerTo = (text: string): Promise<string> => {
      next = text;
      return check(tasksAt(service.url, { check: service.url }));
    };
    for (const word of ["executed", "not-executed", "unknown"])
      for (const body of [word, `${word}\r\n`, `"${word}"`]) expect(await answerTo(reply(200, body))).toBe(word);
    const useless = [
      ...[202, 401, 404, 409, 500].map((status) => reply(status, "not-executed")),
      ...["", "ok", "not executed", '{"executed":false}', "<p>executed</p>"].map((body) => reply(200, body)),
      reply(302, "", [`Location: ${service.url}`]),
      reply(200, "executed: no").slice(0, -4),
      reply(200, `executed${" ".repeat(20_000)}?`),
    ];
    for (const text of useless) expect(await answerTo(text)).toStartWith("no answer: GET ");
  });
});

describe("behind round robin", () => {
  /** Runs the task as a node does, with a check after each POST. Returns the requests; only instance 0 is broken. */
  async function requestsUntilDone(instances: number, brokenCheck: string | null): Promise<string> {
    const seen: string[] = [];
    using service = await rawService(({ method }) => {
      const instance = seen.length % instances;
      seen.push(`${method} ${instance}`);
      if (instance > 0) return reply(200, "not-executed");
      return method === "POST" ? reply(500) : brokenCheck;
    });
    const tasks = tasksAt(service.url, { check: service.url });
    for (let posts = 0; posts < 5 && (await attempt(tasks)).end !== "done"; posts++) {
      const answer = await check(tasks);
      if (answer !== "not-executed") return `${seen.join(", ")}: ${answer}`;
    }
    return seen.join(", ");
  }

  test.each([
    ["agrees", reply(200, "not-executed")],
    ["fails", reply(502)],
    ["is silent", null],
  ])("the third POST reaches the other instance, if the second check %s", async (_, answer) => {
    expect(await requestsUntilDone(2, answer)).toBe("POST 0, GET 1, POST 0, GET 1, GET 0, POST 1");
  });

  test("with three instances, the second POST already reaches another one", async () => {
    expect(await requestsUntilDone(3, null)).toBe("POST 0, GET 1, POST 2");
  });

  test("a second check with another answer overrules the first", async () => {
    expect(await requestsUntilDone(2, reply(200, "executed"))).toEndWith("GET 1, GET 0: executed");
    expect(await requestsUntilDone(2, reply(409))).toMatch(/GET 1, GET 0: no answer: .* got 409$/);
  });

  test("a closing instance does not get each POST while the open one gets each probe", async () => {
    const closing = reply(503, "", ["Retry-After: 1", "Vouch-Closing: a"]);
    let count = 0;
    using service = await rawService(() => (count++ % 2 === 0 ? closing : reply(200)));
    const tasks = tasksAt(service.url);
    for (let i = 0; i < 3; i++) await attempt(tasks);
    expect(service.requests.map(({ method }) => method)).toEqual(["POST", "GET", "POST", "POST"]);
  });
});

test("after a closing handler has responded, only probes are sent until an open one responds", async () => {
  const closing = (status: number) => reply(status, "", ["Vouch-Closing: a"]);
  const answers = [closing(200), closing(400), null, reply(502), reply(400), reply(200), reply(200)];
  using service = await rawService((_, socket) => answers.shift() ?? socket.resetAndDestroy());
  const tasks = tasksAt(service.url);
  const ends: string[] = [];
  while (answers.length > 0) ends.push((await attempt(tasks)).end);
  expect(ends).toEqual(["done", ...Array(3).fill("nothing happened"), "done", "done"]);
  expect(service.requests.map(({ method }) => method).join(" ")).toBe("POST GET GET GET GET POST POST");
});

test("examples/python speaks the protocol, and refuses a request that comes after a newer check", async () => {
  const url = `http://127.0.0.1:${freePorts(1)[0]}`;
  const env = { ...process.env, SERVICE_URL: url };
  await using python = Bun.spawn(["python3", join(ROOT, "examples/python/service.py")], { env });
  await python.stdout.getReader().read();
  const tasks = tasksAt(`${url}/payments`, { check: `${url}/check` });
  const old = { headers: { "task-id": "Zahlung ü+1" }, value: Buffer.from('{"cents":5}') };
  const next = { ...old, token: new FencingToken(4, 1) };
  expect(await check(tasks, next)).toBe("not-executed");
  expect((await attempt(tasks, old)).text).toEndWith("409: this request is older than a check");
  expect((await attempt(tasks, next)).end).toBe("done");
  expect(await check(tasks, next)).toBe("executed");
  expect((await attempt(tasks, { value: Buffer.from("{") })).end).toBe("dead");
  expect(await check(tasksAt(url, { check: `${url}/chek` }), next)).toEndWith("got 404: no such path");
});

test("a wrong definition is refused with all its faults, and without its secrets", () => {
  const refusalOf = (execute: unknown, more: object = {}): string => {
    try {
      resolveTasks([{ name: "test", exported: tasksAt(execute as string, more) }]);
      return "accepted";
    } catch (error) {
      expect(describeError(error)).not.toContain(SECRET);
      return describeError(error);
    }
  };
  const url = "http://127.0.0.1:8000";
  expect(refusalOf(new URL(url), { check: undefined, concurrency: 3, taskId: "key" })).toBe("accepted");
  expect(refusalOf(undefined, { check: "" })).toMatch(
    /execute: expected a URL .* got nothing[^]*check: .* an empty text/,
  );
  expect(refusalOf("localhost:8000")).toContain("begins with http://");
  expect(refusalOf(`http://u:${SECRET}@127.0.0.1`)).toContain("without a user and a password");
  expect(refusalOf(`http://u:${SECRET}@127.0.0.1:port`)).toContain("host or port is not valid");
  expect(refusalOf(url, { headers: new Headers({ a: SECRET }) })).toContain("expected a plain object");
  expect(refusalOf(url, { headers: { a: undefined } })).toContain("a: expected a text");
  expect(refusalOf(url, { headers: { [`Bearer ${SECRET}`]: "" } })).toContain("expected names of letters");
  expect(refusalOf(url, { headers: { "Idempotency-Key": "one" } })).toContain("cannot be set");
  expect(refusalOf(url, { onUnknown: undefined, chek: url })).toMatch(/unknown key "chek"[^]*onUnknown: expected/);
});
