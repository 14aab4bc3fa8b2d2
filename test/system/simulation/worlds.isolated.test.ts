import { expect, test } from "bun:test";
import type { SimulationSettings } from "./observer.ts";
import { Random } from "./random.ts";
import { swarmSettings } from "./swarm.ts";
import { breachesOf, setOf, worldIn, type WorldSet } from "./worlds.ts";

const drawn = Array.from({ length: 1_000 }, (_, seed) => swarmSettings(new Random(seed)));
const worldsOf = (set: WorldSet): SimulationSettings[] =>
  drawn.map((each, i) => worldIn(set, each, new Random(-1 - i)));

test.each<[Partial<SimulationSettings>, WorldSet]>([
  [{ faults: ["kill", "split", "all die", "retention"] }, "promise"],
  [{ faults: ["kill", "stop", "one pauses again and again"] }, "promise"],
  [{ faults: ["kill"], checkIsTruthful: false }, "promise"],
  [{ faults: ["offsets-lost", "move"] }, "promise"],
  [{ faults: ["offsets-lost", "long-stop"] }, "promise"],
  [{ faults: ["the log loses its end"] }, "promise"],
  [{ faults: ["the log loses its end, and all die"] }, "beyond"],
  [{ faults: ["foreign-commit", "kill"] }, "beyond"],
  [{ faults: ["offsets-lost", "journal-loss"] }, "beyond"],
  [{ faults: ["journal-loss"], newPartitions: 1 }, "beyond"],
  [{ faults: ["C3 leader stops before an ask"], checkIsTruthful: false }, "beyond"],
])("a world with %j is in the set %p", (settings, set) => {
  const plain = { ...drawn[0]!, trouble: null, newPartitions: 0, hasCheck: true, checkIsTruthful: true };
  expect(setOf({ ...plain, ...settings })).toBe(set);
});

test.each(["promise", "beyond"] as const)("each seed has a world in the set %p: the drawn one, if that fits", (set) => {
  worldsOf(set).forEach((world, i) => {
    expect(setOf(world)).toBe(set);
    expect(world === drawn[i]).toBe(setOf(drawn[i]!) === set);
  });
});

test("the default set breaks each assumption alone, and in many worlds none", () => {
  const breaches = worldsOf("promise").map((world) => breachesOf(world).join());
  expect(new Set(breaches)).toEqual(new Set(["", ...drawn.flatMap(breachesOf)]));
  expect(breaches.filter((breach) => breach === "").length).toBeGreaterThan(drawn.length / 3);
});
