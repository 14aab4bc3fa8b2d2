import { describe, expect, test } from "bun:test";
import {
  blockedFalsePositiveRate,
  BloomError,
  estimateParameters,
  expectedFalsePositiveRate,
} from "../../native-ish/bloom-sizing.ts";
import { randomWords } from "./support.ts";

describe("sizing", () => {
  test("a filter takes the expected number of bits per key, within 2 %", () => {
    const table = [
      [1e-2, 10.09, 6],
      [1e-3, 15.63, 9],
      [1e-4, 22.17, 11],
      [1e-5, 29.71, 14],
      [1e-6, 39.01, 15],
    ] as const;
    for (const [falsePositiveRate, bitsPerKey, k] of table) {
      const estimated = estimateParameters({ capacity: 2 ** 20, falsePositiveRate, seed: 1 });
      expect(Math.abs(estimated.bitsPerKey / bitsPerKey - 1)).toBeLessThan(0.02);
      expect(Math.abs(estimated.k - k)).toBeLessThanOrEqual(1);
      const rate = expectedFalsePositiveRate(estimated, 2 ** 20);
      expect(rate).toBeLessThanOrEqual(falsePositiveRate);
      expect(rate).toBeGreaterThan(falsePositiveRate * 0.99);
    }
  });

  test.each([
    [1e-2, 193_711, 6],
    [1e-3, 303_624, 9],
    [2.5e-4, 378_324, 10],
    [1e-5, 581_157, 13],
    [1e-8, 1_247_783, 18],
  ])("a filter for the rate %p has the size that it has in 0.11.0, so their bits can be merged", (rate, blocks, k) => {
    expect(estimateParameters({ capacity: 1e7, falsePositiveRate: rate, seed: 1 })).toMatchObject({ blocks, k });
  });

  test("a blocked filter of the textbook size would miss p = 1e-3 by more than half", () => {
    const textbook = -Math.log(1e-3) / Math.LN2 ** 2;
    expect(blockedFalsePositiveRate(textbook, 10)).toBeGreaterThan(1.5e-3);
  });

  test("the formula agrees with a simulation of one block", () => {
    const next = randomWords(5);
    const k = 4;
    const meanKeys = 60;
    const trials = 20_000;
    let hits = 0;
    for (let trial = 0; trial < trials; trial++) {
      // Draws a Poisson number by adding up the gaps between arrivals.
      let keys = 0;
      for (let time = 0; ; keys++) {
        time -= Math.log((next() + 1) / 2 ** 32);
        if (time > meanKeys) break;
      }
      const block = new Uint8Array(512);
      for (let thrown = 0; thrown < keys * k; thrown++) block[next() >>> 23] = 1;
      hits += (block.reduce((sum, bit) => sum + bit, 0) / 512) ** k;
    }
    const ratio = hits / trials / blockedFalsePositiveRate(512 / meanKeys, k);
    expect(Math.abs(ratio - 1)).toBeLessThan(0.02);
  });

  test("an empty filter is never wrong, an overfull one always", () => {
    expect(expectedFalsePositiveRate({ blocks: 10, k: 6, seed: 0 }, 0)).toBe(0);
    expect(expectedFalsePositiveRate({ blocks: 10, k: 6, seed: 0 }, 1e9)).toBe(1);
    expect(expectedFalsePositiveRate({ blocks: 10, k: 6, seed: 0 }, 10_000)).toBeGreaterThan(0.99);
  });

  test("refuses parameters outside their limits", () => {
    const good = { capacity: 1000, falsePositiveRate: 1e-3, seed: 1 };
    for (const bad of [
      { ...good, capacity: 0 },
      { ...good, capacity: 1.5 },
      { ...good, capacity: 2 ** 31 },
      { ...good, falsePositiveRate: 0 },
      { ...good, falsePositiveRate: Number.NaN },
      { ...good, falsePositiveRate: 0.6 },
      { ...good, seed: -1 },
    ]) {
      expect(() => estimateParameters(bad)).toThrow(BloomError);
    }
  });
});
