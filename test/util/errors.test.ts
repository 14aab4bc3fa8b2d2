import { expect, test } from "bun:test";
import {
  classOf,
  describeError,
  describeRootCause,
  formatStack,
  summarizeError,
  toError,
} from "../../src/util/errors.ts";

const no = (): never => {
  throw new Error("no");
};

test("the text has each cause once, the outermost first", () => {
  const error = new Error("cannot write: disk full", { cause: new Error("disk full", { cause: new Error("EIO") }) });
  expect(describeError(error)).toBe("cannot write: disk full: EIO");
});

test.each([
  ["a text", "as it is", "as it is"],
  ["undefined", undefined, "a non-error was thrown: undefined"],
  ["null", null, "a non-error was thrown: null"],
  ["a number", 7, "a non-error was thrown: 7"],
  ["a bigint", 7n, "a non-error was thrown: 7"],
  ["a symbol", Symbol("x"), "a non-error was thrown: Symbol(x)"],
  ["a response", new Response("", { status: 503 }), "HTTP 503"],
  ["an object", { code: 1 }, 'a non-error was thrown: {"code":1}'],
  ["an object whose texts throw", { toJSON: no, toString: no }, "a non-error was thrown: something that has no text"],
  ["a proxy that throws", new Proxy({}, { get: no, getPrototypeOf: no }), "something was thrown that has no text"],
  [
    "an error whose message throws",
    Object.defineProperty(new Error("x"), "message", { get: no }),
    "something was thrown that has no text",
  ],
  [
    "an error whose cause throws",
    Object.defineProperty(new Error("x"), "cause", { get: no }),
    "x: something was thrown that has no text",
  ],
])("%s has a text", (_, thrown, text) => {
  expect(describeError(thrown)).toBe(text);
  expect(toError(thrown)).toBeInstanceOf(Error);
});

test("an error's class is its name, or the name of its class if it has no name of its own", () => {
  class CardRefused extends Error {}
  const named = Object.assign(new Error("x"), { name: "AxiosError" });
  const hostile = new Proxy({}, { get: no, getPrototypeOf: no });
  expect(
    [new CardRefused(), named, new TypeError("x"), new (class extends Error {})(), "text", hostile].map(classOf),
  ).toEqual(["CardRefused", "AxiosError", "TypeError", "Error", "Error", "Error"]);
});

const REASON = "the column total is missing";
const LONG = "select 😀, ".repeat(200);
const wrapped = (depth: number): Error =>
  depth === 0 ? new Error(REASON) : new Error(`${depth} ${LONG}`, { cause: wrapped(depth - 1) });

test.each([
  ["as the cause", wrapped(1)],
  ["below ten wrappers", wrapped(10)],
  ["in the middle of its wrapper", new Error(LONG + REASON + LONG, { cause: wrapped(0) })],
  ["before a long quote in the cause", new Error(LONG, { cause: new Error(REASON + LONG) })],
  ["at the end of the message", new Error(LONG + REASON)],
  ["in Sequelize's field", Object.assign(new Error(LONG), { original: wrapped(0) })],
  ["in a list without a message", new Error(LONG, { cause: new AggregateError([wrapped(0)]) })],
])("a summary and a stack are short, and show a reason %s", (_, thrown) => {
  const summary = summarizeError(thrown);
  expect(summary).toContain(REASON);
  expect([summary.length <= 500, summary.isWellFormed()]).toEqual([true, true]);
  expect(formatStack(thrown)).toStartWith(`Error: ${summary}\n    at `);
});

test("a response or other data is no root cause", () => {
  for (const cause of [new Response(), { order: 1 }])
    expect(describeRootCause(new Error("no mailbox", { cause }))).toBeUndefined();
  expect(describeRootCause(wrapped(3))).toBe(`Error: ${REASON}`);
});

test("a failed request whose cleanup fails too names both, and the request is the root cause", async () => {
  async function request(): Promise<void> {
    await using _ = { [Symbol.asyncDispose]: () => Promise.reject(new Error("release failed")) };
    throw new TypeError("request failed");
  }
  const thrown = await request().catch((error: unknown) => error);
  expect(summarizeError(thrown)).toBe("request failed; release failed");
  expect(describeRootCause(thrown)).toBe("TypeError: request failed");
});

test.each([
  [
    "an AggregateError with a message",
    new AggregateError([new Error("a failed", { cause: new Error("EIO") }), "b failed"], "2 uploads failed"),
    "2 uploads failed: a failed: EIO; b failed",
  ],
  ["equal errors", new AggregateError([new Error("refused"), new Error("refused")], "no mirror"), "no mirror: refused"],
  ["TypeORM's field", Object.assign(new Error("query failed"), { driverError: wrapped(0) }), `query failed: ${REASON}`],
  [
    "an error with a body and rows",
    Object.assign(new Error("invalid"), { error: { card: "4242" }, errors: [{ instance: { card: "4242" } }] }),
    "invalid",
  ],
])("the text of %s names the inner errors, and no other data", (_, thrown, text) => {
  expect(describeError(thrown)).toBe(text);
});
