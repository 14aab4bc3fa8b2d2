/** The rules of the wait, on prepared reports. `test/sdk/client/cancel-polling.long.test.ts` has real tasks. */
import { expect, test } from "bun:test";
import {
  type RunningAttempt,
  RunningAttempts,
} from "../../../../../src/node/operations/actions/lookup/running-attempts.ts";
import { LATER_FROM } from "../../../../../src/core/protocol/identity.ts";
import type { TaskReport } from "../../../../../src/admin/api/task-answer.ts";

const at = (offset: number): object => ({ topic: "orders", partition: LATER_FROM + 1, offset });
const runs = (offset: number): object => ({ ...at(offset), end: null, live: { runsOn: "a", attempts: 0 } });
const snoozed = (offset: number): object => ({ ...at(offset), end: { outcome: "later" }, live: null });

test.each([
  ["snoozes", [runs(3), snoozed(2)], [300]],
  ["snoozes, and the next snooze replaces its row in the dedup index", [runs(4), snoozed(3)], [300]],
  ["runs on", [runs(2), snoozed(1)], []],
  ["has no row yet", [snoozed(1)], []],
])("a short wait looks at each of 300 tasks whose attempt %s", async (_what, afterwards, expected) => {
  let records = [runs(2), snoozed(1)];
  const nodes = [{ nodeId: "a", answer: {} }];
  const attempts = new RunningAttempts(async () => ({ records, nodes }) as unknown as TaskReport);
  const { signal } = new AbortController();
  const found = await Array.fromAsync(
    { length: 300 },
    async (_, i) => (await attempts.find({ id: `t${i}`, topic: "orders" }, signal)) as RunningAttempt,
  );
  records = afterwards;
  const passes: number[] = [];
  const tooLate: string[] = [];

  await attempts.awaitEnds(found, {
    waitMs: 20,
    signal,
    onNoEffect: async (ids) => void passes.push(ids.length),
    onTooLate: (_id, state) => void tooLate.push(state),
  });

  expect([passes, tooLate]).toEqual([expected, Array(300 - (expected[0] ?? 0)).fill("running")]);
});
