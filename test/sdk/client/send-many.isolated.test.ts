/** The deadline of a bulk send, with fake timers, and what its error says. */
import { afterEach, beforeEach, expect, jest, test } from "bun:test";
import { createClient, type SendError } from "../../../src/sdk/client/index.ts";
import { SendQueue } from "../../../src/tasks/sending/send-queue.ts";
import { VouchError } from "../../../src/util/errors.ts";

beforeEach(() => void jest.useFakeTimers());
afterEach(() => void jest.useRealTimers());

const TIMEOUT_MS = 30_000;
const tasksOf = (count, prefix = "t") => Array.from({ length: count }, (_, i) => ({ id: `${prefix}${i}`, value: "1" }));
const range = (from, to) => Array.from({ length: to - from }, (_, i) => from + i);
const sleep = (ms) => new Promise<void>((resolve) => setTimeout(resolve, ms));
const queueTo = (send) => new SendQueue({ send, close: async () => undefined });

/** Lets time pass until all calls have ended. Returns their results or their errors. */
async function endsOf(...calls: Promise<unknown>[]) {
  let ends;
  void Promise.all(calls.map((call) => call.catch((error: SendError) => error))).then((all) => (ends = all));
  while (ends === undefined) {
    for (let i = 0; i < 20; i++) await Promise.resolve();
    jest.advanceTimersByTime(30);
  }
  return ends;
}

test("a bulk send that makes progress outlasts its timeout, and so does one behind it, but no plain send", async () => {
  const queue = queueTo(() => sleep(10_000));
  const [first, second, plain] = await endsOf(
    queue.sendBulk("a", tasksOf(5_000), TIMEOUT_MS),
    queue.sendBulk("a", tasksOf(2, "second"), TIMEOUT_MS),
    queue.send("a", tasksOf(1, "plain"), TIMEOUT_MS),
  );
  expect(first).toHaveLength(5_000);
  expect(second).toEqual(["second0", "second1"]);
  expect(plain).toMatchObject({ mayBeStored: false, unconfirmed: [0] });
});

test("a bulk send times out once its own topic stores nothing, and names the tasks that are left", async () => {
  let writes = 0;
  const queue = queueTo((topic) => sleep(topic === "a" && ++writes > 4 ? 3_600_000 : 10_000));
  const beganAt = performance.now();
  let endedAt = 0;
  const stuck = queue.sendBulk("a", tasksOf(6_500), TIMEOUT_MS).finally(() => (endedAt = performance.now()));
  const [error] = await endsOf(stuck, queue.sendBulk("b", tasksOf(12_000), TIMEOUT_MS));
  expect(error.message).toBe("2500 of 6500 tasks for a may or may not be stored: no success within 30000 ms");
  expect(error).toMatchObject({ mayBeStored: true, retriable: true, unconfirmed: range(4_000, 6_500) });
  expect(error.ids).toHaveLength(6_500);
  expect(endedAt - beganAt).toBeWithin(70_000, 71_000);
});

test("a refused task leaves a gap in the middle, and only that gap is unconfirmed", async () => {
  const queue = queueTo(async (_, tasks) => {
    if (tasks.some(({ id }) => id === "t1500")) throw new VouchError("task-log", "too large");
  });
  const [error] = await endsOf(queue.sendBulk("a", tasksOf(3_000), TIMEOUT_MS));
  expect(error.unconfirmed).toEqual(range(1_000, 2_000));
});

test.each([
  ["a task", "orders", { payload: 1, runAt: "soon" }],
  ["the topic", "no such/topic", { payload: 1 }],
])("if the client refuses %s, all tasks are unconfirmed", async (_, topic, last) => {
  const client = createClient({ node: "http://127.0.0.1:1" });
  const [error] = await endsOf(client.sendMany(topic, [{ payload: 1 }, { payload: 2 }, last]));
  expect(error).toMatchObject({ code: "usage", mayBeStored: false, unconfirmed: [0, 1, 2] });
  await client.close();
});
