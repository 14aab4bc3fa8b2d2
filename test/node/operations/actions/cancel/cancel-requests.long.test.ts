/** Counts a cancel's requests, on real Kafka with 10 ms of delay. */
import { expect, test } from "bun:test";
import { USUAL_DELAYS } from "../../../../../bench/harness/network.ts";
import { sum } from "../../../../../bench/harness/report.ts";
import { openStage } from "../../../../../bench/harness/stage.ts";
import { WaitingCell } from "../../../../../bench/waiting/waiting-cell.ts";

test("a cancel of a delayed task costs a cell of three at most 30 requests to Kafka", async () => {
  await using stage = await openStage(false, undefined, USUAL_DELAYS);
  await using cell = await WaitingCell.start(stage, "cancel", { count: 1, among: 0, valueBytes: 100, leadMs: 0 });
  await cell.fillTo(10_000);
  await cell.cancelThroughEachNode();
  const requests = await cell.requestsPerCancel();
  // The decision, and the two rows of the journal that announce it and give its result.
  expect(requests.Produce).toBeGreaterThanOrEqual(3);
  expect(sum(Object.values(requests))).toBeLessThanOrEqual(30);
});
