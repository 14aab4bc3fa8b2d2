/** R23d: the hints that the runner gives the core about a service that is down or overloaded. */
import axios from "axios";
import { afterAll, describe, expect, test } from "bun:test";
// Bun replaces the bare name "undici" with its own fetch.
import undici from "undici/index.js";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import type { HandlerResults } from "../../../src/node/handlers/result-batcher.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown } from "../../../src/tasks/errors/outcome-errors.ts";
import { Bench, executeEffect } from "./support.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";
import { serve } from "../../support/serve.ts";

const DAY_MS = 86_400_000;

/** The path is the status of the response, and the query has its headers. */
const server = await serve((request) => {
  const { pathname, searchParams } = new URL(request.url);
  if (pathname === "/silent") return new Promise<Response>(() => undefined);
  return new Response("sorry", { status: Number(pathname.slice(1)), headers: Object.fromEntries(searchParams) });
});
afterAll(() => server.stop());

const urlOf = (status: number, headers: Record<string, string> = {}): string =>
  `${server.url}/${status}?${new URLSearchParams(headers).toString()}`;
const after = (status: number, pause: string): string => urlOf(status, { "retry-after": pause });
const post = (url: string, signal: AbortSignal | null = null) => fetch(url, { method: "POST", signal });

/** The outcome, and `retryAfterMs` of the service error hint. */
type End = readonly [outcome: number, pause: number | null | "no trouble"];

async function endAfter(execute: TaskDefinition["execute"], more: Partial<TaskDefinition> = {}): Promise<End> {
  const results: HandlerResults[] = [];
  await using bench = new Bench({ execute, ...more }, { onResults: (each) => void results.push(each) });
  await bench.outcomes([7]);
  const trouble = results[0]!.errorHints?.get(7);
  return [results[0]!.outcomes[0]!, trouble === undefined ? "no trouble" : trouble.retryAfterMs];
}

const throwing = (thrown: unknown, more?: Partial<TaskDefinition>) => endAfter(() => Promise.reject(thrown), more);
const withFields = (fields: object, message = "failed"): Error => Object.assign(new Error(message), fields);
const CHECKED = { check: () => "not-executed" as const };

const CLIENTS: Record<string, (url: string) => Promise<unknown>> = {
  "a returned Response": post,
  "a thrown Response": async (url) => Promise.reject(await post(url)),
  "a Response as the cause of an error that quotes it": async (url) => {
    const cause = await post(url);
    throw new Error(`the bank answered ${cause.status} ${cause.statusText}`, { cause });
  },
  axios: (url) => axios.post(url, "", { proxy: false }),
  "a wrapped error of axios": (url) =>
    axios.post(url, "", { proxy: false }).catch((cause: Error) => {
      throw new Error(`charge failed: ${cause.message}`, { cause });
    }),
  "a returned answer of undici": (url) => undici.request(url, { method: "POST" }),
  "an error of undici": (url) =>
    undici.request(url, {
      method: "POST",
      dispatcher: new undici.Agent().compose(undici.interceptors.responseError()),
    }),
};

describe.each(Object.entries(CLIENTS))("%s:", (_, client) => {
  test.each<[status: number, retryAfter: string | null, ...End]>([
    [429, "3", AttemptResult.failure, 3_000],
    [429, null, AttemptResult.failure, 0],
    [503, "120", AttemptResult.failure, 120_000],
    [503, null, AttemptResult.threw, null],
    [502, "3", AttemptResult.threw, null],
    [504, null, AttemptResult.threw, null],
    [408, null, AttemptResult.threw, null],
    [500, "3", AttemptResult.threw, "no trouble"],
    [404, "3", AttemptResult.failure, "no trouble"],
  ])("status %d with Retry-After %p", async (status, pause, outcome, retryAfterMs) => {
    expect(await endAfter(() => client(pause === null ? urlOf(status) : after(status, pause)))).toEqual([
      outcome,
      retryAfterMs,
    ]);
  });

  test("a refused connection is a service error without a pause", async () => {
    const gone = await serve(() => new Response());
    await gone.stop();
    expect(await endAfter(() => client(gone.url))).toEqual([AttemptResult.failure, null]);
  });
});

