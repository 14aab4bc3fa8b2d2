import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { FailedForGood, type Task } from "../../../../src/definitions.ts";
import { type Client, createClient } from "../../../../src/sdk/client/index.ts";
import { startTestCell } from "../../../../src/sdk/testing/index.ts";
import { serve } from "../../../support/serve.ts";
import { until } from "../../../support/until.ts";
import { example, keysOf, run } from "./examples.ts";
import { type GuideNode, shell, startGuideNode } from "./shell.ts";

const PRINTED_URL = "http://127.0.0.1:7480";
const PAYMENT = { account: "anna", cents: 500 };
const SLOW = { timeoutMs: 60_000 };
const PLAIN = { onError: "unknown", onUnknown: "park", execute() {} } as const;

const ran: Task<unknown>[] = [];
const node: GuideNode = await startGuideNode({
  ...PLAIN,
  topic: "payments",
  execute: (task: Task<unknown>) => ran.push(task),
});
afterAll(() => node[Symbol.asyncDispose]());

/** The blocks share one id, so each test replaces it. */
const withId = (code: string, id: string): string => code.replaceAll("order-1", id).replace(PRINTED_URL, node.url);

async function payloadsOf(id: string): Promise<unknown[]> {
  expect(await node.client.wait("payments", id, SLOW)).toMatchObject({ outcome: "executed" });
  return ran.filter((task) => task.id === id).map(({ payload }) => payload);
}

test("a task that the client sends twice runs once", async () => {
  for (const _ of [1, 2]) await run(withId(example("sending", "createClient"), "twice"));
  expect(await payloadsOf("twice")).toEqual([PAYMENT]);
});

test("sendMany sends a mail for each user, once", async () => {
  await using client = await startTestCell({ ...PLAIN, topic: "mails" }, SLOW);
  const users = [1, 2, 1].map((id) => ({ id, email: `${id}@example.org` }));
  await run(example("sending", "sendMany"), { client, users });
  const ends = (await client.settle()).map(({ id, result }) => `${id} ${result}`);
  expect(ends.toSorted()).toEqual(["welcome-1 duplicate", "welcome-1 executed", "welcome-2 executed"]);
});

test("a send whose answer is lost is repeated, and its task runs once", async () => {
  const proxy = await serve(async () => {
    await node.client.send("payments", PAYMENT, { id: "lost" });
    return new Response("Bad Gateway", { status: 502 });
  });
  const unlucky = createClient({ node: proxy.url, timeoutMs: 200 });
  const senders = [unlucky, node.client];
  const send: Client["send"] = (...call) => senders.shift()!.send(...call);
  await run(withId(example("sending", "SendError"), "lost"), { client: { send }, payment: PAYMENT });
  await Promise.all([unlucky.close(), proxy.stop()]);
  expect([senders, await payloadsOf("lost")]).toEqual([[], [PAYMENT]]);
});

test("[long] curl sends a task", async () => {
  await node.shell(withId(example("sending", "curl"), "curled"));
  expect(await payloadsOf("curled")).toEqual([PAYMENT]);
});

test("produce sends an object, and a row of CSV", async () => {
  const inData = (code: string): string => code.replace("--data-dir data", "--data-dir .");
  await Bun.write(join(node.cell.path, "payments.csv"), "Payments\norder;account;cents\n007;anna;1.234,5\n");
  await shell(inData(withId(example("sending", "echo"), "produced")), node.cell.path, {});
  await shell(inData(example("sending", "payments.csv")), node.cell.path, {});
  expect(await payloadsOf("produced")).toEqual([PAYMENT]);
  expect(await payloadsOf("007")).toEqual([{ order: "007", account: "anna", cents: 1234.5 }]);
  expect(String(ran.find(({ id }) => id === "007")!.key)).toBe("anna");
});

test("a payment has one charge and one receipt, even if its answer or its request is lost", async () => {
  const charges: string[] = [];
  const bank = { charge: (reference: string) => charges.push(reference), has: (it: string) => charges.includes(it) };
  const payments = {
    topic: "payments",
    onUnknown: "park",
    ...(await keysOf(example("sending", "bank.has"), { bank })),
  };
  await using cell = await startTestCell([payments, { ...PLAIN, topic: "receipts" }], SLOW);
  for (const lose of [undefined, "answer", "request"] as const) await cell.send("payments", PAYMENT, { lose });
  const receipts = (await cell.settle()).filter(({ topic, result }) => topic === "receipts" && result === "executed");
  expect([charges.length, new Set(charges).size, receipts.length]).toEqual([3, 3, 3]);
});

test("named follow-ups run once each, although their parent runs twice", async () => {
  const parent = { topic: "campaigns", onUnknown: "execute", ...(await keysOf(example("sending", "name: user"))) };
  const mailed: unknown[] = [];
  const mails = { ...PLAIN, topic: "mails", execute: ({ payload }: Task<unknown>) => mailed.push(payload) };
  await using cell = await startTestCell([parent, mails], SLOW);
  expect(await cell.run("campaigns", { users: ["anna", "bo"] }, { lose: "answer" })).toMatchObject({ attempts: 2 });
  await cell.settle();
  expect(mailed.map((each) => JSON.stringify(each)).toSorted()).toEqual(['{"user":"anna"}', '{"user":"bo"}']);
});

test("the status shows an export's progress, and the wait its error", async () => {
  const secondPage = Promise.withResolvers<void>();
  const exportPage = (page: number) => (page === 2 ? secondPage.promise : undefined);
  const keys = await keysOf(example("sending", "exportPage"), { exportPage });
  await using client = await startTestCell({ ...PLAIN, topic: "exports", ...keys }, SLOW);
  await client.send("exports", { pages: 4 }, { id: "export-1" });
  await until(async () => (await client.status("exports", "export-1")).progress?.text === "page 2");
  const { state, progress } = await run(example("sending", "client.status"), { client });
  expect([state, progress]).toEqual(["running", { fraction: 0.25, text: "page 2" }]);

  secondPage.reject(new FailedForGood("no such page"));
  const { outcome, error } = await run(example("sending", "client.wait"), { client });
  expect([outcome, error]).toEqual(["dead", expect.stringContaining("no such page")]);
});
