import { afterAll, expect, test } from "bun:test";
import { once } from "node:events";
import { NothingHappened, OutcomeUnknown, Snooze } from "../../../../src/definitions.ts";
import { startTestCell } from "../../../../src/sdk/testing/index.ts";
import { resolveRetry } from "../../../../src/tasks/loading/retry.ts";
import { until } from "../../../support/until.ts";
import { example, keysOf, run } from "./examples.ts";
import { startGuideNode } from "./shell.ts";
import { respond, startStandIn } from "./stand-in.ts";

const PARKS = { onError: "unknown", onUnknown: "park" } as const;
const TWICE = { attempts: 2, delaysMs: [1_000] };

const stack = new AsyncDisposableStack();
afterAll(() => stack.disposeAsync());

/** It answers with the status in the account or the path. "paid-502" is booked all the same, and "silent" never ends. */
const paid: string[] = [];
const bank = stack.use(
  startStandIn(async (request) => {
    const { account = new URL(request.url).pathname, reference } = JSON.parse((await request.text()) || "{}");
    if (account === "/silent") await once(request.signal, "abort");
    if (account.startsWith("paid")) paid.push(reference);
    return respond(Number(/\d{3}/.exec(account)?.[0] ?? 200), account === "wait-429" ? { "retry-after": "600" } : {});
  }),
);

const hasPaid = (reference: string): boolean => paid.includes(reference);
const first = bank.addressIn(example("retries", "no such account"), "https://bank.example");
const { default: payments } = await run(first, { hasPaid });

const published: string[] = [];
let polls = 0;
const reports = { isReady: () => ++polls > 3, publish: (id: string) => void published.push(id) };
const resend = { emails: { send: (statusCode?: number) => ({ error: statusCode && { statusCode } }) } };
const defaultRetry = await keysOf(example("retries", "attempts: 30"));
const retrying = await keysOf(example("retries", "onError:"));
const timed = await keysOf(example("retries", "handlerTimeoutMs"));
const refuse = () => run(example("retries", "retryAfterMs"), { NothingHappened });
const sendMail = ({ payload: mail }: { payload: unknown }) =>
  run(example("retries", "resend.emails"), { resend, mail, NothingHappened, OutcomeUnknown }).then(() => undefined);
const keys: string[] = [];

const cell = stack.use(
  await startTestCell(
    [
      payments,
      { topic: "quotas", ...PARKS, retry: TWICE, execute: refuse },
      {
        topic: "reports",
        ...PARKS,
        retry: TWICE,
        ...(await keysOf(example("retries", "Snooze("), { reports, Snooze })),
      },
      { topic: "mails", ...PARKS, retry: TWICE, execute: sendMail },
      { topic: "returns", onUnknown: "execute", execute: ({ payload }: { payload: unknown }) => payload },
      { topic: "hooks", retry: TWICE, ...retrying },
      { topic: "slow", ...PARKS, ...timed },
      { topic: "stuck", onUnknown: "execute", retry: { attempts: 5, delaysMs: [1] }, ...timed, handlerTimeoutMs: 20 },
      { topic: "deliveries", ...PARKS, execute: ({ key }: { key: Buffer }) => void keys.push(String(key)) },
    ],
    { timeoutMs: 120_000 },
  ),
);

test.each([
  ["paid-200", { result: "executed", attempts: 1 }],
  ["429", { result: "dead", reason: "attempts", attempts: 5, checks: [] }],
  ["422", { result: "dead", reason: "failed-for-good", attempts: 1 }],
  ["paid-502", { result: "checked", attempts: 1 }],
])("a payment that the bank answers with %s ends as %j", async (account, outcome) => {
  expect(await cell.run("payments", { account, cents: 1 })).toMatchObject(outcome);
});

test("the last delay repeats, and a longer Retry-After replaces it", async () => {
  const waited = async (account: string) => (await cell.run("payments", { account, cents: 1 })).elapsedMs;
  expect(await waited("429")).toBeWithin(181_000, 4 * 600_000);
  expect(await waited("wait-429")).toBeGreaterThanOrEqual(4 * 600_000);
});

test("the printed default is the default", () => {
  const definition = { topic: "a", ...PARKS, execute() {} };
  expect(resolveRetry({ ...definition, ...defaultRetry })).toEqual(resolveRetry(definition));
});

test("retryAfterMs delays the next attempt", async () => {
  const outcome = await cell.run("quotas", null);
  expect(outcome).toMatchObject({ result: "dead", attempts: 2 });
  expect(outcome.elapsedMs).toBeGreaterThanOrEqual(90_000);
});

test("a report snoozes more often than it has attempts, and is published once", async () => {
  const outcome = await cell.run("reports", { id: "june" });
  expect([outcome.result, published]).toEqual(["executed", ["june"]]);
  expect(outcome.elapsedMs).toBeGreaterThanOrEqual(90_000);
});

test.each([
  [0, { result: "executed" }],
  [429, { result: "dead", attempts: 2 }],
  [500, { result: "parked", attempts: 1 }],
])("a mail whose client returns the status %d ends as %j", async (status, outcome) => {
  expect(await cell.run("mails", status)).toMatchObject(outcome);
});

test.each([
  [{ error: "refused" }, "parked"],
  [{ mail: { ok: false } }, "parked"],
  [false, "executed"],
  [[{ id: 1, error: "a column" }], "executed"],
])("a handler that returns %j is %s", async (returned, result) => {
  expect(await cell.run("returns", returned)).toMatchObject({ result, attempts: 1 });
});

test.each([
  [400, "dead", 2],
  [307, "dead", 2],
  [303, "parked", 1],
  [502, "parked", 1],
])('under onError: "retry", a task that gets %d is %s after %d attempts', async (status, result, attempts) => {
  expect(await cell.run("hooks", { url: `${bank.url}/${status}` })).toMatchObject({ result, attempts });
});

test("a request without an answer is aborted at the time limit, and its task is in doubt", async () => {
  expect(await cell.run("slow", { url: `${bank.url}/silent` })).toMatchObject({ result: "parked", reason: "unknown" });
});

test("timeouts use attempts, and make no task poison", async () => {
  const outcome = await cell.run("stuck", { url: `${bank.url}/silent` });
  expect(outcome).toMatchObject({ result: "dead", reason: "attempts", attempts: 5 });
});

test("a delivery has its receiver as the key", async () => {
  await run(example("retries", "deliveries"), { client: cell, webhook: { url: "https://shop.example/hook" } });
  await cell.settle();
  expect(keys).toEqual(["shop.example"]);
});

test("the commands for an outage hold tasks back, let them go on, and list what has failed", async () => {
  await using node = await startGuideNode(payments);
  const stateOf = async (id: string): Promise<string> => (await node.client.status("payments", id)).state;
  await node.client.send("payments", { account: "422" }, { id: "refused" });
  await node.client.wait("payments", "refused");
  await node.shell(example("retries", "vouch pause"));
  await node.client.send("payments", { account: "paid-200" }, { id: "held" });
  await until(async () => /paused/.test((await node.client.task("held")).text));
  expect(await stateOf("held")).toBe("waiting");
  expect(await node.shell(example("retries", "vouch resume"))).toContain("no such account");
  await until(async () => (await stateOf("held")) === "executed");
});
