import { expect, test } from "bun:test";
import { startTestCell } from "../../../src/sdk/testing/index.ts";

test("a test cell runs a definition with initialPartitions, and does not warn of its one partition", async () => {
  const warnings: string[] = [];
  const keep = (message: string): void => void warnings.push(message);
  const logger = { debug() {}, info() {}, warn: keep, error: keep };
  const tasks = { topic: "mails", onUnknown: "park", onError: "retry", initialPartitions: 12, execute() {} } as const;
  await using cell = await startTestCell(tasks, { timeoutMs: 60_000, logger });
  expect((await cell.run("mails", {}, { key: "anna" })).result).toBe("executed");
  expect(warnings.join()).not.toContain("partition");
});
