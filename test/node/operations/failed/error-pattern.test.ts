import { expect, test } from "bun:test";
import { toErrorPattern } from "../../../../src/node/operations/failed/error-pattern.ts";

test.each([
  ["Error: timed out after 3012ms, 1.5 s late", "Error: timed out after <n>ms, <n> s late"],
  ["Error: no user 550e8400-e29b-41d4-a716-446655440000", "Error: no user <id>"],
  ["Error: no charge ch_3MtwBwLkdIwHu7ix28a3tqPa at 0x7ffe", "Error: no charge ch_<id> at <id>"],
  ["Error: commit 9fceb02d0ae598e9 or deadbeef", "Error: commit <id> or <id>"],
  ["Error: connect ECONNREFUSED 10.0.3.17:5432", "Error: connect ECONNREFUSED <address>"],
  ["Error: no route to [2001:db8::ff00:42]:443", "Error: no route to <address>"],
  ["Error: ann.lee+x@example.org bounced", "Error: <address> bounced"],
  ["Error: expired at 2031-05-06T07:08:09.123Z (07:08:09)", "Error: expired at <time> (<time>)"],
  ["Error: wait until Tue, 06 May 2031 07:08:09 GMT", "Error: wait until <time> GMT"],
  [`Error: can't find "Ann \\"A\\" Lee" in 'Oslo', it's gone`, `Error: can't find "…" in "…", it's gone`],
  ['Error: {"name":"Ann","code":402}', 'Error: {"name":"…","code":402}'],
  ["Error: HTTP 503 from https://shop.example/hooks/ann?try=2.", "Error: HTTP 503 from https://shop.example/…."],
  ["Error: got 502 Bad Gateway for 404 orders", "Error: got 502 Bad Gateway for <n> orders"],
  ["S3Error: rows 1, 2, 3\n  are locked", "S3Error: rows <n> are locked"],
  ["", ""],
])("the pattern of %j", (error, pattern) => {
  expect(toErrorPattern(error, "task-1")).toBe(pattern);
});

test.each(["HTTP", "failed with status code", "status:", "the shop answered"])("%s 404 and 500 stay apart", (words) => {
  expect(toErrorPattern(`Error: ${words} 404`, "")).not.toBe(toErrorPattern(`Error: ${words} 500`, ""));
});

test.each([
  "TypeError: undefined is not an object (evaluating 'order.lines[0].sku')",
  `TypeError: null is not an object (evaluating 'headers['x-id'].split(",")')`,
  "TypeError: s3.put is not a function. (In 's3.put(body, 3)', 's3.put' is undefined)",
  "TypeError: undefined is not a function (near '...line of order.lines...')",
  "TypeError: Cannot destructure property 'email' from null or undefined value",
  "TypeError: Cannot destructure property 'email' of 'order.customer' as it is undefined.",
  "TypeError: Cannot read properties of undefined (reading 'address2')",
  "ReferenceError: Cannot access 'pool' before initialization.",
])("the source code in %j stays", (error) => {
  expect(toErrorPattern(error, "task-1")).toBe(error);
});

test("a property that is computed from a task is no source code", () => {
  expect(toErrorPattern("TypeError: of undefined (reading 'cus_4711')", "")).toEndWith('(reading "…")');
});

test("the task's own id is taken out, but not from within a word", () => {
  expect(toErrorPattern("Error: anna has no savanna", "anna")).toBe("Error: <id> has no savanna");
  expect(["7", "12345"].map((id) => toErrorPattern(`Error: no ${id}`, id))).toEqual(["Error: no <n>", "Error: no <n>"]);
  const [short, long] = ["p-7", "p-777"].map((id) => toErrorPattern(`Error: no ${id}`, id));
  expect(short).toBe(long!);
});

test("a long error is cut between characters", () => {
  const pattern = toErrorPattern(`Error: ${"😀".repeat(5_000)}x`, "");
  expect([pattern.length, pattern.isWellFormed()]).toEqual([199, true]);
});
