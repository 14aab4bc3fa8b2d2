import { expect, test } from "bun:test";
import assert from "node:assert/strict";
import { join } from "node:path";
import { defineTasks } from "../../../../src/definitions.ts";
import { startTestCell } from "../../../../src/sdk/testing/index.ts";
import { temporaryProject } from "../../../support/project.ts";
import { example, run } from "./examples.ts";
import { shell } from "./shell.ts";

const PAYMENTS = `const paid = new Set();
  export default {
    topic: "payments",
    onUnknown: "park",
    execute: ({ reference }) => void paid.add(reference),
    check: ({ reference }) => (paid.has(reference) ? "executed" : "not-executed"),
  };`;

test("[long] the first test passes in node:test", async () => {
  await using project = await temporaryProject("vouch-guides");
  const patient = example("testing", "node:test").replace("(payments)", "(payments, { timeoutMs: 60_000 })");
  await Bun.write(join(project.path, "payments.ts"), PAYMENTS);
  await Bun.write(join(project.path, "payments.test.ts"), patient);
  expect(await shell("node --test-reporter=tap payments.test.ts", project.path, {})).toContain("# pass 1");
});

test("the assertions on a lost answer and on time hold, and the first fails for a blind check", async () => {
  const { default: payments } = await run(PAYMENTS);
  const blind = { ...payments, check: () => "not-executed" };
  await using cell = await startTestCell(payments, { timeoutMs: 60_000 });
  await run(example("testing", "lose:"), { cell, assert });
  await run(example("testing", "cell.skip"), { cell, assert });
  await cell.close(); // the next cell takes its process
  await using blindCell = await startTestCell(blind, { timeoutMs: 60_000 });
  const failure = await run(example("testing", "lose:"), { cell: blindCell, assert }).catch((error) => error);
  expect(failure).toMatchObject({ actual: "executed", expected: "checked" });
});

test("a handler without a cell gets its app", async () => {
  const sent: string[] = [];
  const mails = defineTasks<string, "mails", { mailer: { send(to: string): void } }>({
    topic: "mails",
    onUnknown: "execute",
    execute: ({ payload }, { app }) => app.mailer.send(payload),
  });
  const mailer = { send: (to: string) => sent.push(to) };
  await run(example("testing", "createTestContext"), { mails, mailer, task: { payload: "anna" } });
  expect(sent).toEqual(["anna"]);
});
