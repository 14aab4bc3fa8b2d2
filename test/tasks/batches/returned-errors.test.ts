/** A handler charges, and ends with `sendReceipt().catch((error) => error)`. The tests count the charges. */
import { expect, test } from "bun:test";
import { createServer } from "node:http";
import { createHandler } from "../../../src/sdk/http/index.ts";
import { findServiceFailure } from "../../../src/tasks/errors/outcome-errors.ts";
import { batched, httpTasks, OutcomeUnknown, type Task, type TaskDefinition } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { listen, SILENT } from "../../sdk/postgres/support.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";

/** As the clients of payment and mail providers make them. */
const tooMany = Object.assign(new Error("too many receipts"), { status: 429, headers: { "retry-after": "600" } });

/** Every tenth receipt fails. */
function shop(error: Error = new Error("no such mailbox")) {
  const charges: string[] = [];
  const sendReceipt = (id: string) => (id.endsWith("7") ? Promise.reject(error) : Promise.resolve());
  const one = ({ id }: Task<unknown>): Promise<unknown> => {
    charges.push(id);
    return sendReceipt(id).catch((thrown) => thrown);
  };
  return { charges, one, execute: batched((tasks) => Promise.allSettled(tasks.map(one))) };
}

/** Runs 100 tasks, and counts their results. */
async function run(definition: Partial<TaskDefinition>): Promise<Record<string, number>> {
  const tasks = { topic: "orders", onUnknown: "park", onError: "retry", ...definition } as TaskDefinition;
  await using cell = await startTestCell(tasks, { timeoutMs: 60_000 });
  await Promise.all(Array.from({ length: 100 }, (_, n) => cell.send("orders", {}, { id: `order-${n}` })));
  const counts: Record<string, number> = {};
  for (const { result } of await cell.settle()) counts[result] = (counts[result] ?? 0) + 1;
  return counts;
}

const TEN_PARKED = { executed: 90, parked: 10 };

test.each<[string, Partial<TaskDefinition>, object]>([
  ['"park" parks them [long]', {}, TEN_PARKED],
  [
    '"drop" parks them, whatever the back-off',
    { onUnknown: "drop", retry: { attempts: 5, delaysMs: [120_000] } },
    TEN_PARKED,
  ],
  ['"drop" parks them if the check cannot tell [long]', { onUnknown: "drop", check: () => "unknown" }, TEN_PARKED],
  ["a check finds their charges", { onUnknown: "drop", check: () => "executed" }, { executed: 90, checked: 10 }],
])("10 of 100 receipts fail in batches: %s", async (_, definition, results) => {
  const { charges, execute } = shop();
  expect([await run({ execute, ...definition }), charges.length]).toEqual([results, 100]);
});

test('behind vouch/http, "drop" parks them too', async () => {
  const { charges, execute } = shop(tooMany);
  const base = { topic: "orders", onUnknown: "drop", onError: "retry" } as const;
  const handler = createHandler({ ...base, execute }, { secret: "s", logger: SILENT });
  await using server = createServer((...call) => void handler(...call));
  const url = `http://127.0.0.1:${await listen(server)}/`;
  const results = await run(httpTasks({ ...base, execute: url, headers: { authorization: "Bearer s" } }));
  expect([results, charges.length]).toEqual([TEN_PARKED, 100]);
});

test("a single handler that returns an error with a status and headers charges once", async () => {
  const { charges, one } = shop(tooMany);
  expect([await run({ execute: one }), charges.length]).toEqual([TEN_PARKED, 100]);
});

test('"drop" still drops a task whose value is an OutcomeUnknown', async () => {
  const { execute } = shop(new OutcomeUnknown());
  expect(await run({ execute, onUnknown: "drop", onError: "retry" })).toEqual({ executed: 90, dropped: 10 });
});

test("with a check, the Retry-After of such a value is obeyed", async () => {
  const context = { signal: new AbortController().signal, attempt: 2, hasCheck: true };
  const ended = shop(tooMany).execute({ id: "7" } as never, context as never);
  expect(await ended.catch(findServiceFailure)).toEqual({ retryAfterMs: 600_000 });
});

alsoInNodejs(import.meta.path, "none");
