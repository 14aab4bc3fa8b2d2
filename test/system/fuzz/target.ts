import { VouchError } from "../../../src/util/errors.ts";
import type { Random } from "../simulation/random.ts";
import { mutateBytes, mutateValues } from "./mutate.ts";

/** One decoder. */
export interface Target {
  /** Valid inputs. */
  samples(seed: number): Uint8Array[] | Promise<Uint8Array[]>;
  /** Makes one input of two samples. */
  mutate(sample: Uint8Array, random: Random, other: Uint8Array): Uint8Array;
  /** Returns whether the decoder has accepted the input. Throws if the decoder has violated a guarantee. */
  run(input: Uint8Array): boolean;
}

export function mutateMsgpack(sample: Uint8Array, random: Random, other: Uint8Array): Uint8Array {
  return random.chance(0.5) ? mutateValues(sample, random) : mutateBytes(sample, random, other);
}

/** A decoder of peers' bytes may throw only this error. Returns null after it. */
export function unlessProtocolError<T>(decode: () => T): T | null {
  try {
    return decode();
  } catch (error) {
    if (error instanceof VouchError && error.code === "protocol") return null;
    throw error;
  }
}
