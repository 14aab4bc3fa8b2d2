/** R21: the bound on waiting, for slots, tokens and probes alike. */
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { type Lane, LANES } from "../../../src/core/member/partition/lanes.ts";
import { RoundRobin, startCost } from "../../../src/core/member/scheduler/round-robin.ts";

interface Partition {
  readonly number: number;
}

const PARTITIONS: readonly Partition[] = [0, 1, 2].map((number) => ({ number }));
const FIRST = PARTITIONS[0]!;
const PAIRS = LANES.flatMap((lane) => PARTITIONS.map((partition) => ({ partition, lane })));

const anyCosts = fc.array(fc.integer({ min: 1, max: 20 }), { minLength: LANES.length, maxLength: LANES.length });
/** What each pair of a partition and a lane does at one start. */
const anyStep = fc.array(fc.constantFrom("absent", "blocked", "ready", "ready"), {
  minLength: PAIRS.length,
  maxLength: PAIRS.length,
});
const anySteps = fc.array(anyStep, { minLength: 100, maxLength: 200 });

function allWaiting(lanes: readonly Lane[], slots: number): RoundRobin<Partition> {
  const turns = new RoundRobin<Partition>((lane) => startCost(lane, slots));
  for (const lane of lanes) turns.setWaiting(FIRST, lane, true);
  return turns;
}

function startOneByOne(turns: RoundRobin<Partition>, count: number, lanes: readonly Lane[] = LANES): Lane[] {
  return Array.from({ length: count }, () => {
    const { partition, lane } = turns.next((_, each) => lanes.includes(each))!;
    turns.charge(partition, lane, 1);
    return lane;
  });
}

function countIn(starts: readonly Lane[], lane: Lane): number {
  return starts.filter((each) => each === lane).length;
}

test("whatever the others do, a contender waits within the bound, and no start is wasted", async () => {
  await fc.assert(
    fc.property(anyCosts, anySteps, fc.nat(PAIRS.length - 1), fc.boolean(), (costs, steps, watched, isSteady) => {
      const cost = (lane: Lane): number => costs[LANES.indexOf(lane)]!;
      const turns = new RoundRobin<Partition>(cost);
      const own = PAIRS[watched]!;
      // The starts that have passed the watched pair while it was ready. To be blocked in between loses it nothing.
      let passingLanes: Lane[] = [];
      let passingPartitions: Partition[] = [];
      for (const step of steps) {
        if (isSteady) step[watched] = "ready";
        PAIRS.forEach(({ partition, lane }, i) => turns.setWaiting(partition, lane, step[i] !== "absent"));
        const next = turns.next(
          (partition, lane) => step[LANES.indexOf(lane) * PARTITIONS.length + partition.number] === "ready",
        );
        expect(next === null).toBe(!step.includes("ready"));
        if (next === null) continue;
        turns.charge(next.partition, next.lane, 1);
        if (next.lane === own.lane) passingLanes = [];
        if (next.lane === own.lane && next.partition === own.partition) passingPartitions = [];
        else if (step[watched] !== "ready") continue;
        else if (next.lane === own.lane) {
          expect(passingPartitions).not.toContain(next.partition);
          passingPartitions.push(next.partition);
        } else {
          passingLanes.push(next.lane);
          expect(countIn(passingLanes, next.lane)).toBeLessThanOrEqual(cost(own.lane) / cost(next.lane) + 1);
        }
      }
    }),
  );
});

test.each([
  [100, 10],
  [5, 20],
  [1, 50],
])("with %d slots, retries get %d of 100 starts, one by one and in batches of any size", async (slots, retries) => {
  expect(countIn(startOneByOne(allWaiting(["untried", "retries"], slots), 100), "retries")).toBe(retries);
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 1, max: 150 }), { minLength: 20 }), (batches) => {
      const turns = allWaiting(["untried", "retries"], slots);
      let all = 0;
      let retried = 0;
      for (const batch of batches) {
        for (const { lane, count } of turns.divide(batch, () => Infinity)) {
          turns.charge(FIRST, lane, count);
          if (lane === "retries") retried += count;
        }
        all += batch;
        expect(Math.abs(retried - (all * retries) / 100)).toBeLessThanOrEqual(1);
      }
    }),
  );
});

test("what one lane cannot use of a batch goes to the others", () => {
  const turns = allWaiting(["untried", "retries"], 100);
  const parts = turns.divide(100, (lane) => (lane === "untried" ? 30 : Infinity));
  expect(Object.fromEntries(parts.map(({ lane, count }) => [lane, count]))).toEqual({ untried: 30, retries: 70 });
});

test("a lane that was blocked for long is next, and gets no burst", () => {
  const turns = allWaiting(["untried", "retries"], 100);
  startOneByOne(turns, 1_000, ["untried"]);
  turns.charge(FIRST, "untried", 1_000);
  const starts = startOneByOne(turns, 20);
  expect(starts[0]).toBe("retries");
  expect(countIn(starts, "retries")).toBeLessThanOrEqual(3);
});

test("a partition with few tasks does not wait for a round of the busy ones", () => {
  const turns = new RoundRobin<Partition>(() => 1);
  for (const partition of PARTITIONS) turns.charge(partition, "untried", 1);
  for (const partition of PARTITIONS.toReversed()) turns.setWaiting(partition, "untried", true);
  expect(turns.waitingIn("untried").map(({ partition }) => partition)).toEqual([...PARTITIONS]);
  for (const partition of PARTITIONS) turns.remove(partition);
  expect(turns.waitingIn("untried")).toEqual([]);
});

test("a lane whose starts have become free goes first, although it has had the last start", () => {
  let retryCost = 9;
  const turns = new RoundRobin<Partition>((lane) => (lane === "retries" ? retryCost : 1));
  turns.setWaiting(FIRST, "untried", true);
  turns.setWaiting(FIRST, "retries", true);
  turns.charge(FIRST, "retries", 1);
  retryCost = 0;
  expect(turns.divide(1, () => Infinity)).toMatchObject([{ lane: "retries", count: 1 }]);
  expect(startOneByOne(turns, 2)).toEqual(["retries", "retries"]);
});
