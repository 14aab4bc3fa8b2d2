import { expect, test } from "bun:test";
import { batched, defineTasks, Snooze, type Task } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";

test("a snooze uses no attempt and no check: alone, in a batch, and before the next task of its key", async () => {
  const runs: Record<string, string[]> = { alone: [], batch: [], ordered: [] };
  const run = (topic: string, { id }: Task<unknown>): void => {
    if (runs[topic]!.push(id) <= 2) throw new Snooze(runs[topic]!.length === 1 ? 0 : 7_200_000);
  };
  const strict = { onUnknown: "park", onError: "retry", retry: { attempts: 1, delaysMs: [] } } as const;
  const tasks = [
    defineTasks({ ...strict, topic: "alone", execute: (task) => run("alone", task), check: () => "unknown" }),
    defineTasks({ ...strict, topic: "batch", execute: batched((all) => run("batch", all[0]!)) }),
    defineTasks({ ...strict, topic: "ordered", order: "key", execute: (task) => run("ordered", task) }),
  ];
  await using cell = await startTestCell(tasks, { timeoutMs: 60_000 });
  for (const { topic } of tasks) for (const id of ["a", "b"]) await cell.send(topic, {}, { id, key: "k" });
  const ends = (await cell.settle()).map(({ result }) => result);
  expect(ends).toEqual(Array(6).fill("executed"));
  expect(runs["ordered"]).toEqual(["a", "a", "a", "b"]);
});

test("a snooze refuses what is no time, and takes a time that is over for 0", () => {
  for (const ms of [Number.NaN, Infinity, 1e15, "5s", undefined])
    expect(() => new Snooze(ms as number)).toThrow(/^Snooze: expected a number of milliseconds .*, got /);
  expect([new Snooze(-5).ms, new Snooze(0.2).ms]).toEqual([0, 1]);
});
