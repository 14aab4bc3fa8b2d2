import { expect, test } from "bun:test";
import { defineTasks } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";

test("a test cell skips the back-off of a task for which its key waits", async () => {
  const ran: unknown[] = [];
  const tasks = defineTasks({
    topic: "bookings",
    order: "key",
    onUnknown: "park",
    onError: "retry",
    retry: { attempts: 5, delaysMs: [3_600_000] },
    execute({ payload }, { attempt }) {
      ran.push(payload);
      if (payload === 1 && attempt === 1) throw new Error("not yet");
    },
  });
  await using cell = await startTestCell(tasks, { timeoutMs: 60_000 });
  await Promise.all([1, 2].map((payload) => cell.run("bookings", payload, { key: "ann" })));
  expect(ran).toEqual([1, 1, 2]);
});
