import { expect, test } from "bun:test";
import type { TaskType } from "../../../src/tasks/definition/task-type.ts";
import { resolveTasks, TASK_DEFAULTS } from "../../../src/tasks/loading/resolve.ts";

const DAY = 86_400_000;
const BARE = { topic: "payments", onUnknown: "park", onError: "retry", execute() {} } as const;
const CHECKED = { ...BARE, check: () => "unknown" };
const retry = { delaysMs: [DAY, 3 * DAY, 30 * DAY] };

function resolve(exported: object, defaults = TASK_DEFAULTS): TaskType {
  return resolveTasks([{ name: "tasks.ts", exported }], defaults)[0]!;
}

test("`retry` has one attempt more than delays, whatever the node's options say", () => {
  const node = { ...TASK_DEFAULTS, attemptsMax: 1, retryBackoffMs: DAY, retryBackoffMaxMs: DAY };
  const expected = { attemptsMax: 4, retryDelaysMs: retry.delaysMs, retryBackoffMs: 200, outageMaxMs: 0 };
  expect(resolve({ ...CHECKED, retry }, node)).toMatchObject(expected);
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
  [{ retry, attemptsMax: 3 }, "attemptsMax: expected none beside retry, which replaces it, got 3"],
  [{ retry, outageMaxMs: 0 }, "outageMaxMs: expected none beside retry"],
  [{ retry: { attempts: 26, delaysMs: [3_600_000] }, order: "key" }, "(a day) in all beside order, got 90000000"],
])("a wrong `retry` is refused: case %#", (keys, message) => {
  expect(() => resolve({ ...CHECKED, ...keys })).toThrow(message);
});

test("a class's method named `retry` is no policy", () => {
  class Payments {
    topic = "payments";
    onUnknown = "park";
    onError = "retry";
    execute(): void {}
    retry(): void {}
  }
  expect(resolve(new Payments())).toMatchObject(TASK_DEFAULTS);
});
