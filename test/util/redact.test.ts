import { expect, test } from "bun:test";
import { describeError, formatStack, summarizeError, VouchError } from "../../src/util/errors.ts";
import { redactUrls } from "../../src/util/redact.ts";

test.each([
  ["POST https://me:pw@hooks.example/T1/x7?key=k1: 500", "POST https://hooks.example/…: 500"],
  ["request to http://[::1]:80/x7 failed, reason: gone", "request to http://[::1]:80/… failed, reason: gone"],
  ['[POST] "https://a.example?key=k1": 500', '[POST] "https://a.example/…": 500'],
  ["(https://a.example/#k1), then 'wss://b.example/x7'.", "(https://a.example/…), then 'wss://b.example/…'."],
  ["postgres://app:p@ss@db:5432/shop is down", "postgres://db:5432/… is down"],
  ["amqp://app:pa/ss@broker is down", "amqp://… is down"],
  [String.raw`{"url":"https:\/\/a.example\/x7","n":1}`, '{"url":"https:\\/\\/a.example/…","n":1}'],
  ["Cannot GET /pay?api_key=k1&b=2.", "Cannot GET /pay?…."],
  ["Failed to parse URL from undefined/hooks/x7", "Failed to parse URL from …"],
  ['"undefined/hooks/x7" cannot be parsed as a URL.', '"…" cannot be parsed as a URL.'],
])("%s becomes %s, also when it is redacted again", (text, expected) => {
  expect(redactUrls(text)).toBe(expected);
  expect(redactUrls(expected)).toBe(expected);
});

test.each([
  "HTTP 500 from https://a.example:8443",
  "POST http://127.0.0.1:8000: 500, and http://[::1] too",
  "expected http:// or https://, got http://a.example/",
  "Cannot find module file:///app/tasks.ts",
  "is it paid? amount=3 in a/b, where id = ?",
])("%s stays as it is", (text) => {
  expect(redactUrls(text)).toBe(text);
});

test("a URL in a cause, in thrown data or in a thrown text is cut, and one in Vouch's own error is not", () => {
  const url = "https://a.example/x7";
  for (const cause of [new Error(url), url, new URL(url), { at: [new URL(url)] }, { message: url, n: 1n }]) {
    const text = describeError(new VouchError("unavailable", "http://proxy/vouch/ says", { cause }));
    expect(text).toMatch(/^http:\/\/proxy\/vouch\/ says: .*https:\/\/a\.example\/…/);
    expect(text).not.toContain("x7");
  }
});

test("the parameters of a query are cut also from a message that is too long to keep", () => {
  const error = new Error(`Failed query: insert ${"($1), ".repeat(20_000)}\nparams: ${"DE89,".repeat(20_000)}`);
  for (const text of [describeError(error), summarizeError(error), formatStack(error)]) {
    expect(text).toContain("Failed query: insert");
    expect(text).not.toContain("DE89");
  }
});
