import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { estimateParameters } from "../../native-ish/bloom.ts";
import { IdIndex } from "../../src/core/journal/id-index.ts";
import { RowKind } from "../../src/core/protocol/row-kinds.ts";

test("rows that are added together give the same index as rows that are added one by one", async () => {
  const filter = estimateParameters({ capacity: 100, falsePositiveRate: 0.01, seed: 0 });
  const word = fc.nat(30).map((n) => n * 0x0888_8888); // few values, with zero and the highest bit
  const record = fc.record({
    pairs: fc.array(fc.tuple(word, word), { minLength: 1, maxLength: 150, size: "max" }),
    kind: fc.constantFrom(...Object.values(RowKind)),
    gap: fc.constantFrom(1, 2 ** 28),
  });
  await fc.assert(
    fc.property(fc.array(record), fc.constantFrom(40, 400), (records, remember) => {
      const [together, alone] = [true, false].map((areAlike) => {
        const index = new IdIndex(remember, filter);
        let end = 0;
        for (const { pairs, kind, gap } of records) {
          const [offset, hashes] = [(end += gap), Uint32Array.from(pairs.flat())];
          index.add(0, { hashes, areAlike, offsetAt: () => offset, kindAt: () => kind, timeAt: () => 0 });
        }
        return [index.sizes, records.flatMap(({ pairs }) => pairs.map(([hi, lo]) => index.find(hi, lo)))];
      });
      expect(together).toEqual(alone!);
    }),
    { numRuns: 50 },
  );
});

test.each([
  ["failed", [1, 2, 3, 8, 9]],
  ["inDoubt", [1, 2, 3, 8, 9]],
  ["cancelled", [1, 2, 3, 9]],
] as const)("of nine rows of the kind %s, the index keeps %j", (kind, kept) => {
  const index = new IdIndex(100, estimateParameters({ capacity: 100, falsePositiveRate: 0.01, seed: 0 }));
  for (let offset = 1; offset <= 9; offset++)
    index.add(0, {
      hashes: Uint32Array.of(7, 7),
      offsetAt: () => offset,
      kindAt: () => RowKind[kind],
      timeAt: () => 0,
    });
  expect(new Set(index.find(7, 7).map(({ offset }) => offset))).toEqual(new Set(kept));
});
