/** Many clients report a failure in their result. The task counts as executed, so the log must show the error. */
import { expect, test } from "bun:test";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { Bench } from "./support.ts";

const { success } = AttemptResult;
const TOO_MANY = { statusCode: 429, name: "rate_limit_exceeded", message: "Too many requests" };

class Err {
  constructor(readonly error: unknown) {}
}

test.each<[string, unknown, string]>([
  ["Resend's result", { data: null, error: TOO_MANY, headers: {} }, "Too many requests"],
  ["Supabase's result", { data: null, error: { code: "23505", message: "duplicate" }, status: 409 }, "duplicate"],
  ["neverthrow's Err", new Err(new Error("declined")), "declined"],
  ["an Err without an error", new Err(undefined), "Err"],
  ["Effect's Left", { _tag: "Left", left: "declined" }, "declined"],
  ["Slack's answer", { ok: false, error: "channel_not_found" }, "channel_not_found"],
  ["a flag", { success: false, message: "declined" }, "declined"],
  ["a status", { status: "error" }, "status"],
  ["GraphQL's errors", { data: null, errors: [{ message: "forbidden" }] }, "forbidden"],
  ["a JSON-RPC error", { id: 1, error: { code: -32_601, message: "no such method" } }, "no such method"],
  ["a list with a failed result", [{ error: null }, { error: TOO_MANY }], "Too many requests"],
  ["a list with a failed response", [new Response(), new Response("", { status: 502 })], "502"],
  ["a rejection in Promise.allSettled", [{ status: "rejected", reason: new Error("declined") }], "declined"],
  ["an error", new Error("declined"), "declined"],
  ["false", false, "false"],
])("a handler that returns %s is executed, with a warning", async (_, value, error) => {
  await using bench = new Bench({ execute: () => value });
  expect(await bench.outcomes([1])).toEqual([success]);
  expect(bench.lines).toMatchObject([
    { level: "warn", fields: { task: "payments:3:1", error: expect.stringContaining(error) } },
  ]);
});

test.each<[string, unknown]>([
  ["a row", { id: 7, email: "a@mail.example", createdAt: new Date(0) }],
  ["a row that records a failure", { id: 7, status: "failed", success: false, error: "bounced" }],
  ["rows", [{ id: 7 }, { active: false }, false]],
  ["a count", { count: 0 }],
  ["a successful result", { data: { id: "m1" }, error: null, headers: {} }],
  ["empty errors", { ok: true, error: {}, errors: [] }],
  ["a text", "saved"],
  ["0", 0],
  ["true", true],
  ["null", null],
  ["a proxy that throws", new Proxy({}, { get: (_, key) => (key === "then" ? undefined : JSON.parse("")) })],
])("a handler that returns %s gets no warning", async (_, value) => {
  await using bench = new Bench({ execute: () => value });
  expect([await bench.outcomes([1]), bench.lines]).toEqual([[success], []]);
});

test("18 refusals of 20 mails get one warning every 10 s, also if each error has its own text", async () => {
  let nowMs = 0;
  await using bench = new Bench(
    { execute: async ({ offset }) => ({ error: offset % 20 < 2 ? null : { message: `no quota for m${offset}` } }) },
    { now: () => nowMs },
  );
  for (const first of [0, 20]) {
    expect(await bench.outcomes(Array.from({ length: 20 }, (_, n) => first + n))).toEqual(Array(20).fill(success));
    nowMs += 10_000;
  }
  expect(bench.lines.map(({ fields }) => fields)).toMatchObject([
    { task: "payments:3:2", error: expect.stringContaining("m2") },
    { task: "payments:3:22", error: expect.stringContaining("m22"), repeated: 17 },
  ]);
});

test("a test cell warns too", async () => {
  const warnings: unknown[] = [];
  const logger = { info() {}, error() {}, warn: (_: unknown, fields: unknown) => void warnings.push(fields) };
  const tasks = {
    topic: "mails",
    onUnknown: "park",
    onError: "retry",
    execute: () => ({ data: null, error: TOO_MANY }),
  } as const;
  await using cell = await startTestCell(tasks, { logger, timeoutMs: 60_000 });
  await cell.sendMany("mails", [{ id: "m1", payload: {} }]);
  await cell.settle();
  expect(warnings).toMatchObject([{ taskId: "m1", error: expect.stringContaining("Too many requests") }]);
});
