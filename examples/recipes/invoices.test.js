// Before you copy this, read docs/tasks/recipes.md#retry-for-days-cancel-when-paid
import { expect, test } from "bun:test";
import { startTestCell } from "vouch/test";

const DAY = 86_400_000;

test("a declined card is tried for days, until the invoice is paid", async () => {
  using cards = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response(null, { status: 402 }) });
  process.env.CARDS_URL = cards.url.origin;
  const { default: invoices } = await import("./invoices.ts");
  await using cell = await startTestCell(invoices, { shiftRunAt: false }); // the dates below are fixed
  const dueAt = Date.now() + 14 * DAY;
  for (const id of ["paid", "unpaid", "extended"]) await cell.send("invoices", { cents: 900 }, { id, runAt: dueAt });

  await cell.skip(19 * DAY); // each was declined on days 14, 15 and 18
  expect((await cell.status("invoices", "paid")).state).toBe("retrying");
  expect((await cell.cancel("invoices", "paid", { force: true })).outcome).toBe("cancelled");
  expect((await cell.reschedule("invoices", "extended", dueAt + 30 * DAY)).outcome).toBe("rescheduled");

  const outcomes = await cell.settle();
  expect(outcomes.map((each) => [each.id, each.result, each.attempts, Math.round(each.elapsedMs / DAY)])).toEqual([
    ["paid", "cancelled", 4, 19],
    ["unpaid", "dead", 5, 25],
    ["extended", "dead", 5, 44],
  ]);
});
