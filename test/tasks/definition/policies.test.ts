import { expect, test } from "bun:test";
import type { TaskType } from "../../../src/tasks/definition/task-type.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";

function resolve(keys: object): TaskType {
  return resolveTasks([
    {
      name: "m",
      exported: { topic: "t", onUnknown: "park", onError: "retry", retry: { delaysMs: [] }, execute() {}, ...keys },
    },
  ])[0]!;
}

test("a definition keeps its order and its limits", () => {
  const keys = { order: "key", limits: { concurrency: 2, perSecond: 0.2, perKey: { concurrency: 1, perSecond: 5 } } };
  expect(resolve(keys)).toMatchObject(keys);
  expect(resolve({})).toMatchObject({ order: undefined, limits: undefined });
});

test.each([
  [{ order: true }, 'order: expected "key", got true'],
  [{ order: "key", taskId: "key" }, 'order: "key" cannot work with taskId: "key"'],
  [{ limits: { perKey: { perSecond: 1 } }, taskId: "key" }, 'limits.perKey cannot work with taskId: "key"'],
  [{ order: "key", limits: { perKey: { concurrency: 3 } } }, 'limits.perKey.concurrency is 3, but order: "key" runs'],
  [{ limits: 5 }, "limits: expected an object with at least one of concurrency, perSecond, burst, perKey, got 5"],
  [{ limits: { burst: 5 } }, "limits.burst: expected perSecond beside it, got none"],
  [{ limits: { perKey: { perSecond: 1, burst: 0 } } }, "limits.perKey.burst: expected a whole number from 1 to"],
  [{ limits: {} }, "got none of them"],
  [{ limits: { perMinute: 5 } }, 'limits: unknown key "perMinute"; known are concurrency, perSecond, burst, perKey'],
  [{ limits: { concurrency: 1.5 } }, "limits.concurrency: expected a whole number from 1 to 1000000, got 1.5"],
  [{ limits: { perSecond: 0 } }, "limits.perSecond: expected a number from 0.00001 to 1000000, got 0"],
  [{ limits: { perSecond: Number.NaN } }, "got NaN"],
  [
    { limits: { perKey: null } },
    "limits.perKey: expected an object with at least one of concurrency, perSecond, burst, got",
  ],
  [
    { limits: { perKey: { perSecond: "5" } } },
    'limits.perKey.perSecond: expected a number from 0.00001 to 1000000, got "5"',
  ],
])("%j is refused", (keys, message) => {
  expect(() => resolve(keys)).toThrow(message);
});
