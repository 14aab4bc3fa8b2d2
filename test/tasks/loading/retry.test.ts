import { expect, test } from "bun:test";
import type { TaskType } from "../../../src/tasks/definition/task-type.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";

const DAY = 86_400_000;
const BARE = { topic: "payments", onUnknown: "park", onError: "retry", execute() {} } as const;
const CHECKED = { ...BARE, check: () => "unknown" };
const retry = { delaysMs: [DAY, 3 * DAY, 30 * DAY] };

function resolve(exported: object): TaskType {
  return resolveTasks([{ name: "tasks.ts", exported }])[0]!;
}

test("`retry` has one attempt more than delays", () => {
  expect(resolve({ ...CHECKED, retry })).toMatchObject({ attemptsMax: 4, retryDelaysMs: retry.delaysMs });
  expect(resolve({ ...CHECKED, retry: { ...retry, attempts: 30 } }).attemptsMax).toBe(30);
  expect(resolve({ ...CHECKED, retry: { delaysMs: [] } }).attemptsMax).toBe(1);
});

test.each([
  [{ retry: 3 }, "retry: expected an object like { delaysMs: [1000, 60000] }, got 3"],
  [{ retry: null }, "retry: expected an object"],
  [{ retry: [1_000] }, "retry: expected an object"],
  [{ retry: { attempts: 3 } }, "retry.delaysMs: expected a list of milliseconds"],
  [{ retry: { attempts: 3, delaysMs: [] } }, "retry.delaysMs: expected 1 to 254 delays, got 0"],
  [{ retry: { delaysMs: Array(255).fill(1) } }, "retry.delaysMs: expected 0 to 254 delays, got 255"],
  [{ retry: { delaysMs: [1, "1s"] } }, 'retry.delaysMs[1]: expected a whole number from 0 to 2592000000, got "1s"'],
  [{ retry: { delaysMs: [30 * DAY + 1] } }, "retry.delaysMs[0]: expected a whole number"],
  [{ retry: { delaysMs: Array(2) } }, "retry.delaysMs[0]: expected a whole number"],
  [{ retry: { ...retry, attempts: Infinity } }, "retry.attempts: expected a whole number from 1 to 255"],
  [{ retry: { ...retry, factor: 2 } }, 'retry: unknown key "factor"'],
  [{ order: "key" }, "retry: expected one beside order, got none. A failing task holds up its key"],
  [{ retry: { attempts: 26, delaysMs: [3_600_000] }, order: "key" }, "(a day) in all beside order, got 90000000"],
])("a wrong `retry` is refused: case %#", (keys, message) => {
  expect(() => resolve({ ...CHECKED, ...keys })).toThrow(message);
});

test("each key that `retry` has replaced is refused, all at once, with what to write", () => {
  const keys = { attemptsMax: 3, retryBackoffMs: 100, retryBackoffMaxMs: 1_000, outageMaxMs: 0 };
  const violations = Object.keys(keys).map((key) =>
    expect.stringMatching(new RegExp(`^tasks.ts: ${key}: was removed; .* as in retry: \\{`)),
  );
  for (const definition of [CHECKED, { ...CHECKED, retry }])
    expect(() => resolve({ ...definition, ...keys })).toThrow(expect.objectContaining({ violations }));
});

test("a service's definition needs no `retry` beside `order`, because only its node retries", () => {
  const source = { name: "createHandler(tasks)", exported: { ...CHECKED, order: "key" }, isService: true };
  expect(resolveTasks([source])).toMatchObject([{ order: "key" }]);
});

test("a class's method named `retry` is no policy", () => {
  class Payments {
    topic = "payments";
    onUnknown = "park";
    onError = "retry";
    execute(): void {}
    retry(): void {}
  }
  expect(resolve(new Payments())).toMatchObject({ attemptsMax: 30 });
});
