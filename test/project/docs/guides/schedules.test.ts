import { expect, test } from "bun:test";
import { NothingHappened } from "../../../../src/definitions.ts";
import { startTestCell } from "../../../../src/sdk/testing/index.ts";
import { startPayouts } from "../../../node/schedules/payout-node.ts";
import { EmbeddedCell } from "../../../support/embedded-cell.ts";
import { until } from "../../../support/until.ts";
import { example, keysOf, run } from "./examples.ts";
import { shell } from "./shell.ts";

const HOUR_MS = 3_600_000;

test("the nightly report runs once a day, with its scheduled time", async () => {
  const { default: reports } = await run(example("schedules", "Europe/Berlin"));
  const lines: string[] = [];
  const logger = { ...console, info: (line: string) => void lines.push(line) };
  await using cell = await startTestCell(reports, { logger, timeoutMs: 60_000 });
  const [first] = await cell.skip(25 * HOUR_MS);
  expect(first).toMatchObject({ result: "executed", id: expect.stringMatching(/^nightly:.*T0[12]:00:00Z$/) });
  expect(lines[0]).toContain(first!.id.slice("nightly:".length, -1));
});

test("no run starts while the previous one waits for its retry", async () => {
  const ids = new Set<string>();
  const syncs = {
    topic: "syncs",
    onUnknown: "execute",
    retry: { delaysMs: [24 * HOUR_MS] },
    execute({ id }: { id: string }) {
      ids.add(id);
      throw new NothingHappened("the service is down");
    },
    ...(await keysOf(example("schedules", "overlap"))),
  };
  await using cell = await startTestCell(syncs, { timeoutMs: 60_000 });
  await cell.skip(4 * HOUR_MS);
  expect(ids.size).toBe(1);
});

test("[long] after an outage the newest run starts, and the commands start the others and an extra one", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("reports", []);
  await using node = await startPayouts(cell, { topic: "reports" });
  const { paid: runs } = node.bank;
  node.jumpTo("03T09:00");
  await node.untilRuns("missed executed");
  await shell(example("schedules", "--missed"), cell.path, { VOUCH_NODE: node.url });
  await until(() => runs.length === 2);
  await shell(example("schedules", "nightly\n"), cell.path, { VOUCH_NODE: node.url });
  await until(() => runs.length === 3);
  expect(runs).toEqual(["2100-03-03T03:00", "2100-03-02T03:00", expect.stringMatching(/^2100-03-03T09/)]);
});
