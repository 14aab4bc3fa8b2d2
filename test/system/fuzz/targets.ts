/** Every decoder that this project wrote. */
import { Random } from "../simulation/random.ts";
import * as journal from "./journal-targets.ts";
import * as kafka from "./kafka-targets.ts";
import * as peer from "./peer-targets.ts";
import * as sealed from "./sealed-targets.ts";
import type { Target } from "./target.ts";

export const TARGETS: Readonly<Record<string, Target>> = { ...peer, ...sealed, ...kafka, ...journal };

/** Tries `count` inputs, which depend only on the seed. Returns how many of them the decoder has accepted. */
export async function fuzz(name: string, seed: number, count: number): Promise<number> {
  const target = TARGETS[name]!;
  const random = new Random(seed).split(name);
  const samples = await target.samples(seed);
  let accepted = 0;
  for (let i = 0; i < count; i++) {
    const input = target.mutate(random.pick(samples), random, random.pick(samples));
    try {
      if (target.run(input)) accepted++;
    } catch (cause) {
      throw new Error(`${name}, seed ${seed}, input ${i}: ${input.subarray(0, 400).toHex()}`, { cause });
    }
  }
  return accepted;
}
