/** The page's first module needs PostgreSQL, and is in effects/modules.ts. */
import { expect, test } from "bun:test";
import { batched, FailedForGood, NothingHappened } from "../../../../src/definitions.ts";
import { startTestCell, type TaskOutcome } from "../../../../src/sdk/testing/index.ts";
import { example, keysOf } from "./examples.ts";
import { respond, startStandIn } from "./stand-in.ts";

/** Runs three tasks, and returns their outcomes in that order. Their batch starts when it is full, not by the clock. */
async function runThree(code: string, payloads: readonly unknown[], names: object = {}): Promise<TaskOutcome[]> {
  const inThrees = (handler: Parameters<typeof batched>[0]) => batched(handler, { size: 3, waitMs: 3_000 });
  const keys = await keysOf(code, { batched: inThrees, FailedForGood, NothingHappened, ...names });
  const definition = { topic: "contacts", onError: "unknown", onUnknown: "park", ...keys };
  await using cell = await startTestCell(definition, { timeoutMs: 120_000 });
  const tasks = payloads.map((payload, i) => ({ id: String(i), payload }));
  await cell.sendMany("contacts", tasks);
  return (await cell.settle()).toSorted((a, b) => a.id.localeCompare(b.id));
}

const resultsOf = (outcomes: readonly TaskOutcome[]): string[] => outcomes.map(({ result }) => result);

test("each task of a batch gets its own outcome", async () => {
  const crm = { addContacts: (statuses: string[]) => statuses.map((status) => ({ status })) };
  const outcomes = await runThree(example("batches", "crm.addContacts"), ["created", "invalid", "pending"], { crm });
  expect(resultsOf(outcomes)).toEqual(["executed", "dead", "parked"]);
});

test("a batch that throws leaves all its tasks in doubt, even after NothingHappened", async () => {
  const crm = { addContacts: () => Promise.reject(new NothingHappened("one of them")) };
  const outcomes = await runThree(example("batches", "crm.addContacts"), [1, 2, 3], { crm });
  expect(resultsOf(outcomes)).toEqual(["parked", "parked", "parked"]);
});

test("with a request for each task, one failure leaves the others executed", async () => {
  using receiver = startStandIn(({ url }) => respond(Number(url.slice(-3))));
  const payloads = [200, 502, 200].map((status) => ({ url: `${receiver.url}/${status}` }));
  const outcomes = await runThree(example("batches", "Promise.allSettled"), payloads);
  expect(resultsOf(outcomes)).toEqual(["executed", "parked", "executed"]);
});

test("a refused call leaves no task in doubt, and its tasks are retried alone after Retry-After", async () => {
  const sizes: number[] = [];
  using crm = startStandIn(async (request) => {
    const rows = (await request.json()) as unknown[];
    return sizes.push(rows.length) === 1 ? respond(429, { "retry-after": "90" }) : respond(200);
  });
  const outcomes = await runThree(
    crm.addressIn(example("batches", "the CRM is busy"), "https://crm.example"),
    [1, 2, 3],
  );
  expect(outcomes).toMatchObject(Array(3).fill({ result: "executed", attempts: 2 }));
  expect(sizes).toEqual([3, 1, 1, 1]);
  expect(Math.min(...outcomes.map(({ elapsedMs }) => elapsedMs))).toBeGreaterThanOrEqual(90_000);
});
