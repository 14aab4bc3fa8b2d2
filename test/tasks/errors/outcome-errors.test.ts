import { expect, test } from "bun:test";
import {
  isTemporaryFailure,
  classifyThrown,
  FailedForGood,
  NothingHappened,
  OutcomeUnknown,
} from "../../../src/tasks/errors/outcome-errors.ts";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import { Bench, PID } from "../../node/handlers/support.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";

function coded(code: unknown, more: object = {}): Error {
  return Object.assign(new Error(String(code)), { code, ...more });
}

test("R23b: after an ordinary error the check is asked; without a check the attempt has failed", () => {
  for (const thrown of [new Error("no"), "no", null, undefined, 7, {}]) {
    expect(classifyThrown(thrown, true)).toBe("threw");
    expect(classifyThrown(thrown, false)).toBe("failed");
  }
});

test("R23b: without a check, onUnknown decides after an error that means a lost response", () => {
  const lost = [
    coded("ECONNRESET"), // thrown by Bun's fetch and by node:http
    coded("EPROTO", { message: "EPROTO: The TLS handshake failed." }), // Bun's fetch, also for a garbled answer
    new DOMException("timed out", "TimeoutError"),
    new DOMException("aborted", "AbortError"),
    new TypeError("fetch failed", { cause: coded("UND_ERR_HEADERS_TIMEOUT") }), // thrown by undici
    coded("ECONNABORTED", { name: "AxiosError" }),
    coded("ERR_BAD_RESPONSE", { response: { status: 503 } }), // thrown by axios
    coded("ERR_BAD_REQUEST", { response: { status: 408 } }),
    coded(14, { details: "", metadata: {} }), // thrown by a gRPC client
    Object.assign(new Error("throttled"), { $metadata: { httpStatusCode: 500 } }), // thrown by the AWS SDK
    new Error("Connection terminated unexpectedly"), // thrown by pg
    new AggregateError([new Error("one"), coded("EPIPE")]),
    new Error("timeout"), // from a Promise.race against a timer
    coded("ECONNECTION", { message: "Connection closed unexpectedly" }), // thrown by nodemailer
    coded("CONNECTION_CLOSED"), // thrown by postgres.js
    new Error("Response status: 503"),
    new Error("the bank answered 500"),
  ];
  for (const thrown of lost) {
    expect([thrown.message, classifyThrown(thrown, false)]).toEqual([thrown.message, "threw"]);
    expect(classifyThrown(thrown, true)).toBe("threw");
  }
  const refused = [
    coded("ECONNREFUSED", { syscall: "connect" }),
    coded("ETIMEDOUT", { syscall: "connect" }),
    coded("ENOTFOUND"),
    new Error("connect ECONNREFUSED 127.0.0.1:1: connection closed"),
    coded("ERR_BAD_REQUEST", { response: { status: 404 } }),
    coded("ERR_BAD_REQUEST", { response: { status: 429 } }),
    coded("23505"), // PostgreSQL: duplicate key
  ];
  for (const thrown of refused)
    expect([thrown.message, classifyThrown(thrown, false)]).toEqual([thrown.message, "failed"]);
});

const named = (name: string, message: string, more: object = {}): Error =>
  Object.assign(new Error(message), { name, ...more });
const connecting = (code: string): Error => coded(code, { syscall: "connect", message: `connect ${code} 127.0.0.1:1` });

test.each<[string, unknown]>([
  ["a route that went away", coded("EHOSTUNREACH", { syscall: "read", message: "read EHOSTUNREACH" })],
  ["the same in words", new Error("write ENETUNREACH")],
  ["a code in the text", new Error("send: ETIMEDOUT")],
  ["a reset, and then a refusal", new Error("first try: ECONNRESET, second try: connect ECONNREFUSED")],
  ["a deadline", new Error("deadline exceeded")],
  ["a deadline as a code", coded("DEADLINE_EXCEEDED", { message: "" })],
  ["a text", "timeout"],
  ["a text as the cause", new Error("charge failed", { cause: "socket hang up" })],
  ["a class without a name", new (class ReadTimeoutError extends Error {})()],
  ["a word after connect that is no code", new Error("connect ERROR: request timed out")],
  ["a status after the word failed", new Error("payment failed: 503")],
  ["a status in brackets", new Error("bank API error (502): try again")],
  ["a status at the beginning", new Error("504 <html>")],
  ["a server that disconnected", new Error("Server disconnected without sending a response")],
  ["a proxy that lost its server", new Error("upstream connect error or disconnect/reset before headers")],
  ["the end of the stream", new Error("send: EOF")],
  ["a status as a text", named("Error", "failed", { status: "503" })],
  ["a status under another name", named("Error", "failed", { httpStatus: 503 })],
  ["a bare status", 503],
  ["a status as the cause", new Error("charge failed", { cause: 503 })],
  ["a server in Go that gave up", new Error("rpc: context canceled")],
  ["a time-out in plain words", new Error("the bank took too long")],
  ["a broken pipe", new Error("Broken pipe")],
  ["a gateway whose own server refused", named("Error", "upstream: ECONNREFUSED", { status: 502 })],
  ["an error behind that of a disposal", new SuppressedError(new Error("release failed"), coded("ECONNRESET"))],
  ["a wrapped error", named("QueryFailedError", "failed", { driverError: coded("57P01") })],
  ["pg, slow", new Error("Query read timeout")],
  ["mysql2, shutdown", coded("ER_SERVER_SHUTDOWN", { errno: 1053, sqlState: "08S01" })],
  ["mysql2, killed", named("Error", "Connection was killed", { errno: 1927, sqlState: "70100" })],
  ["ioredis, slow", new Error("Command timed out")],
  ["node-redis, closed", new Error("Socket closed unexpectedly")],
  ["grpc-js, cancelled", coded(1, { message: "1 CANCELLED: Call cancelled", details: "", metadata: {} })],
  ["a stream of HTTP/2 that was reset", coded("UND_ERR_INFO", { message: "HTTP/2: frameError received" })],
  ["got, redirects", coded("ERR_TOO_MANY_REDIRECTS", { name: "MaxRedirectsError" })],
  ["superagent, 303", named("Error", "See Other", { status: 303 })],
  ["Stripe", named("Error", "An error occurred with our connection to Stripe.", { type: "StripeConnectionError" })],
])("R23b: without a check, the run is unknown after %s", (_, thrown) => {
  expect(classifyThrown(thrown, false)).toBe("threw");
});

