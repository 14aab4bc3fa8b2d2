/**
 * Wraps the I/O functions of this process, so that a worker can die right before, during or after each call, and can
 * make the requests of a check fail. Call `watchIo` before the task module is imported.
 */
import { Database } from "bun:sqlite";
import childProcess from "node:child_process";
import fs from "node:fs";
import fsPromises from "node:fs/promises";
import http from "node:http";
import https from "node:https";
import { type AddressInfo, Socket } from "node:net";
import { DatabaseSync, StatementSync } from "node:sqlite";
import { fileCall, httpCall, SqlCalls } from "./calls.ts";
import { statementIn, whenAnswered } from "./postgres-wire.ts";
import type { Call, CallEnd, Fault } from "./protocol.ts";

/** Observes the I/O of one call of a handler or a check. With a `fault`, its requests fail. */
export interface Watcher {
  readonly fault: Fault | null;
  /** Is called before an I/O call. Returns the function to call when that has ended. */
  begin(call: Call): (end: CallEnd) => void;
}

type Original = (this: unknown, ...given: unknown[]) => unknown;

/** One intercepted call: its `this` and its arguments. `call` runs the original function, and `end` reports the end. */
interface Watched {
  readonly self: unknown;
  readonly given: unknown[];
  readonly fault: Fault | null;
  readonly call: (...given: unknown[]) => unknown;
  readonly end: (isOk: boolean, status?: number) => void;
}

interface Wrapping {
  /** Describes the call. Returns null if it is of no interest. */
  readonly name: (given: readonly unknown[], self: unknown) => Call | null;
  /** Makes the call, and finds its end. */
  readonly run?: (watched: Watched) => unknown;
}

const FILE_ACTIONS = ["writeFile", "appendFile", "rename", "copyFile", "link", "mkdir", "rm", "unlink"];

let currentWatcher: () => Watcher | undefined;
/** True while a wrapped function runs. If it calls another wrapped one, that is not reported as a second call. */
let isInCall = false;

export async function watchIo(current: () => Watcher | undefined): Promise<void> {
  currentWatcher = current;
  watchHttp(await faultServer());
  watchFiles();
  await watchDatabases();
  watchSockets();
  const spawn: Wrapping = { name: () => ({ name: "the start of a process", kind: "other", isOpaque: true }) };
  for (const owner of [Bun, childProcess]) for (const key of ["spawn", "spawnSync"]) wrap(owner, key, spawn);
  // The named exports of a built-in module do not follow its default export. Only this replaces them.
  const { mock } = await import("bun:test");
  const modules = { fs, "fs/promises": fsPromises, http, https, child_process: childProcess };
  for (const [name, exports] of Object.entries(modules))
    await mock.module(`node:${name}`, () => ({ ...exports, default: exports }));
}

function wrap(owner: object, key: string, { name, run = runPlain }: Wrapping): void {
  const original = Reflect.get(owner, key) as Original;
  function wrapped(this: unknown, ...given: unknown[]): unknown {
    const watcher = isInCall ? undefined : currentWatcher();
    const call = watcher === undefined ? null : name(given, this);
    if (watcher === undefined || call === null) return original.apply(this, given);
    const report = watcher.begin(call);
    const beganMs = performance.now();
    let isSynchronous = true;
    let hasEnded = false;
    const end: Watched["end"] = (isOk, status) => {
      if (!hasEnded) report({ isOk, status, ms: isSynchronous ? 0 : performance.now() - beganMs });
      hasEnded = true;
    };
    isInCall = true;
    try {
      return run({ self: this, given, end, fault: watcher.fault, call: (...own) => original.apply(this, own) });
    } catch (error) {
      end(false);
      throw error;
    } finally {
      isInCall = isSynchronous = false;
    }
  }
  const { prototype: _own, arguments: _a, caller: _c, ...properties } = Object.getOwnPropertyDescriptors(original);
  Reflect.set(owner, key, Object.defineProperties(wrapped, properties as PropertyDescriptorMap));
}

