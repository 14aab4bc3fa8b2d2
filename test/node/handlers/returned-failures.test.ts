/** Many clients report a failure in their result. It is no success, and no reason to repeat the handler (R23b). */
import { expect, test } from "bun:test";
import { createServer } from "node:http";
import { z } from "zod";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import { batched, httpTasks, NothingHappened, type Task, type TaskDefinition } from "../../../src/definitions.ts";
import { createHandler } from "../../../src/sdk/http/index.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { listen, SILENT } from "../../sdk/postgres/support.ts";
import { Bench } from "./support.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";

const { success, returnedError } = AttemptResult;
const TOO_MANY = { statusCode: 429, name: "rate_limit_exceeded", message: "Too many requests" };
const RESEND_REFUSAL = { data: null, error: TOO_MANY, headers: { "retry-after": "1" } };
const WHAT_TO_DO = "return nothing after a success, and throw after a failure";

/** As in neverthrow. */
class Err {
  constructor(readonly error: unknown) {}
}

/** As in winston, whose methods return the logger. */
class Logger {
  error(): this {
    return this;
  }
}

/** As in neverthrow. */
class Ok {
  constructor(readonly value: unknown) {}
}

const BAD_GATEWAY = new Response(null, { status: 502 });
/** What openapi-fetch returns for an answer without a body. */
const OPENAPI_502 = { error: undefined, response: BAD_GATEWAY };
const MANY_RESPONSES = Array.from({ length: 5_000 }, () => new Response(null));

const lateRejection = await Promise.allSettled([
  ...Array.from({ length: 500 }, (_, i) => Promise.resolve(i)),
  Promise.reject(new Error("declined")),
]);

test.each<[string, unknown, string]>([
  ["an error", new Error("declined"), "declined"],
  ["Resend's result", RESEND_REFUSAL, "Too many requests"],
  ["Supabase's result", { data: null, error: { code: "23505", message: "duplicate" }, status: 409 }, "duplicate"],
  ["neverthrow's Err", new Err(new Error("declined")), "declined"],
  ["zod's failed parse", z.string().safeParse(7), "expected string"],
  ["Slack's answer", { ok: false, error: "channel_not_found" }, "channel_not_found"],
  ["Telegram's answer", { ok: false, error_code: 400, description: "chat not found" }, "{ ok: false }"],
  ["a JSON-RPC error", { id: 1, error: { code: -32_601, message: "no such method" } }, "no such method"],
  ["an error without a message", { error: { code: "E17" } }, "E17"],
  ["a row with a column error", { id: 7, error: "bounced" }, "bounced"],
  ["a NothingHappened that may concern only one step", { error: new NothingHappened("refused") }, "refused"],
  ["a rejection after 500 fulfilled promises", lateRejection, "declined"],
  ["one rejected result", lateRejection.at(-1), "declined"],
  ["{ success: false }", { success: false, errors: [] }, "{ success: false }"],
  ["a row with a column success", { id: 7, status: "failed", success: false, error: null }, "{ success: false }"],
  ["openapi-fetch's result of a 502 without a body", OPENAPI_502, "HTTP 502"],
  ["that result in a wrapper", { order: 7, payment: OPENAPI_502 }, "HTTP 502"],
  ["that result in neverthrow's Ok", new Ok(OPENAPI_502), "HTTP 502"],
  ["that result of Promise.allSettled", await Promise.allSettled([Promise.resolve(OPENAPI_502)]), "HTTP 502"],
  ["that result after 5,000 responses", [...MANY_RESPONSES, OPENAPI_502], "HTTP 502"],
  ["a failed response after a row", [{ id: 7 }, undefined, BAD_GATEWAY], "HTTP 502"],
  ["a failed response beside its id", [{ id: 7, answer: BAD_GATEWAY }], "HTTP 502"],
  ["Resend's result in a list", { mails: [{ data: {}, error: null }, RESEND_REFUSAL] }, "Too many requests"],
  ["Slack's answer in a list", [{ ok: false, error: "channel_not_found" }], "channel_not_found"],
  ["Slack's answer in a response of axios", { status: 200, headers: {}, data: { ok: false } }, "{ ok: false }"],
  ["neverthrow's Err in a list", [new Ok(1), new Err(new Error("declined"))], "declined"],
  ["a caught error in a list", ["sent", new Error("declined")], "declined"],
  ["an { error } two levels down", { steps: { mail: { error: "bounced" } } }, "bounced"],
  ["an { error } with headers", { error: "bounced", headers: new Headers() }, "bounced"],
])("a handler that returns %s has an unknown outcome, and the log says what to do", async (_, value, cause) => {
  await using bench = new Bench({ onUnknown: "execute", execute: () => value });
  expect(await bench.outcomes([1])).toEqual([returnedError]);
  const [{ fields }] = bench.lines as [Bench["lines"][number]];
  expect(fields["error"]).toContain(WHAT_TO_DO);
  expect(fields["error"]).toContain(cause);
});

