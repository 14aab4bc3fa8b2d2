import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { covers, intersect, RangeBuilder, type Ranges, rangesFrom } from "../../src/core/collections/ranges.ts";

const END = 60;

const someRanges = fc
  .uniqueArray(fc.nat(END), { maxLength: 16 })
  .map((bounds): Ranges => bounds.sort((a, b) => a - b).slice(0, 2 * (bounds.length >> 1)));

function offsetsIn(ranges: Ranges): number[] {
  const isIn = (offset: number): boolean =>
    ranges.some((begin, i) => i % 2 === 0 && offset >= begin && offset < ranges[i + 1]!);
  return Array.from({ length: END + 1 }, (_, offset) => offset).filter(isIn);
}

test("ranges behave like sets of offsets", async () => {
  await fc.assert(
    fc.property(someRanges, someRanges, fc.nat(END), (a, b, from) => {
      const [inA, inB] = [offsetsIn(a), offsetsIn(b)];
      for (let offset = 0; offset <= END; offset++) expect(covers(a, offset)).toBe(inA.includes(offset));
      expect(offsetsIn(intersect(a, b))).toEqual(inA.filter((offset) => inB.includes(offset)));
      expect(offsetsIn(rangesFrom(a, from))).toEqual(inA.filter((offset) => offset >= from));
    }),
  );
});

test("a builder keeps every offset; at its limit it merges the nearest ranges", async () => {
  await fc.assert(
    fc.property(fc.uniqueArray(fc.nat(END), { maxLength: 40 }), fc.integer({ min: 1, max: 8 }), (offsets, most) => {
      const builder = new RangeBuilder(most);
      for (const offset of offsets.sort((a, b) => a - b)) builder.add(offset, offset + 1, false);
      expect(builder.ranges.length).toBeLessThanOrEqual(2 * most);
      expect(builder.ranges).toEqual(builder.ranges.toSorted((a, b) => a - b));
      for (const offset of offsets) expect(covers(builder.ranges, offset)).toBe(true);
    }),
  );
  const builder = new RangeBuilder(3);
  for (const offset of [0, 10, 13, 30]) builder.add(offset, offset + 1, false);
  expect(builder.ranges).toEqual([0, 1, 10, 14, 30, 31]);
  builder.add(40, 41, true);
  expect(builder.ranges).toEqual([0, 1, 10, 14, 30, 41]);
});
