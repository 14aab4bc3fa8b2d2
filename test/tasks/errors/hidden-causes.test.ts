/** R23b: `if (error) throw error` with `onError: "retry"`. The values are those of supabase-js 2.121 on Node.js and Bun. */
import { expect, test } from "bun:test";
import { defineTasks } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { classifyThrown, findServiceFailure } from "../../../src/tasks/errors/outcome-errors.ts";
import { SILENT } from "../../sdk/postgres/support.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";

const named = (name: string, message: string, more: object = {}): Error =>
  Object.assign(new Error(message), { name, ...more });

const STACK = "\n    at process.processTimers (node:internal/timers:541:7)";
const BUN_DROPPED = "ECONNRESET: The socket connection was closed unexpectedly.";
const BUN_REFUSED = "ECONNREFUSED: Unable to connect. Is the computer able to access the url?";
const NODE_DROPPED = new TypeError("fetch failed", {
  cause: named("SocketError", "other side closed", { code: "UND_ERR_SOCKET" }),
});
const NODE_REFUSED = new TypeError("fetch failed", {
  cause: named("Error", "connect ECONNREFUSED 127.0.0.1:1", { code: "ECONNREFUSED", syscall: "connect" }),
});

function queryOnNode(cause: string, message = "TypeError: fetch failed"): object {
  return { message, details: `${message}\n\nCaused by: ${cause}${STACK}`, hint: "", code: "" };
}

function queryOnBun(message: string): object {
  return { message: `TypeError: ${message}`, details: `TypeError: ${message}${STACK}`, hint: "", code: "" };
}

const functionFails = (context: Error): Error =>
  named("FunctionsFetchError", "Failed to send a request to the Edge Function", { context });

const functionAnswers = (status: number, headers = {}): Error =>
  named("FunctionsHttpError", "Edge Function returned a non-2xx status code", {
    context: new Response(null, { status, headers }),
  });

const DROPPED_QUERY = queryOnNode("SocketError: other side closed (UND_ERR_SOCKET)");

test.each<[string, unknown]>([
  ["a query's dropped connection on Node.js", DROPPED_QUERY],
  ["a query's reset connection on Node.js", queryOnNode("Error: read ECONNRESET (ECONNRESET)")],
  ["a query's cut answer", queryOnNode("SocketError: other side closed (UND_ERR_SOCKET)", "TypeError: terminated")],
  ["a query's dropped connection on Bun", queryOnBun(BUN_DROPPED)],
  ["such an error as a cause", new Error("the payment failed", { cause: DROPPED_QUERY })],
  ["only its message", new Error("the payment failed: TypeError: fetch failed")],
  ["only the message of a cut answer", new Error("TypeError: terminated")],
  ["a query's 504 without a body", { message: "" }],
  ["the same from throwOnError()", named("PostgrestError", "")],
  ["a query's page from a gateway", { message: "<html><body>Please try again</body></html>" }],
  ["nginx's 503 in words", new Error("Service Temporarily Unavailable")],
  ["a query's 502 from Kong", { message: "An invalid response was received from the upstream server" }],
  ["a query's 503 from Kong", { message: "The upstream server is currently unavailable" }],
  ["a query's 504 from Kong", { message: "The upstream server is timing out" }],
  ["a function's dropped connection on Node.js", functionFails(NODE_DROPPED)],
  ["a function's dropped connection on Bun", functionFails(named("TypeError", BUN_DROPPED, { code: "ECONNRESET" }))],
  ["a function's 504", functionAnswers(504)],
  ["a function's 546, for a worker that was killed", functionAnswers(546)],
  ["auth's failed fetch on Node.js", named("AuthRetryableFetchError", "fetch failed", { status: 0 })],
  ["auth's dropped connection on Bun", named("AuthRetryableFetchError", BUN_DROPPED, { status: 0 })],
])("the run is in doubt after %s", (_, thrown) => {
  expect(classifyThrown(thrown, false)).toBe("threw");
});

test.each<[string, unknown]>([
  ["a query's refused connection on Node.js", queryOnNode("Error: connect ECONNREFUSED 127.0.0.1:1 (ECONNREFUSED)")],
  ["a query's slow connect", queryOnNode("Error: connect ETIMEDOUT 127.0.0.1:1 (ETIMEDOUT)")],
  ["a query's refused connection on Bun", queryOnBun(BUN_REFUSED)],
  ["a duplicate key", { code: "23505", details: "Key (id)=(timeout) already exists.", message: "duplicate key" }],
  ["a wrong API key", { message: "Invalid API key", hint: "Double check your API key." }],
  ["a function's refused connection", functionFails(NODE_REFUSED)],
  ["a function's 400", functionAnswers(400)],
  ["storage's refused connection", named("StorageUnknownError", "fetch failed", { originalError: NODE_REFUSED })],
  ["an application's own context", named("Error", "no such order", { context: { status: 504, message: "timeout" } })],
  ["an application's own words", new Error("fetch failed: 404")],
  ["an empty text as a cause", new Error("no such order", { cause: "" })],
])("nothing happened after %s", (_, thrown) => {
  expect(classifyThrown(thrown, false)).toBe("failed");
});

test("a function's 429 gets its pause, and a dropped connection counts as an outage", () => {
  expect(findServiceFailure(functionAnswers(429, { "retry-after": "7" }))).toEqual({ retryAfterMs: 7_000 });
  expect(findServiceFailure(DROPPED_QUERY)).toEqual({ retryAfterMs: null });
});

test("a task whose query or function has lost its answer is parked after one effect", async () => {
  const errors = [DROPPED_QUERY, functionFails(NODE_DROPPED), functionAnswers(504)];
  const effects: number[] = [];
  const tasks = defineTasks<number>({
    topic: "payments",
    onError: "retry",
    onUnknown: "park",
    execute({ payload }) {
      effects.push(payload);
      throw errors[payload];
    },
  });
  await using cell = await startTestCell(tasks, { logger: SILENT, timeoutMs: 60_000 });
  for (const index of errors.keys()) expect((await cell.run("payments", index)).result).toBe("parked");
  expect(effects).toEqual([0, 1, 2]);
});

alsoInNodejs(import.meta.path);
