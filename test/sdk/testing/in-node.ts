/** A test as its users write it for Node.js. `in-node.test.ts` runs it beside a bundle of `vouch/test`. */
export const USERS_TEST = String.raw`
const assert = require("node:assert/strict");
const { readdirSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { test } = require("node:test");

test("a payment whose answer is lost is booked once, after a day", async () => {
  const { startTestCell } = process.argv[2].endsWith(".cjs") ? require(process.argv[2]) : await import(process.argv[2]);
  const booked = [];
  const tasks = {
    topic: "payments",
    onUnknown: "park",
    taskId: ({ value }) => JSON.parse(value).order,
    async execute({ reference }) {
      booked.push(reference);
    },
    async check({ reference }, { send }) {
      await send("receipts", { reference });
      return booked.includes(reference) ? "executed" : "not-executed";
    },
  };
  const [cell, forgotten] = await Promise.all([1, 2].map(() => startTestCell(tasks, { timeoutMs: 60_000 })));
  const runAt = Date.now() + 86_400_000;
  const { result, followUps } = await cell.run("payments", { order: "o1" }, { runAt, lose: "answer" });
  assert.deepEqual([result, booked, followUps.length], ["checked", ["payments/o1"], 1]);
  await cell.close();
  assert.equal(readdirSync(tmpdir()).length, 1);
});
`;
