/** The libraries must run in Node.js 18.14, which lacks some functions that Bun has. */
import { expect, spyOn, test } from "bun:test";
import { createClient } from "../../../src/sdk/client/index.ts";
import { urlViolations } from "../../../src/tasks/http/http-tasks.ts";
import { describeError } from "../../../src/util/errors.ts";

test("a client, an HTTP task and the text of a response need no URL.canParse", async () => {
  using canParse = spyOn(URL, "canParse");
  await createClient({ node: "127.0.0.1:7480" }).close();
  expect(urlViolations("url", "http://127.0.0.1:3000/pay")).toEqual([]);
  expect(describeError(new Response(null, { status: 503 }))).toContain("HTTP 503");
  expect(canParse).not.toHaveBeenCalled();
});

test("a cancel's reason is checked without isWellFormed", async () => {
  using isWellFormed = spyOn(String.prototype, "isWellFormed");
  const client = createClient({ node: "127.0.0.1:7480" });
  expect(client.cancel("payments", "pay-1", { why: "half of \ud83d" })).rejects.toThrow("why");
  await client.close();
  expect(isWellFormed).not.toHaveBeenCalled();
});
