import { expect, test } from "bun:test";
import { defineTasks, type Task } from "../../../src/definitions.ts";
import { createTestContext } from "../../../src/sdk/testing/index.ts";

const invoices = defineTasks({
  topic: "invoices",
  onUnknown: "execute",
  setup: () => ({ currency: "EUR" }),
  async execute(_, { app, attempt, log, progress, send, yieldTurn }) {
    await yieldTurn();
    progress(0.5);
    log.info("half");
    await send("mails", { attempt, currency: app.currency });
  },
});
const task = { id: "i-1" } as Task<unknown>;
const app = { currency: "CHF" };

test("a handler runs with the members that the test gives, and defaults for the others", async () => {
  const sent: unknown[] = [];
  const send = async (...call: unknown[]) => (sent.push(call), { id: "m-1" });
  await invoices.execute(task, createTestContext({ app, send }));
  expect(sent).toEqual([["mails", { attempt: 1, currency: "CHF" }]]);
});

test("a follow-up fails unless the test gives a send, and yieldTurn rejects after an abort", async () => {
  const errorOf = (given: object) => (invoices.execute(task, createTestContext(given)) as Promise<void>).catch(String);
  expect(await errorOf({ app })).toContain("expected a send for the follow-up to mails");
  expect(await errorOf({ app, signal: AbortSignal.abort("stopped") })).toBe("stopped");
});
