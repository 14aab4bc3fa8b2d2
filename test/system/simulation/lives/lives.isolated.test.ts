/** The property test of one id's life. `oracle.ts` has the properties. */
import { beforeAll, expect, test } from "bun:test";
import * as fc from "fast-check";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { live } from "./live.ts";
import { judge } from "./oracle.ts";
import {
  anyLife,
  drawCell,
  drawCellWithWrongClocks,
  type DrawnCell,
  type Life,
  LIVES_PER_CELL,
  type Setting,
} from "./plans.ts";

beforeAll(loadKeyHash);

/** A calm cell, in which the remedies find much to act on. */
const QUICK_SEEDS = [11];
const FIRST_SEED = Number(process.env["TEST_FIRST_SEED"] ?? 1);
const LONG_SEEDS = Array.from({ length: 2_000 / LIVES_PER_CELL }, (_, index) => FIRST_SEED + index);
const SHRINKS_MS = 60_000;

test.each(QUICK_SEEDS)("the lives of seed %d keep every promise", checkSeed);
test.each(LONG_SEEDS)("[long] the lives of seed %d keep every promise", checkSeed);
test.each(LONG_SEEDS.slice(0, 500 / LIVES_PER_CELL))("[long] so do those of seed %d with wrong clocks", async (seed) =>
  checkCell(await drawCellWithWrongClocks(seed)),
);

async function checkSeed(seed: number): Promise<void> {
  await checkCell(await drawCell(seed));
}

async function checkCell({ setting, lives }: DrawnCell): Promise<void> {
  const failures = findFailures(setting, lives);
  if (failures[0] !== undefined) await shrink(setting, failures[0].life);
  expect(failures).toEqual([]);
}

function findFailures(setting: Setting, lives: readonly Life[]) {
  return live(setting, lives)
    .map(({ facts, log }, index) => ({ faults: judge(facts), setting, life: lives[index]!, log }))
    .filter(({ faults }) => faults.length > 0);
}

/** Throws with the shortest form of the life that still fails in a cell of its own. Returns if it needs neighbours. */
async function shrink(setting: Setting, life: Life): Promise<void> {
  const property = fc.property(anyLife, (shorter) => expect(findFailures(setting, [shorter])).toEqual([]));
  await fc.assert(property, {
    examples: [[life]],
    numRuns: 1,
    noDefaultPlugins: true,
    plugins: [fc.interruptAfterTimeLimit(SHRINKS_MS), fc.defaultReporter({ includeErrorInReport: true })],
  });
}