test.each<[string, unknown]>([
  ["a row", { id: 7, email: "a@mail.example", createdAt: new Date(0) }],
  ["rows that record a failure", [{ id: 7, status: "failed", success: false, error: null }]],
  ["rows of a table of jobs", [{ id: 7, data: null, error: { message: "bounced" }, result: { ok: false, to: "a" } }]],
  ["rows of a table of requests", [{ status: 502, headers: {}, response: { status: 502, headers: {} } }]],
  ["rows with only a column error", [{ error: "bounced" }]],
  ["pg's result with such rows", { rowCount: 1, rows: [{ to: "ann", success: false, error: "bounced" }] }],
  ["Supabase's result with such rows", { success: true, error: null, data: [{ id: 7, error: "bounced" }] }],
  ["openapi-fetch's success", { data: { id: 7 }, response: new Response(null) }],
  ["5,000 responses", MANY_RESPONSES],
  ["a value that holds itself", ((self: Record<string, unknown>) => Object.assign(self, { self }))({})],
  ["rows that were rejected", [{ id: 7, status: "rejected", reason: "too late" }]],
  ["rows with a column error", [{ id: 7, error: "bounced" }]],
  ["Resend's success", { data: { id: "m1" }, error: null, headers: {} }],
  ["superagent's success", { status: 200, headers: {}, ok: true, error: false }],
  ["fulfilled promises", await Promise.allSettled([Promise.resolve(1), Promise.resolve(2)])],
  ["a logger", new Logger().error()],
  ["false", false],
  ["a text", "saved"],
  ["null", null],
  ["a proxy that throws", new Proxy({}, { get: (_, key) => (key === "then" ? undefined : JSON.parse("")) })],
])("a handler that returns %s is executed, without a warning", async (_, value) => {
  await using bench = new Bench({ onUnknown: "execute", execute: () => value });
  expect([await bench.outcomes([1]), bench.lines]).toEqual([[success], []]);
});

test("the log quotes only the error of a result", async () => {
  await using bench = new Bench({ onUnknown: "execute", execute: () => ({ to: "ann@mail.example", error: "full" }) });
  await bench.outcomes([1]);
  expect(JSON.stringify(bench.lines)).toContain("full");
  expect(JSON.stringify(bench.lines)).not.toContain("ann@");
});

const MAILS = { topic: "mails", onError: "retry", onUnknown: "execute" } as const;

/** Sends ten mails, and returns their outcomes. */
async function sendTen(definition: Partial<TaskDefinition>) {
  await using cell = await startTestCell({ ...MAILS, ...definition } as TaskDefinition, {
    logger: SILENT,
    timeoutMs: 60_000,
  });
  await cell.sendMany(
    "mails",
    Array.from({ length: 10 }, (_, n) => ({ id: `m${n}`, key: "ann", payload: {} })),
  );
  return await cell.settle();
}

const tenTimes = (outcome: object): object[] => Array(10).fill(outcome);
const PARKED_AT_ONCE = tenTimes({ result: "parked", attempts: 1 });

test.each(["execute", "drop", "park"] as const)(
  'without a check, 10 mails that Resend refuses are parked after one run, under "%s"',
  async (onUnknown) => {
    expect(await sendTen({ onUnknown, execute: () => RESEND_REFUSAL })).toMatchObject(PARKED_AT_ONCE);
  },
);

test("without a check, 10 tasks that return openapi-fetch's result of a 502 are parked after one run", async () => {
  expect(await sendTen({ execute: () => OPENAPI_502 })).toMatchObject(PARKED_AT_ONCE);
});

test("with a check, 10 mails that Resend refuses at first are all sent once", async () => {
  const sent: string[] = [];
  const outcomes = await sendTen({
    execute: ({ id }, { attempt }) => (attempt === 1 ? RESEND_REFUSAL : { data: sent.push(id), error: null }),
    check: ({ id }) => (sent.includes(id) ? "executed" : "not-executed"),
  });
  expect([outcomes, sent.length]).toMatchObject([tenTimes({ result: "executed", attempts: 2 }), 10]);
});

test("with a check, a healthy handler that returns a row with an error runs once", async () => {
  const outcomes = await sendTen({ execute: () => ({ id: 7, error: "bounced" }), check: () => "executed" });
  expect(outcomes).toMatchObject(tenTimes({ result: "checked", attempts: 1 }));
});

test("with order, the key goes on after a parked task", async () => {
  const outcomes = await sendTen({
    order: "key",
    retry: { delaysMs: [1_000] },
    execute: ({ id }) => ({ ok: id !== "m0" }),
  });
  expect(outcomes.filter(({ result }) => result !== "executed")).toMatchObject([{ id: "m0", result: "parked" }]);
  expect(outcomes).toHaveLength(10);
});

test("in a batch, only the task whose promise has resolved with a failure is parked", async () => {
  const send = async ({ id }: Task<unknown>) => (id === "m3" ? RESEND_REFUSAL : { data: {}, error: null });
  const outcomes = await sendTen({ execute: batched((tasks) => Promise.allSettled(tasks.map(send))) });
  expect(outcomes.filter(({ result }) => result !== "executed")).toMatchObject([{ id: "m3", result: "parked" }]);
  expect(outcomes).toMatchObject(tenTimes({ attempts: 1 }));
});

test("behind createHandler, the mails are parked too", async () => {
  const service = { ...MAILS, execute: () => RESEND_REFUSAL };
  const handler = createHandler(service, { secret: "s", logger: SILENT });
  await using server = createServer((...call) => void handler(...call));
  const url = `http://127.0.0.1:${await listen(server)}/`;
  const outcomes = await sendTen(httpTasks({ ...MAILS, execute: url, headers: { authorization: "Bearer s" } }));
  expect(outcomes).toMatchObject(PARKED_AT_ONCE);
  expect(String(outcomes[0]!.error)).toContain(WHAT_TO_DO);
});

test("an onFailed that returns a failure is called once", async () => {
  let calls = 0;
  const onFailed = () => (calls++, RESEND_REFUSAL);
  await sendTen({ execute: ({ id }) => ({ ok: id !== "m0" }), onFailed });
  expect(calls).toBe(1);
});

alsoInNodejs(import.meta.path, /a handler that returns|createHandler/);