test("with a check, a refusal keeps its pause, and the check is asked", async () => {
  expect(await endAfter(() => post(after(429, "3")), CHECKED)).toEqual([AttemptResult.threw, 3_000]);
});

test.each([
  ["1.5", 1_500],
  ["0", 0],
  ["9".repeat(400), DAY_MS],
  ["Sun, 06 Nov 1994 08:50:07 GMT", 30_000],
  ["Sunday, 06-Nov-94 08:50:07 GMT", 30_000],
  ["Sun Nov  6 08:50:07 1994", 30_000],
  ["Sun, 06 Nov 1994 08:00:00 GMT", 0],
  ["Fri, 31 Dec 9999 23:59:59 GMT", DAY_MS],
])("Retry-After %p is read by the clock of the service", async (pause, ms) => {
  const url = urlOf(503, { "retry-after": pause, date: "Sun, 06 Nov 1994 08:49:37 GMT" });
  expect(await endAfter(() => post(url))).toEqual([AttemptResult.failure, ms]);
});

test("a date in a response without a Date header is read by the clock of the node", async () => {
  const headers = { "Retry-After": new Date(Date.now() + 3_600_000).toUTCString() };
  const [, pause] = await throwing(withFields({ status: 429, headers }));
  expect(pause).toBeWithin(3_500_000, 3_600_001);
});

test.each(["-5", "soon", "", "1e3", "in 5", "Sun, 99 Nov 1994 08:50:07 GMT"])(
  "Retry-After %p counts as missing",
  async (pause) => {
    expect(await endAfter(() => post(after(429, pause)))).toEqual([AttemptResult.failure, 0]);
    expect(await endAfter(() => post(after(503, pause)))).toEqual([AttemptResult.threw, null]);
  },
);

test("a 429 after a redirect is no refusal, because the first request may have done the work", async () => {
  const url = urlOf(303, { location: after(429, "3") });
  expect(await endAfter(() => post(url))).toEqual([AttemptResult.threw, null]);
  expect(await endAfter(() => axios.post(url, "", { proxy: false }))).toEqual([AttemptResult.threw, null]);
});

const headers = { "retry-after": "2" };
const refusal = withFields({ statusCode: 503, headers });

test.each<[string, unknown, ...End]>([
  ["ky", withFields({ response: new Response("", { status: 429, headers }) }), AttemptResult.failure, 2_000],
  ["got", withFields({ response: { statusCode: 503, headers } }), AttemptResult.failure, 2_000],
  ["Stripe", withFields({ type: "StripeAPIError", statusCode: 503, headers }), AttemptResult.failure, 2_000],
  ["Stripe, 500", withFields({ type: "StripeAPIError", statusCode: 500 }), AttemptResult.threw, "no trouble"],
  ["AWS", withFields({ $metadata: { httpStatusCode: 503 }, $response: { headers } }), AttemptResult.failure, 2_000],
  [
    "AWS, 400",
    withFields({ name: "ThrottlingException", $metadata: { httpStatusCode: 400 } }),
    AttemptResult.failure,
    null,
  ],
  ["a failed look-up", withFields({ code: "ENOTFOUND" }), AttemptResult.failure, null],
  ["a reset", new Error("no", { cause: withFields({ code: "ECONNRESET" }) }), AttemptResult.threw, null],
  ["gRPC, unavailable", withFields({ code: 14, metadata: {} }), AttemptResult.threw, null],
  ["gRPC, internal", withFields({ code: 13, metadata: {} }), AttemptResult.threw, "no trouble"],
  ["an answer that cannot be unpacked", withFields({ code: "ZlibError" }), AttemptResult.threw, "no trouble"],
  ["a refused connection in words", new Error("connect ECONNREFUSED"), AttemptResult.failure, "no trouble"],
  ["a 429 in words", new Error("the bank answered 429"), AttemptResult.threw, "no trouble"],
  ["a refusal beside a reset", new AggregateError([refusal, withFields({ code: "EPIPE" })]), AttemptResult.threw, null],
  [
    "a refusal beside a 503 in words",
    new AggregateError([refusal, new Error("status 503")]),
    AttemptResult.threw,
    null,
  ],
  ["a refusal after a time-out", new Error("first try timed out", { cause: refusal }), AttemptResult.threw, null],
  ["two refusals", new AggregateError([withFields({ status: 429 }), refusal]), AttemptResult.failure, 2_000],
  ["OutcomeUnknown", new OutcomeUnknown("charged?", { cause: refusal }), AttemptResult.threw, null],
  ["FailedForGood", new FailedForGood("give up", { cause: refusal }), AttemptResult.failedForGood, "no trouble"],
  ["NothingHappened", new NothingHappened("no stock"), AttemptResult.failure, "no trouble"],
  ["NothingHappened, 502", new NothingHappened("no", { cause: { status: 502 } }), AttemptResult.failure, null],
  ["NothingHappened, refused", new NothingHappened("no", { cause: refusal }), AttemptResult.failure, 2_000],
])("the end after an error: %s", async (_, thrown, outcome, retryAfterMs) => {
  expect(await throwing(thrown)).toEqual([outcome, retryAfterMs]);
});

