import { expect, test } from "bun:test";
import { Bank, type Counts } from "../../../bench/faults/bank.ts";
import { type LookUp, makePayment } from "../../../bench/faults/payment.ts";
import { listWhereVouchIsWorse, resultTable, type Row, summaryTable } from "../../../bench/faults/table.ts";

test("after a fault, the bank tells lost, repeated, parked and interrupted payments apart", async () => {
  let nowMs = 1_000;
  await using bank = new Bank(8, () => nowMs);
  const call = async (worker: string, action: string, ...payments: number[]): Promise<void> => {
    for (const n of payments) await fetch(`${bank.url}/${action}/${n}/${worker}`, { method: "POST" });
  };
  await call("w1", "begin", 0, 1, 2, 3, 4, 5);
  await call("w2", "begin", 6);
  await call("w1", "pay", 0, 4);
  bank.recordFault("w1");
  nowMs = 21_000;
  await call("w2", "look-up", 0, 1, 1);
  await call("w2", "begin", 0, 1, 2);
  await call("w2", "pay", 0, 0, 1, 6);
  bank.recordFault("w2");
  nowMs = 31_000;
  await call("w3", "pay", 2);
  nowMs = 60_000;
  await call("w1", "pay", 1);
  expect(bank.count(new Set([3, 4]))).toEqual({
    lost: [5, 7].length,
    paidTwice: [0, 1].length,
    parked: 2,
    parkedUnpaid: [3].length,
    lookUps: 3,
    delaysMs: [20_000, 30_000],
    lastPaidMs: 30_000,
  });
});

test.concurrent.each([
  ["never", true, 1, 0],
  ["in-doubt", true, 1, 0],
  ["restarted", false, 1, 0],
  ["restarted", true, 0, 1],
  ["always", false, 0, 1],
] as const)(
  "with the look-up %p, a repeated handler (told of a restart: %p) pays %d twice and asks %d times",
  async (lookUp, isRestarted, paidTwice, lookUps) => {
    await using bank = new Bank(1);
    await fetch(`${bank.url}/pay/0/w1`, { method: "POST" });
    await makePayment({ bankUrl: bank.url, worker: "w2", lookUp }, { n: 0 }, isRestarted);
    expect(bank.count(new Set())).toMatchObject({ lost: 0, paidTwice, lookUps });
  },
);

test("the table has the counts of each round, and the list has each figure in which a peer beats Vouch", () => {
  const clean: Counts = { lost: 0, paidTwice: 0, parked: 0, parkedUnpaid: 0, lookUps: 0, delaysMs: [], lastPaidMs: 0 };
  const row = (title: string, lookUp: LookUp, ...rounds: Partial<Counts>[]): Row => ({
    fault: "kill",
    contestant: { title, lookUp, isVouch: title.startsWith("Vouch") },
    rounds: rounds.map((counts) => ({ ...clean, ...counts })),
  });
  const rows = [
    row("peer", "never", { paidTwice: 4, delaysMs: [1_000, 9_000] }, { paidTwice: 6, delaysMs: [2_000] }),
    row("Vouch", "never", { parked: 10 }, { parked: 11 }),
    row("asking peer", "always", { lookUps: 900, delaysMs: [5_000] }),
    row("Vouch with a check", "in-doubt", { lookUps: 10, delaysMs: [20_000] }),
  ];
  expect(resultTable(rows).replaceAll(/ +/g, " ")).toContain(
    "| peer | 0, 0 | 4, 6 | 0, 0 | 0, 0 | 0, 0 | 2.0 (1.0 to 9.0) |",
  );
  const frozen = { ...row("Vouch", "never", { parked: 9, paidTwice: 1 }), fault: "freeze" };
  const sums = summaryTable([...rows, frozen]).replaceAll(/ +/g, " ");
  expect(sums).toContain("| Vouch | 0 | 1 | 0 | 30 | 0 |");
  expect(sums).toContain("| peer | 10 | missing | 0 | 0 | 0 |");
  expect(listWhereVouchIsWorse(rows)).toEqual([
    "- kill, parked: Vouch 21; peer 0",
    "- kill, delay in s: Vouch with a check 20; asking peer 5",
  ]);
});
