import { expect, test } from "bun:test";
import { FailedForGood, NothingHappened } from "../../../../src/definitions.ts";
import { startTestCell } from "../../../../src/sdk/testing/index.ts";
import { example, keysOf } from "./examples.ts";

const DAY = 86_400_000;
const SLOW = { timeoutMs: 60_000 };
const PLAIN = { topic: "tasks", onError: "unknown", onUnknown: "park" } as const;

test("a request whose answer is lost is repeated with the same idempotency key", async () => {
  const sent: unknown[] = [];
  const gateway = { send: (_: unknown, options: unknown) => void sent.push(options) };
  const keys = await keysOf(example("recipes", "idempotencyKey"), { gateway });
  await using cell = await startTestCell({ topic: "messages", ...keys }, SLOW);
  expect(await cell.run("messages", {}, { id: "m", lose: "answer" })).toMatchObject({ result: "executed" });
  expect(sent).toEqual([{ idempotencyKey: "messages/m" }, { idempotencyKey: "messages/m" }]);
});

test("a declined card is tried for eleven days", async () => {
  const execute = () => Promise.reject(new NothingHappened("the card was declined"));
  const keys = await keysOf(example("recipes", "delaysMs"), { DAY });
  await using cell = await startTestCell({ ...PLAIN, execute, ...keys }, SLOW);
  const { result, elapsedMs } = await cell.run("tasks", {});
  expect([result, Math.round(elapsedMs / DAY)]).toEqual(["dead", 11]);
});

test("a code is sent before its deadline, and is dead after it", async () => {
  const sent: string[] = [];
  const sms = { send: (to: string) => sent.push(to) };
  const keys = await keysOf(example("recipes", "expiresAtMs"), { sms, FailedForGood });
  await using cell = await startTestCell({ ...PLAIN, ...keys }, SLOW);
  await cell.run("tasks", { to: "anna", expiresAtMs: Date.now() + DAY });
  const late = await cell.run("tasks", { to: "bo", expiresAtMs: Date.now() });
  expect([sent, late.result, late.attempts]).toEqual([["anna"], "dead", 1]);
});