class RestException extends Error {}

/** What each client throws for a response with this status and `Retry-After: 2`, whose JSON body has this message. */
const SDK_ERRORS: Record<string, (status: number, message: string) => Error> = {
  "@sendgrid/client": (code, message) => withFields({ code, response: { headers, body: { errors: [{ message }] } } }),
  gaxios: (status, message) =>
    Object.assign(new Error(message, { cause: { message, code: status, errors: [{ message }] } }), {
      code: status,
      status,
      response: new Response("", { status, headers }),
    }),
  openai: (status, message) =>
    withFields({ status, headers: new Headers(headers), error: { message, code: "invalid_timeout" } }, message),
  "openai, with a text as the error": (status, error) => withFields({ status, headers, error }, error),
  "the AWS SDK": (httpStatusCode, message) =>
    withFields({ $metadata: { httpStatusCode }, $response: { headers }, errors: [{ message }] }, message),
};

describe.each(Object.entries(SDK_ERRORS))("an error of %s:", (_, errorFor) => {
  test.each<[status: number, body: string, ...End]>([
    [429, "slow down", AttemptResult.failure, 2_000],
    [429, "timed out in the queue", AttemptResult.failure, 2_000],
    [503, "timed out in the queue", AttemptResult.failure, 2_000],
    [400, "timeout must be positive", AttemptResult.failure, "no trouble"],
    [422, "connection closed is no state", AttemptResult.failure, "no trouble"],
    [500, "no", AttemptResult.threw, "no trouble"],
    [504, "no", AttemptResult.threw, null],
  ])("status %d with the body %p, also in a wrapper that quotes it", async (status, body, outcome, retryAfterMs) => {
    const cause = errorFor(status, body);
    expect(await throwing(cause)).toEqual([outcome, retryAfterMs]);
    expect(await throwing(new Error(`no mail: ${cause.message}`, { cause }))).toEqual([outcome, retryAfterMs]);
  });

  test("a definite status does not overrule another error", async () => {
    for (const status of [400, 429]) {
      const earlier = Object.assign(errorFor(status, "no"), { cause: new Error("timeout") });
      const around = new AggregateError([errorFor(status, "timeout"), { message: "timeout" }]);
      for (const thrown of [earlier, around]) expect((await throwing(thrown))[0]).toBe(AttemptResult.threw);
    }
  });
});

const slackLimit = { code: "slack_webapi_rate_limited_error", retryAfter: 2 };
const twilio = Object.assign(new RestException("Invalid timeout"), { status: 400, code: 21_200, details: {} });

test.each<[string, unknown, ...End]>([
  ["Slack's rate limit", withFields(slackLimit), AttemptResult.failure, 2_000],
  ["the same without a time", withFields({ ...slackLimit, retryAfter: undefined }), AttemptResult.failure, 0],
  ["retryAfter in an unknown unit", withFields({ retryAfter: 2 }), AttemptResult.failure, "no trouble"],
  ["Twilio's 400", twilio, AttemptResult.failure, "no trouble"],
  ["a code without a response", withFields({ code: 429 }, "Too Many Requests"), AttemptResult.threw, "no trouble"],
  ["the body of a 409", SDK_ERRORS["openai"]!(409, "timeout"), AttemptResult.threw, "no trouble"],
  ["an application's own 400", withFields({ status: 400, error: "timeout" }), AttemptResult.threw, "no trouble"],
])("the end after %s", async (_, thrown, outcome, retryAfterMs) => {
  expect(await throwing(thrown)).toEqual([outcome, retryAfterMs]);
});

