/** A batch without a check meets a rate limit. The tests count the mails that each receiver gets. */
import { expect, test } from "bun:test";
import { batched, Snooze, type TaskDefinition } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { SILENT } from "../../sdk/postgres/support.ts";

const RECEIVERS = 30;
const HOUR_MS = 3_600_000;
const OPTIONS = { size: RECEIVERS, waitMs: 300 };

async function run(definition: Pick<TaskDefinition, "execute" | "onUnknown">) {
  const tasks = { topic: "mails", onError: "unknown", ...definition } as TaskDefinition;
  await using cell = await startTestCell(tasks, { logger: SILENT, timeoutMs: 120_000 });
  await cell.sendMany(
    "mails",
    Array.from({ length: RECEIVERS }, (_, n) => ({ id: `m${n}`, payload: {} })),
  );
  return await cell.settle();
}

/** Sends one mail after the other. The provider takes five of a call, and the loop throws at its first 429. */
function loop() {
  const sent: string[] = [];
  const interrupted = new Set<string>();
  const execute = batched((tasks) => {
    for (const [index, { id }] of tasks.entries()) {
      if (index === 5) {
        for (const task of tasks) interrupted.add(task.id);
        throw new Snooze(HOUR_MS);
      }
      sent.push(id);
    }
  }, OPTIONS);
  return { sent, interrupted, execute };
}

test.each(["park", "drop"] as const)(
  'a loop throws Snooze half-way: under "%s" its tasks are parked, and no mail is sent twice',
  async (onUnknown) => {
    const { sent, interrupted, execute } = loop();
    const outcomes = await run({ execute, onUnknown });
    for (const { id, result } of outcomes) expect(result).toBe(interrupted.has(id) ? "parked" : "executed");
    expect(String(outcomes.find(({ id }) => interrupted.has(id))!.error)).toContain("return one outcome for each task");
    expect([outcomes.length, sent]).toEqual([RECEIVERS, [...new Set(sent)]]);
  },
);

test('under "execute" its tasks wait for the snooze, and then run alone, so that none runs a third time', async () => {
  const { sent, interrupted, execute } = loop();
  const outcomes = await run({ execute, onUnknown: "execute" });
  expect(outcomes.map(({ result }) => result)).toEqual(Array(RECEIVERS).fill("executed"));
  for (const { id, elapsedMs } of outcomes) expect(elapsedMs >= HOUR_MS).toBe(interrupted.has(id));
  const counts = [...Map.groupBy(sent, (id) => id).values()].map(({ length }) => length);
  expect([counts.length, Math.max(...counts)]).toEqual([RECEIVERS, 2]);
});

test("a Snooze that is returned for each task keeps the tasks batched, and uses no attempt", async () => {
  const snoozed = new Set<string>();
  const attempts = new Set<number>();
  let calls = 0;
  const execute = batched((tasks, { contexts }) => {
    calls++;
    for (const { attempt } of contexts) attempts.add(attempt);
    const snooze = new Snooze(HOUR_MS);
    return tasks.map(({ id }) => (snoozed.has(id) ? "executed" : (snoozed.add(id), snooze)));
  }, OPTIONS);
  const outcomes = await run({ execute, onUnknown: "park" });
  expect(outcomes.map(({ result }) => result)).toEqual(Array(RECEIVERS).fill("executed"));
  expect([...attempts]).toEqual([1]);
  expect(calls).toBeLessThan(RECEIVERS / 2);
});
