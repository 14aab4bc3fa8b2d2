import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { batched } from "../../../../src/tasks/batches/batched.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "./default-cell.ts";

beforeAll(loadKeyHash);

test.each([
  [undefined, [true, true, false]],
  [10, [true, true, true]],
])("with waitMs %p, rounds of 3, 1 and 1 tasks wait for more: %j", (waitMs, expected) => {
  const waits: boolean[] = [];
  const sizes: number[] = [];
  let firstAtMs: number | undefined;
  const inBatch = batched(
    (tasks) => {
      waits.push(performance.now() - firstAtMs! > 9);
      sizes.push(tasks.length);
      firstAtMs = undefined;
    },
    { waitMs },
  );
  const execute: typeof inBatch = (task, context) => ((firstAtMs ??= performance.now()), inBatch(task, context));
  inDefaultCell({ definitions: [{ topic: FIRST_TOPIC, onUnknown: "park", onError: "retry", execute }] }, (cell) => {
    for (const [round, count] of [3, 1, 1].entries()) {
      for (let i = 0; i < count; i++) cell.produce(0, `row-${round}-${i}`, 0);
      cell.advance(200);
    }
  });
  expect([sizes, waits]).toEqual([[3, 1, 1], expected]);
});
