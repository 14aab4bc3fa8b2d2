import { describe, expect, test } from "bun:test";
import { fuzz, TARGETS } from "./targets.ts";

const INPUTS = 1_000;

describe.each(Object.keys(TARGETS))("the decoder of %s", (name) => {
  test("accepts its samples", async () => {
    const target = TARGETS[name]!;
    expect((await target.samples(1)).filter((sample) => !target.run(sample))).toEqual([]);
  });

  test("keeps its guarantees for mutated samples, of which it accepts some and refuses some", async () => {
    expect(await fuzz(name, 1, INPUTS)).toBeWithin(1, INPUTS);
  });
});
