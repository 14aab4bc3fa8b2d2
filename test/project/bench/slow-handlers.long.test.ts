/** A small round of `bench scale --slow` on real servers. The round itself fails unless each task runs once. */
import { expect } from "bun:test";
import { REDIS_PROGRAM } from "../../../bench/compare/redis.ts";
import { sum } from "../../../bench/harness/report.ts";
import { openStage } from "../../../bench/harness/stage.ts";
import { measureRound } from "../../../bench/scale/slow/rounds.ts";
import { needs, program } from "../../support/needs.ts";

needs(program(REDIS_PROGRAM)).test("all six nodes run fresh, delayed and rerun tasks", async () => {
  await using stage = await openStage(false);
  const samples = await measureRound(stage, 60);
  const onSix = (name: string) => samples.filter(({ contestant, nodes }) => contestant === name && nodes === 6);
  const working = onSix("Vouch").map(({ kind, tasksByNode }) => [kind, tasksByNode.filter(Boolean).length]);
  expect(Object.fromEntries(working)).toEqual({ fresh: 6, delayed: 6, rerun: 6 });
  expect(onSix("BullMQ").map(({ tasksByNode }) => sum(tasksByNode))).toEqual([60, 60, 60]);
});