test.each<[string, unknown]>([
  ["no route", connecting("EHOSTUNREACH")],
  ["no route, in words", new Error("connect ENETUNREACH 127.0.0.1:1")],
  ["no route, with the code copied", coded("EHOSTUNREACH", { message: "connect EHOSTUNREACH 127.0.0.1:1" })],
  ["no route to any address", Object.assign(new AggregateError([connecting("ENETUNREACH")]), { code: "ENETUNREACH" })],
  ["a failed look-up", new TypeError("fetch failed", { cause: coded("EAI_AGAIN", { syscall: "getaddrinfo" }) })],
  ["undici's slow connect", coded("UND_ERR_CONNECT_TIMEOUT", { name: "ConnectTimeoutError" })],
  ["grpc-js, refused", coded(14, { message: "14 UNAVAILABLE: Error: connect ECONNREFUSED", metadata: {} })],
  ["grpc-js, invalid argument", coded(3, { details: "", metadata: {} })],
  ["a refusal of the service", new Error("no such customer")],
  ["a refusal with its status", new Error("payment failed: 402")],
  ["a refusal with an amount", new Error("payment failed: 500.50 is above the limit")],
  ["a refusal with a customer's number", new Error("no such customer: 503")],
  ["a bug", new TypeError("undefined is not an object (evaluating 'runtime.output')")],
])("R23b: without a check, nothing happened after %s", (_, thrown) => {
  expect(classifyThrown(thrown, false)).toBe("failed");
});

test("R23b: NothingHappened and FailedForGood have no effect as the cause of another error", () => {
  const [nothing, forGood] = [new NothingHappened("the limit is used up"), new FailedForGood("410")];
  expect([nothing, forGood].map((thrown) => classifyThrown(thrown, true))).toEqual(["failed", "failed-for-good"]);
  expect(classifyThrown(new NothingHappened("asked the bank", { cause: coded("ETIMEDOUT") }), false)).toBe("failed");
  expect(classifyThrown(new FailedForGood("refused", { cause: new OutcomeUnknown("no answer") }), true)).toBe(
    "failed-for-good",
  );
  for (const cause of [nothing, forGood])
    expect(classifyThrown(new Error("charged, but shipping failed", { cause }), true)).toBe("threw");
  expect(classifyThrown(new AggregateError([nothing, new Error("another step")]), true)).toBe("threw");
});

test("R23b: without a check, onUnknown decides after OutcomeUnknown, even as the cause of a cause", () => {
  const unknown = new OutcomeUnknown("no answer");
  expect(classifyThrown(unknown, false)).toBe("threw");
  expect(classifyThrown(new Error("charge failed", { cause: new Error("http", { cause: unknown }) }), false)).toBe(
    "threw",
  );
  expect(classifyThrown(new AggregateError([new FailedForGood("410"), unknown]), false)).toBe("threw");
});

test("a decoder's error is temporary if the decoder's server was unreachable", () => {
  expect(isTemporaryFailure(coded("ECONNREFUSED"))).toBe(true);
  expect(isTemporaryFailure(new Error("registry", { cause: coded("ECONNRESET") }))).toBe(true);
  expect(isTemporaryFailure(new SyntaxError("not JSON"))).toBe(false);
});

test("an unreadable or cyclic error is an ordinary failure", () => {
  const circle = new Error("a");
  circle.cause = circle;
  expect(classifyThrown(circle, false)).toBe("failed");
  const hostile = new Proxy(new Error("b"), {
    get() {
      throw new Error("no reading");
    },
  });
  expect(classifyThrown(hostile, false)).toBe("failed");
});

