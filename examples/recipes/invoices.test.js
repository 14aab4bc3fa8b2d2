// Before you copy this, read docs/tasks/recipes.md#retry-for-days-cancel-when-paid
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { startTestCell } from "vouch/test";

const DAY = 86_400_000;

void test("a declined card is tried for days, until the invoice is paid", { timeout: 120_000 }, async () => {
  await using cards = createServer((_, response) => response.writeHead(402).end());
  await once(cards.listen(0, "127.0.0.1"), "listening");
  process.env.CARDS_URL = `http://127.0.0.1:${cards.address().port}`;
  const { default: invoices } = await import("./invoices.ts");
  await using cell = await startTestCell(invoices, { timeoutMs: 60_000, shiftRunAt: false }); // the dates below are fixed
  const dueAt = Date.now() + 14 * DAY;
  for (const id of ["paid", "unpaid", "extended"]) await cell.send("invoices", { cents: 900 }, { id, runAt: dueAt });

  await cell.skip(19 * DAY); // each was declined on days 14, 15 and 18
  assert.equal((await cell.status("invoices", "paid")).state, "retrying");
  assert.equal((await cell.cancel("invoices", "paid", { force: true })).outcome, "cancelled");
  assert.equal((await cell.reschedule("invoices", "extended", dueAt + 30 * DAY)).outcome, "rescheduled");

  const outcomes = await cell.settle();
  const ends = outcomes.map((each) => [each.id, each.result, each.attempts, Math.round(each.elapsedMs / DAY)]);
  assert.deepEqual(ends, [
    ["paid", "cancelled", 4, 19],
    ["unpaid", "dead", 5, 25],
    ["extended", "dead", 5, 44],
  ]);
});
