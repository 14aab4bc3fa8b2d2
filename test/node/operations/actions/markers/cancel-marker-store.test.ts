import { expect, test } from "bun:test";
import type { CancelMarker } from "../../../../../src/backends/coordinator/pauses-record.ts";
import { withMarker } from "../../../../../src/node/operations/actions/markers/cancel-marker-store.ts";

function marker(id: string, offsets: number[], more: Partial<CancelMarker> = {}): CancelMarker {
  const places = offsets.map((offset) => [0, offset] as const);
  return { id, topic: "mails", by: "ann", atMs: 0, since: 0, dedupEpoch: 1, generation: 1, places, ...more };
}

test("a new cancel marker merges the older ones of an operator, without the positions that are committed", () => {
  const kept = [
    marker("other", [1], { topic: "bills" }),
    marker("open", [2], { obeyedBy: [] }),
    marker("young", [3], { atMs: 59_000 }),
  ];
  const old = [
    marker("a", [4, 10]),
    marker("b", [10, 11]),
    marker("c", [5], { by: "bob" }),
    marker("d", [12], { dedupEpoch: 0 }),
  ];
  const added = marker("new", [13], { atMs: 60_000 });
  expect(withMarker([...old, ...kept], added, ([, offset]) => offset >= 10)).toEqual([
    marker("a", [10, 11]),
    ...kept,
    added,
  ]);
});

test("a young marker is merged too, once its action has seen it confirmed", () => {
  const awaited = marker("awaited", [3]);
  const added = marker("new", [4]);
  const marks = withMarker([marker("a", [1]), marker("b", [2]), awaited], added, () => true, new Set(["a", "b"]));
  expect(marks).toEqual([marker("a", [1, 2]), awaited, added]);
});

test("an operator's markers are merged only if they have the same reason", () => {
  const others = [marker("c", [3], { why: "a typo" }), marker("d", [4])];
  const added = marker("new", [5], { atMs: 60_000 });
  const marks = [marker("a", [1], { why: "fraud" }), marker("b", [2], { why: "fraud" }), ...others];
  expect(withMarker(marks, added, () => true)).toEqual([marker("a", [1, 2], { why: "fraud" }), ...others, added]);
});
