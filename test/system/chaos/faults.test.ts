import { expect, test } from "bun:test";
import { Random } from "../simulation/random.ts";
import { drawPlan, FAULTS } from "./faults.ts";

test.each(Object.entries(FAULTS))("%s: any plan of 20 minutes has each fault alone, and in a pair", (_, faults) => {
  const kinds = new Set(Object.keys(faults));
  const paired = new Set([...kinds].filter((name) => faults[name]!.hitsLongHandlers !== true));
  for (let seed = 0; seed < 500; seed++) {
    const plan = drawPlan(faults, 20, new Random(seed));
    const pairs = plan.filter((step) => step.length === 2);
    expect(new Set(plan.filter((step) => step.length === 1).flat())).toEqual(kinds);
    expect(new Set(pairs.flat())).toEqual(paired);
    expect(pairs.filter(([a, b]) => faults[a!]!.target === faults[b!]!.target)).toEqual([]);
  }
});

test("with Kafka as the coordinator, a plan begins with the two outages that must spare handlers", () => {
  expect(drawPlan(FAULTS.kafka, 1, new Random(7))).toEqual([["coordinator-leader-kill"], ["all-brokers-away"]]);
});

test.each(Object.entries(FAULTS))(
  "%s: a plan of 3 minutes has the freeze that the kill timer must end",
  (_, faults) => {
    expect(drawPlan(faults, 3, new Random(7))).toContainEqual(["node-frozen"]);
  },
);

test("a shorter plan of a seed is the beginning of its longer plan", () => {
  const short = drawPlan(FAULTS.zookeeper, 3, new Random(7));
  expect(short.length).toBeGreaterThan(1);
  expect(drawPlan(FAULTS.zookeeper, 60, new Random(7)).slice(0, short.length)).toEqual(short);
});
