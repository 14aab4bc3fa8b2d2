import { expect, test } from "bun:test";
import { RefusedKeys } from "../../../src/tasks/batches/refused-keys.ts";

const runs = Array.from({ length: 30 }, (_, n) => ({ task: { key: Buffer.from(`shop-${n}`) } }));
const refusal = (seconds) => new Response(null, { status: 429, headers: { "retry-after": String(seconds) } });

function isolateAll(seconds) {
  const keys = new RefusedKeys();
  keys.callRefused(runs, refusal(seconds));
  keys.callReturned([{ task: { key: Buffer.from("probe") } }], Infinity);
  expect(keys.split(runs)).toHaveLength(30);
  return keys;
}

test("20 isolated keys in a row are refused for a minute: that is a quota, and all share a call again", () => {
  const keys = isolateAll(60);
  for (const run of runs.slice(0, 19)) keys.callRefused([run], refusal(60));
  expect(keys.split(runs)).toHaveLength(30);
  keys.callRefused([runs[19]], refusal(60));
  expect(keys.split(runs)).toEqual([runs]);
});

test("isolated keys are refused for an hour: each stays isolated until a call of it returns", () => {
  const keys = isolateAll(3_600);
  for (const run of runs) expect(keys.callRefused([run], refusal(3_600))).toBe(true);
  for (const run of runs.slice(1)) keys.callReturned([run], Infinity);
  expect(keys.split(runs)).toEqual([runs.slice(0, 1), runs.slice(1)]);
});

test.each([
  [3_600, [runs.slice(0, 1), runs.slice(1)]],
  [1, [runs]],
])("a task alone in its call is refused for %d s: only a long refusal isolates its key", (seconds, calls) => {
  const keys = new RefusedKeys();
  const beganAtMs = performance.now();
  keys.taskRefused(runs[0], refusal(seconds));
  keys.callReturned([runs[1]], beganAtMs);
  expect(keys.split(runs)).toEqual([runs]);
  keys.callReturned([runs[1]], Infinity);
  expect(keys.split(runs)).toEqual(calls);
});
