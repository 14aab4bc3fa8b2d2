/** The rules of the wait, on prepared facts. `test/sdk/client/cancel-polling.long.test.ts` has real tasks. */
import { expect, test } from "bun:test";
import {
  type CancelStates,
  type RunningAttempt,
  RunningAttempts,
} from "../../../../../src/node/operations/actions/lookup/running-attempts.ts";
import { LATER_FROM } from "../../../../../src/core/protocol/identity.ts";
import { positionText } from "../../../../../src/admin/api/task-end.ts";

const at = (offset: number) => ({ topic: "orders", partition: LATER_FROM + 1, offset });
const runs = (offset: number) => ({ position: positionText(at(offset)), state: "running", attempt: offset });
/** Its row is at the same offset of the journal. */
const snoozed = (offset: number) => ({ ...at(offset), outcome: "later", end: "postponed" });

/** 300 tasks were seen as `attempt`. Returns the sizes of the groups that had no effect, and why the others are too late. */
async function watch(attempt: object, afterwards: readonly object[]): Promise<[number[], string[]]> {
  const ids = Array.from({ length: 300 }, (_, i) => `t${i}`);
  const forEachId = <Value>(value: Value) => new Map(ids.map((id) => [id, value]));
  const attempts = new RunningAttempts({
    findInMemory: async () => forEachId(afterwards.filter((each) => "state" in each)),
    find: async () => forEachId({ rows: afterwards.filter((each) => "outcome" in each) }),
    rowSources: { get: ({ offset }: { offset: number }) => ({ journalOffset: offset }) },
  } as unknown as CancelStates);
  const { signal } = new AbortController();
  const found = ids.map((id) => ({ ...attempt, id, since: 2 }) as RunningAttempt);
  const passes: number[] = [];
  const tooLate: string[] = [];

  await attempts.awaitEnds(found, {
    topic: "orders",
    waitMs: 20,
    signal,
    onNoEffect: async (ids) => void passes.push(ids.length),
    onTooLate: (_id, state) => void tooLate.push(state),
  });
  return [passes, tooLate];
}

test.each([
  ["snoozes", [runs(3), snoozed(2)], [300]],
  ["snoozes, and the next snooze replaces its row in the dedup index", [runs(4), snoozed(3)], [300]],
  ["runs on", [runs(2), snoozed(1)], []],
  ["has no row yet", [snoozed(1)], []],
])("a short wait looks at each of 300 tasks whose attempt %s", async (_what, afterwards, expected) => {
  const [passes, tooLate] = await watch(runs(2), afterwards);
  expect([passes, tooLate]).toEqual([expected, Array(300 - (expected[0] ?? 0)).fill("running")]);
});
