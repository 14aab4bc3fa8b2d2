import { expect, test } from "bun:test";
import { openApps } from "../../../src/tasks/definition/apps.ts";
import { resourceNames } from "../../../src/node/topics/acl-monitor.ts";
import { listRequiredAcls } from "../../../src/backends/task-log/acls.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";

const ORDERS = { topic: "orders", onUnknown: "park", onError: "retry", execute() {} };
const REPORTING = { ...ORDERS, onFailed() {} };
const resolve = (...exported: object[]) => resolveTasks([{ name: "test", exported }]);

test("only a definition with onFailed gets task types for its dead letters", () => {
  const types = resolve(REPORTING, { ...ORDERS, topic: "mails" });
  expect(types.map(({ topic }) => topic)).toEqual(["mails", "orders", "orders.dead", "orders.parked"]);
});

test("only onFailed makes the ACL Read on the dead letters necessary", () => {
  const cell = { consumer: { groupId: "g" }, journalTopic: "j", coordinatorKind: "kafka", cellTopic: "c" } as const;
  const acls = listRequiredAcls(
    "node",
    resourceNames({ ...cell, tasks: resolve(REPORTING, { ...ORDERS, topic: "mails" }) }),
  );
  const need = (topic: string) => acls.find(({ operation, name }) => operation === "Read" && name === topic)!.needed;
  expect(["orders.dead", "orders.parked", "mails.dead"].map(need)).toEqual(["always", "always", "advised"]);
});

test('the calls run under "execute", and inherit no check, limit, order or attempts', () => {
  const retry = { delaysMs: [] };
  const exported = {
    ...REPORTING,
    retry,
    check: () => "executed",
    order: "key",
    limits: { perSecond: 1 },
    concurrency: 1,
  };
  const [, calls] = resolveTasks([{ name: "test", exported }]);
  expect(calls).toMatchObject({
    onUnknown: "execute",
    check: null,
    order: undefined,
    limits: undefined,
    concurrency: 100,
    attemptsMax: 12,
  });
});

test("a call is retried for over an hour", () => {
  const { retryDelaysMs } = resolveTasks([{ name: "test", exported: REPORTING }])[1]!;
  expect(retryDelaysMs.reduce((sum, ms) => sum + ms)).toBeGreaterThan(3_600_000);
});

test.each<[string, object[]]>([
  ["onFailed: expected a function", [{ ...ORDERS, onFailed: "/failed" }]],
  ["move its handler into onFailed", [REPORTING, { ...ORDERS, topic: "orders.dead" }]],
  ['"orders.dead.failed" has tasks of its own', [REPORTING, { ...ORDERS, topic: "orders.dead.failed" }]],
  ["deadTopic and parkedTopic: expected a name of 1 to 242", [{ ...REPORTING, topic: "o".repeat(236) }]],
])("a definition is refused: %s", (message, definitions) => {
  expect(() => resolve(...definitions)).toThrow(message);
});

test("a class's method named onFailed is not called, and the start says so", async () => {
  const inheriting = Object.assign(
    Object.create({ onFailed(_job: unknown, _error: unknown, _more: unknown) {} }),
    ORDERS,
  );
  const types = resolve(inheriting);
  const warnings: string[] = [];
  await openApps(types, { warn: (message) => warnings.push(message), onCloseError() {} });
  expect([types.length, warnings]).toEqual([1, [expect.stringContaining("onFailed of topic orders is not called")]]);
});