test.each<[unknown, End[1]]>([
  [1_234.2, 1_235],
  [0, 0],
  [Number.POSITIVE_INFINITY, DAY_MS],
  [-1, 0],
  [Number.NaN, 0],
  ["soon", 0],
  [5n, 0],
  [undefined, "no trouble"],
  [null, "no trouble"],
])("NothingHappened with retryAfterMs %p is a clean failure, also with a check", async (given, pause) => {
  const thrown = new NothingHappened("busy", { retryAfterMs: given as number });
  expect(await throwing(thrown, CHECKED)).toEqual([AttemptResult.failure, pause]);
});

test("NothingHappened of another copy of the package keeps its pause", async () => {
  const path = `${import.meta.dir}/../../../src/tasks/errors/outcome-errors.ts?copy`;
  const copy = (await import(path)) as { readonly NothingHappened: typeof NothingHappened };
  expect(copy.NothingHappened).not.toBe(NothingHappened);
  expect(await throwing(new copy.NothingHappened("busy", { retryAfterMs: 40 }))).toEqual([AttemptResult.failure, 40]);
});

test("an error with getters that throw is still a clean failure", async () => {
  const unreadable = { get: (): never => expect.unreachable() };
  const nothing = Object.defineProperty(new NothingHappened("busy"), "retryAfterMs", unreadable);
  expect(await throwing(nothing)).toEqual([AttemptResult.failure, "no trouble"]);
  expect(await throwing(withFields({ status: 429, headers: unreadable }))).toEqual([AttemptResult.failure, 0]);
});

test("the time-out of a client is a service error", async () => {
  const silent = `${server.url}/silent`;
  expect(await endAfter(() => post(silent, AbortSignal.timeout(20)))).toEqual([AttemptResult.threw, null]);
  expect(await endAfter(() => axios.post(silent, "", { proxy: false, timeout: 20 }))).toEqual([
    AttemptResult.threw,
    null,
  ]);
});

test("a handler that exceeds its time limit is a service error only if there is a check", async () => {
  const throws: TaskDefinition["execute"] = (_, { signal }) => post(`${server.url}/silent`, signal);
  const returns: TaskDefinition["execute"] = (_, { signal }) =>
    new Promise((resolve) => signal.addEventListener("abort", () => resolve(undefined)));
  for (const execute of [throws, returns]) {
    expect(await endAfter(execute, { handlerTimeoutMs: 20 })).toEqual([AttemptResult.threw, "no trouble"]);
    expect(await endAfter(execute, { handlerTimeoutMs: 20, ...CHECKED })).toEqual([AttemptResult.threw, null]);
  }
});

test("a handler that its node aborts is no service error, and results without service errors carry no map", async () => {
  const results: HandlerResults[] = [];
  const execute: TaskDefinition["execute"] = ({ offset }, { signal }) =>
    offset === 0 ? post(urlOf(429)) : post(`${server.url}/silent`, signal);
  await using bench = new Bench({ execute, ...CHECKED }, { onResults: (each) => void results.push(each) });
  await bench.outcomes([0]);
  bench.runner.execute(executeEffect([1]));
  bench.runner.abortAll("the node is cut off");
  await bench.runner.idle();
  expect(results.map(({ errorHints }) => errorHints?.size)).toEqual([1, undefined]);
});

test("isLastAttempt is true from the last attempt on, and false in a check", async () => {
  const seen: boolean[] = [];
  const execute: TaskDefinition["execute"] = (_, { isLastAttempt }) => void seen.push(isLastAttempt);
  const check: TaskDefinition["check"] = (_, { isLastAttempt }) => (seen.push(isLastAttempt), "executed");
  await using bench = new Bench({ execute, check, retry: { attempts: 2, delaysMs: [200] } });
  await bench.outcomes([0, 1, 2], { attempts: Uint8Array.of(1, 2, 3) });
  bench.runner.check({
    type: "check",
    partitionId: executeEffect([]).partitionId,
    offset: 0,
    epoch: 1,
    grantNumber: 1,
  });
  expect(seen).toEqual([false, true, true, false]);
});

alsoInNodejs(import.meta.path);
