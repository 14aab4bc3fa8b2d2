import { expect, test } from "bun:test";
import { ExitCode } from "../../../../src/util/exit-code.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { Billing, countIn, recordsOf, vouch } from "./billing.ts";

const INVOICES = 100_000;

test("the totals of 100,000 invoices are the receiver's, and none is missed while they run", async () => {
  await using cell = await EmbeddedCell.open();
  const billing = new Billing(cell, INVOICES, 200);
  await billing.start();
  const count = () => countIn(cell, "invoices", "--prefix", "jan-");
  await billing.send();
  let isSettled = false;
  const settling = billing.settle().finally(() => (isSettled = true));
  do expect(await count()).toMatchObject({ complete: true, topics: [{ tasks: { total: INVOICES } }] });
  while (!isSettled);
  await settling;
  expect([billing.booked.size, billing.repeats]).toEqual([96_500, 500]);
  expect(await count()).toMatchObject({ code: ExitCode.done, topics: [billing.expected()] });
});

test("a backlog beyond the limit gives a partial count, and the node keeps its lease", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [], 2);
  const [node] = await cell.startTogether(tasksOf(), ["a", "b"], { httpListen: LOCAL, startAt: "earliest" });
  expect(await vouch(cell, "pause", "orders", "--why", "a backlog")).toMatchObject({ code: ExitCode.done });
  for (let part = 0; part < 30; part++)
    await cell.produce("orders", recordsOf(Array.from({ length: 10_000 }, (_, i) => `order-${part}-${i}`)));
  await waitUntil("the lease", async () => (await fetch(`http://${node!.httpAddress}/readyz`)).ok, 60_000);
  const logged = cell.logged.length;
  expect(await countIn(cell, "orders")).toMatchObject({
    code: ExitCode.partly,
    topics: [{ tasks: { waiting: 250_000 } }],
    troubles: [expect.stringContaining("its limit of 250,000")],
  });
  const narrower = await countIn(cell, "orders", "--prefix", "order-1");
  expect(narrower).toMatchObject({ complete: true, topics: [{ tasks: { total: 110_000, waiting: 110_000 } }] });
  expect(cell.logged.slice(logged).filter(({ level }) => level !== "info")).toEqual([]);
});
