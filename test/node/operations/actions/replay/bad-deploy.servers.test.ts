/** A bad deploy has returned success without paying. Three nodes on Kafka mend that, without a restart. */
import { expect, test } from "bun:test";
import { namesOf } from "../../../../system/releases/cell.ts";
import { sharedServers } from "../../../../support/cluster-servers.ts";
import { badDeploy, openLedgerCell, paymentsOf, startNodes, vouch } from "./ledger-cell.ts";

const DAY_MS = 86_400_000;

test("two operators replay a period, and one's node is killed: each missed payment is made once [long]", () =>
  play(10));
test("[long] so it is with 2,000 missed payments, 1,100 good ones and 50 cancelled", () => play(100), 900_000);

/** `unit` is the number of the tasks that are sent before the period, and run in it. */
async function play(unit: number): Promise<void> {
  await using cell = await openLedgerCell(`replay-${unit}`, await sharedServers());
  const { name } = cell;
  const nodes = await startNodes(cell, ["n1", "n2", "n3"]);
  const [first, second, third] = nodes as [(typeof nodes)[0], (typeof nodes)[0], (typeof nodes)[0]];
  const early = paymentsOf("bad-early", unit, Date.now() + DAY_MS);
  const cancelled = paymentsOf("bad-cancelled", unit / 2, Date.now() + DAY_MS);
  const [bad, good, after] = [paymentsOf("bad", 19 * unit), paymentsOf("good", unit), paymentsOf("after", 10 * unit)];
  await cell.send(early);
  await cell.settled();
  const period = await badDeploy(cell, async () => {
    await cell.send([...bad, ...good, ...cancelled]);
    await cell.settled();
    expect((await vouch(first, "cancel", name, ...namesOf(cancelled))).code).toBe(0);
    expect((await vouch(first, "reschedule", name, "--now", ...namesOf(early))).code).toBe(0);
    await cell.waitFor("the early tasks", async () => {
      const { out } = await vouch(first, "history", name, "--outcome", "executed");
      return namesOf(early).every((id) => out.includes(`"${id}"`));
    });
  });
  await cell.send(after);
  await cell.waitForPayments([...good, ...after]);
  const inPeriod = 21 * unit;
  const dry = await vouch(first, "replay", name, ...period, "--dry-run");
  expect(dry).toMatchObject({ code: 0, total: inPeriod, sent: 0 });

  const replay = (node: typeof first) => vouch(node, "replay", name, ...period, "--rate", String(5 * unit));
  const [killed, other] = [replay(first), replay(second)];
  await cell.waitFor("the first payments", () => namesOf(cell.paid()).some((each) => each.startsWith("bad")));
  first.kill("SIGKILL");
  expect((await killed).code).toBe(3);
  await other;
  const paid = [...early, ...bad, ...good, ...after];
  const receipts = paid.map((each) => ({ name: `receipt of ${each.name}` }));
  await cell.waitForPayments([...paid, ...receipts]);
  expect(await replay(third)).toMatchObject({ code: 0, sent: 0, outcomes: { checked: inPeriod } });

  // Late duplicates, half of them in another topic.
  await cell.send(bad.slice(0, unit));
  const paidReceipts = cell.paid().filter((each) => each.name.startsWith("receipt"));
  await cell.send(paidReceipts.slice(0, unit), `${name}-receipts`);
  await Promise.all([cell.settled(), cell.settled([], `${name}-receipts`)]);
  expect(namesOf(cell.paid()).sort()).toEqual(namesOf([...paid, ...receipts]).sort());
}
