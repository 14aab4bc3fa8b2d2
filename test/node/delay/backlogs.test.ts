/** The backlogs of keys in `<topic>.later` (R23c, R28), on the embedded log. */
import { expect, test } from "bun:test";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { toWaitingRecord } from "../../../src/tasks/records/later.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";

test.each([
  ["raises its rate", { limits: { perKey: { perSecond: 1_000, concurrency: 1 } } }],
  ["removes its limit [long]", { concurrency: 1 }],
])("a backlog has made room for another key, and a deploy %s [long]", async (_, deployed) => {
  const TASKS = 300;
  await using cell = await EmbeddedCell.open();
  const ran: number[] = [];
  const start = (keys: Partial<TaskDefinition>) =>
    cell.start(tasksOf({ ...keys, execute: ({ payload }) => void ran.push(Number(payload)) }), {
      uncommittedSpanMax: 200,
      claimBatchMax: 100,
    });
  const records = Array.from({ length: TASKS + 1 }, (_, i) => ({
    key: i < TASKS ? "big" : "small",
    value: String(i),
  }));
  await cell.produce("orders", records);
  const node = await start({ limits: { perKey: { perSecond: 0.001 } } });
  await waitUntil("the other key", () => ran.includes(TASKS), 50_000);
  await waitUntil("the count", () => node.status()!.keyBacklogs!["orders"]! >= 100, 50_000);
  await node.stop();
  expect(ran).toEqual([0, TASKS]);
  const next = await start(deployed);
  await waitUntil("the backlog", () => ran.length === records.length, 50_000);
  await waitUntil("a count of 0", () => next.status()!.keyBacklogs!["orders"] === 0, 50_000);
  expect(new Set(ran).size).toBe(records.length);
  const moved = ran.filter((i) => i < 100);
  if ("limits" in deployed) expect(moved).toEqual(moved.toSorted((a, b) => a - b));
});

test("in a topic without limits, the tasks of a healthy key pass those of a key that answers 500", async () => {
  await using cell = await EmbeddedCell.open();
  const isHealthy = (i: number): boolean => i >= 200 && i < 210;
  await cell.produce(
    "orders",
    Array.from({ length: 610 }, (_, i) => ({ key: isHealthy(i) ? "up" : "down", value: "1" })),
  );
  const calls = { up: 0, down: 0 };
  const execute: TaskDefinition["execute"] = ({ key }) => {
    calls[String(key) as "up" | "down"]++;
    if (String(key) === "down") throw new Error("not sent", { cause: new Response(null, { status: 500 }) });
  };
  await cell.start(tasksOf({ concurrency: 4, execute }));
  await waitUntil("the healthy key", () => calls.up === 10, 50_000);
  expect(calls.down).toBeLessThan(40);
});

test("the tombstone of a pulled task's record does not delete its retry, even if both have the same due time", () => {
  const record = { offset: 7, key: null, value: null, headers: {}, timestampMs: 1 };
  const letter = { value: "1", headers: { "vouch-origin": "orders:0:7" } };
  const keyOf = (isBacklog: boolean) => toWaitingRecord(record, letter, { dueAtMs: 10_000, isBacklog }).key;
  expect(keyOf(true)).not.toEqual(keyOf(false));
});
