import { expect, test } from "bun:test";
import {
  jsonBytes,
  REASON_DROPPED,
  withReasonsThatFit,
} from "../../../../../src/node/operations/actions/markers/marker-reasons.ts";
import type { CancelMarker } from "../../../../../src/backends/coordinator/pauses-record.ts";

const BASE = { topic: "mails", by: "ann", since: 0, dedupEpoch: 1, generation: 1 };
const whyOf = (i: number): string => String(i).padEnd(1_000, ".");
const marker = (i: number, more: Partial<CancelMarker> = { places: [[0, i]] }): CancelMarker => ({
  ...BASE,
  id: `m${i}`,
  atMs: i,
  why: whyOf(i),
  ...more,
});
const ALL = (): boolean => true;

test("the oldest reasons go first, until half of the room is free", () => {
  const markers = [0, 1, 2, 3].map((i) => marker(i));
  expect(withReasonsThatFit(markers, 10_000, ALL)).toEqual(markers);
  const fitted = withReasonsThatFit(markers, 3_000, ALL);
  const places = [0, 1, 2].map((offset) => [0, offset] as const);
  expect(fitted).toEqual([marker(0, { why: REASON_DROPPED, places }), marker(3)]);
  expect(jsonBytes(fitted)).toBeLessThan(1_500);
});

test("a marker that its action may still look up stays as it is", () => {
  const markers = [marker(0), marker(1)];
  expect(withReasonsThatFit(markers, 100, ({ id }) => id !== "m0").map(({ why }) => why)).toEqual([
    whyOf(0),
    REASON_DROPPED,
  ]);
});

test.each<Partial<CancelMarker>>([
  { topic: "bills" },
  { by: "bob" },
  { generation: 2 },
  { renewal: 2 },
  { dedupEpoch: 2 },
  { obeyedBy: [] },
  { places: undefined, below: [9] },
])("a marker with %j loses its reason, but is not merged with the other", (difference) => {
  const markers = [marker(0), { ...marker(1), ...difference }];
  expect(withReasonsThatFit(markers, 100, ALL)).toEqual(markers.map((each) => ({ ...each, why: REASON_DROPPED })));
});

test("markers for reruns merge only if they reach equally far, and under an id that no sweep knows", () => {
  const markers = [7, 7, 8].map((rerunsUntilMs, i) => marker(i, { below: [], reruns: [`r${i}`], rerunsUntilMs }));
  expect(withReasonsThatFit(markers, 100, ALL)).toMatchObject([
    { id: expect.not.stringMatching(/^m/), reruns: ["r0", "r1"], rerunsUntilMs: 7 },
    { id: "m2", reruns: ["r2"], rerunsUntilMs: 8 },
  ]);
});
