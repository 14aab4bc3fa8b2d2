/** An id has two records, and a cancel ends only one of them. */
import { afterAll, expect, test } from "bun:test";
import { refusedInDoubt } from "../../../src/tasks/errors/outcome-errors.ts";
import { createClient, type PolledStatus } from "../../../src/sdk/client/index.ts";
import { FailedForGood, OutcomeUnknown } from "../../../src/definitions.ts";
import type { NodeTaskAnswer } from "../../../src/admin/api/task-answer.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";

const HOUR_MS = 3_600_000;
const adminToken = "the-admin-token-of-this-test";
const sentAgain = new Set<string>();
const checksToFail = new Set<string>();
/** Of an id's two records in doubt, only the first has run. The one at `staysAt` outlives the first cancel. */
const inDoubt = (topic: string, staysAt: number) => ({
  topic,
  execute: () => Promise.reject(refusedInDoubt(new OutcomeUnknown(), HOUR_MS / 2)),
  check: ({ offset }: { offset: number }) =>
    offset === staysAt && checksToFail.delete(topic) ? ("unknown" as const) : ("not-executed" as const),
  effectSettleMs: 0,
});
/** The check cannot tell until the first record is parked. */
const parking = (topic: string) => ({
  topic,
  execute: () => Promise.reject(new OutcomeUnknown()),
  check: () => (sentAgain.has(topic) ? ("not-executed" as const) : ("unknown" as const)),
  effectSettleMs: 0,
});
const tasks = tasksOf(
  inDoubt("first-stays", 0),
  inDoubt("second-stays", 1),
  parking("parked"),
  { topic: "dead", execute: () => Promise.reject(new FailedForGood()) },
  { topic: "delayed" },
  { topic: "reminders" },
);
const cell = await EmbeddedCell.open();
afterAll(() => cell[Symbol.asyncDispose]());
const adminTokenFile = `${cell.path}/admin`;
await Bun.write(adminTokenFile, adminToken);
for (const { topic } of tasks) await cell.produce(topic, []);
const { httpAddress } = await cell.start(tasks, { httpListen: LOCAL, adminTokenFile, checkAttemptsMax: 1 });
const node = `http://${httpAddress}`;
const client = createClient({ node, adminToken });
const id = "twice";
const headers = { "content-type": "application/json", authorization: `Bearer ${adminToken}` };

async function post(path: string, body: object): Promise<string> {
  const response = await fetch(node + path, { method: "POST", headers, body: JSON.stringify(body) });
  expect(response.status).toBe(200);
  return response.text();
}

const act = (request: object) => post("/actions", { by: "test", ...request });

async function waitForOpen(topic: string, count: number): Promise<void> {
  const isSettled = async () => {
    const { open, records } = await client.task(id, { topic });
    return open.length === count && records.every(({ live, end }) => live === null && end !== null);
  };
  await waitUntil(`${count} open records in ${topic}`, isSettled, 30_000, 100);
}

async function expectState(topic: string, state: PolledStatus["state"]): Promise<void> {
  const waits = state === "delayed" || state === "retrying" || state === "waiting";
  expect((await client.status(topic, id)).state).toBe(state);
  expect<string>((await client.task(id, { topic })).state).toBe(waits ? "later" : state);
  const response = await fetch(`${node}/task?id=${id}&topic=${topic}`, { headers });
  const openRows = ((await response.json()) as NodeTaskAnswer).journal.ends.filter(({ isOpen }) => isOpen);
  expect<string[]>(openRows.map(({ outcome }) => outcome)).toEqual(
    state === "cancelled" ? [] : [waits ? "later" : state],
  );
  if (waits) expect(JSON.parse(await post("/tasks/results", { topic, ids: [id] })).results).toEqual([null]);
  else expect<string>((await client.wait(topic, id)).outcome).toBe(state);
}

test.concurrent.each([
  ["first-stays", "retrying"],
  ["second-stays", "waiting"],
] as const)("%s: an id in doubt is cancelled only when both of its records are", async (topic, state) => {
  for (const count of [1, 2]) {
    await client.send(topic, 1, { id, key: "k" });
    await waitForOpen(topic, count);
  }
  checksToFail.add(topic);
  await act({ action: "cancel", topic, ids: [id] });
  await waitForOpen(topic, 1);
  await expectState(topic, state);
  await client.cancel(topic, id);
  await waitForOpen(topic, 0);
  await expectState(topic, "cancelled");
});

test.concurrent.each([
  ["parked", "parked"],
  ["delayed", "delayed"],
  ["dead", "cancelled"],
] as const)("%s: after a cancel of its second, waiting record, the id is %s", async (topic, state) => {
  await client.send(topic, 1, { id, ...(topic === "delayed" && { runAt: Date.now() + HOUR_MS }) });
  await waitForOpen(topic, 1);
  await act({ action: "pause", topic, why: "test" });
  sentAgain.add(topic);
  await client.send(topic, 1, { id });
  await act({ action: "cancel-waiting", topic });
  await act({ action: "resume", topic });
  const hasRow = async () => (await client.task(id, { topic })).records.some(({ state }) => state === "cancelled");
  await waitUntil("the row of the cancel", hasRow, 30_000, 100);
  await waitForOpen(topic, 1);
  await expectState(topic, state);
});

test.concurrent("an id is cancelled although the dedup index has dropped the rows of earlier cancels", async () => {
  for (let round = 0; round < 3; round++) {
    await client.send("reminders", 1, { id, runAt: Date.now() + HOUR_MS });
    await waitForOpen("reminders", 1);
    if (round === 1) await client.reschedule("reminders", id, Date.now() + 2 * HOUR_MS);
    await client.cancel("reminders", id);
    await waitForOpen("reminders", 0);
    await expectState("reminders", "cancelled");
  }
});
