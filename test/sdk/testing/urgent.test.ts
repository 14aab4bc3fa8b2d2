import { expect, test } from "bun:test";
import { defineTasks } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";

test("in a test cell, a task and a follow-up can be urgent, and a follow-up does not inherit that", async () => {
  const isUrgent = new Map<unknown, boolean>();
  const tasks = defineTasks<string>({
    topic: "quotes",
    onUnknown: "park",
    onError: "retry",
    async execute({ payload, headers }, context) {
      isUrgent.set(payload, "run-first" in headers);
      if (payload !== "parent") return;
      await context.send("quotes", "with all headers", { name: "a", headers });
      await context.send("quotes", "urgent", { name: "b", headers, urgent: true });
    },
  });
  await using cell = await startTestCell(tasks, { timeoutMs: 60_000 });
  const { followUps } = await cell.run("quotes", "parent", { urgent: true });
  await cell.settle();
  expect(followUps.map(({ urgent }) => urgent)).toEqual([undefined, true]);
  expect(Object.fromEntries(isUrgent)).toEqual({ parent: true, "with all headers": false, urgent: true });
});
