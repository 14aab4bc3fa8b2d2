import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { EntryTable, KINDS, type NewEntry } from "../../../src/node/unresolved/entry-table.ts";
import { JournalEndsAtDelivery } from "../../../src/node/unresolved/journal-ends-at-delivery.ts";

test("the table finds, lists and counts what a plain list does, and an entry replaces one with its key", async () => {
  const step = fc.record({ adds: fc.nat(3), task: fc.nat(150), keyHash: fc.nat(1), kind: fc.constantFrom(...KINDS) });
  await fc.assert(
    fc.property(fc.array(step, { minLength: 300, maxLength: 600 }), (steps) => {
      const table = new EntryTable();
      let open: NewEntry[] = [];
      for (const [offset, { adds, task, keyHash, kind }] of steps.entries()) {
        const copy = { offset, kind, flags: 0, hi: task % 2, lo: task >> 1, keyHash };
        const same = open.find(({ hi, lo, keyHash: key }) => hi === copy.hi && lo === copy.lo && key === keyHash);
        const gone = adds > 0 ? (same?.offset ?? -1) : (open[task % open.length]?.offset ?? -1);
        if (adds > 0) expect(table.add(copy)).toBe(gone);
        else table.remove(gone);
        open = [...open.filter((other) => other.offset !== gone), ...(adds > 0 ? [copy] : [])];
      }
      const offsetsOf = (wanted: (copy: NewEntry) => boolean) => open.filter(wanted).map(({ offset }) => offset);
      for (const { hi, lo } of open) expect(table.find(hi, lo)).toEqual(offsetsOf((c) => c.hi === hi && c.lo === lo));
      for (const kind of KINDS) {
        expect(table.list(kind, 100, 20)).toEqual(offsetsOf((c) => c.kind === kind && c.offset >= 100).slice(0, 20));
        expect(table.count(kind)).toBe(offsetsOf((copy) => copy.kind === kind).length);
      }
      expect(table.firstOffset).toBe(open[0]?.offset ?? Infinity);
    }),
    { numRuns: 10 },
  );
});

test("an entry takes at most 40 bytes, and the memory is freed when entries are removed", () => {
  const table = new EntryTable();
  let most = 0;
  for (let offset = 0; offset < 100_000; offset++) {
    table.add({ offset, kind: "later", flags: 0, hi: 1, lo: Math.imul(offset, 0x9e3779b1) >>> 0, keyHash: 0 });
    if (offset > 20_000) most = Math.max(most, table.bytes / table.size);
  }
  expect(most).toBeLessThanOrEqual(40);
  for (let offset = 0; offset < 100_000; offset++) table.remove(offset);
  expect(table.bytes).toBeLessThan(10_000);
});

test("the table takes 50,000 entries of one task id, and still finds the one that a key replaces", () => {
  const table = new EntryTable();
  const copy = { kind: "parked", flags: 0, hi: 1, lo: 2 } as const;
  const add = (offset: number, key: number) => table.add({ ...copy, offset, keyHash: Bun.hash.xxHash32(String(key)) });
  for (let offset = 0; offset < 50_000; offset++) add(offset, offset);
  expect(add(50_000, 7)).toBe(7);
  expect(table.find(1, 2).length).toBe(table.size);
  expect(table.size).toBe(50_000);
});

test("a record keeps the journal's end of its first delivery, also if it is delivered again", () => {
  const marks = new JournalEndsAtDelivery();
  marks.delivered(0, 10, 100);
  marks.delivered(0, 20, 200);
  marks.delivered(0, 30, 300); // after a rebalance, from offset 5 on
  marks.release(0, 5);
  expect([5, 10, 29, 30].map((offset) => marks.journalEndOf(0, offset))).toEqual([100, 200, 300, -1]);
});
