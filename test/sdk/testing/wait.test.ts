/** A test cell in place of a client: `wait` and `task`. */
import { expect, test } from "bun:test";
import type { Client } from "../../../src/sdk/client/index.ts";
import { FailedForGood, NothingHappened, type TaskDefinition } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";

const HOUR = 3_600_000;
const OPTIONS = { timeoutMs: 60_000 };
const mails: TaskDefinition = {
  topic: "mails",
  onUnknown: "park",
  onError: "unknown",
  retry: { attempts: 3, delaysMs: [HOUR] },
  execute({ payload }, { attempt }) {
    if (payload === "refused") throw new FailedForGood("no such address");
    if (payload === "flaky" && attempt < 3) throw new NothingHappened("down");
  },
};

test("code that sends and waits gets a client's answers, and no time passes after the end", async () => {
  await using cell = await startTestCell(mails, OPTIONS);
  const client: Client = cell;
  await client.send("mails", "fine", { id: "later", runAt: Date.now() + 3 * HOUR });
  const outcomes = [];
  for (const payload of ["fine", "refused", "flaky"]) {
    const { id } = await client.send("mails", payload);
    outcomes.push(await client.wait("mails", id));
  }
  expect(outcomes).toEqual(["executed", "dead", "executed"].map((outcome) => ({ outcome, text: expect.any(String) })));
  expect((await cell.status("mails", "later")).state).toBe("delayed");
  await client.cancel("mails", "later");
  expect((await client.wait("mails", "later")).outcome).toBe("cancelled");
  expect(await client.task("later")).toMatchObject({ id: "later", timeline: expect.any(Array) });
});

test("only the calls with withError get a dead task's error", async () => {
  await using cell = await startTestCell(mails, OPTIONS);
  const waits = Promise.all([cell.wait("mails", 7, { withError: true }), cell.wait("mails", 7)]);
  await cell.send("mails", "refused", { id: 7 });
  const answers = [...(await waits), await cell.status("mails", 7, { withError: true }), await cell.status("mails", 7)];
  const error = "FailedForGood: no such address";
  expect(answers.map((answer) => answer.error)).toEqual([error, undefined, error, undefined]);
});

test("the timeout of a wait counts skipped time, and leaves the task waiting", async () => {
  await using cell = await startTestCell(mails, OPTIONS);
  await cell.send("mails", "fine", { id: 7, runAt: Date.now() + 2 * HOUR });
  const error = await cell.wait("mails", 7, { timeoutMs: 1.5 * HOUR }).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: "unavailable", message: expect.stringContaining("after 5400000 ms") });
  expect((await cell.status("mails", 7)).state).toBe("delayed");
  expect((await cell.wait("mails", 7, { timeoutMs: HOUR })).outcome).toBe("executed");
  await expect(cell.wait("mail", 7)).rejects.toThrow('topic: expected one of this cell (mails), got "mail"');
  await expect(cell.wait("mails", 7, { timeoutMs: -1 })).rejects.toThrow(/^timeoutMs: expected /);
});

test("many waits can begin before their tasks are sent, whose ids come from the payload", async () => {
  await using cell = await startTestCell({ ...mails, taskId: (record) => `mail-${String(record.value)}` }, OPTIONS);
  const numbers = Array.from({ length: 200 }, (_, number) => number);
  const waits = Promise.all(numbers.map((number) => cell.wait("mails", `mail-${number}`, { timeoutMs: HOUR })));
  await cell.status("mails", "mail-0");
  await cell.sendMany(
    "mails",
    numbers.map((payload) => ({ payload })),
  );
  expect((await waits).map(({ outcome }) => outcome)).toEqual(numbers.map(() => "executed"));
});

test("a wait for an id that nobody sends fails at the cell's time limit, and names the id", async () => {
  await using cell = await startTestCell(mails, { timeoutMs: 2_000 });
  const error = await cell.wait("mails", "typo").catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: "unavailable", message: expect.stringContaining("no end of mails/typo") });
});