test('R23b: with onError "unknown", only NothingHappened and FailedForGood rule out an effect', async () => {
  const doubtful = [new TypeError("a bug"), "no", connecting("ECONNREFUSED"), new Response("", { status: 429 })];
  const thrown = [new NothingHappened(), new FailedForGood(), ...doubtful];
  await using bench = new Bench({ onError: "unknown", execute: ({ offset }) => Promise.reject(thrown[offset]) });
  expect(await bench.outcomes([...thrown.keys()])).toEqual([
    AttemptResult.failure,
    AttemptResult.failedForGood,
    ...doubtful.map(() => AttemptResult.threw),
  ]);
});

const ofDrizzle = (sql: string, params: string, cause: Error): Error =>
  new Error(`Failed query: ${sql}\nparams: ${params}`, { cause });

test.each<[string, Error]>([
  ["pg or kysely", new Error("Client has encountered a connection error and is not queryable")],
  ["drizzle, on any driver", ofDrizzle("rollback", "", new Error("no use"))],
  ["drizzle, on a new connection", ofDrizzle("rollback", "", connecting("ECONNREFUSED"))],
  ["mysql2", new Error("Can't add new command when connection is in closed state")],
  ["Sequelize", new Error("Transaction cannot be rolled back because it has been finished with state: commit")],
  ["TypeORM", named("QueryRunnerAlreadyReleasedError", "Query runner already released. Cannot run queries anymore.")],
])("R23b: a failed ROLLBACK of %s can hide a COMMIT, so the run is unknown", (_, thrown) => {
  expect(classifyThrown(thrown, false)).toBe("threw");
});

const QUOTED = 'bad value "my request was cancelled after ECONNRESET, a timeout and error 503"';

test.each<[string, object]>([
  ["pg", { code: "22P02" }],
  ["pg, for a statement that took too long", { code: "57014" }],
  ["Bun.SQL", { code: "ERR_POSTGRES_SERVER_ERROR", errno: "23505" }],
  ["mysql2", { code: "ER_DUP_ENTRY", errno: 1062, sqlState: "23000" }],
  ["MySQL, with its general state", { errno: 1366, sqlState: "HY000" }],
  ["SQLite", { code: "SQLITE_CONSTRAINT_UNIQUE" }],
  ["Prisma", { code: "P2002" }],
  ["MongoDB", { name: "MongoServerError", code: 11_000 }],
  ["SMTP", { code: "EMESSAGE", responseCode: 554 }],
  ["gRPC", { code: 3, details: "" }],
  ["HTTP", { response: { status: 422 } }],
  ["got", { response: { statusCode: 422, headers: {} } }],
  ["Stripe", { statusCode: 402, headers: {} }],
  ["the AWS SDK", { $metadata: { httpStatusCode: 400 } }],
])("R23b: a definite code of %s overrules the words of its error and of a wrapper, and nothing else", (_, fields) => {
  const cause = named("Error", QUOTED, fields);
  for (const thrown of [cause, new Error(QUOTED, { cause })]) expect(classifyThrown(thrown, false)).toBe("failed");
  const lost = [
    new AggregateError([cause, new Error("timeout")]),
    new OutcomeUnknown("the second step failed", { cause }),
    coded("ECONNRESET", { cause }),
    named("Error", "", { ...fields, cause: new Error("socket hang up") }),
  ];
  for (const thrown of lost) expect(classifyThrown(thrown, false)).toBe("threw");
});

test("R23b: the parameters of a query say nothing about its connection", () => {
  expect(classifyThrown(ofDrizzle("insert", QUOTED, connecting("ECONNREFUSED")), false)).toBe("failed");
  expect(classifyThrown(coded("PROTOCOL_CONNECTION_LOST", { message: "insert 'ECONNREFUSED'" }), false)).toBe("threw");
});

test.each([{ code: "XX000" }, { code: "08P01" }, { errno: 1105, sqlState: "HY000" }, { status: 499 }])(
  "R23b: beside %j, which a proxy can send, the words count",
  (fields) => expect(classifyThrown(named("Error", "timeout", fields), false)).toBe("threw"),
);

test("errors of megabytes with one cause make one short log line that names it", async () => {
  const cause = new RangeError("the total is negative");
  await using bench = new Bench({
    execute: ({ offset }) => Promise.reject(new Error("ab"[offset]!.repeat(2_000_000), { cause })),
  });
  await bench.outcomes([0, 1]);
  expect(JSON.stringify(bench.lines).length).toBeLessThan(3_000);
  expect(bench.lines.map(({ fields }) => fields["error"])).toEqual([expect.stringContaining(cause.message)]);
  expect(bench.runner.failures.errorOf(PID, 1)?.cause).toBe("RangeError: the total is negative");
});

test.each<[string, object]>([
  ["NestJS", { status: 400, response: { statusCode: 400, error: "Bad Request" } }],
  ["http-errors", { status: 422, statusCode: 422, expose: true }],
  ["an application's own class", { statusCode: 402 }],
])("R23b: the status in an exception of %s is not from a server's response, so the message decides", (_, fields) => {
  expect(classifyThrown(named("Error", "charge failed: read ECONNRESET", fields), false)).toBe("threw");
  expect(classifyThrown(named("Error", "no such card", fields), false)).toBe("failed");
});

alsoInNodejs(import.meta.path);