/** The call ends with its callback, with its promise, or when it returns. */
function runPlain({ given, call, end }: Watched): unknown {
  const callback = given.at(-1);
  if (typeof callback === "function") {
    return call(...given.slice(0, -1), (error: unknown, ...more: unknown[]): unknown => {
      end(error === null || error === undefined);
      return callback(error, ...more);
    });
  }
  const result = call(...given);
  if (result instanceof Promise) return settling(result, end);
  end(true);
  return result;
}

async function settling(promise: Promise<unknown>, end: Watched["end"]): Promise<unknown> {
  try {
    const value = await promise;
    if (value instanceof Response) end(value.ok, value.status);
    else end(true);
    return value;
  } finally {
    end(false);
  }
}

/** Starts the server to which failing requests are sent. It responds with the status in the path, or else hangs up. */
async function faultServer(): Promise<(fault: Fault) => string> {
  const server = http.createServer((request, response) => {
    const status = Number(request.url!.slice(1));
    if (Number.isNaN(status)) request.socket.destroy();
    else response.writeHead(status, { "content-type": "application/json" }).end('{"error":"rehearsal"}');
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  return (fault) => `http://127.0.0.1:${port}/${typeof fault === "number" ? fault : "drop"}`;
}

function watchHttp(faultUrl: (fault: Fault) => string): void {
  wrap(globalThis, "fetch", {
    name([input, init]) {
      const request = input instanceof Request ? input : undefined;
      const { method = request?.method ?? "GET", headers = request?.headers } = (init ?? {}) as RequestInit;
      const url = URL.parse(request?.url ?? String(input));
      return url && httpCall(method, url.host, url.pathname, [...new Headers(headers).keys()]);
    },
    run: (watched) => runPlain(watched.fault === null ? watched : { ...watched, given: [faultUrl(watched.fault)] }),
  });
  const { request: plainRequest } = http;
  for (const owner of [http, https]) {
    for (const key of ["request", "get"]) {
      wrap(owner, key, {
        name: requestCall,
        run({ given, fault, call, end }) {
          const callback = given.find((each) => typeof each === "function") as () => void;
          const request = (
            fault === null ? call(...given) : plainRequest(faultUrl(fault), callback)
          ) as http.ClientRequest;
          if (fault !== null && key === "get") request.end();
          request.prependOnceListener("response", (response) => {
            const status = response.statusCode!;
            end(status >= 200 && status < 300, status);
            if (request.listenerCount("response") === 0 && callback === undefined) response.resume();
          });
          return request.once("close", () => end(false));
        },
      });
    }
  }
}

function requestCall(given: readonly unknown[]): Call {
  const [first] = given;
  const url = typeof first === "string" || first instanceof URL ? URL.parse(String(first)) : null;
  const options = (given.find((each) => typeof each === "object" && !(each instanceof URL)) ??
    {}) as http.RequestOptions;
  const host =
    url?.host ?? `${options.hostname ?? options.host ?? "localhost"}${options.port ? `:${options.port}` : ""}`;
  const path = options.path ?? url?.pathname ?? "/";
  return httpCall(options.method ?? "GET", host, path, Object.keys(options.headers ?? {}));
}

/**
 * Recognises mails and PostgreSQL statements in what is written to sockets. In SMTP, a line with a single dot ends a
 * mail, and the server's next response says whether it took it.
 */
function watchSockets(): void {
  const endsMail = (chunk: unknown): boolean =>
    (typeof chunk === "string" || Buffer.isBuffer(chunk)) && /(?:^|\n)\.\r\n$/.test(String(chunk.slice(-4)));
  const connections = new WeakMap<object, SqlCalls>();
  wrap(Socket.prototype, "write", {
    name([chunk], self) {
      if (endsMail(chunk)) return { name: "SMTP DATA", kind: "effect" };
      const sql = statementIn(chunk);
      if (sql === null) return { name: "a write to a socket", kind: "other", isOpaque: true };
      return sql === "" ? null : connections.getOrInsert(self as Socket, new SqlCalls()).of(sql);
    },
    run(watched) {
      const { self, given, call, end } = watched;
      if (statementIn(given[0]) !== null) {
        whenAnswered(self as Socket, end);
        return call(...given);
      }
      if (!endsMail(given[0])) return runPlain(watched);
      (self as Socket).prependOnceListener("data", (answer) => {
        const status = Number.parseInt(String(answer), 10);
        end(status === 250, status);
      });
      return call(...given);
    },
  });
}

function watchFiles(): void {
  for (const action of FILE_ACTIONS) {
    const wrapping: Wrapping = { name: ([path]) => (path === 1 || path === 2 ? null : fileCall(action, path)) };
    wrap(fs, action, wrapping);
    wrap(fs, `${action}Sync`, wrapping);
    wrap(fsPromises, action, wrapping);
  }
  wrap(Bun, "write", { name: ([path]) => fileCall("writeFile", (path as Bun.BunFile | null)?.name ?? path) });
}

function failIfAsked({ fault }: Watched): void {
  if (fault === "no connection") throw Object.assign(new Error("the connection was lost"), { code: "ECONNRESET" });
}

async function watchDatabases(): Promise<void> {
  const sqlCalls = new SqlCalls();
  const run = (watched: Watched): unknown => {
    failIfAsked(watched);
    return runPlain(watched);
  };
  for (const key of ["run", "exec"]) wrap(Database.prototype, key, { name: ([sql]) => sqlCalls.of(String(sql)), run });
  // Each statement has functions of its own. `query` does not call `prepare`, and keeps its statements.
  const statements = new WeakSet<object>();
  for (const maker of ["prepare", "query"]) {
    const prepare = Reflect.get(Database.prototype, maker) as Original;
    Reflect.set(Database.prototype, maker, function (this: unknown, ...given: unknown[]): unknown {
      const statement = prepare.apply(this, given) as object;
      if (statements.has(statement)) return statement;
      statements.add(statement);
      const name = (): Call => sqlCalls.of(String(given[0]));
      for (const key of ["run", "get", "all", "values"]) wrap(statement, key, { name, run });
      return statement;
    });
  }
  wrap(DatabaseSync.prototype, "exec", { name: ([sql]) => sqlCalls.of(String(sql)), run });
  using sample = new DatabaseSync(":memory:");
  const tagStores = Object.getPrototypeOf(sample.createTagStore()) as object;
  for (const key of ["run", "get", "all", "iterate"]) {
    wrap(StatementSync.prototype, key, { name: (_, self) => sqlCalls.of((self as StatementSync).sourceSQL), run });
    wrap(tagStores, key, { name: ([texts]) => sqlCalls.of((texts as string[]).join("?")), run });
  }
  for (const key of ["get", "exists", "set", "setnx", "setex", "hget", "hset", "sadd", "sismember", "incr", "send"])
    wrap(Bun.RedisClient.prototype, key, {
      name: () => ({ name: `Redis ${key}`, kind: "other", isOpaque: !/get|exists|member/.test(key) }),
      run,
    });
  await watchBunSql();
}

/** A query of `Bun.SQL` starts when it is first awaited. */
async function watchBunSql(): Promise<void> {
  const sqlCalls = new SqlCalls();
  const started = new WeakSet<object>();
  await using sql = new Bun.SQL("sqlite://:memory:");
  wrap(Object.getPrototypeOf(sql`select 1`) as object, "then", {
    name(_, self) {
      const query = self as object;
      if (started.has(query)) return null;
      started.add(query);
      const strings = Object.getOwnPropertySymbols(query).find(({ description }) => description === "strings");
      return sqlCalls.of(strings === undefined ? "query" : [Reflect.get(query, strings)].flat().join("?"));
    },
    run(watched) {
      failIfAsked(watched);
      const [onValue, onError] = watched.given as [() => unknown, () => unknown];
      const result = new Promise((resolve, reject) => watched.call(resolve, reject));
      return settling(result, watched.end).then(onValue, onError);
    },
  });
}
