/** Many reminders are due at once, with 10 ms to Kafka. `remind` throws if one is lost, runs twice or starts early. */
import { expect, test } from "bun:test";
import { USUAL_DELAYS } from "../../../bench/harness/network.ts";
import { openStage } from "../../../bench/harness/stage.ts";
import { WaitingCell } from "../../../bench/waiting/waiting-cell.ts";

test.each([
  { count: 100_000, valueBytes: 100, leadMs: 120_000 },
  { count: 1_000, valueBytes: 100_000, leadMs: 30_000 },
])(
  "the owner is killed while it moves $count reminders of $valueBytes bytes: each runs once, and none early",
  async (reminders) => {
    await using stage = await openStage(false, undefined, USUAL_DELAYS);
    await using cell = await WaitingCell.start(stage, "kill", { ...reminders, among: 4 });
    await cell.remind({ killsOwner: true });
    expect(cell.peakMegabytes()).toBeLessThan(1_024);
  },
  900_000,
);
